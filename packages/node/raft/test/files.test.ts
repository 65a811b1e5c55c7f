import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ZERO_UUID } from '@odradek/base'
import { encodeBatch, encodeControlBatch, iterateBatches } from '@odradek/protocol'
import { serialDisk } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import { createMemoryDisk } from '@odradek/world/node'
import {
  decodeQuorumState,
  decodeSnapshot,
  encodeQuorumState,
  MembershipHistory,
  parseSnapshotFileName,
  RaftNode,
  type RaftNodeOptions,
  requireReachableQuorum,
  SnapshotBatches,
  SnapshotStore,
  snapshotFileName,
  type Voter
} from '../src/index.ts'

const state = { epoch: 1, leaderId: 1, votedId: -1, votedDirectoryId: ZERO_UUID }

test('quorum-state is written as Apache Kafka writes it', () => {
  assert.equal(
    encodeQuorumState(state, 0, [1]).toString(),
    '{"clusterId":"","leaderId":1,"leaderEpoch":1,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1}],"data_version":0}'
  )
  assert.equal(
    encodeQuorumState(state, 1, [1]).toString(),
    '{"leaderId":1,"leaderEpoch":1,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}'
  )
})

test('quorum-state reads back in both forms', () => {
  const voted = { epoch: 9, leaderId: -1, votedId: 3, votedDirectoryId: 'MvDxzVmcRsaTz33bUuRU6A' }
  assert.deepEqual(decodeQuorumState(encodeQuorumState(voted, 1, []), 'file'), voted)
  assert.deepEqual(decodeQuorumState(encodeQuorumState(voted, 0, [1, 2]), 'file'), {
    ...voted,
    votedDirectoryId: ZERO_UUID
  })
})

test('a damaged quorum-state stops the voter with advice', () => {
  for (const text of [
    '',
    '{',
    'null',
    '7',
    '{"data_version":2,"leaderId":1,"leaderEpoch":1,"votedId":1}',
    '{"data_version":0,"leaderId":1,"leaderEpoch":1}',
    '{"data_version":1,"leaderId":1,"leaderEpoch":1,"votedId":1,"votedDirectoryId":"x"}',
    '{"data_version":1,"leaderId":1,"leaderEpoch":"x"}',
    '{"data_version":1,"leaderId":1,"leaderEpoch":1,"votedId":1}'
  ]) {
    assert.throws(() => decodeQuorumState(Buffer.from(text), '/data/quorum-state'), {
      code: 'QUORUM_STATE_INVALID',
      message: /^\/data\/quorum-state .*Restore the file from a backup/
    })
  }
})

test('snapshot files are named by offset and epoch', () => {
  assert.equal(snapshotFileName({ offset: 217, epoch: 1 }), '00000000000000000217-0000000001.checkpoint')
  assert.deepEqual(parseSnapshotFileName('00000000000000000217-0000000001.checkpoint'), { offset: 217, epoch: 1 })
  for (const name of ['bootstrap.checkpoint', '00000000000000000217-0000000001.checkpoint.part', '217-1.checkpoint'])
    assert.equal(parseSnapshotFileName(name), undefined)
})

function snapshotBytes(): Buffer {
  const batches = new SnapshotBatches({ offset: 5, epoch: 2 }, 1000)
  return Buffer.concat([
    batches.header({ lastContainedLogTimestamp: 900, membership: undefined }),
    batches.records([Buffer.from('a'), Buffer.from('b')]),
    batches.footer()
  ])
}

test('a complete snapshot is read back, and a truncated or changed one refused', () => {
  const bytes = snapshotBytes()
  const { records, lastContainedLogTimestamp, membership } = decodeSnapshot(bytes, 'file')
  assert.deepEqual(records.map(String), ['a', 'b'])
  assert.equal(lastContainedLogTimestamp, 900)
  assert.equal(membership, undefined)
  for (let length = 0; length < bytes.length; length++)
    assert.throws(() => decodeSnapshot(bytes.subarray(0, length), 'file'), `cut to ${length}`)
  // Offsets and epochs of batches are outside of their checksums.
  for (let position = 16; position < bytes.length; position++) {
    const flipped = Buffer.from(bytes)
    flipped[position] ^= 1
    try {
      const read = decodeSnapshot(flipped, 'file')
      assert.deepEqual(read.records.map(String), ['a', 'b'])
    } catch (error) {
      assert.equal((error as { code?: string }).code, 'DECODE')
    }
  }
})

