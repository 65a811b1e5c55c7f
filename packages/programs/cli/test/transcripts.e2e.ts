// The recorded runs of Apache Kafka's tools, run again here in their order, in this process, on a fresh node of
// Odradek. test/commands/transcripts.e2e.ts runs them all against Apache Kafka.
import { test } from 'node:test'
import { openGoldens } from '@odradek/testkit'
import { startNode } from './support/node.ts'
import { isRunHere, runTranscripts } from './support/run-transcripts.ts'

const asked = process.env.TRANSCRIPT_TOOLS?.split(',')

test("the commands respond as Apache Kafka 4.3's do", { timeout: 300_000 }, async (t) => {
  const goldens = openGoldens()
  await runTranscripts(t, goldens, {
    isCompared: ({ tool }) => isRunHere(tool) && (asked === undefined || asked.includes(tool)),
    startNode: (hasAuthorizer) => startNode(t, hasAuthorizer)
  })
})
