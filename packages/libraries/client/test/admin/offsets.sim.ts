import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'

test("the readers of 2,100 partitions of one leader stay within the broker's limit for a request", () =>
  withCluster({}, async ({ admin }) => {
    const partitions = Array.from({ length: 2100 }, (_, partition) => ({ topic: 'wide', partition }))
    await admin.createTopics([{ name: 'wide', replicasAssignments: { ...partitions.map(() => [1]) } }])

    const queries = partitions.map((one) => ({ ...one, spec: 'latest' as const, readers: [{ offset: 0 }] }))
    const { values } = await admin.listOffsets(queries, { timeoutMs: 5000, includeWaits: true }).outcomes()
    assert.equal([...values.values()].filter(({ unread }) => unread?.readers.length === 1).length, 2100)
  }))