test('a snapshot gets its name only when it is complete, and unfinished files are deleted at the next startup', async () => {
  const disk = createMemoryDisk()
  await disk.mkdir('/log')
  const store = await SnapshotStore.open(disk, '/log')
  const abandoned = await store.create({ offset: 1, epoch: 1 })
  await abandoned.append(Buffer.from('half'))
  await abandoned.abandon()
  assert.deepEqual(await disk.readdir('/log'), [])
  await store.create({ offset: 2, epoch: 1 })
  const writer = await store.create({ offset: 5, epoch: 2 })
  await writer.append(snapshotBytes())
  assert.deepEqual(store.ids, [])
  await writer.finish()
  assert.deepEqual(store.latest, { offset: 5, epoch: 2 })
  assert.equal((await disk.readdir('/log')).length, 2)
  const reopened = await SnapshotStore.open(disk, '/log')
  assert.deepEqual(reopened.ids, [{ offset: 5, epoch: 2 }])
  assert.deepEqual(await disk.readdir('/log'), ['00000000000000000005-0000000002.checkpoint'])
  assert.deepEqual(await reopened.read({ offset: 5, epoch: 2 }), snapshotBytes())
  await reopened.delete({ offset: 5, epoch: 2 })
  assert.deepEqual(await disk.readdir('/log'), [])
})

const voter = (id: number, directoryId = ZERO_UUID): Voter => ({
  id,
  directoryId,
  endpoints: [],
  minSupportedVersion: 0,
  maxSupportedVersion: 1
})

test('a quorum that could never find a leader is refused with advice', () => {
  const node = { id: 1, directoryId: 'MvDxzVmcRsaTz33bUuRU6A' }
  const check = (voters: Voter[], isConnected = true, hasServers = false) =>
    requireReachableQuorum(voters, node, isConnected, hasServers)
  check([voter(1)], false)
  check([voter(1, node.directoryId)], false)
  check([voter(1), voter(2), voter(3)])
  check([voter(2)])
  check([], true, true)
  assert.throws(() => check([voter(1), voter(2), voter(3)], false), {
    code: 'QUORUM_UNSUPPORTED',
    message: /the voters 1, 2, 3, /
  })
  assert.throws(() => check([]), { code: 'QUORUM_UNSUPPORTED', message: /--standalone/ })
  assert.throws(() => check([voter(2)], false), { code: 'QUORUM_UNSUPPORTED', message: /is node 2 .*this is node 1/ })
  assert.throws(() => check([voter(1, '07R5amHmR32VDA6jHkGbTA')]), { code: 'QUORUM_UNSUPPORTED' })
})

test('a snapshot is synced before and after it gets its name, and a failure at any step is reported and cleaned up', async () => {
  const steps = ['removeTree', 'open', 'write', 'sync', 'rename', 'syncDir', 'sync', 'close']
  for (let failing = 3; failing <= steps.length; failing++) {
    const { disk, trace } = serialDisk(createMemoryDisk())
    await disk.mkdir('/log')
    const store = await SnapshotStore.open(disk, '/log')
    const { calls, error } = await trace(async () => {
      const writer = await store.create({ offset: 5, epoch: 1 })
      await writer.append(Buffer.of(1))
      await writer.finish()
    }, failing)
    const expected = failing < 7 ? [...steps.slice(0, failing + 1), 'close', 'removeTree'] : steps
    assert.deepEqual(
      calls.map((call) => call.split(' ')[0]),
      expected
    )
    assert.deepEqual(error === undefined, failing === 8)
    assert.equal(store.ids.length, Number(failing > 5))
  }
})

