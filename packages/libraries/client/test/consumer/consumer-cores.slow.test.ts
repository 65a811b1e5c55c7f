import assert from 'node:assert/strict'
import { test } from 'node:test'
import { COMPRESSION_TYPES, ErrorCode, encodeBatch, encodeEndTransactionMarker, FetchResponse } from '@odradek/protocol'
import { FetchSession, type SessionPartition } from '@odradek/transport'
import { Assignment } from '../../src/consumer/assignment.ts'
import { FetchedRecords } from '../../src/consumer/fetch/fetched-records.ts'
import { PartitionState } from '../../src/consumer/fetch/partition-state.ts'
import { parseDuration, parseResetStrategy } from '../../src/consumer/fetch/reset-strategy.ts'
import { UnfinishedOffsets } from '../../src/consumer/fetch/unfinished-offsets.ts'
import { ConsumerMember } from '../../src/consumer/group/consumer-member.ts'
import type { ConsumerRecord } from '../../src/consumer/record.ts'
import { ClassicMember } from '../../src/group/classic-member.ts'

const ID = 'AAAAAAAAQACAAAAAAAAAAQ'
const partition = (at: number, fetchOffset: number, topicId = ID): [string, SessionPartition] => [
  `a-${at}`,
  { topic: 'a', topicId, partition: at, currentLeaderEpoch: 0, fetchOffset, partitionMaxBytes: 10 }
]
const places = (list: readonly SessionPartition[]) => list.map((each) => `${each.partition}@${each.fetchOffset}`)

test('a fetch session sends only changes, drops unwanted partitions, and starts again after an error', () => {
  const session = new FetchSession()
  const first = session.next(new Map([partition(0, 0), partition(1, 0)]))
  assert.equal(first.sessionId, 0)
  assert.equal(first.sessionEpoch, 0)
  assert.deepEqual(places(first.send), ['0@0', '1@0'])
  assert.equal(session.onResponse(ErrorCode.NONE, 77), true)
  const second = session.next(new Map([partition(0, 5), partition(2, 0)]))
  assert.equal(second.sessionId, 77)
  assert.equal(second.sessionEpoch, 1)
  assert.deepEqual([places(second.send), places(second.forget)], [['0@5', '2@0'], ['1@0']])
  session.onResponse(ErrorCode.NONE, 77)
  assert.deepEqual(places(session.next(new Map([partition(0, 5), partition(2, 0)])).send), [])
  assert.equal(session.onResponse(ErrorCode.FETCH_SESSION_ID_NOT_FOUND, 0), false)
  const anew = session.next(new Map([partition(0, 5)]))
  assert.equal(anew.sessionId, 0)
  assert.equal(anew.sessionEpoch, 0)
  assert.deepEqual(places(anew.send), ['0@5'])
})

test('a recreated topic leaves the session under its old id', () => {
  const session = new FetchSession()
  session.next(new Map([partition(0, 5)]))
  session.onResponse(ErrorCode.NONE, 3)
  const request = session.next(new Map([partition(0, 5, 'BBBBBBBBQBCBBBBBBBBBBQ')]))
  assert.deepEqual(request.forget[0].topicId, ID)
  assert.equal(request.send[0].topicId, 'BBBBBBBBQBCBBBBBBBBBBQ')
})

function read(
  records: Buffer,
  options: {
    from?: number
    isReadCommitted?: boolean
    decompressedBytesMax?: number
    aborted?: [producerId: number, firstOffset: number][]
  } = {}
) {
  const state = new PartitionState('a', 0)
  state.seek(options.from ?? 0)
  const abortedTransactions = (options.aborted ?? []).map(([producerId, firstOffset]) => ({ producerId, firstOffset }))
  const [data] = FetchResponse.create({ responses: [{ partitions: [{ records, abortedTransactions }] }] }).responses[0]
    .partitions
  return new FetchedRecords(state, options.from ?? 0, data, {
    checksCrc: true,
    isReadCommitted: options.isReadCommitted ?? false,
    decompressedBytesMax: options.decompressedBytesMax
  })
}

