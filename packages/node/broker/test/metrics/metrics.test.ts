import assert from 'node:assert/strict'
import { execSync } from 'node:child_process'
import http from 'node:http'
import net from 'node:net'
import { text } from 'node:stream/consumers'
import { after, before, describe, test } from 'node:test'
import { getHeapStatistics } from 'node:v8'
import { Kafka } from '@odradek/client'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { formatStorage, MetadataDelta, MetadataImage, type MetadataRecord, metadataRecord } from '@odradek/metadata'
import {
  AlterClientQuotasRequest,
  AlterClientQuotasResponse,
  ApiVersionsRequest,
  ApiVersionsResponse,
  DescribeShareGroupOffsetsResponse,
  ErrorCode,
  encodeBatch,
  FetchRequest,
  FetchResponse,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  ListGroupsResponse,
  OffsetCommitRequest,
  OffsetCommitResponse,
  ShareFetchRequest,
  ShareFetchResponse
} from '@odradek/protocol'
import { freePort } from '@odradek/testkit/ports'
import { createMemoryDisk, createNodeLogger, createNodeWorld } from '@odradek/world/node'
import { Histogram } from '../../src/instruments/histogram.ts'
import { formatFamilies } from '../../src/instruments/prometheus-text.ts'
import { Elections } from '../../src/metrics/elections.ts'
import { QuorumRates } from '../../src/metrics/quorum-rates.ts'
import { RequestMetrics } from '../../src/metrics/request-metrics.ts'
import { shareLagSamples } from '../../src/metrics/share-metrics.ts'
import { BrokerServer } from '../../src/node/broker-server.ts'
import type { RawClient } from '../support/raw-client.ts'
import {
  batchOf,
  CLUSTER_ID,
  createTopic,
  fetchOne,
  produce,
  startBroker,
  type TestBroker
} from '../support/test-broker.ts'

interface Reply {
  readonly status: number | undefined
  readonly contentType: string | undefined
  readonly body: string
}

function request(port: number, path: string, method = 'GET'): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const sent = http.request({ host: '127.0.0.1', port, path, method, agent: false }, (response) => {
      let body = ''
      response.setEncoding('utf8')
      response.on('data', (chunk) => {
        body += chunk
      })
      response.on('end', () =>
        resolve({ status: response.statusCode, contentType: response.headers['content-type'], body })
      )
    })
    sent.on('error', reject)
    sent.end()
  })
}

/**
 * The metrics that Strimzi's dashboards query, except those of containers and volumes. `labels` are those that the
 * queries and variables select or group by, with the values of this test's broker.
 */
