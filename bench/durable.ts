// node bench/durable.ts writes|add|work [--package FOLDER] [--old FOLDER] [--rounds 3] [--seconds 0.3]
//                                        [--senders 1,8,64] [--partitions 1,8,64]
//
// Operations per second that wait for the disk, beside Redis, PostgreSQL and BullMQ. The parties alternate, and one
// process runs all clients. `--package` is a built package or a checkout (default: this one), and `--old` adds another
// with odradek.durability=sync. All data is in the temporary directory, so set TMPDIR to the disk to measure.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Kafka } from '@odradek/queue'
import { freePort, startBroker } from '../test/support/brokers.ts'
import { PASSWORD, Server } from '../test/support/postgres/instance.ts'
import { postgresPrograms } from '../test/support/toolchains.ts'
import { pickOrder } from './peers/orders.ts'
import { openBullMq, openOdradek, type Queue } from './peers/queue-clients.ts'
import { startRedis } from './peers/redis.ts'
import { createReadyTopic, median } from './support.ts'

type Call = (index: number) => Promise<unknown>

const { values, positionals } = parseArgs({
  options: {
    package: { type: 'string' },
    old: { type: 'string' },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '0.3' },
    senders: { type: 'string', default: '1,8,64' },
    partitions: { type: 'string', default: '1,8,64' }
  },
  allowPositionals: true
})
const [senderCounts, partitionCounts] = [values.senders, values.partitions].map((list) => list.split(',').map(Number))
const seconds = Number(values.seconds)
const VALUE = 'x'.repeat(480)
const BACKLOG_JOBS = 9000

await using stack = new AsyncDisposableStack()

/** Resolves to the bootstrap servers of each party. */
async function startBrokers(): Promise<Map<string, string>> {
  const parties: [name: string, builtPackage: string | undefined, overrides: Record<string, string>][] = [
    ['Odradek', values.package, { 'odradek.durability': 'sync' }],
    ['Odradek, no sync', values.package, { 'odradek.durability': 'page-cache' }]
  ]
  if (values.old !== undefined) parties.push(['old, sync', values.old, { 'odradek.durability': 'sync' }])

  const brokers = new Map<string, string>()
  for (const [name, builtPackage, overrides] of parties) {
    brokers.set(name, stack.use(await startBroker({ builtPackage, overrides })).bootstrapServers)
  }
  return brokers
}

/** Each sender awaits one call after another. Resolves to the calls per second. */
async function measureCalls(call: Call, senders: number, durationSeconds = seconds): Promise<number> {
  const startMs = performance.now()
  let count = 0
  const repeat = async (): Promise<void> => {
    while (performance.now() < startMs + 1000 * durationSeconds) await call(count++)
  }
  await Promise.all(Array.from({ length: senders }, repeat))
  return (1000 * count) / (performance.now() - startMs)
}

function printHeader(load: string, parties: Iterable<string>): void {
  const columns = [load, ...parties]
  console.log(`| ${columns.join(' | ')} |\n|${'---|'.repeat(columns.length)}`)
}

/** Prints the median of each party, and its range. */
async function printRow<T>(load: string, parties: Iterable<T>, measure: (party: T) => Promise<number>): Promise<void> {
  const samples = new Map(Array.from(parties, (party) => [party, [] as number[]]))
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const [party, rates] of samples) rates.push(await measure(party))
  }
  const format = (rate: number) => Number(rate.toPrecision(3)).toLocaleString('en')
  const cells = samples
    .values()
    .map((rates) => `${format(median(rates))} (${format(Math.min(...rates))}–${format(Math.max(...rates))})`)
  console.log(`| ${[load, ...cells].join(' | ')} |`)
}

