// The recorded runs of Apache Kafka's tools, in their order, run again with our commands against Apache Kafka: the same
// text, the same exit codes. TRANSCRIPT_TOOLS=kafka-configs,kafka-acls compares only those; for the others only the
// runs that change something are made then.
import { test } from 'node:test'
import { openGoldens } from '@odradek/testkit'
import {
  isRunHere,
  recordedAuthorizer,
  recordedSettings,
  runTranscripts
} from '../../packages/programs/cli/test/support/run-transcripts.ts'
import { startBroker } from '../support/brokers.ts'
import { kafkaClassPath, toolchain, useKafka43 } from '../support/toolchains.ts'

// The transcripts were recorded with 4.3.
useKafka43()

const asked = process.env.TRANSCRIPT_TOOLS?.split(',')

test("our commands respond as Apache Kafka 4.3's do, against Apache Kafka", { timeout: 600_000 }, async (t) => {
  const goldens = openGoldens()
  if (toolchain(t, 'Java and Apache Kafka', kafkaClassPath) === undefined) return
  await runTranscripts(t, goldens, {
    isCompared: ({ tool }) => isRunHere(tool) && (asked === undefined || asked.includes(tool)),
    async startNode(hasAuthorizer) {
      const overrides = { ...recordedSettings, ...(hasAuthorizer ? recordedAuthorizer : {}) }
      const node = await startBroker({ kind: 'apache', overrides })
      t.after(async () => await node[Symbol.asyncDispose]())
      return { bootstrap: node.bootstrapServers, controller: `localhost:${node.controllerPort}` }
    }
  })
})
