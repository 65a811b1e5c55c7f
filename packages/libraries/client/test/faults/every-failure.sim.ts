// One call of a port fails, each kind in its turn. Whatever has failed leaves no file, lock, port or timer behind,
// loses nothing that was acknowledged, and works at the next attempt in the same process.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerServer, isNodeClientId, type RequestInterceptor } from '@odradek/broker'
import { Kafka } from '@odradek/client'
import { loadBrokerConfig } from '@odradek/config'
import { formatStorage } from '@odradek/metadata'
import { apiKeys, ErrorCode } from '@odradek/protocol'
import { simulate, watchOpenFiles } from '@odradek/testkit'
import type { World } from '@odradek/world'
import type { Simulation } from '@odradek/world/sim'

const { config } = loadBrokerConfig({
  properties: {
    'node.id': '1',
    'process.roles': 'broker,controller',
    listeners: 'PLAINTEXT://broker:9092,CONTROLLER://broker:9093',
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': '1@broker:9093',
    'metadata.log.dir': '/metadata',
    'log.dirs': '/a,/b',
    'offsets.topic.replication.factor': '1',
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.num.partitions': '1',
    'transaction.state.log.min.isr': '1',
    'group.initial.rebalance.delay.ms': '0'
  }
})
const format = (world: World) => formatStorage(world, { config, clusterId: 'c2ltdWxhdGVkLWNsdXN0ZQ' })
const connect = (world: World) =>
  new Kafka({ brokers: 'broker:9092', world, defaultApiTimeoutMs: 5000, requestTimeoutMs: 2000 })
const ignore = (): undefined => undefined

/** Runs without a failure, and then once for each name of a call that the scenario has passed to `fails`. */
async function failEach(
  callsMin: number,
  scenario: (sim: Simulation, fails: (call: string) => boolean) => Promise<void>
) {
  const options = { seed: 1, onHalt: ignore }
  const calls = new Set<string>()
  await simulate(options, (sim) => scenario(sim, (call) => !calls.add(call)))
  assert.ok(calls.size >= callsMin, [...calls].join())
  const problems: string[] = []
  for (const call of calls) {
    const due = new Set([call])
    await simulate(options, async (sim) => {
      await scenario(sim, (call) => due.delete(call))
      assert.equal(due.size, 0, 'the call was not made')
    }).catch((error: Error) => problems.push(`${call}: ${error.cause}`))
  }
  assert.ok(problems.length === 0, problems.join('\n'))
}

/** The result asserts that no file is open and no timer is set. */
function watchLeaks({ disk, timers }: World): () => void {
  const openFiles = watchOpenFiles(disk, /./)
  const pending = new Set<{ delayMs: number; callback: () => void }>()
  const { schedule } = timers
  timers.schedule = (delayMs, callback) => {
    const timer = { delayMs, callback }
    pending.add(timer)
    const handle = schedule(delayMs, () => pending.delete(timer) && callback())
    return { cancel: () => pending.delete(timer) && handle.cancel() }
  }
  return () => {
    const left = [...openFiles(), ...[...pending].map(({ delayMs, callback }) => `${delayMs} ms ${callback}`)]
    assert.ok(left.length === 0, `left behind: ${left.join().replace(/\s+/g, ' ')}`)
  }
}

