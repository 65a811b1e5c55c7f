// The values of /metrics after each step of a fixed workload. The expected values are those of Apache Kafka 4.3.1
// behind the JMX exporter with Strimzi's rules; metrics-load.ts says how to run the test against it.
import { test } from 'node:test'
import { defaultKind } from '../support/brokers.ts'
import { MetricsLoad } from '../support/metrics-load.ts'

type Values = Readonly<Record<string, number | 'positive'>>

const under = (prefix: string, values: Values): Values =>
  Object.fromEntries(Object.entries(values).map(([name, value]) => [`kafka_${prefix}_${name}`, value]))
const topics = (values: Values) => under('server_brokertopicmetrics', values)
/** Strimzi's rules drop these MBeans, or put a label into their name. */
const beyondStrimzi = (values: Values): Values => (defaultKind === 'apache' ? {} : values)
const socket = (listener: string, values: Values): Values => {
  // Apache Kafka numbers the processors of all listeners together.
  const labels = `{listener="${listener}",networkProcessor="${defaultKind === 'apache' && listener === 'SASL' ? 1 : 0}"}`
  return under(
    'server_socket_server_metrics',
    Object.fromEntries(Object.entries(values).map(([name, value]) => [name + labels, value]))
  )
}

const AFTER_RECORDS: Values = {
  ...topics({
    'bytesin_total{topic="plain"}': 224,
    'bytesout_total{topic="plain"}': 224,
    'bytesrejected_total{topic="plain"}': 670,
    messagesin_total: 6,
    totalproducerequests_total: 7,
    failedproducerequests_total: 3,
    totalfetchrequests_total: 3,
    failedfetchrequests_total: 0,
    invalidmagicnumberrecords_total: 0,
    invalidmessagecrcrecords_total: 1,
    invalidoffsetorsequencerecords_total: 1,
    nokeycompactedtopicrecords_total: 3
  }),
  ...under('network_requestmetrics', {
    'errors_total{error="INVALID_RECORD",request="Produce"}': 3,
    'errors_total{error="NONE",request="Fetch"}': 6,
    'requestbytes_count_total{request="Produce"}': 8,
    'requestbytes{quantile="0.50",request="Produce"}': 'positive',
    'throttletimems_count_total{request="FetchConsumer"}': 4,
    'totaltimems_count_total{request="Produce"}': 8
  }),
  ...socket('PLAINTEXT', {
    incoming_byte_total: 'positive',
    outgoing_byte_total: 'positive',
    successful_authentication_total: 0
  }),
  ...under('server', {
    'socket_server_metrics_connections_software{clientSoftwareName="raw",clientSoftwareVersion="1.2",listener="PLAINTEXT",networkProcessor="0"}': 1,
    'delayedfetchmetrics_expires_total{fetcherType="consumer"}': 1,
    'delayedfetchmetrics_expires_total{fetcherType="follower"}': 0,
    'metadataloader_finalizedlevel{featureName="transactionVersion"}': 2,
    'metadataloader_finalizedlevel{featureName="eligibleLeaderReplicasVersion"}': 1,
    brokermetadatametrics_ignored_static_voters: 0,
    'brokermetadatalistener_metadatabatchsizes{quantile="0.999"}': 'positive',
    raftmetrics_current_vote: 1,
    raftmetrics_log_end_epoch: 1,
    raftmetrics_number_of_observers: 0
  }),
  ...under('controller', {
    kafkacontroller_newactivecontrollerscount: 1,
    kafkacontroller_eventqueueoperationsstartedcount: 'positive',
    controllereventmanager_eventqueueprocessingtimems_count_total: 'positive'
  }),
  'kafka_log_log_logendoffset{partition="0",topic="__cluster_metadata"}': 'positive',
  ...beyondStrimzi({ 'kafka_log_log_retentionsizein_percent{partition="0",topic="plain"}': 22 })
}

