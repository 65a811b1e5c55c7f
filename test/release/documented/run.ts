// Runs the programs of the latest release's user docs with the current code. See docs/internals/publishing.md.
import assert from 'node:assert/strict'
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { missingForHosts, TestNetwork } from '@odradek/testkit/hosts'
import { startKafka } from 'odradek'
import { followGuide } from '../../house/follow-guide.ts'
import { parseSnippets, runSnippet, saveSnippet } from '../../house/snippets.ts'
import { type } from '../../house/typing.ts'
import { createScratchFolder } from '../formats/format.ts'
import { ROOT } from '../releases.ts'
import { BREAKS, REWORDINGS } from './breaks.ts'
import { missingForPages, readReleasedFile } from './pages.ts'
import { FIRST_COMMANDS, needsBroker, PROGRAMS, type Program } from './programs.ts'
import { createVersions, reword } from './versions.ts'

const WAIT_MS = 120_000
/** A broken program often waits forever. If a slow machine exceeds this, a needless entry goes unnoticed for that run. */
const FAILURE_WAIT_MS = 15_000
const ADVICE = 'Fix the product, or list the break with its changelog entry in test/release/documented/breaks.ts.'

export function testDocumentedPrograms(tier: Program['tier']): void {
  describe("the programs of the latest release's user docs", { skip: missingForPages(), concurrency: 3 }, () => {
    for (const program of PROGRAMS.filter((each) => each.tier === tier)) {
      const skip = program.check === 'commands' && missingForHosts()
      test(`the ${program.check} of ${program.pages[0]}`, { skip }, () => checkProgram(program))
    }
  })
}

async function checkProgram(program: Program): Promise<void> {
  const { pages, check } = program
  const isOfPage = (listed: { page: string }) => pages.includes(listed.page)
  const text = REWORDINGS.filter(isOfPage).reduce(reword, pages.map(readReleasedFile).join('\n'))
  const { upgraded, incomplete } = createVersions(text, BREAKS.filter(isOfPage), check)
  const runGuide = (guide: string, waitMs: number) => followGuide(guide, { needsBroker: needsBroker(program), waitMs })
  const runCommands = pages[0] === FIRST_COMMANDS ? runFirstCommands : runGuide
  const run = check === 'snippets' ? runSnippets : runCommands

  await run(upgraded, WAIT_MS).catch((cause) => assert.fail(new Error(`${cause.message}\n${ADVICE}`, { cause })))
  for (const { entry, text } of incomplete)
    await assert.rejects(run(text, FAILURE_WAIT_MS), `The page works without the step of "${entry}"`)
}

/** They share a broker, because a reader runs them in order. */
async function runSnippets(page: string, waitMs: number): Promise<void> {
  const snippets = parseSnippets(page)
  assert.ok(snippets.length > 0, 'The page has no snippets')
  using folder = createScratchFolder()
  symlinkSync(join(ROOT, 'node_modules'), join(folder.path, 'node_modules'))
  await using broker = await startKafka({ schemaRegistry: true })

  for (const [index, snippet] of snippets.entries()) {
    const file = join(folder.path, `snippet-${index}.mts`)
    saveSnippet(snippet, file, { brokers: broker.bootstrapServers, registryUrl: broker.schemaRegistryUrl })
    await runSnippet(snippet, file, waitMs).catch((cause) => {
      throw new Error(`Snippet ${index + 1}, under "${snippet.heading}": ${cause.message}`, { cause })
    })
  }
}

/** This page shows no output beside its commands. */
async function runFirstCommands(page: string, waitMs: number): Promise<void> {
  const blocks = Array.from(page.matchAll(/^```\w+\n(.*?)^```/gms), ([, code]) => code)
  const findBlock = (start: string) => blocks.find((code) => code.startsWith(start)) ?? assert.fail(start)
  await using network = await TestNetwork.create()
  const host = await network.addHost('laptop')
  symlinkSync(join(ROOT, 'node_modules'), join(host.folder, 'node_modules'))
  writeFileSync(join(host.folder, 'shop.mjs'), findBlock("import { Kafka } from 'kafkajs'"))

  await type(host, 'odradek start').printed(/Odradek serves/)
  await type(host, `set -e\n${findBlock('odradek topic')}`).printed(/^o-1 \{"total":3\}/m, waitMs)
  await type(host, `set -e\n${findBlock('kafka-topics')}`).printed(/^\{"total":3\}/m, waitMs)
  await type(host, 'node shop.mjs').printed(/ \{"total":3\}/, waitMs)
}
