// Arguments that an admin client refuses without a request, so that one wrong item neither waits for a broker nor fails
// the others.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'

test('a topic without a name is refused alone, and the others are described', () =>
  withCluster({ topics: { a: 1 } }, async (cluster) => {
    const admin = cluster.connect(cluster.machine('operator').world).admin()
    const { values, errors } = await admin.describeTopics(['a', '']).outcomes()
    assert.deepEqual([...values.keys()], ['a'])
    assert.equal(errors.get('')?.code, 'INVALID_TOPIC_EXCEPTION')

    // Apache Kafka would fail a whole request that has such a name.
    const requests = cluster.inject('DescribeTopicPartitions', {})
    const alone = await admin.describeTopics(['']).outcomes()
    assert.equal(alone.errors.get('')?.code, 'INVALID_TOPIC_EXCEPTION')
    assert.equal(requests.count, 0)
  }))

test('a broker that is not given by its id is an error at once', () =>
  withCluster({}, async ({ admin, sim }) => {
    const startMs = sim.nowMs
    const { errors } = await admin.describeConfigs([{ type: 'BROKER', name: 'one' }]).outcomes()
    assert.equal(errors.get('BROKER:one')?.code, 'INVALID_REQUEST')
    assert.ok(sim.nowMs - startMs < 1000)
  }))

test('negative offsets are not written to a group', () =>
  withCluster({ topics: { a: 1 } }, async ({ admin }) => {
    const alter = async () => await admin.alterConsumerGroupOffsets('g', [{ topic: 'a', partition: 0, offset: -1 }])
    await assert.rejects(alter, { code: 'INVALID_CONFIG' })
  }))

test('a filter of ACLs with an unknown field is refused, because it would match too much', () =>
  withCluster({}, async ({ admin }) => {
    const misspelled = { resourceName: 'a', principle: 'User:a' }
    await assert.rejects(admin.deleteAcls([misspelled]).then(), /did you mean principal/)
  }))