test('a node whose disk fails once during its start, its work or its stop', () =>
  failEach(30, async (sim, fails) => {
    const node = sim.node('broker')
    const assertNoLeaks = watchLeaks(node.world)
    let phase = ''
    let isArmed = false
    const submit = node.storage.submit.bind(node.storage)
    node.storage.submit = (submission) => {
      const { operation, path } = submission
      if (isArmed && fails(`${phase} ${operation} ${path.replace(/^\/[ab]/, '/data').replace(/\d{20}/, 'N')}`))
        node.storage.failNext({ operation, path: new RegExp(`^${path}$`) })
      submit(submission)
    }
    let acknowledged = -1
    const work = async (topic: string): Promise<void> => {
      await using kafka = connect(sim.node('client').world)
      const producer = kafka.producer({ deliveryTimeoutMs: 5000, maxBlockMs: 5000 })
      const { offset } = await producer.send('old', { value: 'v' })
      if (offset <= acknowledged) sim.fail(new Error(`the record at offset ${offset} was lost`))
      acknowledged = offset
      await producer.send(topic, { value: 'v' })
    }
    const live = async (topic: string): Promise<void> => {
      phase = 'start'
      const server = await BrokerServer.start({ world: node.world, config })
      try {
        phase = 'work'
        await work(topic)
      } finally {
        phase = 'stop'
        await server.shutdown()
      }
    }
    await sim.complete(format(node.world))
    await sim.complete(live('old'))
    isArmed = true
    let isOver = false
    void live('new')
      .catch(ignore)
      .then(() => (isOver = true))
    await sim.run({ until: () => isOver || !node.isAlive, maxVirtualMs: 400_000 })
    isArmed = false
    await sim.advance(node.isAlive ? 1000 : 20_000)
    if (node.isAlive) assertNoLeaks()
    else node.restart()
    await sim.complete(live('new'))
  }))

const consume = (groupProtocol: 'classic' | 'consumer') => (kafka: Kafka) => {
  const consumer = kafka.consumer({ groupId: 'g', groupProtocol, autoOffsetReset: 'earliest', enableAutoCommit: false })
  const producer = kafka.producer({ clientId: 'spared' })
  return async () => {
    const { offset } = await producer.send('t', { value: 'v' })
    consumer.subscribe('t')
    // A failure in the background is reported by the next poll, once.
    const first = await consumer.poll(0).catch(ignore)
    if (first?.toArray().at(-1)?.offset !== offset)
      while ((await consumer.poll(1000)).toArray().at(-1)?.offset !== offset);
    await consumer.commitSync()
  }
}

/** Each makes its clients once, and returns the attempt. */
const USES: Record<string, (kafka: Kafka) => () => Promise<unknown>> = {
  'a producer': (kafka) => {
    const producer = kafka.producer()
    return () => producer.send('t', { value: 'v' })
  },
  'a transactional producer': (kafka) => async () => {
    await using producer = kafka.producer({ transactionalId: 'x' })
    await producer.transaction((transaction) => transaction.send('t', { value: 'v' }))
  },
  'a consumer of the classic protocol': consume('classic'),
  'a consumer of the consumer protocol': consume('consumer'),
  'an admin': (kafka) => {
    const admin = kafka.admin()
    return async () => {
      await admin.createTopics([{ name: 't' }], { ifNotExists: true })
      await admin.describeTopics(['t'])
      await admin.listOffsets([{ topic: 't', partition: 0, spec: 'latest' }])
      await admin.alterConsumerGroupOffsets('g', [{ topic: 't', partition: 0, offset: 0 }])
    }
  }
}

for (const [name, use] of Object.entries(USES))
  test(`${name} whose request is refused or lost`, () =>
    failEach(9, async (sim, fails) => {
      const { world } = sim.node('broker')
      const client = sim.node('client').world
      const assertNoLeaks = watchLeaks(client)
      let isArmed = true
      const intercept: RequestInterceptor['intercept'] = (request) => {
        if (!isArmed || isNodeClientId(request.clientId) || request.clientId === 'spared') return request.proceed()
        const api = apiKeys.get(request.apiKey)?.name
        if (fails(`${api} is lost`)) return 'close'
        for (const error of ['UNKNOWN_SERVER_ERROR', 'REQUEST_TIMED_OUT'] as const)
          if (fails(`${api} gets ${error}`)) return request.fail(ErrorCode[error])
        return request.proceed()
      }
      await sim.complete(format(world))
      await sim.complete(BrokerServer.start({ world, config, interceptor: { mayHold: false, intercept } }))
      const kafka = connect(client)
      const attempt = use(kafka)
      const limit = { maxVirtualMs: 120_000 }
      await sim.complete(attempt().catch(ignore), limit)
      isArmed = false
      await sim.complete(attempt(), limit)
      await sim.complete(kafka.close(), limit)
      // A closed socket waits a second for its peer.
      await sim.advance(1100)
      assertNoLeaks()
    }))
