// The files in the folder of the metadata log, on a disk whose calls fail.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, encodeBatch, encodeControlBatch, iterateBatches } from '@odradek/protocol'
import { type RaftLog, SnapshotStore, snapshotFileName } from '@odradek/raft'
import type { PartitionLog } from '@odradek/storage'
import { serialDisk } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import type { World } from '@odradek/world'
import { createMemoryDisk } from '@odradek/world/node'
import { encodeBootstrapFile } from '../../src/bootstrap.ts'
import {
  checkStoredData,
  checkTieredTopics,
  decodeMetadataRecord,
  encodeMetadataRecord,
  formatStorage,
  type MetadataRecord,
  metadataRecord,
  PartitionRaftLog,
  readClusterId,
  readRequiredRecords
} from '../../src/index.ts'
import { hasLostLog } from '../../src/lost-log.ts'
import { imageFromSnapshot, loadMetadata, readDeletedTopics } from '../../src/metadata-loader.ts'
import { MetadataSnapshots } from '../../src/snapshot-writer.ts'
import { readStoredMetadata } from '../../src/stored-metadata.ts'
import { CommittedOffsetWriter, onLogCopied } from '../../src/voter-files.ts'
import { CLUSTER_ID, incarnation, testConfig } from '../support.ts'

const FOLDER = '/data/__cluster_metadata-0'
const STATIC = { kraftVersion: 0, voters: [] }
const single = testConfig()
const voter = testConfig({
  'controller.quorum.voters': '1@localhost:9093,2@localhost:9094',
  'metadata.max.retention.bytes': '-1',
  'metadata.max.retention.ms': '-1'
})
const topic = (n: number, name = String(n)) => metadataRecord('TopicRecord', 0, { name, topicId: incarnation(n) })
const removal = (n: number) => metadataRecord('RemoveTopicRecord', 0, { topicId: incarnation(n) })
const batch = (baseOffset: number, ...records: MetadataRecord[]) =>
  encodeBatch({
    baseOffset,
    partitionLeaderEpoch: 1,
    timestamp: 1,
    records: records.map((record) => ({ value: encodeMetadataRecord(record) }))
  })
const image = (offset: number, records = [topic(1)]) =>
  imageFromSnapshot(records.map(encodeMetadataRecord), { offset, epoch: 1 }, 1)
const snapshot = (offset: number) => snapshotFileName({ offset, epoch: Math.min(offset, 1) })
const segment = (offset: number, suffix = 'log') => `${String(offset).padStart(20, '0')}.${suffix}`

async function prepare(files: Record<string, Buffer> = {}) {
  const { disk, trace } = serialDisk(Object.assign(createMemoryDisk(), { makePrivate: async () => {} }))
  const world = Object.assign(new VirtualWorld(), { disk }) as VirtualWorld & World
  await disk.mkdir(FOLDER)
  for (const [name, bytes] of Object.entries(files)) await disk.writeFileAtomic(`${FOLDER}/${name}`, bytes)
  const failures: unknown[] = []
  const directory = { path: '/data', failUnlessFull: (error: unknown) => failures.push(error) }
  const log = partial<PartitionLog>({ node: { world }, path: FOLDER, directory, state: { syncedOffset: 100 } })
  return { disk, trace, world, log, failures, store: await SnapshotStore.open(disk, FOLDER) }
}

test('a log counts as lost from the deletion of its folder until it is copied, wherever startup fails', async () => {
  for (const failing of [/none/, /^write.*lost-log/, /^write.*committed/]) {
    const { disk, trace, log, failures } = await prepare()
    const isLost = (isEmpty = true) => hasLostLog(log, voter, { isEmpty, isMigrated: false })
    const { calls } = await trace(isLost, /^write.*controller/)
    assert.deepEqual(calls.slice(-2), ['syncDir /data', 'writeFileAtomic /data/odradek-controller'])
    assert.equal(failures.length, 1)
    assert.deepEqual([await isLost(), await isLost()], [false, false])
    await disk.removeTree(FOLDER).then(() => disk.mkdir(FOLDER))
    await trace(isLost, failing)
    assert.deepEqual([await isLost(), await isLost(false)], [true, true])
    await trace(() => onLogCopied(log), /^syncDir/)
    assert.equal(await isLost(false), false)
    assert.equal(failures.length, 2)
  }
})

test('the log of a topic shows an earlier run, except after a migration, on a single node, or beside records', async () => {
  const rows = [
    [voter, {}],
    [voter, { isMigrated: true }],
    [single, {}],
    [voter, { isEmpty: false }]
  ] as const
  for (const [index, [config, facts]] of rows.entries()) {
    const { disk, log } = await prepare()
    await disk.mkdir('/data/orders-0')
    assert.equal(await hasLostLog(log, config, { isEmpty: true, isMigrated: false, ...facts }), index === 0)
  }
})

