// Compiles every `ts` block of the guides, runs it against a broker, and compares its output with the comments.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { type FakeRegistry, startFakeRegistry } from '../../packages/libraries/schema-registry/test/fake-registry.ts'
import { listSnippetPages, readPages } from '../house/pages.ts'
import { parseSnippets, runSnippet, saveSnippet } from '../house/snippets.ts'
import { type BrokerProcess, defaultKind, startBroker } from '../support/brokers.ts'
import { kafkaClassPath, repositoryRoot, toolchain } from '../support/toolchains.ts'

const run = promisify(execFile)
const folders = ['client', 'testing', 'streams']

describe(`the snippets of ${folders.join(', ')}`, { timeout: 480_000 }, () => {
  const snippets = parseSnippets(readPages(...listSnippetPages(...folders)))
  // The guide to Streams links this program.
  const example = readFileSync(join(repositoryRoot, 'examples/sqlite-store.ts'), 'utf8')
  snippets.push(...parseSnippets(`# A store of your own\n\`\`\`ts\n${example}\`\`\``))
  let broker: BrokerProcess | undefined
  let registry: FakeRegistry | undefined
  let folder = ''

  before(async () => {
    // Inside the checkout, so that package names resolve.
    mkdirSync(join(repositoryRoot, '.cache'), { recursive: true })
    folder = mkdtempSync(join(repositoryRoot, '.cache/snippets-'))
    if (defaultKind === 'apache' && toolchain({ skip: () => {} }, 'Java with Maven', kafkaClassPath) === undefined)
      return
    broker = await startBroker()
    registry = await startFakeRegistry()
    const addresses = { brokers: broker.bootstrapServers, registryUrl: registry.url }
    for (const [index, snippet] of snippets.entries())
      saveSnippet(snippet, join(folder, `snippet-${index}.ts`), addresses)
  })
  after(async () => {
    rmSync(folder, { recursive: true, force: true })
    await broker?.[Symbol.asyncDispose]()
    await registry?.[Symbol.asyncDispose]()
  })

  test('compile', async (t) => {
    if (broker === undefined) return t.skip('Java with Maven is not present')
    const config = { extends: '../../tsconfig.json', include: ['*.ts'] }
    writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(config))
    const compiler = join(repositoryRoot, 'node_modules/typescript/bin/tsc')
    await assert.doesNotReject(
      run(process.execPath, [compiler, '-p', relative(repositoryRoot, folder)], { cwd: repositoryRoot })
    )
  })

  snippets.forEach((snippet, index) => {
    test(`${index + 1}, under "${snippet.heading}", runs`, async (t) => {
      if (broker === undefined) return t.skip('Java with Maven is not present')
      await runSnippet(snippet, join(folder, `snippet-${index}.ts`), 120_000)
    })
  })
})