const ASKED_BY_DASHBOARDS: readonly {
  readonly labels: Readonly<Record<string, string>>
  readonly names: readonly string[]
}[] = [
  {
    labels: {},
    names: [
      'jvm_gc_collection_seconds_count',
      'jvm_gc_collection_seconds_sum',
      'jvm_memory_bytes_used',
      'jvm_memory_used_bytes',
      'jvm_threads_current',
      'kafka_broker_info',
      'kafka_controller_controllerstats_uncleanleaderelections_total',
      'kafka_controller_kafkacontroller_activecontrollercount',
      'kafka_controller_kafkacontroller_offlinepartitionscount',
      'kafka_exporter_build_info',
      'kafka_network_socketserver_networkprocessoravgidle_percent',
      'kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent',
      'kafka_server_kafkaserver_linux_disk_read_bytes',
      'kafka_server_kafkaserver_linux_disk_write_bytes',
      'kafka_server_raftchannelmetrics_incoming_byte_total',
      'kafka_server_raftchannelmetrics_outgoing_byte_total',
      'kafka_server_raftchannelmetrics_request_total',
      'kafka_server_raftchannelmetrics_response_total',
      'kafka_server_raftmetrics_append_records_rate',
      'kafka_server_raftmetrics_commit_latency_avg',
      'kafka_server_raftmetrics_current_vote',
      'kafka_server_raftmetrics_current_epoch',
      'kafka_server_raftmetrics_current_leader',
      'kafka_server_raftmetrics_fetch_records_rate',
      'kafka_server_raftmetrics_high_watermark',
      'kafka_server_raftmetrics_log_end_offset',
      'kafka_server_replicamanager_leadercount',
      'kafka_server_replicamanager_partitioncount',
      'kafka_server_replicamanager_underreplicatedpartitions',
      'process_cpu_seconds_total',
      'process_open_fds'
    ]
  },
  {
    labels: { topic: 'selected' },
    names: [
      'kafka_server_brokertopicmetrics_bytesin_total',
      'kafka_server_brokertopicmetrics_bytesout_total',
      'kafka_server_brokertopicmetrics_failedfetchrequests_total',
      'kafka_server_brokertopicmetrics_failedproducerequests_total',
      'kafka_server_brokertopicmetrics_messagesin_total',
      'kafka_server_brokertopicmetrics_totalfetchrequests_total',
      'kafka_server_brokertopicmetrics_totalproducerequests_total',
      'kafka_topic_partitions'
    ]
  },
  {
    labels: { topic: 'selected', partition: '0' },
    names: [
      'kafka_cluster_partition_atminisr',
      'kafka_cluster_partition_replicascount',
      'kafka_cluster_partition_underminisr',
      'kafka_log_log_size',
      'kafka_topic_partition_current_offset',
      'kafka_topic_partition_in_sync_replica',
      'kafka_topic_partition_leader_is_preferred',
      'kafka_topic_partition_oldest_offset',
      'kafka_topic_partition_replicas',
      'kafka_topic_partition_under_replicated_partition'
    ]
  },
  {
    labels: { consumergroup: 'watched', topic: 'selected', partition: '0' },
    names: ['kafka_consumergroup_current_offset', 'kafka_consumergroup_lag']
  },
  {
    labels: { current_state: 'leader' },
    names: ['kafka_server_raftmetrics_current_state']
  },
  {
    labels: { listener: 'PLAINTEXT' },
    names: ['kafka_server_socket_server_metrics_connection_count']
  }
]
/**
 * The queries select on these labels too. Prometheus adds them, and would keep those of a node only under other names.
 */