const AFTER_TRANSACTIONS: Values = {
  ...topics({
    'bytesin_total{topic="ledger"}': 150,
    'messagesin_total{topic="ledger"}': 2,
    'messagesin_total{topic="__transaction_state"}': 'positive'
  }),
  kafka_server_addpartitionstotxnmanager_verificationtimems_count_total: 'positive',
  kafka_server_addpartitionstotxnmanager_verificationfailurerate_count_total: 0,
  kafka_log_logflushstats_logflushrateandtimems_count_total: 'positive'
}

const AFTER_GROUPS = beyondStrimzi(
  under('server_group_coordinator_metrics', {
    group_completed_rebalance_count: 1,
    consumer_group_rebalance_count: 'positive',
    share_group_rebalance_count: 0,
    offset_commit_count: 2,
    offset_deletion_count: 1,
    'num_partitions{state="active"}': 2
  })
)

const WHILE_SHARING: Values = {
  ...topics({
    'totalshareacknowledgementrequests_total{topic="plain"}': 2,
    'totalsharefetchrequests_total{topic="plain"}': 'positive',
    failedshareacknowledgementrequests_total: 0,
    // Three consumers have read 224 bytes each, and the share group has read those and a batch of 129 bytes again.
    'bytesout_total{topic="plain"}': 1025
  }),
  ...under('server_sharegroupmetrics', {
    'recordacknowledgements_total{ackType="Accept"}': 4,
    'recordacknowledgements_total{ackType="Reject"}': 2,
    'recordacknowledgements_total{ackType="Release"}': 1,
    partitionloadtimems_count_total: 1
  }),
  ...beyondStrimzi({
    'kafka_server_sharepartitionmetrics_inflightmessagecount{group="workers",partition="0",topic="plain"}': 0,
    kafka_server_share_coordinator_metrics_write_total: 2
  })
}

const AFTER_LOGINS = socket('SASL', {
  connection_creation_total: 3,
  connection_close_total: 2,
  successful_authentication_total: 2,
  failed_authentication_total: 1,
  successful_reauthentication_total: 1,
  failed_reauthentication_total: 0,
  expired_connections_killed_count: 1
})

const AT_FOLLOWER: Values = {
  ...topics({ replicationbytesin_total: 224, reassignmentbytesin_total: 224 }),
  'kafka_server_fetcherlagmetrics_consumerlag{clientId="ReplicaFetcherThread-0-1",partition="0",topic="plain"}': 0,
  'kafka_server_replicafetchermanager_failedpartitionscount{clientId="Replica"}': 0,
  ...beyondStrimzi({ 'kafka_server_replicafetchermanager_minfetchrate{clientId="Replica"}': 'positive' })
}

test('the metrics have the values of Apache Kafka', { timeout: 300_000 }, async () => {
  await using load = await MetricsLoad.create()
  await load.start()
  await load.records()
  await load.expect(1, AFTER_RECORDS)
  await load.cleaner()
  await load.expect(1, {
    kafka_log_logcleaner_cleaner_recopy_percent: 7,
    kafka_utils_throttler_cleaner_io_count_total: 'positive'
  })
  await load.transactions()
  await load.expect(1, AFTER_TRANSACTIONS)
  await load.groups()
  await load.expect(1, AFTER_GROUPS)
  await load.shareGroup(() => load.expect(1, WHILE_SHARING))
  await load.logins()
  await load.expect(1, AFTER_LOGINS)
  await load.replication()
  await load.expect(1, {
    ...topics({ replicationbytesout_total: 224, reassignmentbytesout_total: 224 }),
    kafka_server_raftmetrics_number_of_observers: 1,
    kafka_server_snapshotemitter_latestsnapshotgeneratedbytes: 'positive'
  })
  await load.expect(2, AT_FOLLOWER)
  await load.restart()
  await load.expect(
    1,
    under('controller_controllerstats', {
      electionfromeligibleleaderreplicas_total: 1,
      uncleanleaderelections_total: 0
    })
  )
  await load.crash()
  await load.expect(1, { 'kafka_controller_kafkacontroller_timesincelastheartbeatreceivedms{broker="2"}': 6000 })
})
