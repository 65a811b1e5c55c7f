// The setting behind each field of the coordinator's configuration: each one gets a different value.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import type { MetadataImage } from '@odradek/metadata'
import { partial } from '@odradek/testkit/partial'
import { groupConfigFrom } from '../../src/groups/group-config.ts'
import { shareSettings } from '../../src/share/share-settings.ts'

test('the settings of groups and their offsets reach the coordinator', () => {
  const overrides = {
    'group.min.session.timeout.ms': '20001',
    'group.max.session.timeout.ms': '20002',
    'group.initial.rebalance.delay.ms': '20003',
    'group.max.size': '20004',
    'offset.metadata.max.bytes': '20005',
    'offsets.retention.minutes': '20006',
    'offsets.retention.check.interval.ms': '20007',
    'group.coordinator.append.linger.ms': '8',
    'offsets.commit.timeout.ms': '20009',
    'offsets.topic.compression.codec': '3',
    'offsets.load.buffer.size': '20010',
    'group.consumer.session.timeout.ms': '46001',
    'group.consumer.heartbeat.interval.ms': '5001',
    'group.consumer.assignment.interval.ms': '1001',
    'group.consumer.assignors': 'range',
    'group.consumer.regex.refresh.interval.ms': '20013',
    'group.consumer.max.size': '20011',
    'group.consumer.migration.policy': 'Upgrade',
    'group.share.session.timeout.ms': '46002',
    'group.share.heartbeat.interval.ms': '5002',
    'group.share.assignment.interval.ms': '1002',
    'group.share.max.size': '201',
    'group.share.initialize.retry.interval.ms': '30001',
    'group.streams.session.timeout.ms': '46003',
    'group.streams.heartbeat.interval.ms': '5003',
    'group.streams.assignment.interval.ms': '1003',
    'group.streams.initial.rebalance.delay.ms': '3001',
    'group.streams.num.standby.replicas': '1',
    'group.streams.rack.aware.assignment.tags': 'zone, hall',
    'group.streams.max.size': '20012'
  }
  const { config } = loadBrokerConfig({ properties: developmentProperties({ port: 0, dataDir: '/data' }), overrides })
  const { runtime, ownSetting, ownRackAwareTags, stateBytesMax, recordLifetimeMs, ...groups } = groupConfigFrom(config)
  assert.deepEqual(ownRackAwareTags(new Map()), ['zone', 'hall'])
  assert.deepEqual(ownRackAwareTags(new Map([['streams.rack.aware.assignment.tags', '']])), [])
  assert.ok(Number(stateBytesMax?.()) > 16 * 1024 ** 2)
  assert.deepEqual(groups, {
    minSessionTimeoutMs: 20_001,
    maxSessionTimeoutMs: 20_002,
    initialRebalanceDelayMs: 20_003,
    groupMembersMax: 20_004,
    offsetMetadataMax: 20_005,
    offsetsRetentionMs: 20_006 * 60_000,
    offsetsRetentionCheckIntervalMs: 20_007,
    consumer: {
      sessionTimeoutMs: 46_001,
      heartbeatIntervalMs: 5_001,
      assignmentIntervalMs: 1_001,
      assignors: ['range'],
      membersMax: 20_011,
      regexRefreshMs: 20_013,
      canUpgrade: true,
      canDowngrade: false
    },
    share: {
      sessionTimeoutMs: 46_002,
      heartbeatIntervalMs: 5_002,
      assignmentIntervalMs: 1_002,
      membersMax: 201,
      initializeRetryMs: 30_001
    },
    streams: {
      sessionTimeoutMs: 46_003,
      heartbeatIntervalMs: 5_003,
      assignmentIntervalMs: 1_003,
      initialDelayMs: 3_001,
      standbyReplicas: 1,
      rackAwareTags: ['zone', 'hall'],
      membersMax: 20_012
    }
  })
  assert.deepEqual(runtime, {
    appendLingerMs: 8,
    writeTimeoutMs: 20_009,
    compression: 'lz4',
    loadBufferBytes: 20_010,
    maxPendingWrites: 100_000
  })
  const own = new Map([['consumer.session.timeout.ms', '50000']])
  assert.equal(ownSetting(own, 'consumer.session.timeout.ms'), 50_000)
})

test('the intervals between assignments follow the dynamic settings', () => {
  const { config } = loadBrokerConfig({ properties: developmentProperties({ port: 0, dataDir: '/data' }) })
  const { consumer, share } = groupConfigFrom(config)
  const clusterWide = new Map([
    ['group.consumer.assignment.interval.ms', '2001'],
    ['group.share.assignment.interval.ms', '2002']
  ])
  config.reconfigure({ perBroker: new Map(), clusterWide })
  assert.equal(consumer.assignmentIntervalMs, 2_001)
  assert.equal(share.assignmentIntervalMs, 2_002)
})

test('a share group reads its own settings within the limits of the broker', () => {
  const { config } = loadBrokerConfig({
    properties: developmentProperties({ port: 0, dataDir: '/data' }),
    overrides: { 'group.share.max.delivery.count.limit': '6' }
  })
  const own = new Map([
    ['share.delivery.count.limit', '9'],
    ['share.renew.acknowledge.enable', 'False'],
    ['share.record.lock.duration.ms', 'not a number']
  ])
  const image = partial<MetadataImage>({ configs: () => own })
  const { deliveriesMax, canRenew, lockDurationMs } = shareSettings({ config, image }, 'g')
  assert.deepEqual(
    { deliveriesMax, canRenew, lockDurationMs },
    { deliveriesMax: 6, canRenew: false, lockDurationMs: 30_000 }
  )
})
