// Writes that wait for the disk, beside Apache Kafka, Redis, PostgreSQL and NATS, which wait for it too. Odradek is the
// broker of `npm start`, with its defaults. This process runs all clients. Set TMPDIR to the disk to measure.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { Kafka } from '@odradek/client'
import { eventually } from '@odradek/testkit'
import { freePort, startBroker, temporaryDir } from '../../test/support/brokers.ts'
import { PASSWORD, Server } from '../../test/support/postgres/instance.ts'
import { postgresPrograms, repositoryRoot } from '../../test/support/toolchains.ts'
import { repeatCalls } from '../calls.ts'
import { redisVersions, startRedis } from '../peers/redis.ts'
import { startProcess } from '../peers/setup.ts'
import { alternate, type Figure, type Plan, type Round, type Row } from '../rounds.ts'
import { answersApiVersions, createReadyTopic } from '../support.ts'
import { OWN } from '../tables.ts'
import { apacheVersions, postgresVersion, programVersion } from '../versions.ts'
import { APACHE, apacheOptions } from './compare.ts'
import { installNats, startNats } from './nats.ts'

type Write = (partitions: number, index: number) => Promise<unknown>

/** Each load has as many partitions as senders. */
const SENDERS = [1, 8, 64]
const VALUE = 'x'.repeat(480)
const LOAD_MS = 400
/** A broker that syncs each write gets few of them, so Apache Kafka first runs its code without syncs. */
const APACHE_WARM_MS = 15_000

/** Resolves to the bootstrap servers. The broker exits with the row's process group. */
async function runNpmStart(): Promise<string> {
  const port = await freePort()
  const args = [join(repositoryRoot, 'scripts/start.mjs'), '--data', temporaryDir('start'), '--port', `${port}`]
  startProcess(process.execPath, [...args, '--log-level', 'ERROR']).child.stdout.resume()
  await eventually(async () => assert.ok(await answersApiVersions(port)), 60_000)
  return `127.0.0.1:${port}`
}

async function openKafka(stack: AsyncDisposableStack, brokers: string, configs = {}): Promise<Write> {
  for (const count of SENDERS) await createReadyTopic({ bootstrapServers: brokers }, `t${count}`, count, configs)
  const producer = stack.use(new Kafka({ brokers })).producer({ lingerMs: 0 })
  return (count, index) => producer.send(`t${count}`, { partition: index % count, value: VALUE })
}

async function openApache(plan: Plan, stack: AsyncDisposableStack): Promise<Write> {
  const apache = stack.use(await startBroker(apacheOptions()))
  await createReadyTopic(apache, 'warm', 8)
  await using kafka = new Kafka({ brokers: apache.bootstrapServers })
  const producer = kafka.producer({ lingerMs: 0 })
  const send = (index: number) => producer.send('warm', { partition: index % 8, value: VALUE })
  await repeatCalls({ callers: 8, ms: APACHE_WARM_MS * plan.scale }, send)
  await kafka.admin().deleteTopics(['warm'])
  return await openKafka(stack, apache.bootstrapServers, { 'flush.messages': '1' })
}

/** Brokers, NATS and Redis have one connection, and a stream is Redis' partition. PostgreSQL has one table and a pool. */
async function openWriters(plan: Plan, stack: AsyncDisposableStack): Promise<Map<string, Write>> {
  const writers = new Map([[OWN, await openKafka(stack, await runNpmStart())]])
  for (const { name, package: builtPackage } of plan.builds.slice(1)) {
    const old = stack.use(await startBroker({ builtPackage, overrides: { 'odradek.durability': 'sync' } }))
    writers.set(name, await openKafka(stack, old.bootstrapServers))
  }
  writers.set(APACHE, await openApache(plan, stack))

  const { port, clientFolder } = await startRedis(stack, 'always')
  const redis = new (createRequire(join(clientFolder, 'package.json'))('ioredis').Redis)(port, '127.0.0.1')
  stack.defer(() => redis.disconnect())
  writers.set('Redis', (count, index) => redis.xadd(`t${count}-${index % count}`, '*', 'v', VALUE))

  const postgres = stack.use(new Server(postgresPrograms(), await freePort()))
  await postgres.start('fsync=on', 'shared_buffers=128MB', 'wal_level=replica')
  const login = { host: '127.0.0.1', port: postgres.port, user: 'postgres', password: PASSWORD }
  const { Pool } = createRequire(import.meta.url)('pg')
  const pool = new Pool({ ...login, max: Math.max(...SENDERS), idleTimeoutMillis: 0 })
  stack.defer(() => pool.end())
  await pool.query('CREATE TABLE t (v text)')
  writers.set('PostgreSQL', () => pool.query({ name: 'add', text: 'INSERT INTO t VALUES ($1)', values: [VALUE] }))

  const publish = await startNats(stack)
  return writers.set('NATS', (count, index) => publish(index % count, VALUE))
}

function createRound(write: Write): Round {
  return async () => {
    const figures: Figure[] = []
    for (const callers of SENDERS) {
      const { count, seconds } = await repeatCalls({ callers, ms: LOAD_MS }, (index) => write(callers, index))
      const label = callers === 1 ? '1 sender, 1 partition' : `${callers} senders, ${callers} partitions`
      figures.push(['synced-writes', label, count / seconds])
    }
    return figures
  }
}

export const syncedWritesRow: Row = {
  seconds: 100,
  install: () => [
    ...apacheVersions(),
    ...redisVersions(),
    postgresVersion(),
    programVersion('NATS', installNats().program)
  ],
  async measure(plan, stack) {
    const parties = new Map([...(await openWriters(plan, stack))].map(([name, write]) => [name, createRound(write)]))
    return await alternate(plan, parties, { warmUps: 5, rounds: 7 })
  }
}
