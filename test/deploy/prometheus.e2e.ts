// promtool runs each shipped alert on given series, with its real durations. prometheus-faults.e2e.ts causes real faults.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { stringify } from 'yaml'
import { FILES, RULES, skipWithout } from './prometheus-server.ts'

const folder = mkdtempSync(join(tmpdir(), 'odradek-prometheus-'))
after(() => rmSync(folder, { recursive: true, force: true }))

function promtool(...args: string[]): void {
  const { status, stdout, stderr } = spawnSync('promtool', args, { encoding: 'utf8' })
  assert.equal(status, 0, stdout + stderr)
}

/** One value a minute. A fault lasts from minute 20 to minute 60, and its first value also appears once at minute 5. */
const fault = (good: number, bad: number): string => `${good}x4 ${bad} ${good}x13 ${bad}x40 ${good}x40`
const steady = (value: number): string => `${value}x100`
const ACTIVE = 'kafka_controller_kafkacontroller_activecontrollercount'
const LAG = 'kafka_controller_kafkacontroller_lastappliedrecordlagms'
const BROKER_STATE = 'kafka_server_kafkaserver_brokerstate'
const UNDER_MIN_ISR = 'kafka_server_replicamanager_underminisrpartitioncount'
const FULL = 'odradek_log_directory_full'
const FREE = 'odradek_log_directory_free_bytes'

/** Alerts, separated by spaces, and series that make them fire at minute 55 only. A series name may be followed by labels. */
const FAULTS: readonly (readonly [alerts: string, series: Readonly<Record<string, string>>])[] = [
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
  // An Alertmanager route may match only the older of these two names.
  ['KafkaDiskFull KafkaPartitionsUnderMinIsr', { [FULL]: fault(0, 1), [UNDER_MIN_ISR]: fault(0, 2) }],
  ['KafkaDiskFull', { [FULL]: fault(0, 1), [FREE]: fault(11, 1), odradek_log_directory_size_bytes: steady(100) }],
  [
    'KafkaDiskHanging',
    { odradek_log_directory_stalled: fault(0, 1), [ACTIVE]: steady(1), [BROKER_STATE]: fault(3, 2) }
  ],
  ['KafkaDiskHanging', { odradek_log_directory_space_age_seconds: fault(29, 31) }],
  ['KafkaDiskNearlyFull', { [FREE]: fault(11, 9), odradek_log_directory_size_bytes: steady(100) }],
  ['KafkaDiskNearlyFull', { [FREE]: fault(22e9, 21e9), odradek_log_directory_size_bytes: steady(1e12) }],
  ['KafkaRecordsWithoutCopy', { 'odradek_offsets_without_copy topic="a"': '_x20 1x40 stale' }],
  ['KafkaRecordsWithoutCopy', { 'odradek_remote_offsets_without_copy topic="a"': '_x20 1x40 stale' }],
  ['KafkaUncleanLeaderElection', { odradek_unclean_election_age_seconds: '9000+60x49 0+60x50' }],
  ['KafkaControllerVoteMissing', { odradek_controller_vote_missing: fault(0, 1) }],
  [
    'KafkaControllerBehind',
    { [ACTIVE]: steady(1), [LAG]: steady(90_000), [`${LAG} broker_id="2"`]: fault(90_000, 130_000) }
  ],
  [
    'KafkaBrokerFenced',
    { [ACTIVE]: steady(1), [BROKER_STATE]: fault(3, 2), 'odradek_peer_unreachable peer="2"': fault(0, 1) }
  ],
  [
    'KafkaBrokerLinkBroken',
    { [ACTIVE]: steady(1), [BROKER_STATE]: steady(3), 'odradek_peer_unreachable peer="2"': fault(0, 1) }
  ],
  ['KafkaTieredStorageHeldUp', { odradek_remote_held_up_partitions: fault(0, 1) }],
  ['KafkaCertificateExpiring', { odradek_certificate_expiring: fault(0, 1) }],
  ['KafkaPartitionsUnderReplicated', { kafka_server_replicamanager_underreplicatedpartitions: fault(0, 1) }],
  ['KafkaTransactionsHanging', { kafka_server_replicamanager_partitionswithlatetransactionscount: fault(0, 1) }],
  [
    'KafkaConsumerLagGrowing',
    {
      'kafka_consumergroup_lag_sum consumergroup="slow"': '0x19 10+10x40 0x40',
      'kafka_consumergroup_lag_sum consumergroup="busy"': '100 900 5000 '.repeat(34).trim()
    }
  ],
  ['KafkaDeadLetters', { 'odradek_dead_letters_end_offset topic="a",partition="0"': '_x50 1x50' }],
  // The second series is the next leader of the partition.
  [
    'KafkaDeadLetters',
    {
      'odradek_dead_letters_end_offset topic="a",partition="0"': '0x39 7x44 stale',
      'odradek_dead_letters_end_offset topic="a",partition="0",broker_id="2"': '_x85 7x15'
    }
  ],
  ['KafkaBackupOverdue', { odradek_backup_age_seconds: fault(99, 101), odradek_backup_max_age_seconds: steady(100) }],
  ['KafkaBackupOverdue', { odradek_backup_missing: fault(0, 1) }],
  ['KafkaProcessDown', { up: fault(1, 0) }],
  ['KafkaProcessDown', { up: steady(1), 'odradek_broker_up broker_id="2"': fault(1, 0) }],
  ['KafkaHeapNearlyFull', { nodejs_heap_size_used_bytes: fault(84, 86), nodejs_heap_size_limit_bytes: steady(100) }],
  ['KafkaFileDescriptorsNearlyExhausted', { process_open_fds: fault(79, 81), process_max_fds: steady(100) }],
  [
    'KafkaConnectorFailed',
    {
      'kafka_connect_connector_status connector="a",status="failed"': '_x20 1x40 stale',
      'kafka_connect_connector_status connector="b",status="running"': steady(1)
    }
  ],
  ['KafkaConnectorTaskFailed', { 'kafka_connect_worker_connector_failed_task_count connector="a"': fault(0, 1) }],
  ['KafkaPostgresTablePaused', { 'odradek_postgres_stalled_seconds connector="a",table="public.t"': fault(0, 60) }],
  ['KafkaConnectorTasksUnassigned', { 'odradek_connect_unassigned_tasks connector="a"': fault(0, 2) }],
  ['KafkaNoSingleActiveController', { [ACTIVE]: fault(1, 0), odradek_connect_unassigned_tasks: fault(0, 2) }],
  ['KafkaConnectWorkerCutOff', { odradek_connect_heartbeat_age_seconds: fault(29, 31) }],
  ['KafkaConnectWorkerCutOff', { odradek_connect_write_wait_seconds: fault(29, 31) }],
  // The outage of a cluster does not page again for its workers.
  ['KafkaNoSingleActiveController', { [ACTIVE]: fault(1, 0), odradek_connect_heartbeat_age_seconds: fault(0, 99) }],
  ['KafkaDiskFull', { [FULL]: fault(0, 1), odradek_connect_write_wait_seconds: fault(0, 99) }],
  // A full disk does not stop heartbeats.
  [
    'KafkaDiskFull KafkaConnectWorkerCutOff',
    { [FULL]: fault(0, 1), odradek_connect_heartbeat_age_seconds: fault(0, 99) }
  ],
  ['KafkaMirrorStalled', { 'odradek_connect_heartbeat_age_seconds flow="a->b"': fault(29, 31) }],
  ['KafkaMirrorStalled', { 'odradek_connect_write_wait_seconds flow="a->b"': fault(29, 31) }],
  [
    'KafkaMirrorStalled',
    {
      'odradek_mirror_stalled_seconds connector="a"': fault(29, 31),
      'odradek_mirror_stalled_seconds connector="b"': steady(99),
      'kafka_connect_connector_task_status connector="b",status="paused"': steady(1)
    }
  ],
  [
    'KafkaMirrorLagGrowing',
    {
      'kafka_consumer_fetch_manager_records_lag flow="a->b"': '0x19 10+10x40 0x40',
      'kafka_consumer_fetch_manager_records_lag connector="sink"': '0+10x100'
    }
  ]
]

