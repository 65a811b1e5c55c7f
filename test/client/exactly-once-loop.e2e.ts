// Consume, transform, produce by three processes in one group, which are killed at random, and so is the broker. Each
// record has to be there once. COPIED_RECORDS says how many there are (4,000 in the usual run; 100,000 take some
// minutes).
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { rmSync } from 'node:fs'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { createPrng } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { readLog } from '@odradek/testkit/delivery'
import { createNodeLogger, createNodeWorld } from '@odradek/world/node'
import { type BrokerProcess, freePort, startBroker, temporaryDir } from '../support/brokers.ts'

const records = Number(process.env.COPIED_RECORDS ?? 4_000)
const seed = Number(process.env.SEED ?? 1)
const PARTITIONS = 4
const COPIERS = ['a', 'b', 'c']
/** Records between two kills. */
const STEP = Math.min(records / 10, 1_000)
/** The test counts as hung when no record is copied for this time. */
const PATIENCE_MS = 60_000
const overrides = {
  'offsets.topic.num.partitions': '4',
  'transaction.state.log.num.partitions': '4',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
  'group.consumer.min.session.timeout.ms': '1000',
  'group.consumer.session.timeout.ms': '3000',
  'group.consumer.min.heartbeat.interval.ms': '500',
  'group.consumer.heartbeat.interval.ms': '500'
}

/** Copies forever; errors that another attempt may solve are retried. */
const copier = (brokers: string, name: string): string => `
  import { Kafka, KafkaError } from '@odradek/client'
  for (;;) {
    const kafka = new Kafka({ brokers: '${brokers}', logger: { isEnabled: () => false, log: () => {} } })
    const options = { groupId: 'copy', groupProtocol: 'consumer', autoOffsetReset: 'earliest', enableAutoCommit: false, maxPollRecords: 100 }
    const consumer = kafka.consumer({ ...options, isolationLevel: 'read_committed' })
    consumer.subscribe('numbers')
    const copy = ({ records, sendBatch }) =>
      sendBatch('copies', records.toArray().map(({ value, partition }) => ({ value: 'copy of ' + value, partition })))
    try {
      for (;;) await kafka.transaction(consumer, copy, { transactionalId: 'copier-${name}', timeoutMs: 500 })
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
    }
    await kafka.close().catch(() => {})
  }`

class Copiers {
  readonly #brokers: string
  readonly #processes = new Map<string, ChildProcess>()
  errors = ''

  constructor(brokers: string) {
    this.#brokers = brokers
    for (const name of COPIERS) this.start(name)
  }

  start(name: string): void {
    const args = ['--input-type=module', '-e', copier(this.#brokers, name)]
    const child = spawn(process.execPath, args, { cwd: import.meta.dirname, stdio: ['ignore', 'ignore', 'pipe'] })
    child.stderr?.on('data', (data: Buffer) => {
      this.errors = (this.errors + data).slice(-4_000)
    })
    this.#processes.set(name, child)
  }

  kill(name: string): void {
    this.#processes.get(name)?.kill('SIGKILL')
  }

  /** Fails if a process has exited without being killed. */
  assertAlive(): void {
    for (const [name, { exitCode }] of this.#processes)
      assert.equal(exitCode, null, `copier ${name} ended: ${this.errors}`)
  }

  end(): void {
    for (const name of COPIERS) this.kill(name)
  }
}

test(`${records} records are copied exactly once by processes that are killed, as is the broker (SEED=${seed})`, {
  timeout: 240_000 + records * 10
}, async () => {
  const random = createPrng(seed)
  const dataDir = temporaryDir('exactly-once')
  const port = await freePort()
  const start = (): Promise<BrokerProcess> => startBroker({ kind: 'odradek', dataDir, port, overrides })
  let broker = await start()
  const { bootstrapServers } = broker
  await using kafka = new Kafka({ brokers: bootstrapServers, logger: { isEnabled: () => false, log: () => {} } })
  const admin = kafka.admin()
  await admin.createTopics(
    ['numbers', 'copies'].map((name) => ({ name, numPartitions: PARTITIONS, replicationFactor: 1 }))
  )
  const producer = kafka.producer()
  for (let from = 0; from < records; from += 10_000) {
    const numbers = Array.from({ length: Math.min(10_000, records - from) }, (_, at) => from + at)
    await producer.sendBatch(
      'numbers',
      numbers.map((number) => ({ value: String(number), partition: number % PARTITIONS }))
    )
  }
  const copiers = new Copiers(bootstrapServers)
  const kills = { copiers: 0, broker: 0 }
  try {
    const copied = async (): Promise<number> => {
      const offsets = (await admin.listConsumerGroupOffsets(['copy'])).get('copy')?.offsets ?? new Map()
      return [...offsets.values()].reduce((sum, { offset }) => sum + offset, 0)
    }
    let count = 0
    // Each kill waits for progress since the last one; otherwise a busy machine would restart copiers forever.
    for (let killedAt = -1, quietSince = performance.now(); count < records;) {
      await sleep(random.below(100))
      copiers.assertAlive()
      const now = await copied()
      if (now > count) quietSince = performance.now()
      count = now
      assert.ok(
        performance.now() - quietSince < PATIENCE_MS,
        `${count} of ${records} are copied, and no more: ${copiers.errors}`
      )
      if (count === 0 || count - killedAt < STEP) continue
      killedAt = count
      if (random.chance(0.25)) {
        await broker.kill()
        await sleep(random.below(500))
        broker = await start()
        kills.broker++
      } else {
        const name = random.pick(COPIERS)
        copiers.kill(name)
        await sleep(random.below(500))
        copiers.start(name)
        kills.copiers++
      }
    }
    copiers.end()
    const world = createNodeWorld({ logger: createNodeLogger({ level: 'OFF' }) })
    const read = () =>
      readLog({ world, host: 'localhost', port, topic: 'copies', partitions: PARTITIONS, isReadCommitted: true })
    // The open transaction of the last killed copier hides later records until the coordinator aborts it after a
    // minute.
    let found = await read()
    for (let tries = 0; found.length < records && tries < 750; tries++) {
      await sleep(100)
      found = await read()
    }
    const numbers = found.map(({ value }) => Number(String(value).slice('copy of '.length))).sort((a, b) => a - b)
    assert.equal(numbers.length, records, `${JSON.stringify(kills)}`)
    for (const [index, number] of numbers.entries()) assert.equal(number, index, 'each record once')
    assert.ok(kills.copiers + kills.broker > 0)
  } finally {
    copiers.end()
    await broker[Symbol.asyncDispose]()
    rmSync(dataDir, { recursive: true, force: true })
  }
})
