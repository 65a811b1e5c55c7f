// The replay of __remote_log_metadata, and the requests for its partitions.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  ErrorCode,
  encodeBatch,
  FetchRequest,
  FetchResponse,
  ListOffsetsRequest,
  ListOffsetsResponse,
  ProduceRequest,
  ProduceResponse
} from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { MetadataTopic } from '../../../src/remote/metadata/metadata-topic.ts'
import { RemoteLogMetadataManager } from '../../../src/remote/metadata/remote-log-metadata.ts'
import { RemoteSegments } from '../../../src/remote/metadata/remote-segments.ts'
import { answering, peersWith } from '../../support/peers.ts'
import { away, before, ID, replicaTest } from '../replica.ts'

const foreign = (value: Buffer | null, offsetDelta = 0) =>
  encodeBatch({ records: [{ value, offsetDelta }], timestamp: 1 })

replicaTest('a record is written again only until it is written, unwanted or late', 'a|', async (replica) => {
  const { metadata, topic, world } = replica
  await replica.copier.copyAll()
  const publish = (mayRetry: boolean) => metadata.publish(replica.copies, () => mayRetry).then(() => topic.end)
  before(topic, 'read', away)
  assert.equal(await publish(false), 3)
  before(topic, 'append', away)
  assert.equal(await publish(true), 4)
  before(topic, 'append', away)
  await assert.rejects(publish(false), /away/)
  topic.append = away
  const beganMs = world.clock.monotonicMs()
  await assert.rejects(publish(true), /away/)
  assert.equal(Math.floor((world.clock.monotonicMs() - beganMs) / 5000), 6)
  replica.closing.abort()
  await assert.rejects(metadata.catchUp(ID), /abort/)
})

replicaTest(
  'a reader joins no read that began before it, and a failed read is not a recent one',
  '',
  async (replica) => {
    const { metadata, topic } = replica
    const peer = await replica.peer('a|')
    const count = async (ageMsMax?: number) => (await metadata.catchUp(ID, ageMsMax)).finishedCount
    await peer.copier.copyAll()
    assert.equal(await count(1000), 0)
    await replica.sleep(1000)
    before(topic, 'read', away)
    await assert.rejects(count(1000), /away/)
    const { read } = topic
    topic.read = (...all) => {
      topic.read = read
      return read(...all).finally(() => replica.sleep(2000))
    }
    const first = count(1000)
    await peer.write('b|')
    await peer.copier.copyAll()
    assert.equal(await count(1000), 2)
    assert.equal((await first) > 0, true)
  }
)

replicaTest('a topic that was shortened, replaced or trimmed is read as it is now', 'a|b|', async (replica) => {
  const { metadata, topic } = replica
  const listed = () => metadata.catchUp(ID).then(() => replica.listed)
  await replica.copier.copyAll()
  topic.batches.pop()
  await assert.rejects(listed, /lost its records from offset 3/)
  assert.equal(await listed(), '0-0 1-1?')
  Object.assign(topic, { id: 'another', start: 2 })
  assert.equal(await listed(), '1-1?')
  metadata.forget(ID)
  assert.equal(await listed(), '1-1?')
})

replicaTest('a read that the replacement of the topic overtakes does not count', '', async ({ metadata, topic }) => {
  before(topic, 'endOffset', () => {
    topic.id = 'another'
    return metadata.catchUp(ID)
  })
  await assert.rejects(metadata.catchUp(ID), /is read again/)
})

replicaTest(
  'foreign records are skipped, and damaged, withheld or unknown ones stop the reading',
  'a|',
  async (replica) => {
    const { metadata, topic } = replica
    for (const value of [null, Buffer.from('text')]) await topic.append(0, foreign(value))
    await replica.copier.copyAll()
    await topic.append(0, foreign(Buffer.from([1, 99, 0])))
    for (let tries = 0; tries < 2; tries++)
      await assert.rejects(metadata.catchUp(ID), /Offset 4 .* cannot be read by this release/)
    topic.batches[4][30] ^= 1
    await assert.rejects(metadata.catchUp(ID), /damaged at offset 4/)
    topic.read = async () => undefined
    await assert.rejects(metadata.catchUp(ID), /returns no records at offset 4/)
  }
)

