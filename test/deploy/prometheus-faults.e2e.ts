// A real Prometheus with the shipped files watches real processes, in which the alerts' conditions are caused.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { eventually } from '@odradek/testkit'
import { FIRING, WAIT_MS, watchAlerts } from './prometheus-alerts.ts'
import { skipWithout } from './prometheus-server.ts'
import { startTargets, type Targets } from './prometheus-targets.ts'

const run = promisify(execFile)
const ODRADEK = join(import.meta.dirname, '../../packages/programs/odradek/bin/odradek.mjs')

let targets: Targets

const { expectValues, expectAlerts, listFiredAlerts } = watchAlerts(() => targets.prometheus)

const onNode = (id: number): string => `instance="${targets.addresses.nodes[id - 1]}"`

async function restartNode(id: number): Promise<void> {
  await targets.cluster.stop(id)
  await targets.cluster.startNode(id)
  const admin = targets.kafka.admin()
  await eventually(async () => {
    const topics = await admin.describeTopics([...(await admin.listTopics({ listInternal: true })).keys()])
    for (const { partitions } of topics.values()) {
      for (const { isr, replicas } of partitions) assert.equal(isr.length, replicas.length)
    }
  }, WAIT_MS)
}

const STRIMZI = 'namespace="default",strimzi_io_cluster="main"'
const PODS = `${STRIMZI},strimzi_io_name="main-kafka",kubernetes_pod_name=~"main-.*",container="kafka"`
const CONNECT = 'namespace="default",strimzi_io_kind=~"KafkaConnect.*",strimzi_io_cluster="connect"'
const MIRROR = 'namespace="default",strimzi_io_kind="KafkaMirrorMaker2",strimzi_io_cluster="mirror"'

/** Queries with the selectors of kafka_exporter's and Strimzi's dashboards. */
const TOTALS = {
  'sum(kafka_topic_partition_current_offset{instance="main",topic="orders"})': [12],
  'sum(kafka_consumergroup_lag{instance="main",topic="orders"})': [6],
  'kafka_topic_partitions{instance="main",topic="orders"}': [6],
  // A series continues when its leader changes, or rates would have gaps.
  'count(last_over_time(kafka_topic_partition_current_offset{topic="orders"}[1h]))': [6],
  [`kafka_brokers{${STRIMZI}}`]: [3],
  [`sum(kafka_topic_partition_in_sync_replica{${STRIMZI},topic="orders"})`]: [18],
  [`sum(kafka_controller_kafkacontroller_activecontrollercount{${STRIMZI}})`]: [1],
  [`count(sum by (kubernetes_pod_name) (jvm_memory_used_bytes{${PODS}}))`]: [3],
  [`sum(kafka_connect_worker_connector_running_task_count{${CONNECT}})`]: [1],
  [`count(sum by (kubernetes_pod_name) (jvm_memory_used_bytes{${CONNECT},kubernetes_pod_name!=""}))`]: [1],
  [`count(kafka_consumer_fetch_manager_records_lag{${MIRROR},clientid=~'.*replication-consumer"'})`]: [6],
  [`count(kafka_connect_mirror_mirrorsourceconnector_replication_latency_ms{${MIRROR}})`]: [6]
}

async function throttleReplication(bytesPerSecond: number): Promise<void> {
  const value = String(bytesPerSecond)
  const ops = ['leader', 'follower'].map((side) => ({ name: `${side}.replication.throttled.rate`, value }))
  await targets.kafka.admin().incrementalAlterConfigs(['1', '2', '3'].map((name) => ({ type: 'BROKER', name, ops })))
}

async function failDisk(): Promise<void> {
  const admin = targets.kafka.admin()
  // Node 3 spreads these replicas over both of its disks.
  const on = (replicas: number[]) => ({ 0: replicas, 1: replicas, 2: replicas, 3: replicas })
  await admin.createTopics([
    { name: 'single', replicasAssignments: on([3]) },
    { name: 'pair', replicasAssignments: on([1, 3]) }
  ])
  await expectValues({ [`count(kafka_log_log_size{${onNode(3)},topic=~"single|pair"})`]: [8] })
  const disk = join(targets.folder, 'disk-b')
  renameSync(disk, `${disk}-unmounted`)
  writeFileSync(disk, '')

  const alerts = {
    KafkaLogDirectoryOffline: onNode(3),
    KafkaPartitionsOffline: 'kafka_cluster="main"',
    KafkaPartitionsUnderMinIsr: 'kafka_cluster="main"',
    KafkaPartitionsUnderReplicated: onNode(1)
  }
  await expectAlerts(alerts, async () => {
    // Partitions without a leader keep their series.
    await expectValues({ 'count(kafka_topic_partition_in_sync_replica{topic="single"})': [4] })
    rmSync(disk)
    renameSync(`${disk}-unmounted`, disk)
    await restartNode(3)
  })
}

