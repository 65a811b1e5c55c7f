// Tests groups of the consumer protocol (KIP-848) and transactions against Apache Kafka in real time, through the fault
// proxy and with a killed broker.
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { after, before, describe, test } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { inspect } from 'node:util'
import { createPrng, type Prng } from '@odradek/base'
import { Kafka, KafkaError, string, topic } from '@odradek/client'
import { ApiKey, type OffsetCommitRequest } from '@odradek/protocol'
import {
  DeliveryHistory,
  readBatches,
  readLog,
  TransactionHistory,
  type TransactionLog
} from '@odradek/testkit/delivery'
import { FaultProxy, type ProxyFault } from '@odradek/testkit/proxy'
import type { World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { type BrokerProcess, startBroker, temporaryDir } from '../../support/brokers.ts'
import { kafkaClassPath, toolchain } from '../../support/toolchains.ts'

const seed = Number(process.env.SEED ?? 1)
const orders = topic('orders', { key: string(), value: string() })
const TRANSACTIONAL_ID = 'among-faults'
/** The partition of each topic that the transactions write to. */
const PARTITION = 2
const overrides = {
  'transaction.state.log.num.partitions': '2',
  'offsets.topic.num.partitions': '2',
  'group.consumer.min.heartbeat.interval.ms': '300',
  'group.consumer.heartbeat.interval.ms': '300',
  'group.consumer.min.session.timeout.ms': '3000',
  'group.consumer.session.timeout.ms': '3000'
}

describe(`clients among faults with apache (SEED=${seed})`, { timeout: 480_000 }, () => {
  const clientLines: string[] = []
  const world: World = createNodeWorld({
    logger: { log: (level, _, message) => void clientLines.push(`${level} ${message}`), isEnabled: () => false },
    onHalt: () => {}
  })
  const dataDir = temporaryDir('apache-faults')
  let broker: BrokerProcess | undefined
  let proxy: FaultProxy
  let kafka: Kafka

  before(async (context) => {
    if (toolchain(context as never, 'Apache Kafka', kafkaClassPath) === undefined) return
    broker = await startBroker({ kind: 'apache', dataDir, overrides })
    proxy = await FaultProxy.start({ world, broker: { host: 'localhost', port: broker.port }, nodes: 3 })
    kafka = new Kafka({
      brokers: proxy.bootstrapServers,
      world,
      requestTimeoutMs: 3_000,
      reconnectBackoffMaxMs: 300,
      retryBackoffMaxMs: 300
    })
  })
  after(async () => {
    await kafka?.close()
    await proxy?.close()
    await broker?.[Symbol.asyncDispose]()
    rmSync(dataDir, { recursive: true, force: true })
  })

  const create = async (...names: string[]): Promise<void> => {
    // A request that is repeated after its timeout would find its own topics.
    await kafka
      .admin({ requestTimeoutMs: 60_000 })
      .createTopics(names.map((name) => ({ name, numPartitions: 3, replicationFactor: 1 })))
  }
  const idsOf = async (name: string, isReadCommitted = false) => {
    const { port } = broker as BrokerProcess
    const records = await readLog({ world, host: 'localhost', port, topic: name, partitions: 3, isReadCommitted })
    return records.map(({ key, value, ...position }) => ({
      ...position,
      id: String(value),
      key: key === null ? undefined : String(key)
    }))
  }

  /**
   * Apache Kafka 4.4 takes a partition without a leader for a deleted one, and completes a transaction without its
   * marker (KAFKA-20734). A kill between a decision and its markers leads there: the restarted broker resumes the
   * transaction before it is fenced. The records then stay open, or share the outcome of the next transaction, and no
   * client can prevent it.
   */
  async function transactionLog(topic: string): Promise<TransactionLog> {
    const { port } = broker as BrokerProcess
    const name = `${topic}-${PARTITION}`
    const hasSkippedMarker = coordinatorLines().some(
      (line) => line.includes("Couldn't find leader endpoint") && line.includes(name)
    )
    const visible = (await idsOf(topic, true)).map(({ id }) => id)
    return {
      name,
      visible,
      hasSkippedMarker,
      batches: await readBatches({ world, host: 'localhost', port, topic, partition: PARTITION })
    }
  }
  /** The lines of the running broker about the transactional id. */
  const coordinatorLines = (): string[] =>
    (broker as BrokerProcess)
      .output()
      .split('\n')
      .filter((line) => line.includes(TRANSACTIONAL_ID))

  /** Injects faults for `ms`; the broker is killed and started again in the middle. */
  async function storm(random: Prng, ms: number): Promise<void> {
    const { port } = broker as BrokerProcess
    proxy.fault = ({ apiKey }): ProxyFault | undefined => {
      if (!random.chance(apiKey === ApiKey.FETCH ? 0.005 : 0.03)) return undefined
      return random.pick(['cut before', 'cut after', 'cut inside', { lateMs: random.below(500) }] as const)
    }
    const restarting = delay(ms / 2).then(async () => {
      await broker?.kill()
      await broker?.[Symbol.asyncDispose]()
      broker = await startBroker({ kind: 'apache', dataDir, port, overrides })
    })
    const endMs = performance.now() + ms
    while (performance.now() < endMs) {
      await delay(50 + random.below(400))
      const node = 1 + random.below(3)
      const strike = random.below(6)
      if (strike === 0) proxy.cut(node)
      else if (strike === 1) {
        proxy.stall(random.pick(['up', 'down', 'both']))
        await delay(random.below(500))
        proxy.heal()
      } else if (strike === 2)
        Object.assign(random.pick([proxy.up, proxy.down]), {
          lateMs: random.below(50),
          pieceBytes: random.pick([0, 1, 50])
        })
      else if (strike === 3) proxy.cluster.moveLeader('orders', random.below(3), node)
      else if (strike === 4) proxy.cluster.moveCoordinator(node)
      else {
        await proxy.stopNode(node)
        await delay(random.below(400))
        await proxy.startNode(node)
      }
    }
    await restarting
    proxy.fault = undefined
    proxy.heal()
  }

  // After a kill Apache's broker knows the last batch of each producer only, and calls copies of those before it out of
  // order.
  test('an idempotent producer duplicates nothing when the broker is killed with several batches unanswered', async (t) => {
    if (broker === undefined) return t.skip('no Java')
    await create('killed')
    const producer = kafka.producer({ lingerMs: 0, batchSize: 1, deliveryTimeoutMs: 120_000 })
    const send = (value: string) => producer.send('killed', { partition: 0, value })
    await send('a')
    proxy.fault = ({ apiKey }) => (apiKey === ApiKey.PRODUCE ? 'swallow' : undefined)
    const sends = ['b', 'c', 'd', 'e'].map(send)
    const ids = async () => (await idsOf('killed')).map(({ id }) => id)
    while ((await ids()).length < 5) await delay(20)
    const { port } = broker
    await broker.kill()
    await broker[Symbol.asyncDispose]()
    proxy.fault = undefined
    broker = await startBroker({ kind: 'apache', dataDir, port, overrides })
    await Promise.all(sends)
    await send('f')
    await producer.close()
    assert.deepEqual(await ids(), ['a', 'b', 'c', 'd', 'e', 'f'])
  })

  test('a group of the consumer protocol processes every record and commits none early', async (t) => {
    if (broker === undefined) return t.skip('no Java')
    const random = createPrng(seed).fork('group')
    await create('orders')
    const history = new DeliveryHistory()
    proxy.onRequest = ({ apiKey, body }) => {
      if (apiKey !== ApiKey.OFFSET_COMMIT) return
      for (const { name, topicId, partitions } of (body as OffsetCommitRequest).topics)
        for (const { partitionIndex, committedOffset } of partitions)
          history.commits(name || (proxy.cluster.topicName(topicId) ?? '?'), partitionIndex, committedOffset)
    }
    const count = 800
    const producer = kafka.producer({ lingerMs: 1, batchSize: 800, deliveryTimeoutMs: 120_000, maxBlockMs: 120_000 })
    const stop = new AbortController()
    const consumers = [1, 2].map(() =>
      kafka.consumer({
        groupId: 'g',
        groupProtocol: 'consumer',
        autoOffsetReset: 'earliest',
        autoCommitIntervalMs: 200
      })
    )
    const members = consumers.map((consumer) =>
      consumer.run(
        orders,
        async (record) => {
          const ends = history.begins(record)
          await delay(random.below(4))
          ends(true)
        },
        { signal: stop.signal, concurrency: { by: 'key', max: 8 } }
      )
    )
    const stormy = storm(random, 5_000)
    const sends: Promise<void>[] = []
    // A group that forms late would have too few commits to check.
    for (let number = 0; number < count || (history.commitCount <= 5 && number < 10 * count); number++) {
      const [id, key] = [`r${number}`, `k${random.below(20)}`]
      history.sending(id, key)
      sends.push(
        producer
          .send(orders, { key, value: id })
          .then(({ partition, offset }) => history.acknowledged(id, { topic: 'orders', partition, offset }))
      )
      if (number % 4 === 0) await delay(25)
    }
    await Promise.all([stormy, ...sends])
    const log = await idsOf('orders')
    const deadline = performance.now() + 60_000
    while (history.finishedCount < log.length && performance.now() < deadline) await delay(50)
    if (history.finishedCount < log.length) {
      const group = await kafka.admin().describeConsumerGroups(['g'])
      const owned = consumers.map((consumer) => ({ partitions: consumer.assignment(), lag: consumer.lag() }))
      console.error('The group has stalled:', inspect({ group, owned, log: clientLines.slice(-20) }, { depth: 8 }))
    }
    stop.abort()
    await Promise.all(members)
    history.check(log, { isIdempotent: true })
    assert.ok(history.commitCount > 5)
    proxy.onRequest = undefined
  })

  test('transactions are complete or absent, and the committed ones are present', async (t) => {
    if (broker === undefined) return t.skip('no Java')
    const random = createPrng(seed).fork('transactions')
    await create('left', 'right')
    const history = new TransactionHistory()
    const options = {
      transactionalId: TRANSACTIONAL_ID,
      transactionTimeoutMs: 10_000,
      deliveryTimeoutMs: 9_000,
      requestTimeoutMs: 3_000,
      lingerMs: 0,
      maxBlockMs: 60_000
    }
    let producer = kafka.producer(options)
    const stormy = storm(random, 5_000)
    let isOver = false
    void stormy.then(() => {
      isOver = true
    })
    const planned = new Error('planned')
    for (let number = 0; !isOver || number < (history.count('committed') > 20 ? 40 : 80); number++) {
      const id = `t${number}`
      const aborts = random.chance(0.2)
      try {
        await producer.transaction(async (tx) => {
          void tx.send('left', { partition: PARTITION, value: id })
          void tx.send('right', { partition: PARTITION, value: id })
          if (aborts) throw planned
        })
        history.ended(id, 'committed')
      } catch (error) {
        if (error !== planned && !(error instanceof KafkaError)) throw error
        history.ended(id, error === planned ? 'aborted' : 'unknown', String(error))
        if (error !== planned && (error as KafkaError).fatal) {
          await producer.close()
          producer = kafka.producer(options)
        }
      }
    }
    await stormy
    await producer.close()
    // The next producer of this id ends an open transaction, and gets its epoch only after the last markers were
    // written.
    const last = kafka.producer(options)
    await last.initTransactions()
    await last.close()
    history.check([await transactionLog('left'), await transactionLog('right')], coordinatorLines().slice(-20))
    const committed = history.count('committed')
    assert.ok(committed > 20, `${committed} were committed, and ${history.count('unknown')} have no known outcome`)
  })
})
