// Requests that wait in the group coordinator for other members: together they may be larger than the memory for
// requests.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import {
  DescribeGroupsRequest,
  DescribeGroupsResponse,
  ErrorCode,
  encodeRequestFrame,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  JoinGroupRequest,
  JoinGroupResponse,
  SyncGroupRequest,
  SyncGroupResponse
} from '@odradek/protocol'
import { RawClient } from '../support/raw-client.ts'
import { startBroker, type TestBroker } from '../support/test-broker.ts'

const MEMBERS = 9
const MIB = 1024 * 1024
const SYNC_BYTES = 8 * MIB

async function until(what: string, isSo: () => boolean | Promise<boolean>): Promise<void> {
  for (const end = Date.now() + 60_000; Date.now() < end;) {
    if (await isSo()) return
    await new Promise((resolve) => setImmediate(resolve))
  }
  assert.fail(`timed out before ${what}`)
}

async function bytesHeld(): Promise<number> {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  for (let i = 0; i < 4; i++) {
    await new Promise((resolve) => setImmediate(resolve))
    collect()
  }
  return process.memoryUsage().arrayBuffers
}

async function connectToCoordinator(broker: TestBroker): Promise<RawClient> {
  const client = await broker.connect()
  await client.call(FindCoordinatorRequest, FindCoordinatorResponse, 4, { keyType: 0, coordinatorKeys: ['g'] })
  const { groups } = broker.server
  await until('the coordinator is loaded', () => groups.availability(groups.partitionFor('g')) === ErrorCode.NONE)
  return client
}

async function joinAll(
  clients: readonly RawClient[]
): Promise<{ memberId: string; leader: string; generationId: number }[]> {
  return Promise.all(
    clients.map((client) =>
      client.call(JoinGroupRequest, JoinGroupResponse, 3, {
        groupId: 'g',
        sessionTimeoutMs: 60_000,
        rebalanceTimeoutMs: 60_000,
        protocolType: 'consumer',
        protocols: [{ name: 'range', metadata: Buffer.from('x') }]
      })
    )
  )
}

const stateOf = async (broker: TestBroker, client: RawClient) => {
  const { groups } = await client.call(DescribeGroupsRequest, DescribeGroupsResponse, 5, { groups: ['g'] })
  assert.equal(broker.halted.length, 0)
  return { state: groups[0].groupState, members: groups[0].members.length }
}

test('a parked SyncGroup keeps none of its bytes, and its member outlives its connection', async () => {
  await using broker = await startBroker({ overrides: { 'group.initial.rebalance.delay.ms': '300' } })
  const admin = await connectToCoordinator(broker)
  const clients = await Promise.all(Array.from({ length: MEMBERS }, () => broker.connect()))
  const joined = await joinAll(clients)
  const followers = clients.filter((_, index) => joined[index].memberId !== joined[index].leader)
  assert.equal(followers.length, MEMBERS - 1)
  const before = await bytesHeld()
  followers.forEach((client, index) => {
    const { memberId, generationId } = joined[clients.indexOf(client)]
    const assignments = [{ memberId: `nobody-${index}`, assignment: Buffer.alloc(SYNC_BYTES) }]
    client.request(SyncGroupRequest, 5, {
      groupId: 'g',
      generationId,
      memberId,
      protocolType: 'consumer',
      protocolName: 'range',
      assignments
    })
  })
  await until('all requests are parked', () => broker.server.requestCount === MEMBERS - 1)
  // The pool of frames keeps up to 16 MiB.
  await until('nothing refers to the requests', async () => (await bytesHeld()) - before < 4 * SYNC_BYTES)
  for (const client of followers) client.close()
  await until('their connections are gone', () => broker.server.connectionCount === 2)
  assert.deepEqual(await stateOf(broker, admin), { state: 'CompletingRebalance', members: MEMBERS })
  // The leader continues, and the others stay members until their sessions expire.
  const leader = clients.find((client) => !followers.includes(client)) as RawClient
  const { memberId, generationId } = joined[clients.indexOf(leader)]
  const synced = await leader.call(SyncGroupRequest, SyncGroupResponse, 5, {
    groupId: 'g',
    generationId,
    memberId,
    protocolType: 'consumer',
    protocolName: 'range',
    assignments: []
  })
  assert.equal(synced.errorCode, ErrorCode.NONE)
  assert.deepEqual(await stateOf(broker, admin), { state: 'Stable', members: MEMBERS })
})

test('members whose JoinGroup requests exceed the memory for requests rebalance, up to the limit of their group', async () => {
  await using broker = await startBroker({
    overrides: { 'group.initial.rebalance.delay.ms': '0', 'message.max.bytes': String(64 * MIB) }
  })
  const leader = await connectToCoordinator(broker)
  const join = (client: RawClient, metadata: Buffer, member: { memberId?: string; groupInstanceId: string }) => {
    const timeouts = { sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000 }
    const body = { groupId: 'g', ...timeouts, ...member, protocolType: 'own', protocols: [{ name: 'own', metadata }] }
    const frame = Buffer.concat(
      encodeRequestFrame(JoinGroupRequest, { apiVersion: 6, correlationId: 1, clientId: '' }, body)
    )
    // The request ends with a tagged field of one byte that the broker does not know, and which refers to the frame.
    client.sendFrame(Buffer.concat([frame.subarray(4, -1), Buffer.of(1, 99, 1, 0)]))
    return client.response(JoinGroupResponse, 6).then(({ body: response }) => response)
  }
  const { memberId } = await join(leader, Buffer.of(0), { groupInstanceId: '0' })
  const before = await bytesHeld()
  // The smaller frames have buffers of a pool, which are reused; the larger ones stay in memory while anything refers
  // to them.
  const metadataOf = (index: number): Buffer => Buffer.alloc((index % 2 === 0 ? 3 : 6) * MIB, index)
  const followers = await Promise.all(
    Array.from({ length: 14 }, () => RawClient.connect(broker.port, { answerTimeoutMs: 60_000 }))
  )
  const joins = followers.map((client, index) =>
    join(client, metadataOf(index + 1), { groupInstanceId: String(index + 1) })
  )
  await until('63 MiB of requests are parked', () => broker.server.requestCount === followers.length)
  await until('the broker has one copy of the metadata', async () => (await bytesHeld()) - before < 100 * MIB)

  const refused = await join(await broker.connect(), metadataOf(16), { groupInstanceId: '16' })
  assert.equal(refused.errorCode, ErrorCode.GROUP_MAX_SIZE_REACHED)
  assert.match(broker.lines.join(''), /\[group "g"\] refuses a member: the metadata of its members would exceed 64 MiB/)

  const { members, generationId } = await join(leader, Buffer.of(0), { memberId, groupInstanceId: '0' })
  assert.deepEqual(
    new Set((await Promise.all(joins)).map((response) => response.generationId)),
    new Set([generationId])
  )
  assert.equal(
    members.filter(({ groupInstanceId, metadata }) => metadata.equals(metadataOf(Number(groupInstanceId)))).length,
    14
  )
  const sync = { groupId: 'g', generationId, memberId, assignments: [{ memberId, assignment: Buffer.from('all') }] }
  assert.equal(String((await leader.call(SyncGroupRequest, SyncGroupResponse, 3, sync)).assignment), 'all')
})
