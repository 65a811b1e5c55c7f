// The state of a member of a streams group: no task is forgotten when a response is lost.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, StreamsGroupHeartbeatResponse } from '@odradek/protocol'
import { StreamsMember } from '../../../src/consumer/group/streams-member.ts'

const respond = (memberEpoch: number, partitions?: number[], statusCode?: number) =>
  StreamsGroupHeartbeatResponse.create({
    memberEpoch,
    ...(partitions && { activeTasks: [{ subtopologyId: '0', partitions }], standbyTasks: [], warmupTasks: [] }),
    status: statusCode === undefined ? null : [{ statusCode, statusDetail: '' }]
  })

const partitionsOf = (member: StreamsMember) => member.target?.active.flatMap(({ partitions }) => partitions)

function reconcile(member: StreamsMember): void {
  if (member.target !== undefined) member.own(member.target)
  member.target = undefined
}

test('accepted tasks are confirmed once', () => {
  const member = new StreamsMember()
  assert.equal(member.next().isJoining, true)
  member.onResponse(respond(1, [0, 1]))
  assert.deepEqual(partitionsOf(member), [0, 1])
  reconcile(member)
  assert.deepEqual(member.next().owned?.active, [{ subtopologyId: '0', partitions: [0, 1] }])
  member.onResponse(respond(1))
  assert.equal(member.next().owned, null)
  assert.equal(member.target, undefined)
})

test('tasks that the coordinator echoes to their confirmation are not applied again', () => {
  const member = new StreamsMember()
  member.next()
  member.onResponse(respond(1, [0, 1]))
  reconcile(member)
  member.next()
  member.onResponse(respond(1, [1, 0]))
  assert.equal(member.target, undefined)
  member.onBackgroundResponse(respond(1, [0, 1]))
  assert.equal(member.target, undefined)

  // After a heartbeat without tasks, the coordinator may be waiting for a confirmation.
  assert.equal(member.next().owned, null)
  member.onResponse(respond(1, [0, 1]))
  assert.deepEqual(partitionsOf(member), [0, 1])
  reconcile(member)
  member.next()
  member.onResponse(respond(1, [0]))
  assert.deepEqual(partitionsOf(member), [0])
})

test('after a lost response the member asks for all its tasks and keeps those that it has', () => {
  const member = new StreamsMember()
  member.next()
  member.onResponse(respond(1, [0]))
  reconcile(member)
  member.next()
  member.onResponseLost()
  assert.equal(member.next().memberEpoch, 0)
  assert.equal(member.committerEpoch, 1)
  assert.equal(member.hasLostPartitions, false)
  member.onResponse(respond(2, [0, 1]))
  assert.deepEqual(partitionsOf(member), [0, 1])
  reconcile(member)
  assert.equal(member.next().memberEpoch, 2)
  assert.equal(member.hasNews, true)
})

test('a group that becomes ready reports its tasks again', () => {
  const member = new StreamsMember()
  member.next()
  member.onResponse(respond(1, [], 5))
  reconcile(member)
  assert.equal(member.isReady, false)
  member.next()
  member.onResponse(respond(1))
  assert.equal(member.target?.isReady, true)
})

test('a fenced member has lost its tasks, and responses to earlier requests are ignored', () => {
  const member = new StreamsMember()
  member.next()
  member.onResponse(respond(3, [0]))
  member.next()
  member.fence()
  member.onResponse(respond(4, [0, 1]))
  assert.equal(member.memberEpoch, 0)
  assert.equal(member.committerEpoch, 3)
  assert.equal(member.target, undefined)
  member.hasLostPartitions = false
  member.next()
  assert.equal(
    member.onResponse(StreamsGroupHeartbeatResponse.create({ errorCode: ErrorCode.UNKNOWN_MEMBER_ID })).kind,
    'fenced'
  )
})

test('tasks arrive even when they went to a heartbeat that the member had given up', () => {
  const member = new StreamsMember()
  let [assigned, joins] = [[0], 0]
  const beat = () => {
    const { isJoining } = member.next()
    if (isJoining) joins++
    member.onResponse(respond(1, isJoining ? assigned : undefined))
    reconcile(member)
  }
  beat()
  member.next()
  member.onResponseLost()
  beat()
  assigned = [0, 1]
  for (let count = 0; count < 200; count++) beat()
  assert.deepEqual(member.owned.active[0].partitions, [0, 1])
  assert.equal(joins, 3)
})

test('a member rejoins a group that no longer exists, and fails if that is refused too', () => {
  const member = new StreamsMember()
  const notFound = StreamsGroupHeartbeatResponse.create({ errorCode: ErrorCode.GROUP_ID_NOT_FOUND })
  member.next()
  member.onResponse(respond(1, [0]))
  member.next()
  assert.equal(member.onResponse(notFound).kind, 'fenced')
  assert.equal(member.next().isJoining, true)
  assert.equal(member.onResponse(notFound).kind, 'fatal')
})
