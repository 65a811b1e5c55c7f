// node bench/durable.ts ratios|writes|add|work [--package FOLDER] [--old FOLDER] [--rounds 7] [--seconds 0.5] [--warm 15]
//                                               [--senders 1,8,64] [--partitions 1,8,64]
//
// Operations per second that wait for the disk, beside Redis, PostgreSQL, NATS, Apache Kafka and BullMQ, which wait for it
// too. Each party is warmed up for `--warm` seconds. The parties then alternate, and one process runs all clients.
// `ratios` has four loads: as many senders as partitions, and a lone `add`. `--package` is a built package or a checkout
// (default: this one), and `--old` adds another. All data is in the temporary directory, so set TMPDIR to the disk to measure.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Kafka } from '@odradek/queue'
import { freePort, serverJavaFlags, startBroker } from '../test/support/brokers.ts'
import { PASSWORD, Server } from '../test/support/postgres/instance.ts'
import { kafka44ClassPath, postgresPrograms } from '../test/support/toolchains.ts'
import { startNats } from './peers/nats.ts'
import { pickOrder } from './peers/orders.ts'
import { openBullMq, openOdradek, type Queue } from './peers/queue-clients.ts'
import { startRedis } from './peers/redis.ts'
import { createReadyTopic, median } from './support.ts'

type Call = (index: number) => Promise<unknown>

const { values, positionals } = parseArgs({
  options: {
    package: { type: 'string' },
    old: { type: 'string' },
    rounds: { type: 'string', default: '7' },
    seconds: { type: 'string', default: '0.5' },
    warm: { type: 'string', default: '15' },
    senders: { type: 'string', default: '1,8,64' },
    partitions: { type: 'string', default: '1,8,64' }
  },
  allowPositionals: true
})
const [senderCounts, partitionCounts] = [values.senders, values.partitions].map((list) => list.split(',').map(Number))
const seconds = Number(values.seconds)
const VALUE = 'x'.repeat(480)
const BACKLOG_JOBS = 9000
/** The peers that sync. A row ends with Odradek's ratio to the fastest of them. */
const PEERS = ['Redis, always', 'PostgreSQL', 'NATS', 'Apache Kafka', 'BullMQ, always']

/** Resolves to the bootstrap servers of each party. */
async function startBrokers(stack: AsyncDisposableStack): Promise<Map<string, string>> {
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

/** Runs each load in turn, for `--warm` seconds in all. */
async function warmUp(loads: readonly (readonly [call: Call, senders: number])[]): Promise<void> {
  for (const [call, senders] of loads) await measureCalls(call, senders, Number(values.warm) / loads.length)
}

function printHeader(load: string, parties: Iterable<string>): void {
  const columns = [load, ...parties, 'ratio to the fastest peer that syncs']
  console.log(`| ${columns.join(' | ')} |\n|${'---|'.repeat(columns.length)}`)
}

/** Prints the median of each party, and its range. */
async function printRow<T>(
  load: string,
  parties: Map<string, T>,
  measure: (party: T) => Promise<number>
): Promise<void> {
  const samples = new Map<string, number[]>()
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const [name, party] of parties) samples.getOrInsert(name, []).push(await measure(party))
  }
  const rateOf = (name: string) => median(samples.get(name) ?? [0])
  const ratio = rateOf('Odradek') / Math.max(...PEERS.map(rateOf))
  const format = (rate: number) => Number(rate.toPrecision(3)).toLocaleString('en')
  const cells = samples
    .values()
    .map((rates) => `${format(median(rates))} (${format(Math.min(...rates))}–${format(Math.max(...rates))})`)
  console.log(`| ${[load, ...cells, ratio.toFixed(2)].join(' | ')} |`)
}

/** Brokers, NATS and Redis have one connection, and a stream is Redis' partition. PostgreSQL has one table and a pool. */
async function openWriters(stack: AsyncDisposableStack): Promise<Map<string, (partitions: number) => Call>> {
  const writers = new Map<string, (partitions: number) => Call>()
  const overrides = { 'log.flush.interval.messages': '1' }
  const options = { classPath: kafka44ClassPath(), javaFlags: serverJavaFlags, overrides }
  const apache = stack.use(await startBroker({ kind: 'apache', ...options }))
  for (const [name, brokers] of (await startBrokers(stack)).set('Apache Kafka', apache.bootstrapServers)) {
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

  const publish = await startNats(stack)
  writers.set('NATS', (count) => (index) => publish(index % count, VALUE))
  return writers
}

async function measureWrites(loads: readonly (readonly [senders: number, partitions: number])[]): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const writers = await openWriters(stack)
  for (const write of writers.values()) await warmUp(loads.map(([senders, count]) => [write(count), senders]))

  printHeader('senders, partitions', writers.keys())
  for (const [senders, count] of loads) {
    await printRow(`${senders}, ${count}`, writers, (write) => measureCalls(write(count), senders))
  }
}

async function startQueueServers(stack: AsyncDisposableStack): Promise<Map<string, (name: string) => Queue>> {
  const parties = new Map<string, (name: string) => Queue>()
  for (const [party, brokers] of await startBrokers(stack))
    parties.set(party, (name) => openOdradek(name, new Kafka({ brokers })))
  for (const appendfsync of ['always', 'everysec'] as const) {
    const redis = await startRedis(stack, appendfsync)
    parties.set(`BullMQ, ${appendfsync}`, (name) => openBullMq(name, redis))
  }
  return parties
}

async function measureAdds(callerCounts: readonly number[]): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const parties = await startQueueServers(stack)
  const calls = new Map<string, Call>()
  for (const [party, open] of parties) {
    const queue = stack.adopt(open('jobs'), async (opened) => void (await opened.close()))
    const call: Call = (index) => queue.add(pickOrder(index))
    await call(0)
    await warmUp(callerCounts.map((callers) => [call, callers]))
    calls.set(party, call)
  }

  printHeader('callers of add', parties.keys())
  for (const callers of callerCounts) await printRow(`${callers}`, calls, (call) => measureCalls(call, callers))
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
  await using stack = new AsyncDisposableStack()
  const parties = await startQueueServers(stack)
  let queueCount = 0
  printHeader('work', parties.keys())
  await printRow('10 jobs at once', parties, (open) => measureBacklog(open(`jobs${queueCount++}`)))
}

async function measureRatios(): Promise<void> {
  await measureWrites(partitionCounts.map((count) => [count, count]))
  console.log()
  await measureAdds([1])
}

const allLoads = senderCounts.flatMap((senders) => partitionCounts.map((count) => [senders, count] as const))
const measure = new Map([
  ['ratios', measureRatios],
  ['writes', () => measureWrites(allLoads)],
  ['add', () => measureAdds(senderCounts)],
  ['work', measureWork]
]).get(positionals.join())
if (measure === undefined) throw new Error('Choose ratios, writes, add or work')
await measure()
