import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ZERO_UUID } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { FetchSession, type SessionPartition } from '../src/index.ts'

const KNOWN = {
  topic: 't',
  topicId: 'id',
  partition: 0,
  currentLeaderEpoch: 1,
  fetchOffset: 1,
  partitionMaxBytes: 1
} as SessionPartition
const wanting = (change: object = {}) => new Map([['t-0', { ...KNOWN, ...change }]])

function openSession(): FetchSession {
  const session = new FetchSession()
  session.next(wanting())
  session.onResponse(ErrorCode.NONE, 7)
  return session
}

test('after anything but a response of its session the next request is full, with the id unless the broker has none', () => {
  const rows: [(session: FetchSession) => unknown, result: unknown, id: number, epoch: number][] = [
    [(session) => session.onResponse(ErrorCode.NONE, 7), true, 7, 2],
    [(session) => session.onResponse(ErrorCode.NONE, 8), true, 7, 0],
    [(session) => session.onResponse(ErrorCode.NONE, 0), true, 0, 0],
    [(session) => session.onResponse(ErrorCode.INVALID_FETCH_SESSION_EPOCH, 0), false, 7, 0],
    [(session) => session.onResponse(ErrorCode.FETCH_SESSION_ID_NOT_FOUND, 0), false, 0, 0],
    [(session) => session.onFailure(), undefined, 7, 0],
    [(session) => session.next(wanting({ topicId: undefined })).usesTopicIds, false, 7, 0],
    [(session) => session.next(wanting({ topicId: ZERO_UUID })).usesTopicIds, false, 7, 0]
  ]
  for (const [act, result, sessionId, sessionEpoch] of rows) {
    const session = openSession()
    assert.equal(act(session), result)
    assert.deepEqual(session.next(wanting()), {
      sessionId,
      sessionEpoch,
      usesTopicIds: true,
      send: sessionEpoch === 0 ? [KNOWN] : [],
      forget: []
    })
    assert.deepEqual(session.final(), sessionId === 0 ? undefined : { sessionId, sessionEpoch: -1 })
  }
})

test('each change of a partition is sent once, and a recreated or unwanted one is forgotten once', () => {
  for (const renewed of [undefined, new Set(['t-0'])])
    for (const field of [
      'fetchOffset',
      'currentLeaderEpoch',
      'lastFetchedEpoch',
      'logStartOffset',
      'partitionMaxBytes',
      'topicId'
    ]) {
      const [session, wanted] = [openSession(), wanting({ [field]: 2 })]
      const changed = [...wanted.values()]
      assert.deepEqual(
        [wanted, wanted, new Map(), new Map()]
          .map((each) => session.next(each, renewed))
          .map(({ send, forget }) => [send, forget]),
        [
          [changed, field === 'topicId' ? [KNOWN] : []],
          [[], []],
          [[], changed],
          [[], []]
        ]
      )
    }
})

test('each response raises the epoch, and one topic without an id makes all use names', () => {
  const session = openSession()
  for (const epoch of [2, 3, 4]) {
    session.onResponse(ErrorCode.NONE, 7)
    assert.equal(session.next(wanting()).sessionEpoch, epoch)
  }
  assert.equal(session.next(wanting().set('u-0', { ...KNOWN, topic: 'u', topicId: undefined })).usesTopicIds, false)
})

test('a partition that a full request has left out is sent when it is wanted again', () => {
  const session = openSession()
  session.onFailure()
  session.next(new Map())
  session.onResponse(ErrorCode.NONE, 8)
  assert.deepEqual(session.next(wanting()).send, [KNOWN])
})
