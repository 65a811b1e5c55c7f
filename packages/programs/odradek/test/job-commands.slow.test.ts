// Commands whose work is that of another package: their options have an effect, and a failure has exit code 1.
import assert from 'node:assert/strict'
import { globSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Kafka, startKafka } from '../src/index.ts'
import { runCommand } from './support/run-command.ts'

const cwd = mkdtempSync(join(tmpdir(), 'odradek-job-commands-'))
const broker = await startKafka({ schemaRegistry: true, topics: ['orders', 'logs', 'numbers'] })
const kafka = new Kafka({ brokers: broker.bootstrapServers })
const admin = kafka.admin()
after(async () => {
  await kafka.close()
  await broker[Symbol.asyncDispose]()
  rmSync(cwd, { recursive: true })
})

const REGISTRY = `--registry ${broker.schemaRegistryUrl}`
const FILES = {
  'blank.avsc': ' ',
  'long.avsc': '"long"',
  'text.avsc': '"string"',
  'mirror.properties': `clusters=a,b\na->b.enabled=true\na.bootstrap.servers=${broker.bootstrapServers}\nb.bootstrap.servers=${broker.bootstrapServers}`
}
for (const [name, text] of Object.entries(FILES)) writeFileSync(join(cwd, name), text)

function run(line: string, options: { input?: string; signal?: AbortSignal } = {}) {
  return runCommand([...line.split(' '), '--brokers', broker.bootstrapServers], { cwd, ...options })
}

async function succeed(line: string, input?: string): Promise<string> {
  const { code, text } = await run(line, { input })
  assert.equal(code, 0, `${line}: ${text}`)
  return text
}

async function assertFails(line: string, reason: RegExp, options?: Parameters<typeof run>[1]): Promise<void> {
  const { code, text } = await run(line, options)
  assert.match(text, reason, line)
  assert.equal(code, 1, line)
}

for (const [line, reason] of Object.entries({
  'backup a --verify --dry-run': /cannot be combined/,
  'backup a --verify --topic b': /cannot be combined/,
  'backup ': /The location/,
  'restore a --with-deleted': /needs --as-of/,
  'schema delete s': /does not choose a schema registry/,
  [`schema delete s 0 ${REGISTRY}`]: /A version is/,
  [`schema register s blank.avsc ${REGISTRY}`]: /is empty/,
  [`schema register s absent.avsc ${REGISTRY}`]: /cannot be read/
})) {
  test(`is refused: ${line.replace(REGISTRY, '')}`, () => assertFails(line, reason))
}

test('the options of backup and restore have their effect', async () => {
  await succeed('produce orders', 'erased\nkept\n')
  await admin.alterConsumerGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 1 }])
  assert.doesNotMatch(await succeed('backup saved --exclude logs'), /"topic":"logs"/)
  const asOf = `--as-of ${new Date().toISOString()}`
  await admin.deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 1 }])

  assert.match(
    await succeed('backup saved --keep 1 --full --dry-run'),
    /"newOffsets":1.*Nothing was written.*Would prune 1/s
  )
  assert.doesNotMatch(await succeed('backup saved --keep 1 --keep 2h'), /Pruned/)

  const restore = `restore saved --topic orders --as copy ${asOf} --skip-group billing --config retention.ms=-1`
  await assertFails(restore, /--with-deleted/)
  await assertFails(`${restore} --with-deleted --replication-factor 2`, /replica/i)
  assert.match(await succeed(`${restore} --with-deleted --dry-run`), /Nothing was written/)
  assert.match(await succeed(`${restore} --with-deleted`), /"groups":\[\]/)
  assert.equal(await succeed('consume copy -e --from-beginning -f %v,'), 'erased,kept,')

  assert.match(await succeed('restore saved --backup 1 --skip-existing'), /it already exists.*Restored 0 topics/s)
})

test('a damaged backup fails its verification, and an interrupted command explains how to resume', async () => {
  await succeed('produce logs', 'line\n')
  await succeed('backup damaged --topic logs')
  await assertFails('backup damaged --verify', /Run the same command again/, { signal: AbortSignal.abort() })

  for (const chunk of globSync('damaged/**/*.log', { cwd })) writeFileSync(join(cwd, chunk), 'torn')
  await assertFails('backup damaged --verify', /checksum/)
})

test('an incompatible schema fails its check, and a record that does not fit stops the lines after it', async () => {
  await succeed(`schema register numbers-value long.avsc ${REGISTRY}`)
  await assertFails(`schema check numbers-value text.avsc ${REGISTRY}`, /string/i)

  await assertFails(`produce numbers --encode value ${REGISTRY}`, /Line 2/i, { input: '7\n{\n8\n' })
  await succeed('produce numbers', 'plain\n')
  await assertFails(
    `consume numbers -e --from-beginning -f %v, --decode value ${REGISTRY}`,
    /offset 1: .*\n7,plain,|7,plain,.*offset 1: /s
  )
})

test('a flow that no MirrorMaker serves fails its status', () =>
  assertFails('mirror status mirror.properties', /problem/))