/** Brokers and Redis have one connection, and a stream is Redis' partition. PostgreSQL has one table and a pool. */
async function openWriters(): Promise<Map<string, (partitions: number) => Call>> {
  const writers = new Map<string, (partitions: number) => Call>()
  for (const [name, brokers] of await startBrokers()) {
    for (const count of partitionCounts) await createReadyTopic({ bootstrapServers: brokers }, `t${count}`, count)
    const producer = stack.use(new Kafka({ brokers })).producer({ lingerMs: 0 })
    writers.set(name, (count) => (index) => producer.send(`t${count}`, { partition: index % count, value: VALUE }))
  }

  const { port, clientFolder } = await startRedis(stack, 'always')
  const redis = new (createRequire(join(clientFolder, 'package.json'))('ioredis').Redis)(port, '127.0.0.1')
  stack.defer(() => redis.disconnect())
  writers.set('Redis, always', (count) => (index) => redis.xadd(`t${count}-${index % count}`, '*', 'v', VALUE))

  const postgres = stack.use(new Server(postgresPrograms(), await freePort()))
  await postgres.start('fsync=on', 'shared_buffers=128MB', 'wal_level=replica')
  const login = { host: '127.0.0.1', port: postgres.port, user: 'postgres', password: PASSWORD }
  const { Pool } = createRequire(import.meta.url)('pg')
  const pool = new Pool({ ...login, max: Math.max(...senderCounts), idleTimeoutMillis: 0 })
  stack.defer(() => pool.end())
  await pool.query('CREATE TABLE t (v text)')
  writers.set('PostgreSQL', () => () => pool.query({ name: 'add', text: 'INSERT INTO t VALUES ($1)', values: [VALUE] }))
  return writers
}

async function measureWrites(): Promise<void> {
  const writers = await openWriters()
  for (const write of writers.values()) {
    for (const count of partitionCounts)
      await measureCalls(write(count), Math.max(...senderCounts), 1.5 / partitionCounts.length)
    await measureCalls(write(partitionCounts[0]), 1)
  }

  printHeader('senders, partitions', writers.keys())
  for (const senders of senderCounts) {
    for (const count of partitionCounts) {
      await printRow(`${senders}, ${count}`, writers.values(), (write) => measureCalls(write(count), senders))
    }
  }
}

async function startQueueServers(): Promise<Map<string, (name: string) => Queue>> {
  const parties = new Map<string, (name: string) => Queue>()
  for (const [party, brokers] of await startBrokers())
    parties.set(party, (name) => openOdradek(name, new Kafka({ brokers })))
  for (const appendfsync of ['always', 'everysec'] as const) {
    const redis = await startRedis(stack, appendfsync)
    parties.set(`BullMQ, ${appendfsync}`, (name) => openBullMq(name, redis))
  }
  return parties
}

async function measureAdds(): Promise<void> {
  const parties = await startQueueServers()
  const calls = Array.from(parties.values(), (open): Call => {
    const queue = stack.adopt(open('jobs'), async (opened) => void (await opened.close()))
    return (index) => queue.add(pickOrder(index))
  })
  for (const call of calls) {
    await call(0)
    for (const senders of senderCounts) await measureCalls(call, senders, 0.5)
  }

  printHeader('callers of add', parties.keys())
  for (const senders of senderCounts) await printRow(`${senders}`, calls, (call) => measureCalls(call, senders))
}

/** Resolves to jobs per second. The first third of the backlog is a warm-up, and the last sixth may be prefetched. */
async function measureBacklog(queue: Queue): Promise<number> {
  for (let added = 0; added < BACKLOG_JOBS; added += 500) {
    await queue.addMany(Array.from({ length: 500 }, (_, at) => pickOrder(added + at)))
  }

  const timesMs: number[] = []
  const drained = Promise.withResolvers<void>()
  const working = queue.work(async () => {
    await setImmediate()
    if (timesMs.push(performance.now()) === BACKLOG_JOBS) drained.resolve()
  })
  Promise.resolve(working).catch(drained.reject)
  await drained.promise
  await queue.close()

  const [first, last] = [BACKLOG_JOBS / 3, (BACKLOG_JOBS * 5) / 6]
  return (1000 * (last - first)) / (timesMs[last] - timesMs[first])
}

async function measureWork(): Promise<void> {
  const parties = await startQueueServers()
  let queueCount = 0
  printHeader('work', parties.keys())
  await printRow('10 jobs at once', parties.values(), (open) => measureBacklog(open(`jobs${queueCount++}`)))
}

const measure = new Map([
  ['writes', measureWrites],
  ['add', measureAdds],
  ['work', measureWork]
]).get(positionals.join())
if (measure === undefined) throw new Error('Choose writes, add or work')
await measure()