async function pauseConsumer(): Promise<void> {
  await targets.connectors('PUT', 'archive/pause')
  await expectAlerts({ KafkaConsumerLagGrowing: 'consumergroup="connect-archive"' }, () =>
    targets.connectors('PUT', 'archive/resume')
  )
}

const backUp = () =>
  run(process.execPath, [ODRADEK, 'backup', join(targets.folder, 'backups'), '-b', targets.cluster.bootstrapServers])

function limitBackupAge(ageMs: number) {
  const ops = [{ name: 'odradek.backup.max.age.ms', value: String(ageMs) }]
  return targets.kafka.admin().incrementalAlterConfigs([{ type: 'BROKER', name: '', ops }])
}

/** The first backup never runs, and then the second is late. A backup is complete only after `repair`. */
async function missBackups(repair: Promise<void>): Promise<void> {
  const alert = { KafkaBackupOverdue: 'kafka_cluster="main"' }
  await limitBackupAge(30_000)
  await expectAlerts(alert, () => repair.then(backUp))
  await expectAlerts(alert, backUp)
  await limitBackupAge(3_600_000)
}

/** A transaction hangs only after 20 minutes, so `checkup/evidence.sim.ts` raises that metric in virtual time. */
async function backfillInTransaction(): Promise<void> {
  await targets.kafka.admin().createTopics([{ name: 'ledger', replicasAssignments: { 0: [1, 2, 3] } }])
  await using producer = targets.kafka.producer({ transactionalId: 'teller', transactionTimeoutMs: 600_000 })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send('ledger', { value: 'open', timestamp: Date.now() - 21 * 60_000 })
  await expectValues({ [`kafka_cluster_partition_laststableoffsetlag{${onNode(1)},topic="ledger"}`]: [1] })
  await expectValues({ 'max(max_over_time(kafka_server_replicamanager_partitionswithlatetransactionscount[1h]))': [0] })
  await producer.abortTransaction()
}

async function exhaustFileDescriptors(): Promise<void> {
  const { pid, port } = targets.cluster.node(2)
  const limit = 1000
  await run('prlimit', [`--pid=${pid}`, `--nofile=${limit}:`])
  const length = 0.85 * limit - readdirSync(`/proc/${pid}/fd`).length
  using sockets = new DisposableStack()
  for (let index = 0; index < length; index++) {
    const socket = sockets.adopt(connect(port, '127.0.0.1'), (each) => each.destroy())
    await new Promise((resolve, reject) => socket.on('connect', resolve).on('error', reject))
  }
  await expectAlerts({ KafkaFileDescriptorsNearlyExhausted: onNode(2) }, async () => sockets.dispose())
}

async function fillHeap(): Promise<void> {
  await targets.connectors('PUT', 'leaking/config', { 'connector.class': 'faulty', topic: 'orders', leaks: true })
  await expectAlerts({ KafkaHeapNearlyFull: `instance="${targets.addresses.worker}"` }, () =>
    targets.connectors('DELETE', 'leaking')
  )
}

async function failConnector(): Promise<void> {
  const license = join(targets.folder, 'license')
  writeFileSync(license, '')
  await targets.connectors('PUT', 'licensed/config', { 'connector.class': 'faulty', topic: 'orders', license })
  await expectValues({ 'kafka_connect_connector_task_status{connector="licensed",status="running"}': [1] })
  rmSync(license)
  await targets.connectors('POST', 'licensed/restart?includeTasks=true')
  await expectAlerts({ KafkaConnectorFailed: 'connector="licensed"' }, () => {
    writeFileSync(license, '')
    return targets.connectors('POST', 'licensed/restart?includeTasks=true')
  })
}

async function failTask(): Promise<void> {
  // The records of `orders` are not JSON.
  const sink = { 'connector.class': 'FileStreamSink', topics: 'orders', file: join(targets.folder, 'orders') }
  await targets.connectors('PUT', 'strict/config', sink)
  await expectAlerts({ KafkaConnectorTaskFailed: 'connector="strict"' }, () =>
    targets.connectors('PUT', 'strict/config', { ...sink, 'errors.tolerance': 'all' })
  )
}

async function rejectMirroredRecord(): Promise<void> {
  await targets.west.send('clicks', { value: JSON.stringify('x'.repeat(20_000)) })
  const flow = 'flow="west->east"'
  await expectAlerts({ KafkaMirrorLagGrowing: flow, KafkaMirrorStalled: flow }, () => targets.restartMirror({}))
  await expectValues({ [`count(kafka_connect_mirror_mirrorsourceconnector_record_count{${MIRROR}} > 0)`]: [6] })
}

