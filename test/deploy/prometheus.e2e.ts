// The shipped Prometheus files: promtool runs each alert on given series, and Prometheus scrapes a cluster.
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Kafka } from '@odradek/client'
import type { BrokerInProcess } from '@odradek/embedded/embedded-broker'
import { eventually } from '@odradek/testkit'
import { freePort } from '@odradek/testkit/ports'
import { startKafka } from 'odradek'
import { parse, stringify } from 'yaml'

interface Rule {
  readonly alert: string
  readonly expr: string
  readonly annotations: { readonly runbook: string }
}

const ROOT = join(import.meta.dirname, '../..')
const FILES = join(ROOT, 'deploy/helm/odradek/prometheus')
const read = (file: string) => parse(readFileSync(join(FILES, file), 'utf8'))
const RULES: Rule[] = read('alerts.yml').groups.flatMap((group: { rules: Rule[] }) => group.rules)
const folder = mkdtempSync(join(tmpdir(), 'odradek-prometheus-'))
after(() => rmSync(folder, { recursive: true, force: true }))
const skipWithout = (program: string) => spawnSync(program, ['--version']).status !== 0 && `no ${program}`

function promtool(...args: string[]): void {
  const { status, stdout, stderr } = spawnSync('promtool', args, { encoding: 'utf8' })
  assert.equal(status, 0, stdout + stderr)
}

/** One value a minute. A fault lasts from minute 20 to minute 60, and its first value also appears once at minute 5. */
const fault = (good: number, bad: number): string => `${good}x4 ${bad} ${good}x13 ${bad}x40 ${good}x40`
const steady = (value: number): string => `${value}x100`
const ACTIVE = 'kafka_controller_kafkacontroller_activecontrollercount'

/** An alert, and series that make it fire at minute 55 only. A series name may be followed by labels. */
const FAULTS: readonly (readonly [alert: string, series: Readonly<Record<string, string>>])[] = [
  [
    'KafkaPartitionsOffline',
    { kafka_controller_kafkacontroller_offlinepartitionscount: fault(0, 1), [ACTIVE]: steady(1) }
  ],
  ['KafkaPartitionsUnderMinIsr', { kafka_server_replicamanager_underminisrpartitioncount: fault(0, 1) }],
  ['KafkaNoSingleActiveController', { [ACTIVE]: fault(1, 0) }],
  ['KafkaNoSingleActiveController', { [ACTIVE]: steady(1), [`${ACTIVE} broker_id="2"`]: fault(0, 1) }],
  [
    'KafkaNoSingleActiveController',
    { [ACTIVE]: '1x19 stale _x40 1x40', kafka_server_kafkaserver_brokerstate: steady(3) }
  ],
  ['KafkaLogDirectoryOffline', { kafka_log_logmanager_offlinelogdirectorycount: fault(0, 1) }],
  ['KafkaPartitionsUnderReplicated', { kafka_server_replicamanager_underreplicatedpartitions: fault(0, 1) }],
  ['KafkaTransactionsHanging', { kafka_server_replicamanager_partitionswithlatetransactionscount: fault(0, 1) }],
  [
    'KafkaConsumerLagGrowing',
    {
      'kafka_consumergroup_lag_sum consumergroup="slow"': '0x19 10+10x40 0x40',
      'kafka_consumergroup_lag_sum consumergroup="busy"': '100 900 5000 '.repeat(34).trim()
    }
  ],
  ['KafkaBackupOverdue', { odradek_backup_age_seconds: fault(99, 101), odradek_backup_max_age_seconds: steady(100) }],
  ['KafkaProcessDown', { up: fault(1, 0) }],
  ['KafkaProcessDown', { up: steady(1), 'odradek_broker_up broker_id="2"': fault(1, 0) }],
  ['KafkaHeapNearlyFull', { nodejs_heap_size_used_bytes: fault(89, 91), nodejs_heap_size_limit_bytes: steady(100) }],
  ['KafkaFileDescriptorsNearlyExhausted', { process_open_fds: fault(79, 81), process_max_fds: steady(100) }],
  [
    'KafkaConnectorFailed',
    {
      'kafka_connect_connector_status connector="a",status="failed"': '_x20 1x40 stale',
      'kafka_connect_connector_status connector="b",status="running"': steady(1)
    }
  ],
  ['KafkaConnectorTaskFailed', { 'kafka_connect_worker_connector_failed_task_count connector="a"': fault(0, 1) }]
]

test('each alert links to a section of the manual', () => {
  for (const { annotations } of RULES) {
    const [page, anchor] = annotations.runbook.split('#')
    const heading = new RegExp(`^#+ ${anchor.replaceAll('-', '[- ]')}$`, 'im')
    assert.ok(heading.test(readFileSync(join(ROOT, page), 'utf8')), annotations.runbook)
  }
})