test('a batch that decompresses to 40 MB is read, and the error above the limit names decompressedBytesMax', () => {
  for (const type of ['gzip', 'zstd'] as const) {
    const records = encodeBatch({
      baseOffset: 0,
      compression: type,
      records: [{ timestamp: 1, key: null, value: Buffer.alloc(40_000_000, 'a') }]
    })
    assert.deepEqual(offsets(read(records)), [0], type)
    assert.throws(() => offsets(read(records, { decompressedBytesMax: 1_000_000 })), {
      code: 'CORRUPT_MESSAGE',
      message: /a-0 at offset 0.*1000000 bytes.*decompressedBytesMax/
    })
  }
})

test('a batch of zstd with a large window, as level 22 writes it, is read', () => {
  const records = [{ timestamp: 1, key: null, value: Buffer.alloc(10_000_000, 'a') }]
  assert.deepEqual(
    offsets(read(encodeBatch({ baseOffset: 0, compression: 'zstd', compressionLevel: 22, records }))),
    [0]
  )
})

function offsets(fetched: FetchedRecords, max = 1000): number[] {
  const out: ConsumerRecord[] = []
  fetched.take(max, {}, out)
  return out.map(({ offset }) => offset)
}

const batch = (baseOffset: number, count: number, extra: object = {}) =>
  encodeBatch({
    baseOffset,
    records: Array.from({ length: count }, (_, at) => ({ key: null, value: `v${baseOffset + at}`, timestamp: 1 })),
    ...extra
  })

test('decompressed records keep their values when later batches are read, in every codec', () => {
  for (const compression of COMPRESSION_TYPES) {
    const out: ConsumerRecord[] = []
    read(Buffer.concat([batch(0, 2, { compression }), batch(2, 2, { compression })])).take(4, {}, out)
    assert.equal(out.map(({ value }) => value).join(), 'v0,v1,v2,v3', compression)
  }
})

test('records before the requested offset are skipped, in batches of every codec, a few at a time', () => {
  for (const compression of COMPRESSION_TYPES) {
    const fetched = read(Buffer.concat([batch(0, 5, { compression }), batch(5, 3, { compression })]), { from: 3 })
    assert.equal(fetched.endOffset, 8)
    assert.deepEqual(offsets(fetched, 3), [3, 4, 5])
    assert.deepEqual(offsets(fetched, 1), [6])
    assert.deepEqual(offsets(fetched), [7])
    assert.equal(fetched.nextOffset, 8)
    assert.equal(fetched.isDrained, true)
  }
})

test('read_committed hides aborted records and markers, and moves past them', () => {
  const one = { producerId: 1, producerEpoch: 0, baseSequence: 0, isTransactional: true }
  const two = { ...one, producerId: 2 }
  const marker = (type: 'COMMIT' | 'ABORT', producerId: number, baseOffset: number) =>
    encodeEndTransactionMarker({ type, producerId, producerEpoch: 0, coordinatorEpoch: 0, timestamp: 1, baseOffset })
  const log = Buffer.concat([
    batch(0, 2, one),
    batch(2, 2, two),
    marker('ABORT', 1, 4),
    batch(5, 1, one),
    marker('COMMIT', 2, 6),
    marker('COMMIT', 1, 7)
  ])
  const all: number[] = []
  const fetched = read(log, { isReadCommitted: true, aborted: [[1, 0]] })
  for (let more = offsets(fetched, 1); more.length > 0; more = offsets(fetched, 1)) all.push(...more)
  assert.deepEqual(all, [2, 3, 5])
  assert.equal(fetched.nextOffset, 8)
  const uncommitted = read(log)
  assert.deepEqual([offsets(uncommitted), offsets(uncommitted)].flat(), [0, 1, 2, 3, 5])
})

