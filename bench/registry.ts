// Measures the schema registry in CPU time: a schema by id, the load of 100,000 versions, the broker's check of ids,
// and startKafka.
//
//   node bench/registry.ts [id] [load] [check] [start]     Linux
import { execFileSync, spawn } from 'node:child_process'
import { on, once } from 'node:events'
import { mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kafka } from '@odradek/client'
import { encodeBatch } from '@odradek/protocol'
import { RawClient } from '../packages/broker/test/support/raw-client.ts'
import { produce } from '../packages/broker/test/support/test-broker.ts'
import { median, residentMegabytes } from './support.ts'

const packages = join(import.meta.dirname, '../packages')
const isWanted = (name: string): boolean => process.argv.length === 2 || process.argv.includes(name)
using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-registry-'))

async function run(args: readonly string[], ready: RegExp) {
  const child = spawn(process.execPath, args, { cwd: folder.path, stdio: ['ignore', 'pipe', 'inherit'] })
  let text = ''
  for await (const [piece] of on(child.stdout, 'data', { close: ['end'] })) {
    text += piece
    if (ready.test(text)) break
  }
  const threadMs = (id: string) =>
    Number.parseFloat(readFileSync(`/proc/${child.pid}/task/${id}/schedstat`, 'utf8')) / 1e6
  return {
    found: ready.exec(text)?.[1] ?? '',
    megabytes: () => Math.round(residentMegabytes(child.pid ?? 0)),
    cpuMs: () => readdirSync(`/proc/${child.pid}/task`).reduce((sum, id) => sum + threadMs(id), 0),
    async [Symbol.asyncDispose]() {
      if (child.kill('SIGKILL')) await once(child, 'exit')
    }
  }
}

const start = [
  join(packages, 'odradek/bin/odradek.mjs'),
  'start',
  '--port',
  '0',
  '--data',
  'data',
  '--log-level',
  'ERROR'
]
await using broker = await run(
  [...start, '--override', 'odradek.schema.registry.listener=off'],
  /localhost:(\d+).*Ctrl-C/s
)
await using kafka = new Kafka({ brokers: `localhost:${broker.found}` })
await kafka.admin().createTopics([{ name: '_schemas', numPartitions: 1, configs: { 'cleanup.policy': 'compact' } }])
const producer = kafka.producer()

async function writeVersions(from: number, to: number): Promise<void> {
  for (let id = from; id <= to; id++) {
    const names = Array.from({ length: 8 }, (_, index) => `field_${id}_${index}`)
    const schema = JSON.stringify({
      type: 'record',
      name: 'Order',
      fields: names.map((name) => ({ name, type: 'string' }))
    })
    const place =
      id === 1
        ? { subject: 'checked-value', version: 1 }
        : { subject: `s${id % 10_000}`, version: Math.ceil(id / 10_000) }
    const [key, value] = [
      { keytype: 'SCHEMA', ...place, magic: 1 },
      { ...place, id, schema, deleted: false }
    ]
    const sent = producer.send({ topic: '_schemas', key: JSON.stringify(key), value: JSON.stringify(value) })
    if (id % 1000 === 0 || id === to) await sent
  }
}
await writeVersions(1, 1)

if (isWanted('check')) {
  await kafka
    .admin()
    .createTopics([{ name: 'plain' }, { name: 'checked', configs: { 'confluent.value.schema.validation': 'true' } }])
  const client = await RawClient.connect(Number(broker.found), { answerTimeoutMs: 60_000 })
  for (const [compression, count, size] of [
    ['none', 150, 100],
    ['none', 16, 1000],
    ['none', 1000, 100],
    ['lz4', 150, 100]
  ] as const) {
    const text = (index: number) =>
      Array.from({ length: size / 10 }, (_, at) => `item ${(index * at * 7919) % 99_991}`.padEnd(10)).join('')
    const records = Array.from({ length: count }, (_, index) => ({ value: `\0\0\0\0\x01${text(index).slice(5)}` }))
    const batch = encodeBatch({ records, compression, timestamp: Date.now() })
    const round = async (topic: string): Promise<number> => {
      const before = broker.cpuMs()
      for (let sent = 0; sent < 200; sent++)
        if ((await produce(client, topic, batch)).errorCode !== 0) throw new Error(`${topic} refuses the batch`)
      return (broker.cpuMs() - before) / 200
    }
    const pairs: number[][] = []
    for (let rounds = 0; rounds < 20; rounds++) pairs.push([await round('plain'), await round('checked')])
    const warm = pairs.slice(5)
    const more = median(warm.map(([plain, checked]) => checked / plain - 1))
    const plainUs = median(warm.map(([plain]) => plain * 1000))
    console.log(
      `${count} records of ${size} bytes, ${compression}: ${plainUs.toFixed(0)} µs, and ${(more * 100).toFixed(1)} % more with the id check`
    )
  }
  client.close()
}

if (isWanted('load') || isWanted('id')) {
  const properties = `listeners=http://127.0.0.1:0\nkafkastore.bootstrap.servers=localhost:${broker.found}`
  writeFileSync(join(folder.path, 'r.properties'), properties)
  const startWith = async (count: string) => {
    const started = await run([join(packages, 'cli/bin/schema-registry-start.mjs'), 'r.properties'], /at (http\S+)\n/)
    console.log(`start with ${count}: ${started.cpuMs().toFixed(0)} ms, ${started.megabytes()} MB`)
    return started
  }
  await (await startWith('one version'))[Symbol.asyncDispose]()
  await writeVersions(2, 100_000)
  await using registry = await startWith('100,000 versions')
  const before = registry.cpuMs()
  for (let id = 50; id <= 100_000; id += 50) {
    const response = await fetch(`${registry.found}/schemas/ids/${id}`)
    if (!(await response.text()).includes(`field_${id}_`)) throw new Error(`The schema ${id} is missing`)
  }
  console.log(`a schema by id: ${((registry.cpuMs() - before) / 2000).toFixed(2)} ms`)
}

if (isWanted('start'))
  for (const schemaRegistry of [false, true]) {
    const program = `const { startKafka } = await import('odradek')
      const times = []
      for (let count = 0; count < 6; count++) {
        const before = process.cpuUsage()
        const kafka = await startKafka({ schemaRegistry: ${schemaRegistry} })
        const { user, system } = process.cpuUsage(before)
        times.push(Math.round((user + system) / 1000))
        await kafka.close()
      }
      console.log('startKafka({ schemaRegistry: ${schemaRegistry} }), six times in one process:', times.join(' '), 'ms')`
    execFileSync(process.execPath, ['--input-type=module', '-e', program], { cwd: packages, stdio: 'inherit' })
  }