describe('Prometheus with the shipped files', { skip: skipWithout('prometheus') || skipWithout('prlimit') }, () => {
  before(async () => {
    targets = await startTargets()
  })
  after(() => targets?.disposeAsync())

  test('the selectors of public dashboards find the totals of the cluster', async () => {
    const admin = targets.kafka.admin()
    await admin.createTopics([{ name: 'orders', numPartitions: 6 }])
    const records = Array.from({ length: 12 }, (_, index) => ({ partition: index % 6, value: 'order' }))
    await targets.kafka.producer().sendBatch('orders', records)
    const offsets = Array.from({ length: 6 }, (_, partition) => ({ topic: 'orders', partition, offset: 1 }))
    await admin.alterConsumerGroupOffsets('billing', offsets)
    await expectValues({
      ...TOTALS,
      [`sum(kafka_server_brokertopicmetrics_messagesin_total{${PODS},topic="orders"})`]: [12]
    })
  })

  test('a rolling restart moves leaders, keeps the totals and fires no alert', async () => {
    for (const id of [1, 2, 3]) await restartNode(id)
    await expectValues({
      ...TOTALS,
      'count(changes(kafka_topic_partition_leader{topic="orders"}[1h]) > 0) > bool 0': [1],
      'ALERTS{alertname!~".*LagGrowing"}': []
    })
    assert.deepEqual(await listFiredAlerts(), [])
  })

  test('a throttled reassignment and a paused connector fire no alert', async () => {
    const admin = targets.kafka.admin()
    await targets.connectors('PUT', 'resting/config', { 'connector.class': 'faulty', topic: 'orders' })
    await targets.connectors('PUT', 'resting/pause')
    const configs = { 'leader.replication.throttled.replicas': '*', 'follower.replication.throttled.replicas': '*' }
    await admin.createTopics([{ name: 'moving', replicasAssignments: { 0: [1, 2] }, configs }])
    const producer = targets.kafka.producer()
    for (let sent = 0; sent < 8; sent++) await producer.send('moving', { value: randomBytes(900_000) })

    await throttleReplication(1000)
    await admin.alterPartitionReassignments([{ topic: 'moving', partition: 0, targetReplicas: [1, 3] }])
    // KafkaPartitionsUnderReplicated would fire after 50 s.
    await expectValues({
      'min_over_time(kafka_topic_partition_replicas{topic="moving"}[65s])': [3],
      'count_over_time(kafka_connect_connector_status{connector="resting",status="paused"}[1h]) > bool 32': [1]
    })
    await throttleReplication(1e9)
    await expectValues({ 'kafka_topic_partition_replicas{topic="moving"}': [2] })
    await targets.connectors('DELETE', 'resting')
    assert.deepEqual(await listFiredAlerts(), [])
  })

  test('independent faults fire their alerts, which resolve after the remedy', { concurrency: true }, async (t) => {
    const repair = failDisk()
    const faults = { failDisk: () => repair, missBackups: () => missBackups(repair) }
    const others = [
      pauseConsumer,
      backfillInTransaction,
      exhaustFileDescriptors,
      fillHeap,
      failConnector,
      failTask,
      rejectMirroredRecord
    ]
    await Promise.all([...Object.values(faults), ...others].map((fault) => t.test(fault.name, fault)))

    assert.deepEqual(await listFiredAlerts(), [
      'KafkaBackupOverdue',
      'KafkaConnectorFailed',
      'KafkaConnectorTaskFailed',
      'KafkaConsumerLagGrowing',
      'KafkaFileDescriptorsNearlyExhausted',
      'KafkaHeapNearlyFull',
      'KafkaLogDirectoryOffline',
      'KafkaMirrorLagGrowing',
      'KafkaMirrorStalled',
      'KafkaPartitionsOffline',
      'KafkaPartitionsUnderMinIsr',
      'KafkaPartitionsUnderReplicated'
    ])
    // A lag that stays constant raises no alert.
    await expectValues({ 'max_over_time(ALERTS{alertstate="firing",consumergroup="billing"}[1h])': [] })
  })

  test('the loss of two nodes fires the alerts on processes and controllers, until the nodes return', async () => {
    await Promise.all([2, 3].map((id) => targets.cluster.kill(id)))
    await expectAlerts(
      { KafkaProcessDown: onNode(2), KafkaNoSingleActiveController: 'kafka_cluster="main"' },
      async () => {
        await expectValues({ [`up{${onNode(1)}}`]: [1] })
        await Promise.all([2, 3].map((id) => targets.cluster.startNode(id)))
      }
    )
    await expectValues({ [FIRING]: [], 'min(up)': [1] })
  })
})