test('read_committed returns committed records after the marker of a transaction that was read before', () => {
  const one = { producerId: 1, producerEpoch: 0, baseSequence: 0, isTransactional: true }
  const marker = (type: 'COMMIT' | 'ABORT', baseOffset: number) =>
    encodeEndTransactionMarker({ type, producerId: 1, producerEpoch: 0, coordinatorEpoch: 0, timestamp: 1, baseOffset })
  const log = Buffer.concat([marker('ABORT', 5), batch(6, 4, one), marker('COMMIT', 10)])
  assert.deepEqual(offsets(read(log, { from: 5, isReadCommitted: true, aborted: [[1, 0]] })), [6, 7, 8, 9])
  const open = Buffer.concat([batch(4, 1, one), marker('ABORT', 5), batch(6, 4, one), marker('COMMIT', 10)])
  assert.deepEqual(offsets(read(open, { from: 5, isReadCommitted: true, aborted: [[1, 0]] })), [6, 7, 8, 9])
})

test('read_committed hides aborted transactions that the broker lists in the order of their ends', () => {
  const from = (producerId: number) => ({ producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true })
  const log = Buffer.concat([batch(0, 1, from(1)), batch(1, 1, from(2)), batch(2, 1)])
  assert.deepEqual(
    offsets(
      read(log, {
        isReadCommitted: true,
        aborted: [
          [2, 1],
          [1, 0]
        ]
      })
    ),
    [2]
  )
})

test('a record from before a seek does not finish its second delivery', () => {
  const fetched = read(batch(0, 1))
  const records: ConsumerRecord[] = []
  fetched.take(1, {}, records)
  fetched.state.seek(0)
  fetched.state.unfinished.add(0)
  records[0].ack()
  assert.equal(fetched.state.unfinished.first, 0)
})

test('the epoch of a position inside a batch is the epoch of the batch', () => {
  const fetched = read(
    Buffer.concat([batch(0, 3, { partitionLeaderEpoch: 5 }), batch(3, 4, { partitionLeaderEpoch: 6 })])
  )
  assert.deepEqual(offsets(fetched, 5), [0, 1, 2, 3, 4])
  assert.equal(fetched.nextOffset, 5)
  assert.equal(fetched.lastEpoch, 6)
})

test('a damaged batch is an error at its offset, after the records before it were returned', () => {
  const log = Buffer.concat([batch(0, 2), batch(2, 2)])
  log[log.length - 1] ^= 1
  const fetched = read(log)
  assert.deepEqual(offsets(fetched), [0, 1])
  assert.throws(() => offsets(fetched), { code: 'CORRUPT_MESSAGE', message: /a-0 at offset 2/ })
})

test('null and empty keys and values stay apart, headers keep their order and duplicates', () => {
  const headers = [
    { key: 'h', value: Buffer.from('1') },
    { key: 'h', value: null }
  ]
  const fetched = read(encodeBatch({ baseOffset: 0, records: [{ key: '', value: null, headers, timestamp: 7 }] }))
  const out: ConsumerRecord[] = []
  fetched.take(1, {}, out)
  assert.deepEqual(out[0].key, Buffer.alloc(0))
  assert.equal(out[0].value, null)
  assert.equal(out[0].timestamp, 7)
  assert.deepEqual(out[0].headers, headers)
  assert.equal(out[0].header('h'), null)
})

test('the committable offset ends before the first unfinished record', () => {
  const unfinished = new UnfinishedOffsets()
  for (const offset of [3, 4, 6, 9]) unfinished.add(offset)
  unfinished.finish(4)
  unfinished.finish(9)
  assert.equal(unfinished.first, 3)
  unfinished.finish(3)
  assert.equal(unfinished.first, 6)
  unfinished.finish(6)
  assert.equal(unfinished.first, undefined)
})

test('auto.offset.reset takes a duration', () => {
  assert.equal(parseDuration('P1DT2H3M4.5S'), 93_784_500)
  assert.deepEqual(parseResetStrategy('by_duration:PT1H'), { kind: 'by_duration', durationMs: 3_600_000 })
  assert.equal(parseResetStrategy('none'), undefined)
  for (const wrong of ['by_duration:1h', 'by_duration:P', 'newest'])
    assert.throws(() => parseResetStrategy(wrong), { code: 'INVALID_CONFIG' })
})

