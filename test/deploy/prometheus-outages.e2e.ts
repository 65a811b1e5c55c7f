// A real Prometheus watches a MirrorMaker and Connect workers that lose their clusters.
//
// Each flow and worker has its own proxy and its own name for one of two brokers, so all faults can run at once.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { ApiKey } from '@odradek/protocol'
import { eventually } from '@odradek/testkit'
import { freePorts } from '@odradek/testkit/ports'
import { FaultProxy } from '@odradek/testkit/proxy'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from '../../packages/programs/odradek/src/index.ts'
import { FIRING, WAIT_MS, watchAlerts } from './prometheus-alerts.ts'
import { skipWithout, startPrometheus } from './prometheus-server.ts'
import { connectorRequests, startCommand, workerProperties } from './prometheus-targets.ts'

const FLOWS = ['idle->east', 'lost->east', 'absent->east', 'groups->east', 'west->far', 'north->never']

const stack = new AsyncDisposableStack()
let setup: Awaited<ReturnType<typeof start>>
const { expectValues, expectAlerts } = watchAlerts(() => setup.prometheus)

async function startCluster() {
  const { bootstrapServers } = stack.use(await startKafka({ topics: [{ name: 'orders' }] }))
  const [host, port] = bootstrapServers.split(':')
  const options = { world: createNodeWorld(), broker: { host, port: Number(port) } }
  const startProxy = async () => stack.use(await FaultProxy.start(options))
  return { bootstrapServers, startProxy, kafka: stack.use(new Kafka({ brokers: bootstrapServers })) }
}

async function startWorker(name: string, bootstrapServers: string) {
  const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'odradek-worker-')))
  const [rest, address] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`)
  const topics = ['config', 'offset', 'status'].flatMap((kind) => [
    [`${kind}.storage.topic`, `${name}-${kind}`],
    [`${kind}.storage.replication.factor`, 1]
  ])
  const properties = { 'group.id': name, listeners: `http://${rest}`, 'odradek.metrics.listener': address }
  const settings = { ...workerProperties(folder, bootstrapServers), ...Object.fromEntries(topics), ...properties }
  await stack.use(startCommand(folder, 'connect-distributed', settings)).ready()
  return { address, connectors: connectorRequests(rest) }
}

async function start() {
  const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'odradek-prometheus-')))
  const [west, east] = [await startCluster(), await startCluster()]
  const [lost, absent, groups] = await Promise.all([1, 2, 3].map(west.startProxy))
  const [far, never, ofWorker] = await Promise.all([1, 2, 3].map(east.startProxy))
  await Promise.all([absent.stopNode(1), never.stopNode(1)])
  await west.kafka.admin().alterConsumerGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 0 }])

  const clusters = { west, north: west, idle: west, lost, absent, groups, east, far, never }
  const address = `127.0.0.1:${(await freePorts(1))[0]}`
  const mirror = startCommand(folder, 'connect-mirror-maker', {
    clusters: Object.keys(clusters).join(),
    ...Object.fromEntries([
      ...Object.entries(clusters).map(([name, each]) => [`${name}.bootstrap.servers`, each.bootstrapServers]),
      ...FLOWS.map((flow) => [`${flow}.enabled`, true])
    ]),
    topics: 'orders',
    'offset.storage.partitions': 1,
    'status.storage.partitions': 1,
    'emit.heartbeats.enabled': false,
    'emit.checkpoints.interval.seconds': 2,
    // The startup waits this long for a target.
    'north->never.admin.timeout.ms': 2000,
    'never.default.api.timeout.ms': 2000,
    'never.request.timeout.ms': 2000,
    'odradek.metrics.listener': address
  })
  const [cutOff, pausing] = await Promise.all([
    startWorker('cut-off', ofWorker.bootstrapServers),
    startWorker('pausing', east.bootstrapServers),
    stack.use(mirror).ready()
  ])
  const prometheus = stack.use(await startPrometheus(folder, [[], [cutOff.address, pausing.address], [address]]))
  return { west, east, proxies: { lost, absent, groups, far, never, ofWorker }, cutOff, pausing, prometheus }
}

const expectStall = (flow: string, remedy: () => Promise<unknown>) =>
  expectAlerts({ KafkaMirrorStalled: `flow="${flow}"` }, remedy)

async function expectCopy(source: string): Promise<void> {
  const end = { topic: `${source}.orders`, partition: 0, spec: 'latest' } as const
  await eventually(async () => {
    const [{ offset }] = (await setup.east.kafka.admin().listOffsets([end])).values()
    assert.ok(offset > 0)
  }, WAIT_MS)
}

describe('Prometheus during outages', { skip: skipWithout('prometheus') }, () => {
  before(async () => {
    setup = await start()
  })
  after(() => stack.disposeAsync())

  test('each outage fires one alert, until the network is repaired', { concurrency: true }, async (t) => {
    const { west, proxies, cutOff, pausing, prometheus } = setup
    await cutOff.connectors('PUT', 'source/config', { 'connector.class': 'faulty', topic: 'orders' })
    await pausing.connectors('PUT', 'paused/config', {
      'connector.class': 'MirrorSourceConnector',
      'source.cluster.alias': 'paused',
      'target.cluster.alias': 'east',
      'source.cluster.bootstrap.servers': west.bootstrapServers,
      'target.cluster.bootstrap.servers': setup.east.bootstrapServers,
      'value.converter': 'org.apache.kafka.connect.converters.ByteArrayConverter',
      topics: 'orders'
    })
    await expectValues({ 'count(kafka_consumer_fetch_manager_records_lag)': [5] })
    await pausing.connectors('PUT', 'paused/pause')
    await expectValues({ 'kafka_connect_connector_task_status{connector="paused",status="paused"}': [1] })

    await Promise.all([proxies.lost.stopNode(1), proxies.far.stopNode(1)])
    proxies.ofWorker.stall()
    proxies.groups.fault = ({ apiKey }) => (apiKey === ApiKey.OFFSET_FETCH ? 'cut before' : undefined)
    await west.kafka.producer().send('orders', { value: 'order' })

    const repairs = {
      'lost->east': 'lost',
      'absent->east': 'absent',
      'west->far': 'far',
      'north->never': 'never'
    } as const
    await Promise.all([
      ...Object.entries(repairs).map(([flow, proxy]) =>
        t.test(`the flow ${flow}`, async () => {
          await expectStall(flow, () => proxies[proxy].startNode(1))
          await expectCopy(flow.split('->')[0])
        })
      ),
      t.test('checkpoints that stop while records are copied', async () => {
        await expectCopy('groups')
        await expectStall('groups->east', async () => {
          proxies.groups.fault = undefined
        })
      }),
      t.test('a worker whose packets are lost', async () => {
        await expectAlerts({ KafkaConnectWorkerCutOff: `instance="${cutOff.address}"` }, async () =>
          proxies.ofWorker.heal()
        )
        await expectValues({ 'kafka_connect_connector_task_status{connector="source",status="running"}': [1] })
      })
    ])

    // The idle flow and the paused connector have fired nothing, although the paused one has held its record for long.
    await expectValues({ 'odradek_mirror_stalled_seconds{connector="paused"} > bool 60': [1] })
    const fired = await prometheus.query(`max_over_time(${FIRING}[1h])`)
    assert.deepEqual(
      fired.map(({ labels }) => `${labels.alertname} ${labels.flow ?? labels.instance}`).sort(),
      [
        `KafkaConnectWorkerCutOff ${cutOff.address}`,
        ...FLOWS.slice(1).map((flow) => `KafkaMirrorStalled ${flow}`)
      ].sort()
    )
  })
})