test('each alert ignores a brief fault, fires during a lasting one, and resolves', {
  skip: skipWithout('promtool')
}, () => {
  promtool('check', 'config', '--lint-fatal', join(FILES, 'prometheus.yml'))
  assert.deepEqual(new Set(FAULTS.flatMap(([alerts]) => alerts.split(' '))), new Set(RULES.map(({ alert }) => alert)))

  const expr = 'count by (alertname) (ALERTS{alertstate="firing"})'
  const tests = FAULTS.map(([alerts, series]) => ({
    interval: '1m',
    input_series: Object.entries(series).map(([key, values]) => {
      const [name, labels = ''] = key.split(' ')
      return { series: `${name}{namespace="a",kafka_cluster="main",instance="one",${labels}}`, values }
    }),
    promql_expr_test: [5, 6, 19, 55, 90].map((minute) => ({
      expr,
      eval_time: `${minute}m`,
      exp_samples:
        minute === 55 ? alerts.split(' ').map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 })) : []
    }))
  }))
  const file = join(folder, 'tests.yml')
  writeFileSync(file, stringify({ rule_files: [join(FILES, 'alerts.yml')], evaluation_interval: '1m', tests }))
  promtool('test', 'rules', file)
})

test('backups are overdue two days after their series has disappeared, unless the cluster never had any', {
  skip: skipWithout('promtool')
}, () => {
  // The values are 5 minutes apart, so 288 are a day.
  const input_series = [
    { series: 'odradek_backup_age_seconds{kafka_cluster="lost"}', values: '1x12 stale _x700 1x50' },
    { series: 'odradek_backup_max_age_seconds{kafka_cluster="lost"}', values: '9x800' },
    { series: 'odradek_backup_max_age_seconds{kafka_cluster="never"}', values: '9x800' }
  ]
  const promql_expr_test = [47, 51, 62].map((hour) => ({
    expr: 'count by (alertname, kafka_cluster) (ALERTS{alertstate="firing"})',
    eval_time: `${hour}h`,
    exp_samples: hour === 51 ? [{ labels: '{alertname="KafkaBackupOverdue",kafka_cluster="lost"}', value: 1 }] : []
  }))
  const tests = [{ interval: '5m', input_series, promql_expr_test }]
  const file = join(folder, 'backups.yml')
  writeFileSync(file, stringify({ rule_files: [join(FILES, 'alerts.yml')], evaluation_interval: '5m', tests }))
  promtool('test', 'rules', file)
})