test('a classic member keeps its given id, and loses its partitions when the group does not know it', () => {
  const member = new ClassicMember()
  const none = { memberId: '', generationId: -1, protocolName: null }
  assert.deepEqual(member.onJoin(ErrorCode.MEMBER_ID_REQUIRED, { ...none, memberId: 'm' }), {
    kind: 'retry',
    isSoon: true
  })
  assert.equal(member.memberId, 'm')
  member.onJoin(ErrorCode.NONE, { memberId: 'm', generationId: 3, protocolName: 'range' })
  member.onSync(ErrorCode.NONE)
  assert.equal(member.phase, 'stable')
  member.onHeartbeat(ErrorCode.UNKNOWN_MEMBER_ID, 2)
  assert.equal(member.phase, 'stable', 'an answer to an older generation changes nothing')
  member.onHeartbeat(ErrorCode.REBALANCE_IN_PROGRESS, 3)
  assert.equal(member.phase, 'unjoined')
  assert.equal(member.hasLostPartitions, false)
  assert.equal(member.memberId, 'm')
  member.onHeartbeat(ErrorCode.UNKNOWN_MEMBER_ID, 3)
  assert.equal(member.generationId, -1)
  assert.equal(member.hasLostPartitions, true)
  assert.equal(member.memberId, '')
})

test('a member of the consumer protocol sends its full state once, then only changes, and everything again when fenced', () => {
  const member = new ConsumerMember()
  member.subscribe(['a'], undefined)
  assert.deepEqual(member.next(), {
    memberEpoch: 0,
    subscribedTopicNames: ['a'],
    subscribedTopicRegex: null,
    topicPartitions: [],
    isFull: true
  })
  const assignment = { topicPartitions: [{ topicId: ID, partitions: [0] }] }
  member.onResponse({ errorCode: 0, errorMessage: null, memberEpoch: 2, assignment })
  assert.deepEqual(member.target, assignment.topicPartitions)
  member.own(assignment.topicPartitions)
  assert.deepEqual(member.next().topicPartitions, assignment.topicPartitions)
  member.onResponse({ errorCode: 0, errorMessage: null, memberEpoch: 2, assignment: null })
  assert.equal(member.next().topicPartitions, null)
  assert.equal(member.next().subscribedTopicNames, null)
  assert.equal(
    member.onResponse({
      errorCode: ErrorCode.FENCED_MEMBER_EPOCH,
      errorMessage: null,
      memberEpoch: 0,
      assignment: null
    }).kind,
    'fenced'
  )
  assert.equal(member.hasLostPartitions, true)
  assert.equal(member.next().memberEpoch, 0)
  assert.deepEqual(member.next().subscribedTopicNames, ['a'])
})

test('a heartbeat whose response is lost is followed by full ones, because the response may have had an assignment', () => {
  const member = new ConsumerMember()
  member.subscribe(['a'], undefined)
  const response = { errorCode: 0, errorMessage: null, memberEpoch: 2, assignment: null }
  const owned = [{ topicId: ID, partitions: [0] }]
  member.next()
  member.onResponse({ ...response, assignment: { topicPartitions: owned } })
  member.own(owned)
  member.next()
  member.onResponse(response)
  assert.equal(member.next().isFull, false)
  member.onResponseLost()
  const whole = {
    memberEpoch: 2,
    subscribedTopicNames: ['a'],
    subscribedTopicRegex: '',
    topicPartitions: owned,
    isFull: true
  }
  assert.deepEqual(member.next(), whole)
  assert.equal(member.onResponse({ ...response, errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }).kind, 'retry')
  // The lost request may still reach the coordinator.
  for (let beat = 0; beat < 32; beat++) {
    assert.deepEqual(member.next(), whole)
    member.onResponse(response)
  }
  assert.equal(member.next().isFull, false)
})

test('a response to a heartbeat from before the member was fenced changes nothing', () => {
  const member = new ConsumerMember()
  const response = { errorCode: 0, errorMessage: null, memberEpoch: 2, assignment: null }
  member.subscribe(['a'], undefined)
  member.next()
  member.onResponse(response)
  member.next()
  member.fence()
  member.onResponse(response)
  assert.equal(member.isMember, false)
  assert.equal(member.next().isFull, true)
})

