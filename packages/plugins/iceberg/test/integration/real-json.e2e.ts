// Public samples of real events go through `odradek table` without an option for their columns, and DuckDB reads them
// back.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { globSync, mkdtempDisposableSync, readFileSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { Kafka, startKafka } from 'odradek'
import {
  eventSamplesFolder,
  pythonWithClients,
  repositoryRoot,
  toolchain
} from '../../../../../test/support/toolchains.ts'
import { githubEvents } from './support/github-events.ts'

const run = promisify(execFile)
const readJson = (path: string) => JSON.parse(readFileSync(path, 'utf8'))

const SETS: Record<string, (modules: string) => unknown[]> = {
  github: githubEvents,
  aws: (modules) => globSync(join(modules, '@serverless/event-mocks/dist/events/aws/*.json')).sort().map(readJson),
  earthquakes: (modules) => readJson(join(modules, 'vega-datasets/data/earthquakes.json')).features
}

/** A column of text has values of other types as JSON, and a null stands for an absent field too. */
function assertEqual(stored: unknown, source: unknown, path: string): void {
  const found = typeof stored === 'string' && typeof source !== 'string' ? JSON.parse(stored) : stored
  if (typeof source !== 'object' || source === null) {
    assert.equal(found, source, path)
    return
  }

  assert.ok(found !== null && Array.isArray(found) === Array.isArray(source), path)
  const members = (value: object) => Object.entries(value).filter(([, item]) => item !== null || Array.isArray(value))
  assert.equal(members(found).length, members(source).length, `the number of values in ${path}`)
  for (const [name, item] of members(source))
    assertEqual(found[name] ?? found[`${name}_2`] ?? null, item, `${path}.${name}`)
}

for (const [name, load] of Object.entries(SETS)) {
  test(`the events of ${name} are read back equal`, { timeout: 240_000 }, async (t) => {
    const tools = toolchain(t, 'DuckDB with the samples', () => [
      pythonWithClients('iceberg.txt'),
      eventSamplesFolder()
    ])
    if (tools === undefined) return
    const [python, samples] = tools
    const events = load(join(samples, 'node_modules'))

    using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-events-'))
    await using broker = await startKafka()
    await using kafka = new Kafka({ brokers: broker.bootstrapServers })
    await kafka.producer().sendBatch(
      name,
      events.map((event) => ({ value: JSON.stringify(event) }))
    )

    const program = join(repositoryRoot, 'packages/programs/odradek/bin/odradek.mjs')
    await run(process.execPath, [program, 'table', name, '--to', folder.path, '-e', '-b', broker.bootstrapServers])
    const query = `SELECT * FROM iceberg_scan('${join(folder.path, name)}')`
    const { stdout } = await run(python, [join(import.meta.dirname, 'judges/query.py'), query], { maxBuffer: 1 << 28 })
    assertEqual(JSON.parse(stdout), events, name)

    const metadata = globSync(join(folder.path, name, 'metadata/*'))
    assert.ok(metadata.reduce((bytes, path) => bytes + statSync(path).size, 0) < 20e6, 'the metadata has under 20 MB')
    assert.ok(metadata.filter((path) => path.endsWith('.json')).length <= 3, 'the table has needed few commits')
  })
}
