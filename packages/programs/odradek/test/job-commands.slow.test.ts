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

function writeBill(file: string, scale: number, ...fields: object[]): void {
  const total = { name: 'total', type: { type: 'bytes', logicalType: 'decimal', precision: 10, scale } }
  writeFileSync(join(cwd, file), JSON.stringify({ type: 'record', name: 'Bill', fields: [total, ...fields] }))
}

function declareSubject(name: string, spec: object): string {
  const kind = { apiVersion: 'schemaregistry.jikkou.io/v1', kind: 'SchemaRegistrySubject' }
  return JSON.stringify({ ...kind, metadata: { name }, spec: { schemaType: 'AVRO', ...spec } })
}

const MISREAD = /total: 12\.50 will be read as 1\.250/

for (const way of ['schema check', 'schema register', 'apply']) {
  test(`${way} refuses a new scale, unless the level is NONE or the version is registered`, async () => {
    const subject = way.replace(' ', '-')
    const line = (scale: number): string => {
      writeBill('bill.avsc', scale)
      writeFileSync(join(cwd, 'bill.yaml'), declareSubject(subject, { schema: { $ref: 'bill.avsc' } }))
      return `${way} ${way === 'apply' ? 'bill.yaml' : `${subject} bill.avsc`} ${REGISTRY}`
    }
    await succeed(line(2))
    await succeed(`schema register ${subject} bill.avsc ${REGISTRY}`)
    await assertFails(line(3), MISREAD)
    assert.match(await succeed(`schema show ${subject} ${REGISTRY}`), /"scale":2/)

    await succeed(`schema level ${subject} NONE ${REGISTRY}`)
    await succeed(line(3))
    await succeed(`schema register ${subject} bill.avsc ${REGISTRY}`)
    await succeed(`schema level ${subject} BACKWARD ${REGISTRY}`)
    await succeed(line(2))
  })
}

test('apply refuses a new scale in a schema whose reference it registers first, unless it sets the level NONE', async () => {
  writeBill('bill.avsc', 2)
  await succeed(`schema register referring bill.avsc ${REGISTRY}`)

  writeBill('bill.avsc', 3, { name: 'state', type: 'State', default: 'NEW' })
  const state = declareSubject('state', { schema: { type: 'enum', name: 'State', symbols: ['NEW'] } })
  const spec = { schema: { $ref: 'bill.avsc' }, references: [{ name: 'State', subject: 'state', version: 1 }] }
  const line = (rest: object): string => {
    writeFileSync(join(cwd, 'bill.yaml'), `${state}\n---\n${declareSubject('referring', { ...spec, ...rest })}`)
    return `apply bill.yaml ${REGISTRY}`
  }
  await assertFails(line({}), MISREAD)
  await succeed(line({ compatibilityLevel: 'NONE' }))
})

test('a group with latest reads a partition that is added after a reset, which erases all other metadata', async () => {
  await succeed('topic create growing')
  await succeed('produce growing', 'history\n')
  const options = { groupId: 'live', autoOffsetReset: 'latest' } as const
  {
    await using first = kafka.consumer(options)
    first.subscribe(['growing'])
    await first.ready()
  }
  await admin.alterConsumerGroupOffsets('live', [{ topic: 'logs', partition: 0, offset: 0, metadata: 'guard' }])

  await succeed('group reset live -t growing -t logs --to start')
  const offsets = (await admin.listConsumerGroupOffsets(['live'])).get('live')?.offsets
  assert.deepEqual(
    ['growing-0', 'logs-0'].map((key) => offsets?.get(key)?.metadata),
    ['odradek.first.partitions=1', '']
  )

  await admin.createPartitions({ growing: 2 })
  await succeed('produce growing -p 1', 'added\n')
  await using second = kafka.consumer(options)
  second.subscribe(['growing'])
  await second.ready()
  assert.equal(await second.position({ topic: 'growing', partition: 1 }), 0)
})
