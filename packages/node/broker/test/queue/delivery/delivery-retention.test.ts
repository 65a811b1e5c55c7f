import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, encodeBatch } from '@odradek/protocol'
import { deleteOldSegments } from '@odradek/storage'
import { eventually } from '@odradek/testkit'
import { createTopic, produce } from '../../support/test-broker.ts'
import { TestCluster } from '../../support/test-cluster.ts'

test("a follower's retention keeps waiting records, and the leader's keeps them until their move is committed", async (t) => {
  await using cluster = await TestCluster.start(['broker,controller', 'broker'], { 'default.replication.factor': '2' })
  await createTopic(await cluster.connect(1), 'late', { configs: { 'odradek.deliver.at.enable': 'true' } })
  const replica = (id: number) => cluster.nodes.get(id)?.server.replicas.get('late', 0)
  await eventually(() => assert.ok(replica(1) && replica(2) && (replica(1)?.isLeader || replica(2)?.isLeader)))
  const leaderId = replica(1)?.isLeader ? 1 : 2
  const headers = [{ key: 'deliverAt', value: String(Date.now() + 3_600_000) }]
  const batch = encodeBatch({ records: [{ value: 'awaited', headers }], timestamp: Date.now() })
  const client = await cluster.connect(leaderId)
  assert.equal((await produce(client, 'late', batch)).errorCode, ErrorCode.NONE)
  const [leader, follower] = [leaderId, 3 - leaderId].map((id) => replica(id)?.log ?? assert.fail())
  const endOffset = leader.logEndOffset
  await eventually(() => assert.equal(follower.highWatermark, endOffset))
  follower.config = { ...follower.config, retentionBytes: 0 }
  assert.equal(await deleteOldSegments(follower), 0)

  const uncommitted = t.mock.getter(leader, 'highWatermark', () => endOffset)
  leader.config = { ...leader.config, retentionMs: 1 }
  // Another waiting record makes the leader look at the age of both.
  await produce(client, 'late', batch, { acks: 1 })
  await eventually(() => assert.ok(leader.logEndOffset > 2 * endOffset, 'the records have moved'))
  assert.equal(leader.retainedFrom?.(), 0)
  uncommitted.mock.restore()
  await eventually(() => assert.ok((leader.retainedFrom?.() ?? 0) > 0))
})
