// A planned restart logs no warning in any node or client, and an outage does.
import assert from 'node:assert/strict'
import { string, topic } from '@odradek/client'
import { Kafka } from '@odradek/queue'
import { RestService, readRestSettings } from '@odradek/rest-server'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import { sweepSeeds } from '@odradek/testkit'
import type { World } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { SimCluster, TOPIC } from '../sim-cluster.ts'

const brokers = 'broker1:9092,broker2:9092,broker3:9092'
const SETTINGS = {
  'default.replication.factor': '3',
  'min.insync.replicas': '2',
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
  'share.coordinator.state.topic.num.partitions': '1',
  'group.initial.rebalance.delay.ms': '0',
  'broker.session.timeout.ms': '9000',
  'broker.heartbeat.interval.ms': '2000',
  'replica.lag.time.max.ms': '30000'
}

/** Three combined nodes, and the warnings of all machines. */
async function startSite(sim: Simulation) {
  Object.assign(sim.network.conditions, { slowChance: 0, segmentBytes: [65_536, 65_536] })
  const cluster = await SimCluster.start(sim, { brokers: 3, partitions: 3, isCombined: true, settings: SETTINGS })
  const warnings: string[] = []
  const watch = ({ name, world }: SimNode): World => {
    const { log } = world.logger
    world.logger.log = (level, logger, message, error) => {
      if (level === 'WARN' || level === 'ERROR') warnings.push(`${name}: ${message} ${error ?? ''}`)
      log(level, logger, message, error)
    }
    return world
  }
  for (const { node } of cluster.brokers) watch(node)
  return { cluster, warnings, watch, machine: (name: string) => watch(sim.node(name)) }
}

/** Starts one of each kind of client. Each adds its name to `active` whenever it makes progress. */
function startClients(sim: Simulation, machine: (name: string) => World, active: Set<string>): void {
  const connect = (name: string) => new Kafka({ brokers, world: machine(name) })
  const fail = (error: Error) => sim.fail(error)
  const repeat = (name: string, step: () => Promise<unknown>): void => {
    step().then(() => {
      active.add(name)
      sim.at(500, name, () => repeat(name, step))
    }, fail)
  }

  const producer = connect('producer').producer()
  repeat('producer', () => producer.send(TOPIC, { key: `${sim.nowMs}`, value: 'v' }))
  const transactional = connect('transactions').producer({ transactionalId: 't' })
  repeat('transactions', () => transactional.transaction((each) => each.send(TOPIC, { key: 'k', value: 'v' })))

  for (const groupProtocol of ['classic', 'consumer'] as const) {
    const consumer = connect(groupProtocol).consumer({
      groupId: groupProtocol,
      groupProtocol,
      autoCommitIntervalMs: 500
    })
    consumer.run(TOPIC, () => void active.add(groupProtocol)).catch(fail)
  }

  const queue = connect('queue').queue<number>('jobs')
  repeat('queue', () => queue.add(1))
  queue.work(() => void active.add('worker')).catch(fail)

  const shortLived = machine('admin-tool')
  repeat('admin', async () => {
    await using kafka = new Kafka({ brokers, world: shortLived })
    await kafka.admin().listTopics()
  })

  const builder = new StreamsBuilder()
  const events = builder.stream(topic(TOPIC, { key: string(), value: string() }))
  events
    .peek(() => void active.add('streams'))
    .groupByKey()
    .count()
  const options = {
    applicationId: 'count',
    brokers,
    processingGuarantee: 'exactly_once_v2',
    commitIntervalMs: 500
  } as const
  new KafkaStreams(builder.build(), { ...options, world: machine('streams') }).start().catch(fail)

  const service = new RestService({ settings: readRestSettings({}), client: { brokers }, world: machine('http') })
  repeat('http', async () => {
    for (const method of ['POST', 'GET']) {
      const { status, body } = await service.handle({
        method,
        url: `/api/topics/${TOPIC}/records`,
        headers: { host: 'localhost', 'content-type': 'application/json' },
        address: '10.0.0.1',
        body: (async function* () {
          if (method === 'POST') yield Buffer.from('{"records":[{"key":"k","value":"v"}]}')
        })(),
        signal: new AbortController().signal
      })
      assert.equal(status, 200, String(body))
    }
  })
}

sweepSeeds('a rolling restart logs no warning', { seeds: 1 }, async (sim) => {
  const { cluster, warnings, watch, machine } = await startSite(sim)
  const active = new Set<string>()
  const untilAllWork = (): Promise<unknown> => {
    active.clear()
    return sim.run({ until: () => active.size === 9, maxVirtualMs: 30_000 })
  }
  startClients(sim, machine, active)
  await untilAllWork()

  for (const broker of cluster.brokers) {
    await sim.complete(broker.server?.shutdown() ?? assert.fail())
    broker.node.kill()
    await sim.advance(sim.prng.pick([500, 6000, 12_000]))
    broker.node.restart()
    broker.boot(watch(broker.node))
    await sim.run({ until: () => broker.isUp && cluster.isInSync, maxVirtualMs: 30_000 })
    await untilAllWork()
  }
  // Every startup warns of this cluster's open listeners.
  const unexpected = warnings.filter((line) => !line.includes('without encryption or authentication'))
  assert.equal(unexpected.length, 0, unexpected.join('\n'))
})

const OUTAGES: Record<string, (cluster: SimCluster) => unknown> = {
  'all brokers are down': (cluster) => cluster.brokers.map(({ node }) => node.kill()),
  'the only replica is down': (cluster) => cluster.brokers[1].node.kill(),
  'a registered broker refuses connections': ({ sim }) => {
    sim.network.refuseConnections('broker2')
    sim.network.resetConnections('producer', 'broker2')
  }
}

for (const [name, begin] of Object.entries(OUTAGES)) {
  sweepSeeds(`a client warns soon, and then rarely, if ${name}`, { seeds: 1 }, async (sim) => {
    const { cluster, warnings, machine } = await startSite(sim)
    const kafka = new Kafka({ brokers, world: machine('producer') })
    const producer = kafka.producer()
    const count = () => warnings.filter((line) => /^producer: .*broker2:9092/.test(line)).length
    await sim.complete(kafka.admin().createTopics([{ name: 'single', replicasAssignments: { 0: [2] } }]))
    await sim.complete(producer.send('single', { value: 'v' }))

    begin(cluster)
    producer.send('single', { value: 'v' }).catch(() => {})
    await sim.run({ until: () => count() > 0, maxVirtualMs: 4000 })
    await sim.advance(20_000)
    assert.ok(count() <= 5, warnings.join('\n'))
  })
}

sweepSeeds('nodes warn of a crash, of a voter that stays away, and of a lost majority', { seeds: 1 }, async (sim) => {
  const { cluster, warnings } = await startSite(sim)
  const untilLogged = (text: string, maxVirtualMs: number) =>
    sim.run({ until: () => warnings.some((line) => line.includes(text)), maxVirtualMs })
  await sim.advance(3000)

  cluster.brokers[0].node.kill()
  await untilLogged('Broker 1 is fenced', 5000)
  await untilLogged('Controller 1 at broker1:9093 does not respond', 65_000)
  cluster.brokers[1].node.kill()
  await untilLogged('Controller 2 at broker2:9093 does not respond', 8000)
})