test('a store keeps its snapshots in order and once, closes a file that it cannot read, and offers none that it is deleting', async () => {
  const { disk, trace } = serialDisk(createMemoryDisk())
  const ids = [
    { offset: 5, epoch: 1 },
    { offset: 5, epoch: 2 },
    { offset: 6, epoch: 2 }
  ]
  await disk.mkdir('/log')
  await disk.writeFileAtomic(`/log/${snapshotFileName(ids[0])}.deleted`, Buffer.of(1))
  await trace(() => SnapshotStore.open(disk, '/log'))
  assert.deepEqual(await disk.readdir('/log'), [])
  const store = await SnapshotStore.open(disk, '/log')
  for (const index of [2, 1, 0, 1]) await (await store.create(ids[index])).finish()
  assert.deepEqual(store.ids, ids)
  assert.deepEqual(store.latest, ids[2])
  assert.equal((await trace(() => store.readPart(ids[0], 0, 1), /^read/)).calls.at(-1), `close ${store.path(ids[0])}`)
  assert.match(String((await trace(() => store.delete(ids[0]), 0)).error), /planned/)
  assert.deepEqual(store.ids, ids.slice(1))
  const writer = await store.create(ids[0])
  const { calls, error } = await trace(() => writer.abandon(), /./)
  assert.equal(calls.length, 2)
  assert.equal(error, undefined)
})

test('the batches of a snapshot have consecutive offsets, and nothing may follow its footer', () => {
  const batches = new SnapshotBatches({ offset: 5, epoch: 1 }, 0)
  const bytes = Buffer.concat([
    batches.header({ lastContainedLogTimestamp: 0, membership: undefined }),
    batches.records([Buffer.of(1), Buffer.of(2)]),
    batches.footer()
  ])
  assert.deepEqual(
    iterateBatches(bytes).map(({ baseOffset }) => baseOffset),
    [0, 1, 3]
  )
  assert.throws(() => decodeSnapshot(Buffer.concat([bytes, Buffer.of(0)]), 'file'), /in the middle/)
})

test('a member does not start with a last epoch that no leader has begun, or before its folder is durable', async () => {
  const records = [{ type: 'KRAFT_VERSION', value: { version: 0, kRaftVersion: 1 } }] as const
  const begin = (partitionLeaderEpoch: number) =>
    encodeControlBatch({ partitionLeaderEpoch, baseOffset: 0, timestamp: 1, records })
  const data = (partitionLeaderEpoch: number) =>
    encodeBatch({ partitionLeaderEpoch, timestamp: 1, records: [{ value: null }] })
  const load = async (batches: Buffer[], { ids = [1, 2, 3], epoch = -1, failing = /none/ } = {}) => {
    const { disk, trace } = serialDisk(createMemoryDisk())
    await disk.mkdir('/data/log')
    if (epoch >= 0)
      await disk.writeFileAtomic(
        '/data/log/quorum-state',
        encodeQuorumState({ epoch, leaderId: -1, votedId: -1, votedDirectoryId: ZERO_UUID }, 1, [])
      )
    const epochs = iterateBatches(Buffer.concat(batches)).map((batch) => batch.partitionLeaderEpoch)
    const log = {
      logStartOffset: 0,
      logEndOffset: batches.length,
      lastEpoch: 9,
      firstEpoch: { epoch: epochs[0] },
      endOffsetForEpoch: () => ({ endOffset: epochs.indexOf(9) }),
      read: async (offset: number) => [batches[offset]]
    }
    const memberships = new MembershipHistory({
      offset: -1,
      membership: { kraftVersion: 1, voters: ids.map((id) => voter(id)) }
    })
    const options = { world: { disk }, node: voter(1), directory: '/data/log', log, memberships, connect: () => {} }
    const { error } = await trace(() => RaftNode.load(partial<RaftNodeOptions>(options)), failing)
    return (error as { code: string } | undefined)?.code
  }
  for (const sound of [[], [data(9)], [begin(1), begin(9), data(9)]]) assert.equal(await load(sound), undefined)
  for (const damaged of [
    [begin(1), data(9)],
    [begin(9), data(1)]
  ])
    assert.deepEqual(
      [await load(damaged, { epoch: 1 }), await load(damaged, { epoch: 9 }), await load(damaged, { ids: [1] })],
      ['METADATA_LOG_INVALID', undefined, undefined]
    )
  assert.deepEqual(
    [await load([], { ids: [] }), await load([], { failing: /^syncDir \/data$/ })],
    ['QUORUM_UNSUPPORTED', 'EIO']
  )
})