test('each alert ignores a brief fault, fires during a lasting one, and resolves', {
  skip: skipWithout('promtool')
}, () => {
  promtool('check', 'config', '--lint-fatal', join(FILES, 'prometheus.yml'))
  assert.deepEqual(new Set(FAULTS.map(([alert]) => alert)), new Set(RULES.map(({ alert }) => alert)))

  const expr = 'count by (alertname) (ALERTS{alertstate="firing"})'
  const tests = FAULTS.map(([alert, series]) => ({
    interval: '1m',
    input_series: Object.entries(series).map(([key, values]) => {
      const [name, labels = ''] = key.split(' ')
      return { series: `${name}{namespace="a",kafka_cluster="main",instance="one",${labels}}`, values }
    }),
    promql_expr_test: [5, 6, 19, 55, 90].map((minute) => ({
      expr,
      eval_time: `${minute}m`,
      exp_samples: minute === 55 ? [{ labels: `{alertname="${alert}"}`, value: 1 }] : []
    }))
  }))
  const file = join(folder, 'tests.yml')
  writeFileSync(file, stringify({ rule_files: [join(FILES, 'alerts.yml')], evaluation_interval: '1m', tests }))
  promtool('test', 'rules', file)
})

/** Runs Prometheus with the shipped files, for these nodes only. */
async function startPrometheus(targets: readonly string[]) {
  const config = read('prometheus.yml')
  config.global = { scrape_interval: '1s', evaluation_interval: '1s' }
  config.scrape_configs.length = 1
  config.scrape_configs[0].static_configs[0].targets = targets
  writeFileSync(join(folder, 'prometheus.yml'), stringify(config))
  copyFileSync(join(FILES, 'alerts.yml'), join(folder, 'alerts.yml'))

  const address = `127.0.0.1:${await freePort()}`
  const flags = ['--config.file=prometheus.yml', '--storage.tsdb.path=data', `--web.listen-address=${address}`]
  const child = spawn('prometheus', flags, { cwd: folder, stdio: 'ignore' })
  const exited = once(child, 'exit')
  return {
    async query(expr: string): Promise<number[]> {
      const response = await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query: expr })}`)
      const { data } = (await response.json()) as { data: { result: { value: [number, string] }[] } }
      return data.result.map(({ value }) => Number(value[1]))
    },
    async [Symbol.asyncDispose](): Promise<void> {
      child.kill()
      await exited
    }
  }
}

test('the selectors of public dashboards find the totals of a cluster, which raises no alert', {
  skip: skipWithout('prometheus'),
  timeout: 120_000
}, async () => {
  await using cluster = await startKafka({ brokers: 3, config: { 'odradek.metrics.listener': '127.0.0.1:0' } })
  await using prometheus = await startPrometheus(
    cluster.brokers.map((broker) => `127.0.0.1:${(broker as BrokerInProcess).server?.metricsPort}`)
  )
  await using kafka = new Kafka({ brokers: cluster.bootstrapServers })
  const admin = kafka.admin()
  await admin.createTopics([{ name: 'orders', numPartitions: 6 }])
  const producer = kafka.producer()
  for (let index = 0; index < 12; index++) await producer.send('orders', { partition: index % 6, value: 'order' })
  const offsets = Array.from({ length: 6 }, (_, partition) => ({ topic: 'orders', partition, offset: 1 }))
  await admin.alterConsumerGroupOffsets('billing', offsets)

  const strimzi = 'namespace="default",strimzi_io_cluster="main"'
  const pods = `${strimzi},strimzi_io_name="main-kafka",kubernetes_pod_name=~"main-.*",container="kafka"`
  const expected: Record<string, number[]> = {
    'sum(kafka_topic_partition_current_offset{instance="main",topic="orders"})': [12],
    'sum(kafka_consumergroup_lag{instance="main",topic="orders"})': [6],
    'kafka_topic_partitions{instance="main",topic="orders"}': [6],
    // No label distinguishes the leaders.
    'count without (partition) (kafka_topic_partition_leader{topic="orders"})': [6],
    [`kafka_brokers{${strimzi}}`]: [3],
    [`count(sum by (kubernetes_pod_name) (kafka_server_replicamanager_leadercount{${pods}}))`]: [3],
    [`sum(kafka_server_brokertopicmetrics_messagesin_total{${pods},topic="orders"})`]: [12],
    ALERTS: []
  }
  await eventually(async () => {
    for (const [expr, values] of Object.entries(expected)) assert.deepEqual(await prometheus.query(expr), values, expr)
  })

  // A broker in a test process has no metrics of the process.
  const names = RULES.flatMap(({ expr }) => expr.match(/\bkafka_(?!connect_)\w+(?=\{)/g) ?? [])
  for (const name of names) assert.notDeepEqual(await prometheus.query(name), [], name)
})