test('the committed offset is written again after a failure, and neither a lower one nor a restart replaces it', async () => {
  const { disk, trace, log, failures } = await prepare()
  const writer = new CommittedOffsetWriter(log)
  await trace(async () => {
    writer.advance(3)
    for (let turns = 0; turns < 100 && failures.length === 0; turns++) await new Promise(setImmediate)
    writer.advance(5)
    for (const offset of [9, 7]) writer.advance(offset)
    await writer.close()
  }, 1)
  await hasLostLog(log, voter, { isEmpty: false, isMigrated: false })
  assertFields([failures.length, await readRequiredRecords(disk, voter)], [1, { endOffset: 9, isOnlyCopy: false }])
})

async function prepareSnapshots(config = voter) {
  const site = await prepare()
  const { disk, world, store } = site
  // A call of the disk stands for the deletion, so that it has its place in the trace.
  const log = { sizeInBytes: 0, deleteBefore: (offset: number) => disk.removeTree(`/before-${offset}`) }
  const snapshots = new MetadataSnapshots({
    world,
    config,
    store,
    log: log as RaftLog,
    membershipBefore: (offset) => ({
      kraftVersion: 1,
      voters: [{ id: offset, directoryId: CLUSTER_ID, endpoints: [], minSupportedVersion: 0, maxSupportedVersion: 1 }]
    }),
    bytesSinceSnapshot: 0
  })
  return { ...site, log, snapshots, offsets: () => store.ids.map(({ offset }) => offset) }
}

test('a snapshot with a failed write is reported and removed, and the next one is written', async () => {
  const { disk, world, trace, snapshots, offsets } = await prepareSnapshots()
  const large = image(
    5,
    Array.from({ length: 1025 }, (_, n) => topic(n))
  )
  // These are the header, two batches, the footer and the sync.
  for (const failing of [2, 3, 4, 5, 6]) await trace(() => snapshots.write(large), failing)
  assert.equal(world.errors.length, 5)
  assert.deepEqual(await disk.readdir(FOLDER), [])
  for (const [offset, megabytes] of [
    [6, 15],
    [7, 15],
    [8, 15],
    [9, 15],
    [8, 30]
  ]) {
    snapshots.onPublished(image(offset), megabytes << 20)
    await snapshots.whenIdle()
  }
  assert.deepEqual(offsets(), [7, 9])
})

test('the log is deleted only beyond its limit, and only up to a snapshot that is kept', async () => {
  const { trace, log, snapshots, offsets } = await prepareSnapshots(
    testConfig({ 'metadata.max.retention.ms': `${2 ** 50}` })
  )
  for (const offset of [5, 6]) await snapshots.write(image(offset))
  log.sizeInBytes = 2 ** 30
  await trace(() => snapshots.write(image(7)), /^write/)
  assert.deepEqual(offsets(), [5, 6])
  const { calls } = await trace(() => snapshots.write(image(7)))
  assert.deepEqual(
    calls.slice(-4),
    [5, 6].flatMap((offset) => [`unlink ${FOLDER}/${snapshot(offset)}`, `removeTree /before-${offset + 1}`])
  )
})

test('metadata is not loaded from a log with a gap or a wrong CRC, and a snapshot goes only when it is damaged and replaceable', async () => {
  const [sound, damaged] = [encodeBootstrapFile([topic(1)], 0), Buffer.of(1)]
  const whole = [batch(0, topic(1)), batch(1, topic(2))]
  const rows: [Record<string, Buffer>, object, RegExp, RegExp?][] = [
    [{}, { logStartOffset: 1 }, /no snapshot has the earlier/],
    [{}, { read: async () => [] }, /no batch at offset 0/],
    [{}, { read: async () => [whole[0], batch(1, topic(2)).fill(9, 30, 31)] }, /crc|corrupt/i],
    [{ [snapshot(0)]: damaged }, {}, /is damaged/],
    [{ [snapshot(1)]: damaged }, { logStartOffset: 1 }, /is damaged/],
    [{ [snapshot(1)]: damaged }, {}, /planned/, /^unlink/],
    [{ [snapshot(1)]: sound }, {}, /planned/, /^readFile/],
    [{ [snapshot(1)]: sound }, {}, /^undefined$/]
  ]
  for (const [files, changes, expected, failing] of rows) {
    const { disk, world, trace, store } = await prepare(files)
    const log = {
      logStartOffset: 0,
      logEndOffset: 2,
      lastEpoch: 1,
      firstEpoch: { epoch: 1 },
      read: async () => whole,
      ...changes
    }
    const { error } = await trace(() => loadMetadata(store, partial<RaftLog>(log), STATIC, world.logger), failing)
    assert.match(String(error), expected)
    assert.deepEqual(await disk.readdir(FOLDER), Object.keys(files))
  }
})