test('a member removed from its group commits under its old identity until poll has reported the loss', () => {
  const classic = new ClassicMember()
  classic.onJoin(ErrorCode.NONE, { memberId: 'm', generationId: 3, protocolName: 'range' })
  classic.onSync(ErrorCode.NONE)
  classic.onHeartbeat(ErrorCode.UNKNOWN_MEMBER_ID, 3)
  // Without a member id the coordinator would accept the offsets of a transaction from any producer.
  assert.deepEqual(classic.committer, { memberId: 'm', generationId: 3 })
  classic.hasLostPartitions = false
  assert.deepEqual(classic.committer, { memberId: '', generationId: -1 })

  const member = new ConsumerMember()
  member.subscribe(['a'], undefined)
  const response = { errorCode: 0, errorMessage: null, memberEpoch: 4, assignment: null }
  member.next()
  member.onResponse(response)
  member.next()
  member.onResponse({ ...response, errorCode: ErrorCode.FENCED_MEMBER_EPOCH })
  member.next()
  member.onResponse({ ...response, memberEpoch: 7 })
  assert.equal(member.memberEpoch, 7)
  assert.equal(member.committerEpoch, 4)
  member.hasLostPartitions = false
  assert.equal(member.committerEpoch, 7)
})

test('a member that is fenced after a lost response takes the same partitions again', () => {
  const member = new ConsumerMember()
  const topicPartitions = [{ topicId: ID, partitions: [0] }]
  const beat = (errorCode: number): void => {
    member.next()
    member.onResponse({ errorCode, errorMessage: null, memberEpoch: 2, assignment: { topicPartitions } })
  }
  member.subscribe(['a'], undefined)
  beat(ErrorCode.NONE)
  member.onResponseLost()
  beat(ErrorCode.FENCED_MEMBER_EPOCH)
  beat(ErrorCode.NONE)
  assert.deepEqual(member.target, topicPartitions)
})

test('automatic commits stop at the first unfinished record, and follow a manual commit', () => {
  const topicPartition = { topic: 'a', partition: 0 }
  const assignment = new Assignment()
  const [state] = assignment.add([topicPartition])
  assert.deepEqual(assignment.consumed(true), [])

  state.seek(4, 7)
  for (const offset of [1, 2, 3]) state.unfinished.add(offset)
  assert.deepEqual(assignment.consumed(true), [{ ...topicPartition, offset: 4, leaderEpoch: 7 }])
  assert.deepEqual(assignment.consumed(false), [{ ...topicPartition, offset: 1 }])

  const manual = [{ ...topicPartition, offset: 3 }]
  assignment.finishBefore(manual, false)
  assert.deepEqual(assignment.finished(undefined, false), manual)
  assignment.recordCommitted(manual)
  assert.deepEqual(assignment.finished(undefined, false), [], 'a committed offset is not due again')
  assert.deepEqual(assignment.finished(undefined, true), manual)

  assignment.remove([topicPartition])
  assignment.add([topicPartition])[0].seek(3)
  assert.ok(state.isGone)
  assert.deepEqual(assignment.finished(undefined, false), manual, 'a partition that returns is committed anew')
})

test('a response to the heartbeat thread raises the epoch, and an older assignment is requested again', () => {
  const member = new ConsumerMember()
  const respond = (memberEpoch: number) =>
    member.onResponse({ errorCode: ErrorCode.NONE, errorMessage: null, memberEpoch, assignment: null })
  const assign = (memberEpoch: number, partition: number) =>
    member.onBackgroundResponse({
      memberEpoch,
      assignment: { topicPartitions: [{ topicId: ID, partitions: [partition] }] }
    })
  member.next()
  respond(1)
  member.next()

  assign(3, 0)
  respond(4)
  assert.equal(member.memberEpoch, 4)
  assert.equal(member.next().isFull, false)

  assign(2, 1)
  assert.equal(member.memberEpoch, 4)
  assert.deepEqual(member.target?.[0].partitions, [0])
  assert.equal(member.next().isFull, true)
})
