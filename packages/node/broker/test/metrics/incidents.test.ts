// The series behind the alerts on brokers and controllers. test/deploy/prometheus-incidents.e2e.ts causes real faults.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MetadataDelta, metadataRecord } from '@odradek/metadata'
import { partial } from '@odradek/testkit/partial'
import { RequestBatches } from '../../src/cluster/request-batches.ts'
import { type Family, formatFamilies } from '../../src/instruments/prometheus-text.ts'
import { uncleanElectionFamilies, voteFamily } from '../../src/metrics/controller-metrics.ts'
import { DiskMetrics } from '../../src/metrics/disk-metrics.ts'
import { Elections } from '../../src/metrics/elections.ts'
import { collectBrokenLinks } from '../../src/metrics/link-metrics.ts'
import { networkFamilies } from '../../src/metrics/network-metrics.ts'
import { startBroker } from '../support/test-broker.ts'
import { brokerRecord, TOPIC_ID, VirtualNode } from '../support/virtual-node.ts'

const format = (families: Iterable<Family>, prefix = 'odradek_'): string[] =>
  [...formatFamilies(families)].join('').match(new RegExp(`(?<=^${prefix}).*`, 'gm')) ?? []

const never = () => new Promise<never>(() => {})

test('each directory reports its space, and whether it is full or stalled', async (t) => {
  const node = await VirtualNode.open({ 'log.dirs': '/data,/second' })
  const [first, second] = node.logs.liveDirectories
  first.setReadOnly('planned')
  second.setStalled(true)
  node.logs.metadataDirectory = partial({ path: '/metadata', state: 'online', isStalled: false })
  t.mock.method(node.logs, 'space', async (path: string) => ({ freeBytes: path.length, totalBytes: 100 }))

  const families = await new DiskMetrics(node).collect()
  assert.deepEqual(Object.fromEntries(families.map((one) => [one.name, format([one], '\\w+{logDirectory=').join()])), {
    odradek_log_directory_free_bytes: '"/data"} 5,"/second"} 7,"/metadata"} 9',
    odradek_log_directory_size_bytes: '"/data"} 100,"/second"} 100,"/metadata"} 100',
    odradek_log_directory_space_age_seconds: '"/data"} 0,"/second"} 0,"/metadata"} 0',
    odradek_log_directory_full: '"/data"} 1,"/second"} 0,"/metadata"} 0',
    odradek_log_directory_stalled: '"/data"} 0,"/second"} 1,"/metadata"} 0'
  })
})

test('a hanging disk gets one request, and reports a growing age instead of its old free space', async (t) => {
  const node = await VirtualNode.open()
  const hanging = Promise.withResolvers<{ freeBytes: number; totalBytes: number }>()
  const disks = new DiskMetrics(node)
  const scrape = async () => {
    const collected = disks.collect()
    await node.world.settle()
    await node.world.advance(1000)
    return format(await collected, 'odradek_log_directory_(?=free|space)').map((line) => line.replace(/{.*}/, ''))
  }
  await scrape()

  const { mock } = t.mock.method(node.logs, 'space', () => hanging.promise)
  assert.deepEqual(await scrape(), ['space_age_seconds 2'])
  await node.world.advance(60_000)
  assert.deepEqual(await scrape(), ['space_age_seconds 62'])
  assert.equal(mock.callCount(), 1)

  hanging.resolve({ freeBytes: 5, totalBytes: 100 })
  await node.world.settle()
  assert.deepEqual(await scrape(), ['free_bytes 5', 'space_age_seconds 0'])
})

test('a node serves its metrics while its disk answers nothing', async (t) => {
  await using broker = await startBroker({ overrides: { 'odradek.metrics.listener': '127.0.0.1:0' } })
  t.mock.method(broker.server.metadata, 'statSnapshot', never)
  t.mock.method(broker.server.logs, 'space', async (): Promise<never> => assert.fail('planned'), { times: 1 })
  const url = `http://127.0.0.1:${broker.server.metricsPort}/metrics`
  const page = await (await fetch(url, { signal: AbortSignal.timeout(8000) })).text()
  assert.match(page, /^odradek_log_directory_stalled{logDirectory="\/data"} 0$/m)
  assert.match(page, /^odradek_controller_vote_missing 0$/m)
})