test('the search for deleted topics skips the part of the log that is deleted meanwhile', async () => {
  const log = {
    logStartOffset: 0,
    async read(offset: number) {
      assert.ok(offset >= log.logStartOffset)
      log.logStartOffset = 2
      return [batch(offset, removal(offset))]
    }
  }
  assert.deepEqual(await readDeletedTopics(partial<RaftLog>(log), 4), [0, 2, 3].map(incarnation))
})

test('the metadata log throws where its partition refuses, and a truncation ends with its flush', async () => {
  const refuse = () => ({ errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
  const { disk, trace } = await prepare()
  const log = new PartitionRaftLog(
    partial<PartitionLog>({
      append: refuse,
      read: refuse,
      truncateTo: () => disk.removeTree('/tail'),
      flush: () => disk.syncDir('/data')
    })
  )
  assert.throws(() => log.append(batch(0, topic(1)), 0), { code: 'METADATA_LOG_FAILED' })
  await assert.rejects(log.read(0, 1), { code: 'METADATA_LOG_FAILED' })
  assert.deepEqual((await trace(() => log.truncateTo(0))).calls, ['removeTree /tail', 'syncDir /data'])
})

test('stored records are those of the newest sound snapshot and the sound batches after it, with any index', async () => {
  const control = encodeControlBatch({
    baseOffset: 5,
    partitionLeaderEpoch: 1,
    timestamp: 1,
    records: [{ type: 'KRAFT_VERSION', value: { version: 0, kRaftVersion: 1 } }]
  })
  const bytes = Buffer.concat([
    ...[1, 2, 3, 4].map((n) => batch(n, topic(n))),
    control,
    batch(6, topic(6)).fill(9, 30, 31)
  ])
  const ends = iterateBatches(bytes).map(({ end }) => end)
  for (const index of [undefined, [1, ends[0], 3, ends[2]], [1, 7], [1, 9999], [1, -5]]) {
    const { disk, trace } = await prepare({
      [segment(0)]: batch(0, topic(0)),
      [segment(1)]: bytes,
      ...(index && { [segment(1, 'index')]: Buffer.from(Int32Array.from(index).buffer).swap32() }),
      [snapshot(1)]: encodeBootstrapFile([topic(8)], 0),
      [snapshot(3)]: encodeBootstrapFile([topic(9)], 0),
      [snapshot(4)]: Buffer.of(1)
    })
    await disk.writeFileAtomic('/data/bootstrap.checkpoint', encodeBootstrapFile([topic(7)], 0))
    const records: MetadataRecord[] = []
    const { calls, error } = await trace(
      () => readStoredMetadata(disk, '/data', (value) => records.push(decodeMetadataRecord(value))),
      /0{20}\.log/
    )
    assert.deepEqual(
      [records, error, calls.at(-1)],
      [[topic(9), topic(3), topic(4)], undefined, `close ${FOLDER}/${segment(1)}`]
    )
  }
})

test('startup is refused by the last stored state of features, migration and tiering', async () => {
  const feature = (featureLevel: number) =>
    metadataRecord('FeatureLevelRecord', 0, { name: 'future.version', featureLevel })
  const migration = (zkMigrationState: number) => metadataRecord('ZkMigrationStateRecord', 0, { zkMigrationState })
  const setting = (name: string, value: string) =>
    metadataRecord('ConfigRecord', 0, { resourceType: 2, resourceName: 't', name, value })
  const tiered = [
    topic(1, 't'),
    topic(2, '__remote_log_metadata'),
    setting('remote.storage.enable', ' TRUE'),
    setting('retention.ms', '1')
  ]
  const rows: [refused: MetadataRecord[], cure: MetadataRecord][] = [
    [[feature(1)], feature(0)],
    [[migration(1), topic(1)], migration(3)],
    [[migration(2)], migration(0)],
    [tiered, setting('remote.storage.enable', 'false')],
    [tiered, removal(1)],
    [tiered, removal(2)]
  ]
  const { disk } = await prepare()
  await disk.mkdir('/data/t-0')
  await disk.writeFileAtomic(`/data/t-0/${segment(0)}`, Buffer.of())
  const check = (bytes: Buffer) =>
    disk.writeFileAtomic(`${FOLDER}/${segment(0)}`, bytes).then(() => checkStoredData(disk, single))
  const unsupported = { code: 'STORAGE_UNSUPPORTED' }
  for (const [refused, cure] of rows) {
    await assert.rejects(check(batch(0, ...refused)), unsupported)
    await check(batch(0, ...refused, cure))
  }
  await assert.rejects(check(encodeBatch({ timestamp: 1, records: [{ value: Buffer.of(1, 120, 0) }] })), unsupported)
  await assert.rejects(checkTieredTopics(disk, single, image(5, tiered)), unsupported)
})

const dynamic = testConfig({
  'controller.quorum.voters': '',
  'controller.quorum.bootstrap.servers': 'localhost:9093',
  'log.dirs': '/new/a,/new/b'
})
const format = (world: World) =>
  formatStorage(world, { config: dynamic, clusterId: CLUSTER_ID, standalone: true, ignoreFormatted: true })

test('a directory gets its identity after it is private, durable and complete', async () => {
  const { world, trace } = await prepare()
  const changes = (await trace(() => format(world))).calls.filter((call) => /^(make|sync|write)/.test(call))
  assert.deepEqual(changes.slice(0, 7), [
    'makePrivate /new/a',
    'syncDir /new',
    'syncDir /',
    'writeFileAtomic /new/a/bootstrap.checkpoint',
    'makePrivate /new/a/__cluster_metadata-0',
    `writeFileAtomic /new/a/__cluster_metadata-0/${snapshot(0)}`,
    'writeFileAtomic /new/a/meta.properties'
  ])
  for (const code of ['EIO', 'EACCES', 'EPERM', 'EINVAL', 'ENOTSUP']) {
    const disk = Object.assign(createMemoryDisk(), {
      syncDir: () => Promise.reject(Object.assign(new Error(code), { code }))
    })
    assert.equal(
      await format({ ...world, disk }).then(
        () => 'formatted',
        () => 'failed'
      ),
      code === 'EIO' ? 'failed' : 'formatted'
    )
  }
})

test('an unreadable directory is not taken for an unformatted one', async () => {
  const { disk, world, trace } = await prepare()
  const read = async (failing?: RegExp) => String((await trace(() => readClusterId(disk, dynamic), failing)).error)
  await format(world)
  assert.equal(await read(/new\/b/), 'undefined')
  assert.doesNotMatch(await read(/new\/a/), /undefined|format/)
  await disk.removeTree('/new/a')
  assert.match(await read(), /is the metadata directory.*never with --standalone/)
  await format(world).then(() => disk.removeTree('/new/b'))
  assert.match(await read(), /No meta.properties in \/new\/b.*--no-initial-controllers/)
})

test('a snapshot restores the position of its image, and the voters at that position', async () => {
  const { world, store, snapshots } = await prepareSnapshots()
  await snapshots.write(image(5))
  const log = {
    logStartOffset: 5,
    logEndOffset: 6,
    lastEpoch: 1,
    firstEpoch: { epoch: 1 },
    read: async () => [batch(5, removal(1))]
  }
  const { chain, memberships, deletedTopics } = await loadMetadata(store, partial<RaftLog>(log), STATIC, world.logger)
  assert.deepEqual(
    [chain.published.provenance, ...deletedTopics],
    [{ offset: 4, epoch: 1, timestampMs: 1 }, incarnation(1)]
  )
  assertFields(memberships.latest, { offset: 4, membership: { kraftVersion: 1, voters: [{ id: 5 }] } })
})

test('writing and loading a snapshot offer a pause after a bounded number of records', async () => {
  for (const topics of [1100, 3300]) {
    const { world, store, snapshots } = await prepareSnapshots()
    let pauses = 0
    const pause = () => void pauses++
    world.scheduler.slices = () => pause
    await snapshots.write(
      image(
        5,
        Array.from({ length: topics }, (_, n) =>
          metadataRecord('TopicRecord', 0, { name: `t${n}`, topicId: `${String(n).padStart(21, '0')}A` })
        )
      )
    )
    assert.ok(pauses >= topics / 1024, `${pauses} pauses while writing`)

    pauses = 0
    const log = partial<RaftLog>({
      logStartOffset: 5,
      logEndOffset: 5,
      lastEpoch: 1,
      firstEpoch: { epoch: -1 }
    })
    const { chain } = await loadMetadata(store, log, STATIC, world.logger, pause)
    assert.equal(chain.newest.topicsById.size, topics)
    assert.ok(pauses >= topics / 256, `${pauses} pauses while loading`)
  }
})