const SCRAPER_LABELS = /[{,](namespace|strimzi_io_cluster|strimzi_io_name|kubernetes_pod_name|container)=/

describe('/metrics', () => {
  let broker: TestBroker
  let client: RawClient
  let port: number
  before(async () => {
    broker = await startBroker({ overrides: { 'odradek.metrics.listener': '127.0.0.1:0' } })
    client = await broker.connect()
    port = broker.server.metricsPort as number
  })
  after(() => broker[Symbol.asyncDispose]())

  const samples = async (): Promise<Map<string, number>> => {
    const { body } = await request(port, '/metrics')
    const lines = body.split('\n').filter((line) => line !== '' && !line.startsWith('#'))
    return new Map(
      lines.map((line) => [line.slice(0, line.lastIndexOf(' ')), Number(line.slice(line.lastIndexOf(' ') + 1))])
    )
  }

  test('counts incoming and outgoing data, by topic and in total', async () => {
    await createTopic(client, 'counted', { partitions: 2 })
    const records = batchOf('a', 'b', 'c')
    await produce(client, 'counted', records)
    await produce(client, 'counted', batchOf('d'))
    await fetchOne(client, 'counted', 0)
    const told = await samples()
    assert.equal(told.get('kafka_server_brokertopicmetrics_messagesin_total'), 4)
    assert.equal(told.get('kafka_server_brokertopicmetrics_messagesin_total{topic="counted"}'), 4)
    const bytesIn = records.length + batchOf('d').length
    assert.equal(told.get('kafka_server_brokertopicmetrics_bytesin_total{topic="counted"}'), bytesIn)
    assert.equal(told.get('kafka_server_brokertopicmetrics_bytesout_total{topic="counted"}'), bytesIn)
    assert.equal(told.get('kafka_log_log_logendoffset{topic="counted",partition="0"}'), 4)
    assert.equal(told.get('kafka_log_log_size{topic="counted",partition="0"}'), bytesIn)
    assert.equal(told.get('kafka_log_log_size{topic="counted",partition="1"}'), 0)
    assert.equal(told.get('kafka_network_requestmetrics_totaltimems_count{request="Produce"}'), 2)
    for (const queue of ['requestqueue', 'responsequeue', 'responsesend'])
      assert.equal(told.get(`kafka_network_requestmetrics_${queue}timems_count{request="Produce"}`), 2)
    assert.ok((told.get('kafka_network_requestmetrics_totaltimems{request="Produce",quantile="0.99"}') as number) > 0)
  })

  test('counts a fetch that waits once, with its whole wait', async () => {
    await createTopic(client, 'awaited')
    const read = async () => {
      const told = await samples()
      const of = (name: string, labels = '') =>
        told.get(`kafka_network_requestmetrics_${name}{request="FetchConsumer"${labels}}`) ?? 0
      return {
        count: of('totaltimems_count'),
        localCount: of('localtimems_count'),
        remoteMs: of('remotetimems', ',quantile="0.999"')
      }
    }
    const before = await read()
    const topics = [{ topic: 'awaited', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }] }]
    await client.call(FetchRequest, FetchResponse, 12, { maxWaitMs: 200, minBytes: 1, topics })
    const { count, localCount, remoteMs } = await read()
    assert.equal(count - before.count, 1)
    assert.equal(localCount - before.localCount, 1)
    assert.ok(remoteMs > 100, `${remoteMs} ms`)
  })

  test('reports partitions, controller, connections and requests by version', async () => {
    await client.call(ApiVersionsRequest, ApiVersionsResponse, 0, {})
    const told = await samples()
    assert.equal(told.get('kafka_controller_kafkacontroller_activecontrollercount'), 1)
    assert.equal(told.get('kafka_controller_kafkacontroller_offlinepartitionscount'), 0)
    assert.equal(told.get('kafka_server_replicamanager_underreplicatedpartitions'), 0)
    assert.equal(
      told.get('kafka_server_replicamanager_partitioncount'),
      told.get('kafka_controller_kafkacontroller_globalpartitioncount')
    )
    assert.equal(told.get('kafka_network_requestmetrics_requests_total{request="ApiVersions",version="0"}'), 1)
    assert.equal(
      told.get('kafka_server_socket_server_metrics_connection_count{listener="PLAINTEXT",networkProcessor="0"}'),
      1
    )
  })

  test('reports the registration of the broker and the progress of its metadata', async () => {
    const beforeMs = Date.now()
    await createTopic(client, 'recent')
    const told = await samples()
    const controller = (name: string) => told.get(`kafka_controller_kafkacontroller_${name}`) ?? Number.NaN
    const { nodeId, image } = broker.server
    assert.deepEqual(
      [controller(`brokerregistrationstate{broker="${nodeId}"}`), controller('controlledshutdownbrokercount')],
      [30, 0]
    )
    assert.ok(controller('lastcommittedrecordoffset') >= controller('lastappliedrecordoffset'))
    assert.ok(controller('lastappliedrecordtimestamp') >= beforeMs)
    for (const lagMs of [
      controller('lastappliedrecordlagms'),
      told.get('kafka_server_brokermetadatametrics_last_applied_record_lag_ms')
    ])
      assert.ok(Number(lagMs) <= Date.now() - beforeMs, String(lagMs))
    assert.equal(told.get('kafka_server_metadataloader_currentcontrollerid'), nodeId)
    assert.equal(told.get('kafka_server_metadataloader_currentmetadataversion'), image.metadataVersion.level)
    assert.equal(told.get('kafka_server_raftmetrics_number_of_voters'), 1)
    assert.equal(told.get('kafka_log_logmanager_cordonedlogdirectorycount'), 0)
  })

  test('reports the lag of groups', async () => {
    await createTopic(client, 'lagging')
    await produce(client, 'lagging', batchOf('1', '2', '3', '4', '5'))
    await client.call(FindCoordinatorRequest, FindCoordinatorResponse, 4, {
      keyType: 0,
      coordinatorKeys: ['slow "group"']
    })
    const partitions = [{ partitionIndex: 0, committedOffset: 2, committedMetadata: '' }]
    await client.call(OffsetCommitRequest, OffsetCommitResponse, 8, {
      groupId: 'slow "group"',
      topics: [{ name: 'lagging', partitions }]
    })
    const told = await samples()
    const labels = '{consumergroup="slow \\"group\\"",topic="lagging",partition="0"}'
    assert.deepEqual(
      [told.get(`kafka_consumergroup_current_offset${labels}`), told.get(`kafka_consumergroup_lag${labels}`)],
      [2, 3]
    )
    assert.equal(told.get('kafka_coordinator_group_groupmetadatamanager_numgroupsempty'), 1)
    assert.equal(told.get('kafka_server_group_coordinator_metrics_classic_group_count{state="Empty"}'), 1)
    assert.equal(told.get('kafka_server_group_coordinator_metrics_offset_count'), 1)
    assert.ok(Number(told.get('kafka_server_kafkaserver_linux_disk_syscw')) > 0)
    assert.equal(told.get('kafka_consumergroup_lag_sum{consumergroup="slow \\"group\\"",topic="lagging"}'), 3)
    assert.equal(told.get('kafka_consumergroup_members{consumergroup="slow \\"group\\""}'), 0)
  })

  test('counts the errors in responses, each partition separately', async () => {
    const errors = async (request: string, error: string) =>
      (await samples()).get(`kafka_network_requestmetrics_errors_total{request="${request}",error="${error}"}`) ?? 0
    const before = await errors('Fetch', 'OFFSET_OUT_OF_RANGE')
    await createTopic(client, 'erring')
    await fetchOne(client, 'erring', 7)
    assert.equal(await errors('Fetch', 'OFFSET_OUT_OF_RANGE'), before + 1)
    const created = await errors('CreateTopics', 'NONE')
    await assert.rejects(createTopic(client, 'erring too'))
    assert.equal(await errors('CreateTopics', 'INVALID_TOPIC_EXCEPTION'), 1)
    assert.equal(await errors('CreateTopics', 'NONE'), created)
  })

  test('has the topic metrics of kafka_exporter', async () => {
    await createTopic(client, 'exported', { partitions: 3 })
    await produce(client, 'exported', batchOf('1', '2'))
    const told = await samples()
    const of = (name: string) => told.get(`kafka_topic_partition_${name}{topic="exported",partition="0"}`)
    assert.equal(told.get('kafka_topic_partitions{topic="exported"}'), 3)
    assert.deepEqual(
      [
        'current_offset',
        'oldest_offset',
        'replicas',
        'in_sync_replica',
        'under_replicated_partition',
        'leader_is_preferred'
      ].map(of),
      [2, 0, 1, 1, 0, 1]
    )
    assert.equal(told.get('kafka_cluster_partition_atminisr{topic="exported",partition="2"}'), 1)
  })

  test('has the limits of the heap and of open files', { skip: process.platform !== 'linux' }, async () => {
    const all = await samples()
    const value = (name: string): number => all.get(name) ?? Number.NaN
    const limit = getHeapStatistics().heap_size_limit
    assert.equal(value('nodejs_heap_size_limit_bytes'), limit)
    const free = limit - value('nodejs_heap_size_used_bytes')
    assert.equal(value('jvm_memory_max_bytes') - value('jvm_memory_used_bytes'), free)
    assert.equal(value('jvm_memory_bytes_max') - value('jvm_memory_bytes_used'), free)
    assert.equal(value('process_max_fds'), Number(execSync('ulimit -n', { encoding: 'utf8' })))
  })

  test("has one series for each query of Strimzi's dashboards", { skip: process.platform !== 'linux' }, async () => {
    await createTopic(client, 'selected')
    await produce(client, 'selected', batchOf('a'))
    await fetchOne(client, 'selected', 99)
    await client.call(FindCoordinatorRequest, FindCoordinatorResponse, 4, { keyType: 0, coordinatorKeys: ['watched'] })
    const partitions = [{ partitionIndex: 0, committedOffset: 0, committedMetadata: '' }]
    await client.call(OffsetCommitRequest, OffsetCommitResponse, 8, {
      groupId: 'watched',
      topics: [{ name: 'selected', partitions }]
    })
    const told = await samples()
    const series = [...told.keys()]
    // The queries add up their series, so a second one, such as a total beside its parts, would double a figure.
    const wrong = ASKED_BY_DASHBOARDS.flatMap(({ labels, names }) => {
      const matchers = Object.entries(labels).map(([label, value]) => new RegExp(`[{,]${label}="${value}"`))
      const selected = series
        .filter((key) => matchers.every((matcher) => matcher.test(key)))
        .map((key) => key.replace(/\{.*/, ''))
      return names.filter((name) => selected.filter((one) => one === name).length !== 1)
    })
    assert.deepEqual([wrong, series.filter((key) => SCRAPER_LABELS.test(key))], [[], []])
    assert.equal(told.get('kafka_server_brokertopicmetrics_failedfetchrequests_total{topic="selected"}'), 0)
    assert.ok((told.get('kafka_server_raftmetrics_commit_latency_avg') ?? 0) > 0)
  })

  test('has the cleaner, replication, and the rates of clients with a quota', async () => {
    const entity = [{ entityType: 'client-id', entityName: null }]
    const ops = [{ key: 'producer_byte_rate', value: 1_000_000, remove: false }]
    await client.call(AlterClientQuotasRequest, AlterClientQuotasResponse, 1, {
      entries: [{ entity, ops }],
      validateOnly: false
    })
    await createTopic(client, 'limited')
    const other = await broker.connect()
    await produce(other, 'limited', batchOf('a'.repeat(50_000)))
    const told = await samples()
    const [, rate] = [...told].find(([key]) => key.startsWith('kafka_server_produce_byte_rate{user="",clientId=')) ?? []
    assert.ok((rate ?? 0) > 1000, String(rate))
    assert.equal(told.get('kafka_log_logcleanermanager_uncleanable_partitions_count{logDirectory="/data"}'), 0)
    assert.equal(told.get('kafka_server_replicafetchermanager_maxlag{clientId="Replica"}'), 0)
    assert.equal(told.get('kafka_server_brokertopicmetrics_replicationbytesin_total'), 0)
  })

  test('is Prometheus text: each family once, with its type first', async () => {
    const { status, contentType, body } = await request(port, '/metrics?x=1')
    assert.equal(status, 200)
    assert.equal(contentType, 'text/plain; version=0.0.4; charset=utf-8')
    const families = body.match(/^# TYPE .*$/gm) ?? []
    assert.equal(new Set(families).size, families.length)
    let family = ''
    for (const line of body.trimEnd().split('\n')) {
      if (line.startsWith('# TYPE ')) family = line.split(' ')[2]
      else assert.match(line, new RegExp(`^${family}(\\{.+\\})? -?[\\d.e+-]+$`))
    }
  })

  test('ends with an empty chunk, so that a scraper notices a truncated response', async () => {
    const answerTo = (version: string) =>
      text(net.connect(port, '127.0.0.1').end(`GET /metrics HTTP/${version}\r\n\r\n`))
    assert.match(await answerTo('1.1'), /Transfer-Encoding: chunked\r\n.*\n\r\n0\r\n\r\n$/s)
    assert.match(await answerTo('1.0'), /close\r\n\r\n# TYPE .*\d\n$/s)
  })

  test('shares its listener only with the probes, and accepts only GET', async () => {
    assert.deepEqual(await request(port, '/ready'), { status: 200, contentType: 'text/plain', body: 'ready\n' })
    assert.equal((await request(port, '/live')).status, 200)
    assert.equal((await request(port, '/')).status, 404)
    assert.equal((await request(port, '/metrics', 'POST')).status, 405)
  })

  test('closes connections with a long request, and connections above the limit', async () => {
    const closed = (socket: net.Socket) =>
      new Promise<void>((resolve) => socket.once('close', () => resolve()).on('error', () => undefined))
    const long = net.connect(port, '127.0.0.1')
    long.on('data', () => undefined)
    const isGone = closed(long)
    long.write('GET /metrics HTTP/1.1\r\nX: ')
    long.write('x'.repeat(100_000))
    await isGone
    const idle = Array.from({ length: 17 }, () => net.connect(port, '127.0.0.1'))
    for (const socket of idle) socket.resume()
    await Promise.race(idle.map(closed))
    for (const socket of idle) socket.destroy()
    await Promise.all(idle.map((socket) => (socket.closed ? undefined : closed(socket))))
    let response = await request(port, '/metrics').catch(() => undefined)
    for (let i = 0; i < 100 && response === undefined; i++)
      response = await request(port, '/metrics').catch(() => undefined)
    assert.equal(response?.status, 200)
  })
})

/** A broker of its own, and the values of its series whose names match. */
async function measuredBroker(overrides: Record<string, string> = {}) {
  const broker = await startBroker({ overrides: { 'odradek.metrics.listener': '127.0.0.1:0', ...overrides } })
  const values = async (series: RegExp): Promise<number[]> => {
    const lines = (await request(broker.server.metricsPort as number, '/metrics')).body.split('\n')
    return lines
      .filter((line) => !line.startsWith('#') && series.test(line))
      .map((line) => Number(line.split(' ').at(-1)))
  }
  return { broker, client: await broker.connect(), values, [Symbol.asyncDispose]: () => broker[Symbol.asyncDispose]() }
}

test('one throttled request among many is in the highest quantile only, and its client is paused', async () => {
  await using measured = await measuredBroker()
  const { client, values } = measured
  const entity = [{ entityType: 'client-id', entityName: 'raw' }]
  const ops = ['producer_byte_rate', 'controller_mutation_rate'].map((key) => ({ key, value: 1000, remove: false }))
  await client.call(AlterClientQuotasRequest, AlterClientQuotasResponse, 1, {
    entries: [{ entity, ops }],
    validateOnly: false
  })
  await createTopic(client, 'limited', { partitions: 3 })
  for (let count = 0; count < 9; count++) await produce(client, 'limited', batchOf('a'))
  await produce(client, 'limited', batchOf('a'.repeat(200_000)))
  const quantiles = await values(/throttletimems\{request="Produce"/)
  assert.deepEqual(
    quantiles.map((ms) => ms > 100_000),
    [false, false, true, true, true, true]
  )
  assert.deepEqual(await values(/_(produce|fetch)_queue_size|controllermutation_tokens/), [1, 0, 11 * 1000 - 3])
  assert.ok((await values(/produce_throttle_time\{user="",clientId="raw"/))[0] > 100_000)
  const [largest] = await values(/requestbytes\{request="Produce",quantile="0.999"/)
  assert.ok(Math.abs(largest / 200_000 - 1) < 0.07, String(largest))
})

test('a batch outside a transaction counts as a failed verification', async () => {
  await using measured = await measuredBroker()
  const { client, values } = measured
  await createTopic(client, 'ledger')
  const header = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true, timestamp: Date.now() }
  await produce(client, 'ledger', encodeBatch({ ...header, records: [{ value: 'x' }] }), { transactionalId: 'unknown' })
  assert.deepEqual(await values(/verificationfailurerate/), [1])
})

test('a share group reports its records in flight, expired locks, waiting fetches and lost sessions', {
  timeout: 60_000
}, async () => {
  const locks = { 'group.share.record.lock.duration.ms': '1000', 'group.share.min.record.lock.duration.ms': '1000' }
  await using measured = await measuredBroker(locks)
  const { broker, client, values } = measured
  const topicId = await createTopic(client, 'jobs')
  await produce(client, 'jobs', batchOf('a', 'b', 'c'))
  await using kafka = new Kafka({ brokers: `127.0.0.1:${broker.port}` })
  await kafka.admin().alterShareGroupOffsets('workers', [{ topic: 'jobs', partition: 0, offset: 0 }])
  const topics = [{ topicId, partitions: [{ partitionIndex: 0 }] }]
  const fetch = {
    groupId: 'workers',
    memberId: 'm',
    maxWaitMs: 50_000,
    minBytes: 1,
    maxBytes: 1000,
    maxRecords: 10,
    batchSize: 10,
    topics
  }
  await client.call(ShareFetchRequest, ShareFetchResponse, 1, { ...fetch, shareSessionEpoch: 0 })
  assert.deepEqual(await values(/inflight(message|batch)count\{group="workers",topic="jobs",partition="0"/), [3, 1])
  await client.call(ShareFetchRequest, ShareFetchResponse, 1, { ...fetch, shareSessionEpoch: 1 })
  assert.ok((await values(/acquisitionlocktimeout_total/))[0] >= 3)
  client.request(ShareFetchRequest, 1, { ...fetch, minBytes: 1000, shareSessionEpoch: 2 })
  while (String(await values(/numdelayedoperations.*"(Share)?Fetch"/)) !== '0,1');
  client.close()
  while ((await values(/sharesessionevictions_total/))[0] !== 1);
})

test('a node that waits for its quorum serves its metrics', { timeout: 60_000 }, async () => {
  const [port, own, other] = [await freePort(), await freePort(), await freePort()]
  const world = createNodeWorld({
    disk: createMemoryDisk(),
    logger: createNodeLogger({ level: 'OFF', write: () => {} })
  })
  const overrides = {
    'odradek.metrics.listener': `127.0.0.1:${port}`,
    listeners: `PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:${own}`,
    'controller.quorum.bootstrap.servers': '',
    'controller.quorum.voters': `1@127.0.0.1:${own},2@127.0.0.1:${other}`
  }
  const { config } = loadBrokerConfig({ properties: developmentProperties({ port: 0, dataDir: '/data' }), overrides })
  await formatStorage(world, { config, clusterId: CLUSTER_ID })
  const interruption = Promise.withResolvers<void>()
  const stopped = assert.rejects(BrokerServer.start({ world, config, interrupted: interruption.promise }), {
    code: 'START_INTERRUPTED'
  })
  let response: Reply | undefined
  while (response === undefined) response = await request(port, '/metrics').catch(() => undefined)
  interruption.resolve()
  await stopped
  assert.deepEqual(response.body.match(/(?<=^kafka_\w+_)(current_leader|activecontrollercount|brokerstate) .*/gm), [
    'current_leader -1',
    'activecontrollercount 0',
    'brokerstate 1'
  ])
})

test('an unclean election is counted once, by the active controller', () => {
  const topicId = 'Tp7vqAX5QgKLcXGdrd3WSA'
  const partition = {
    partitionId: 0,
    topicId,
    replicas: [1, 2],
    isr: [1],
    leader: 1,
    leaderEpoch: 0,
    partitionEpoch: 0
  }
  const image = (base: MetadataImage, records: readonly MetadataRecord[], offset: number) => {
    const delta = new MetadataDelta(base)
    for (const record of records) delta.replay(record)
    return { delta, image: delta.apply({ offset, epoch: 1, timestampMs: 0 }) }
  }
  const created = image(
    MetadataImage.EMPTY,
    [metadataRecord('TopicRecord', 0, { name: 'dirty', topicId }), metadataRecord('PartitionRecord', 0, partition)],
    1
  )
  const change = { partitionId: 0, topicId, leader: 2, isr: [2], leaderRecoveryState: 1 }
  const elected = image(created.image, [metadataRecord('PartitionChangeRecord', 0, change)], 2)
  const recovered = image(
    elected.image,
    [metadataRecord('PartitionChangeRecord', 0, { partitionId: 0, topicId, leaderRecoveryState: 0 })],
    3
  )
  const counts = [true, false].map((isActive) => {
    const elections = new Elections(() => isActive)
    for (const step of [created, elected, recovered]) elections.onImage(step.delta, step.image)
    return elections.unclean
  })
  assert.deepEqual(counts, [1, 0])
})

test('the rates of the quorum cover the time since the last scrape', () => {
  const rates = new QuorumRates()
  assert.deepEqual(rates.read({ isLeader: true, logEndOffset: 100 }, 0), { appended: 0, fetched: 0 })
  assert.deepEqual(rates.read({ isLeader: true, logEndOffset: 300 }, 2000), { appended: 100, fetched: 0 })
  assert.deepEqual(rates.read({ isLeader: false, logEndOffset: 310 }, 3000), { appended: 0, fetched: 10 })
  assert.deepEqual(rates.read({ isLeader: false, logEndOffset: 5 }, 4000), { appended: 0, fetched: 0 })
})

test('a request waits from the start of the first request of its turn', () => {
  const [metrics, deferred] = [new RequestMetrics(), [] as (() => void)[]]
  const waitAt = (nowMs: number) => metrics.waitInTurnMs(nowMs, { defer: (run) => void deferred.push(run) })
  assert.deepEqual([0, 3, 7].map(waitAt), [0, 3, 7])
  assert.equal(deferred.length, 1)
  deferred[0]()
  assert.deepEqual([500, 501].map(waitAt), [0, 1])
})

test('a scrape omits share groups that answer late, and without partitions whose lag is unknown', async () => {
  const partitions = [
    { partitionIndex: 0, startOffset: 4, lag: 2 },
    { partitionIndex: 1, startOffset: -1, lag: -1 },
    { partitionIndex: 2, errorCode: ErrorCode.LEADER_NOT_AVAILABLE }
  ]
  const [described] = DescribeShareGroupOffsetsResponse.create({
    groups: [{ topics: [{ topicName: 'jobs', partitions }] }]
  }).groups
  const lags = await shareLagSamples({
    groups: {
      listGroups: () => ListGroupsResponse.create({ groups: [{ groupId: 'quick' }, { groupId: 'silent' }] }),
      share: {
        describeOffsets: ({ groupId }) => (groupId === 'quick' ? Promise.resolve(described) : new Promise(() => {}))
      }
    },
    world: {
      timers: { defer: setImmediate, schedule: (_, run) => ({ cancel: clearImmediate.bind(null, setImmediate(run)) }) }
    }
  })
  assert.deepEqual(lags, [{ labels: { sharegroup: 'quick', topic: 'jobs', partition: '0' }, value: 2 }])
})

describe('a histogram', () => {
  test('reports percentiles within 6 %, and zeros when nothing was recorded', () => {
    const histogram = new Histogram()
    assert.deepEqual(histogram.quantiles([0.5, 0.999], 0), [0, 0])
    for (let i = 1; i <= 10_000; i++) histogram.record(i / 10, 5)
    const [p50, p99] = histogram.quantiles([0.5, 0.99], 5)
    assert.ok(Math.abs(p50 / 500 - 1) < 0.0625, `p50 ${p50}`)
    assert.ok(Math.abs(p99 / 990 - 1) < 0.0625, `p99 ${p99}`)
    assert.equal(histogram.count, 10_000)
  })

  test('stores every value in the right bucket, from zero to weeks', () => {
    for (const ms of [0, 0.001, 0.007, 0.008, 0.015, 0.016, 1, 33.3, 1e5, 2e6, 1e12]) {
      const histogram = new Histogram()
      histogram.record(ms, 0)
      const [value] = histogram.quantiles([0.99], 0)
      const expected = Math.min(ms, 0x7fffffff / 1000)
      assert.ok(Math.abs(value - expected) <= Math.max(0.001, expected * 0.0626), `${ms} ms is told as ${value}`)
    }
  })

  test('drops values older than two minutes', () => {
    const histogram = new Histogram()
    histogram.record(100, 0)
    histogram.record(1, 61_000)
    assert.ok(histogram.quantiles([0.99], 61_000)[0] > 90)
    assert.ok(histogram.quantiles([0.99], 122_000)[0] < 2)
    assert.deepEqual(histogram.quantiles([0.99], 400_000), [0])
    assert.equal(histogram.count, 2)
  })
})

test('a long text is sent in chunks', () => {
  const samples = Array.from({ length: 5_000 }, (_, value) => ({ labels: { n: String(value) }, value }))
  const chunks = [
    ...formatFamilies([
      { name: 'many', type: 'gauge', samples },
      { name: 'none', type: 'gauge', samples: [] }
    ])
  ]
  assert.equal(chunks.length, 3)
  assert.equal(chunks.join('').split('\n').length, 5_002)
})
