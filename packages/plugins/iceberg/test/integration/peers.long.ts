// `odradek table` with the REST catalogs of Iceberg 1.8 and 1.12, and with Nessie, in a network namespace of Linux.
// It takes minutes, so `npm test` leaves it out: node packages/plugins/iceberg/test/integration/peers.long.ts
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { mkdtempDisposableSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import type { Settings } from '@odradek/connect'
import { createNodeWorld } from '@odradek/world/node'
import { Kafka, startKafka } from 'odradek'
import { startSeaweed } from '../../../../../test/support/seaweed.ts'
import {
  compiledJava,
  iceberg18ClassPath,
  nessieServer,
  repositoryRoot,
  seaweedProgram
} from '../../../../../test/support/toolchains.ts'
import { installJudges, type JudgedRow, readWithPython, startCatalog, startNessie } from './judges/judges.ts'
import { findTable } from './support/fake-lake.ts'
import { runSwapScenario, SWAP_OPTIONS } from './support/swap-scenario.ts'

const ROUNDS = 6
const classPaths = { '1.8': compiledJava('IcebergJudge', iceberg18ClassPath()), '1.12': installJudges().classPath }
for (const install of [nessieServer, seaweedProgram]) install()

if (process.env.ODRADEK_IN_NAMESPACE === undefined) {
  const inside = [
    'sh',
    '-c',
    'ip link set lo up && exec "$@"',
    'sh',
    process.execPath,
    ...process.execArgv,
    import.meta.filename
  ]
  const env = { ...process.env, ODRADEK_IN_NAMESPACE: '1' }
  process.exit(spawnSync('unshare', ['--map-root-user', '--net', ...inside], { stdio: 'inherit', env }).status ?? 1)
}

interface Peer {
  readonly uri: string
  readonly env?: Settings
  /** Each gives the rows of a table. */
  readonly readers: readonly ((table: string) => Promise<JudgedRow[]>)[]
}

const sorted = (rows: Iterable<JudgedRow>): JudgedRow[] =>
  Array.from(rows, (row) => Object.fromEntries(Object.entries(row).filter(([, value]) => value !== null))).sort(
    (a, b) => Number(a.id) - Number(b.id) || Number(a.round) - Number(b.round)
  )

/**
 * Each round is a run of the command for a table of all records and for one of upserts, and adds a column. Returns the
 * warnings.
 */
async function live({ uri, env, readers }: Peer, namespace: string): Promise<string[]> {
  await using broker = await startKafka()
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const producer = kafka.producer()
  const warnings: string[] = []
  const run = async (table: string, ...options: string[]) => {
    const settings = ['upkeep.snapshots=2', 'tables.auto-create-props.write.metadata.previous-versions-max=3']
    const args = [
      'table',
      table === 'cdc' ? 'cdc' : 't',
      '-e',
      '--catalog',
      uri,
      '--name',
      `${namespace}.${table}`,
      '--partition-by',
      'region',
      ...options
    ]
    const { stderr } = await promisify(execFile)(
      process.execPath,
      [
        join(repositoryRoot, 'packages/programs/odradek/bin/odradek.mjs'),
        ...args,
        ...settings.flatMap((each) => ['--sink', `iceberg.${each}`])
      ],
      { env: { ODRADEK_BROKERS: broker.bootstrapServers, AWS_EC2_METADATA_DISABLED: 'true', ...env } }
    )
    warnings.push(
      ...stderr.split('\n').filter((line) => line !== '' && !/ read into |still sending a snapshot/.test(line))
    )
  }

  await runSwapScenario(kafka, async (rows) => {
    await run('cdc', ...SWAP_OPTIONS)
    for (const read of readers) assert.deepEqual(sorted(await read(`${namespace}.cdc`)), rows)
  })

  const all: JudgedRow[] = []
  for (let round = 0; round < ROUNDS; round++) {
    const ids = round === 0 ? Array.from({ length: 200 }, (_, id) => id) : [round, 10 * round + 1, 200 + round]
    const rows = ids.map((id) => ({
      id,
      round,
      region: `r${(id + round) % 2}`,
      kind: `kind ${id % 3}`,
      [`c${round}`]: id
    }))
    await producer.sendBatch(
      't',
      rows.map((row) => ({ partition: 0, value: JSON.stringify(row) }))
    )
    all.push(...rows)
    await run('all')
    await run('last', '--upsert', '--key', 'id')
  }

  for (const read of readers) {
    assert.deepEqual(sorted(await read(`${namespace}.all`)), sorted(all))
    assert.deepEqual(sorted(await read(`${namespace}.last`)), sorted(new Map(all.map((row) => [row.id, row])).values()))
  }
  return warnings
}

for (const [version, classPath] of Object.entries(classPaths))
  test(`Iceberg ${version} takes appends, upserts and new columns, and its tables forget their past`, async () => {
    using dir = mkdtempDisposableSync(join(tmpdir(), 'odradek-peers-'))
    await using catalog = await startCatalog(dir.path, classPath)
    const inPython = async (table: string) => (await readWithPython(catalog.uri, [{ table }]))[0].rows
    const warnings = await live({ uri: catalog.uri, readers: [catalog.read, inPython] }, 'db')

    const settings = { 'iceberg.catalog.type': 'rest', 'iceberg.catalog.uri': catalog.uri }
    const { metadata } = (await findTable(createNodeWorld(), settings, 'db.last')) ?? assert.fail()
    const versions = readdirSync(join(dir.path, 'warehouse/db/last/metadata')).filter((name) => name.endsWith('.json'))
    assert.deepEqual([metadata.snapshots.length, versions.length], [3, 4])
    assert.ok(Number(metadata.snapshots.at(-1)?.summary?.['total-position-deletes']) > 0)

    const keepsSchemas = version === '1.8'
    assert.equal(metadata.schemas.length, keepsSchemas ? ROUNDS : 2)
    assert.deepEqual(
      warnings.filter((line) => !(keepsSchemas && /unused schemas/.test(line))),
      []
    )
  })

test("Nessie takes appends, upserts and new columns, with its signatures or with the sink's own keys", async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'odradek-peers-'))
  await using s3 = await startSeaweed()
  await using nessie = await startNessie(dir.path, s3.env)
  const properties = {
    's3.endpoint': s3.env.AWS_ENDPOINT_URL_S3,
    's3.region': s3.env.AWS_REGION,
    's3.access-key-id': s3.env.AWS_ACCESS_KEY_ID,
    's3.secret-access-key': s3.env.AWS_SECRET_ACCESS_KEY
  }
  const readers = [async (table: string) => (await readWithPython(nessie.uri, [{ table, properties }]))[0].rows]
  assert.deepEqual(await live({ uri: nessie.uri, readers, env: s3.env }, 'own'), [])
  assert.deepEqual(await live({ uri: nessie.uri, readers }, 'signed'), [])
})