replicaTest('startup uses a snapshot only if the topic has its last batch', 'a|', async (replica) => {
  const { topic, world, signal } = replica
  await replica.copier.copyAll()
  await topic.append(0, foreign(null, 11_000))
  await replica.metadata.catchUp(ID)
  await replica.sleep()
  topic.start = 2
  const start = async () => {
    const metadata = new RemoteLogMetadataManager(world, topic, { folder: '/data', closing: signal })
    before(topic, 'read', away)
    await assert.rejects(metadata.catchUp(ID), /away/)
    return (await metadata.catchUp(ID)).finishedCount
  }
  assert.equal(await start(), 1)
  topic.batches.pop()
  await topic.append(0, foreign(Buffer.from('other'), 11_000))
  assert.equal(await start(), 0)
})

/** The last version of Produce and Fetch that has the names of topics. */
const BY_NAME = 12

function openTopic(changes: object = {}) {
  const calls: string[] = []
  const state = {
    leaderEpoch: 3,
    leader: 2,
    leaderError: 0,
    errorCode: 0,
    acksError: 0,
    isUnderMinIsr: false,
    isHighWatermarkBehind: false,
    isWritable: true,
    isStalled: false,
    syncedOffset: 6,
    exists: true,
    ...changes
  }
  const { errorCode } = state
  const log = {
    ...state,
    state,
    highWatermark: 5,
    logEndOffset: 7,
    directory: { ...state, untilStalled: (work: unknown) => work },
    flush: async () => calls.push('flush'),
    read: (_: number, { endOffset }: { endOffset: number }) => ({
      errorCode,
      buffers: [Buffer.from(`to ${endOffset}`)],
      release: () => calls.push('release')
    })
  }
  const partition = {
    ...log,
    log,
    logStartOffset: 1,
    checkLeader: () => state.leaderError,
    append: () => ({ errorCode, lastOffset: 7 })
  }
  const note = (body: object) =>
    calls.push(String(JSON.stringify(body).match(/(acks|currentLeaderEpoch|timestamp)":-?\d/g)).replaceAll('"', ''))
  const peers = peersWith(
    answering(
      ProduceRequest,
      ProduceResponse,
      (body) => {
        note(body)
        return { responses: [{ partitionResponses: [{ errorCode }] }] }
      },
      BY_NAME
    ),
    answering(ListOffsetsRequest, ListOffsetsResponse, (body) => {
      note(body)
      return { topics: [{ partitions: [{ errorCode, offset: 9 }] }] }
    }),
    answering(
      FetchRequest,
      FetchResponse,
      (body) => {
        note(body)
        return { responses: [{ partitions: [{ errorCode, records: Buffer.from('of the peer') }] }] }
      },
      BY_NAME
    )
  )
  const awaitAcks = ([wait]: { offset: number; isForAll: boolean; onResult(code: number): void }[]) => {
    calls.push(`${wait.isForAll ? 'all have' : 'one has'} ${wait.offset}`)
    wait.onResult(state.acksError)
  }
  const topic = new MetadataTopic(
    partial({
      world: { clock: { now: () => 0 } },
      replicas: { get: () => partition, awaitAcks },
      image: () => ({
        topic: () => (state.exists ? { partitions: new Map([[0, { ...state, leaderEpoch: 3 }]]) } : undefined)
      }),
      peers,
      createTopics: async ([name]: string[]) => new Map([[name, ErrorCode.INVALID_REPLICATION_FACTOR]])
    })
  )
  const useAll = async () => {
    const results: string[] = []
    for (const use of [
      () => topic.append(0, Buffer.alloc(1)),
      () => topic.startOffset(0),
      () => topic.endOffset(0),
      () => topic.read(0, 0)
    ])
      results.push(
        await use().then(
          (value) => String(value ?? ''),
          ({ message }) => message.split(' ').at(-1)
        )
      )
    return results
  }
  return { topic, log, calls, useAll }
}

test('the metadata topic is used at its current leader, and only what is committed counts', async () => {
  const own = openTopic()
  assert.deepEqual(await own.useAll(), ['', '1', '5', 'to 5'])
  assert.deepEqual(own.calls, ['all have 8', 'release', 'flush'])
  for (const changes of [{ leaderEpoch: 2 }, { leaderError: ErrorCode.NOT_LEADER_OR_FOLLOWER }]) {
    const { useAll, calls } = openTopic(changes)
    assert.deepEqual(await useAll(), ['', '9', '9', 'of the peer'])
    assert.deepEqual(calls, [
      'acks:-1',
      'currentLeaderEpoch:3,timestamp:-2',
      'currentLeaderEpoch:3,timestamp:-1',
      'currentLeaderEpoch:3',
      'flush'
    ])
  }
})

test('each refusal of the metadata topic reaches the caller', async () => {
  const [errorCode, name] = [ErrorCode.KAFKA_STORAGE_ERROR, 'KAFKA_STORAGE_ERROR']
  for (const [changes, expected] of [
    [{ errorCode }, [name, '1', '5', name]],
    [{ errorCode, leaderEpoch: 2 }, [name, name, name, name]],
    [{ acksError: errorCode }, [name, '1', '5', 'to 5']],
    [{ errorCode: ErrorCode.OFFSET_OUT_OF_RANGE }, ['OFFSET_OUT_OF_RANGE', '1', '5', '']],
    [
      { isUnderMinIsr: true, isHighWatermarkBehind: true },
      ['NOT_ENOUGH_REPLICAS', '1', 'OFFSET_NOT_AVAILABLE', 'to 5']
    ],
    [{ leaderEpoch: 2, leader: -1 }, Array(4).fill('LEADER_NOT_AVAILABLE')]
  ])
    assert.deepEqual(await openTopic(changes).useAll(), expected)
  await assert.rejects(openTopic({ exists: false }).topic.open(), /INVALID_REPLICATION_FACTOR; start more brokers/)
})

test('records are returned after the sync of the own replica, unless its disk is full or hangs', async () => {
  const read = (changes: object) => {
    const { topic, log } = openTopic(changes)
    log.flush = away
    return topic.read(0, 0).then(String, String)
  }
  assert.deepEqual(await Promise.all([{}, { isWritable: false }, { isStalled: true }, { syncedOffset: 7 }].map(read)), [
    'Error: away',
    'to 5',
    'to 5',
    'to 5'
  ])
})

replicaTest(
  'other partitions and namesakes of a topic have their own segments, after a snapshot too',
  'a|',
  async (replica) => {
    const { metadata, topic, world, signal } = replica
    await replica.copier.copyAll()
    const others = [
      { ...ID, partition: 1 },
      { ...ID, topicId: 'AAAAAAAAAAAAAAAAAAAAAw' }
    ]
    for (const [index, topicIdPartition] of others.entries())
      await metadata.publish(
        [{ ...replica.copies[0], state: 'COPY_SEGMENT_STARTED', topicIdPartition, endOffset: index + 1 }],
        () => false
      )
    await topic.append(0, foreign(null, 11_000))
    await metadata.catchUp(ID)
    await replica.sleep()
    topic.start = 4
    const restarted = new RemoteLogMetadataManager(world, topic, { folder: '/data', closing: signal })
    await restarted.catchUpAll(0)
    for (const manager of [metadata, restarted])
      assert.deepEqual(
        [ID, ...others].map((id) =>
          manager
            .segments(id)
            .segments()
            .map(({ endOffset }) => endOffset)
        ),
        [[0], [1], [2]]
      )
    assert.deepEqual(await restarted.catchUpAll(1), [])
  }
)

replicaTest(
  'only the deletion of a finished copy counts, and a copy of another epoch does not replace it',
  'a|',
  async (replica) => {
    await replica.copier.copyAll()
    const copy = { ...replica.copies[0], state: 'COPY_SEGMENT_STARTED' } as const
    const rival = {
      ...copy,
      segmentId: 'rival',
      eventTimestampMs: copy.eventTimestampMs + 1,
      leaderEpochs: [{ leaderEpoch: 9, startOffset: 0 }]
    }
    const unfinished = { ...copy, segmentId: 'unfinished', endOffset: 5 }
    const segments = new RemoteSegments(ID)
    for (const each of [copy, rival, unfinished]) segments.replay(each)
    for (const [segment, state, deletedEndOffset, newest] of [
      [copy, 'COPY_SEGMENT_FINISHED', 0, copy],
      [copy, 'COPY_SEGMENT_FINISHED', 0, copy],
      [unfinished, 'DELETE_SEGMENT_STARTED', 0, copy],
      [rival, 'COPY_SEGMENT_FINISHED', 0, rival],
      [copy, 'DELETE_SEGMENT_STARTED', 1, rival]
    ] as const) {
      segments.replay({ ...segment, type: 'update', state })
      assert.equal(segments.deletedEndOffset, deletedEndOffset)
      assert.deepEqual(segments.newest?.segmentId, newest.segmentId)
    }
  }
)