test('an observer misses its vote if the voters include its id, or are only two', () => {
  const rows = [
    ['observer', [1, 2, 3], 1],
    ['observer', [2, 3], 1],
    ['observer', [2, 3, 4], 0],
    ['observer', [2], 0],
    ['observer', [], 0],
    ['follower', [1, 2, 3], 0],
    ['leader', [1, 2], 0]
  ] as const
  for (const [role, ids, value] of rows) {
    const metadata = { quorumMetrics: { role }, membership: { voters: ids.map((id) => ({ id })) } }
    const family = voteFamily(partial({ config: { nodeId: 1 }, metadata }))
    assert.deepEqual(format([family]), [`controller_vote_missing ${value}`], `${role} of ${ids}`)
  }
})

test('every node reports the age of an unclean election, except of a sole replica or one that has lost nothing', () => {
  const report = (replicas: number[], leaderRecoveryState: number, lossless = 'other-0') => {
    const node = new VirtualNode()
    node.place({ replicas, leader: -1, isr: [] })
    const delta = new MetadataDelta(node.image)
    const change = { topicId: TOPIC_ID, partitionId: 0, leader: 1, isr: [1], leaderRecoveryState }
    delta.replay(metadataRecord('PartitionChangeRecord', 0, change))
    delta.notes.push({ level: 'INFO', type: 'lossless-recovery', message: lossless })
    const elections = new Elections(() => false)
    elections.onImage(delta, delta.apply({ offset: 100, epoch: 0, timestampMs: 5000 }))
    return format(uncleanElectionFamilies(partial({ world: { clock: { now: () => 12_000 } } }), elections))
  }
  assert.deepEqual(report([1, 2], 1), ['unclean_election_age_seconds 7'])
  assert.deepEqual(report([1, 2], 0), [])
  assert.deepEqual(report([1], 1), [])
  assert.deepEqual(report([1, 2], 1, 'events-0'), [])
})

test('a scrape probes only the active brokers that left a transaction request unanswered', async () => {
  const node = new VirtualNode()
  node.publish(brokerRecord(4, { fenced: true }), brokerRecord(5), brokerRecord(6), brokerRecord(7))
  const broken = new Set([2, 3, 4, 5, 7])
  const send = async (id: number) => (broken.has(id) ? assert.fail('planned') : {})
  const [markers, verification] = [0, 1].map(() => new RequestBatches({ key: String, send }))
  await Promise.all([markers.send(2, ''), ...[3, 4, 5, 7].map((id) => verification.send(id, ''))])
  broken.delete(5)
  broken.delete(7)
  await verification.send(7, '')

  const probed: number[] = []
  async function connect({ host }: { host: string }) {
    const id = Number(host.at(-1))
    probed.push(id)
    if (broken.has(id)) throw Object.assign(new Error('No answer'), { code: 'ETIMEDOUT' })
    return { setHandlers() {}, destroy() {} }
  }
  const { image, config } = node
  const sources = { isolation: { links: { unreachable: [6] } }, transactions: { markers, verification } }
  const family = await collectBrokenLinks(partial({ image, config, world: { network: { connect } }, ...sources }))
  assert.deepEqual(format([family], 'odradek_peer_unreachable'), ['{peer="2"} 1', '{peer="3"} 1', '{peer="6"} 1'])
  assert.deepEqual(probed, [2, 3, 5])
})

test('a listener reports whether a certificate is due for renewal', () => {
  const certificates = new Map([
    ['OLD', { expiries: [], expiring: {} }],
    ['NEW', { expiries: [], expiring: undefined }]
  ])
  const families = networkFamilies(
    partial({ servers: [], requestMemory: {} }),
    partial({ listeners: { certificates } })
  )
  assert.deepEqual(format(families, 'odradek_certificate_expiring'), ['{listener="OLD"} 1', '{listener="NEW"} 0'])
})
