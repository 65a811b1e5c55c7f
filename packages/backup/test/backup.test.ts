// Several topics and partitions that change during a backup. A log is a text with a record for each letter, and `_` for none.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ZERO_UUID } from '@odradek/base'
import { encodeBatch, type FetchRequest } from '@odradek/protocol'
import { backUp, type Job, verify } from '../src/index.ts'
import { memoryArchive } from './support.ts'

const BATCH_BYTES = 69

function createSite(policy = 'delete') {
  const logs: Record<string, string[]> = { a: ['v', 'vv'], b: ['vvv'] }
  const ids: Record<string, string> = { a: 'aaaa', b: 'bbbb' }
  /** One of them happens before each cut. */
  const changes: (() => unknown)[] = []
  const objects = new Map<string, Buffer>()
  const archive = memoryArchive(objects)
  const none = async () => []
  const describe = (name: string) => ({
    name,
    topicId: ids[name],
    partitions: logs[name].map((_, index) => ({ replicas: Array(3 - index) }))
  })
  const entries = new Map([
    ['cleanup.policy', { value: policy }],
    ['delete.retention.ms', { value: '100' }]
  ])
  const admin = {
    describeCluster: async () => ({ clusterId: 'c' }),
    describeAcls: none,
    listConfigResources: none,
    describeUserScramCredentials: none,
    describeClientQuotas: none,
    listShareGroupOffsets: none,
    listGroups: () => none().finally(changes.shift()),
    describeConfigs: async () => ({ values: () => [], get: () => ({ entries }) }),
    listTopics: async () => new Set(Object.keys(logs)),
    describeTopics: () => ({
      outcomes: async () => ({ errors: [], values: new Map(Object.keys(logs).map((name) => [name, describe(name)])) })
    }),
    listOffsets: async (wanted: { topic: string; partition: number; spec: string }[]) =>
      new Map(
        wanted.map(({ topic, partition, spec }) => [
          `${topic}-${partition}`,
          { offset: spec === 'latest' ? logs[topic][partition].length : 0 }
        ])
      )
  }
  const cluster = {
    world: { clock: { now: () => 0 } },
    retry: (_: string, __: object, send: () => unknown) => send(),
    metadata() {},
    findLeader: () => ({}),
    attempt(...[, , , { topics }]: FetchRequest[]) {
      const { partition, fetchOffset } = topics[0].partitions[0]
      const batches = [...logs[topics[0].topic][partition]].flatMap((value, baseOffset) =>
        value === '_' || baseOffset < fetchOffset
          ? []
          : [encodeBatch({ baseOffset, partitionLeaderEpoch: 0, timestamp: 1, records: [{ value }] })]
      )
      return { responses: [{ partitions: [{ errorCode: 0, records: Buffer.concat(batches) }] }] }
    }
  }
  const job = { admin, cluster, archive, reporter: { warn() {}, progress() {} } } as unknown as Job
  const saved = async () => (await archive.readManifest((await archive.list()).finished.at(-1)!)).topics
  const ends = async () => (await saved()).map(({ partitions }) => partitions.map(({ endOffset }) => endOffset))
  return { job, logs, ids, changes, objects, saved, ends }
}

test('each partition continues its own last backup, a namesake starts anew, and each of their chunks is verified', async () => {
  const { job, logs, ids, objects, saved } = createSite()
  await backUp(job)
  logs.a[0] += 'v'
  await backUp(job)
  logs.a[1] += 'vv'
  ids.b = 'cccc'
  assert.deepEqual(await backUp(job), {
    number: 3,
    bytes: 5 * BATCH_BYTES,
    topics: [
      { topic: 'a', partitions: 2, newOffsets: 2 },
      { topic: 'b', partitions: 1, newOffsets: 3 }
    ]
  })
  assert.deepEqual(
    (await saved()).map(({ replicationFactor }) => replicationFactor),
    [2, 3]
  )
  for (const [key, bytes] of [...objects].filter(([key]) => key.endsWith('.log'))) {
    objects.delete(key)
    assert.equal((await verify(job)).problems.length, 1, key)
    objects.set(key, bytes)
  }
  assert.equal((await job.archive.list()).unfinished, undefined)
  await job.archive.begin(4)
  assert.equal((await job.archive.list()).unfinished, 4)
})

test('a backup takes its cut again after a topic has got a partition, or was replaced', async () => {
  const { job, logs, ids, changes, saved, ends } = createSite()
  changes.push(
    () => logs.b.push('v'),
    () => Object.assign(ids, { a: 'cccc' })
  )
  await backUp(job)
  assert.deepEqual(
    [await ends(), (await saved())[0].topicId],
    [
      [
        [1, 2],
        [3, 1]
      ],
      'cccc'
    ]
  )
})

for (const [policy, end] of [
  ['compact,delete', 5],
  ['delete', 4]
] as const)
  test(`a gap just before the cut of a topic with the policy ${policy} ends its backup at ${end}`, async () => {
    const { job, logs, changes, ends } = createSite(policy)
    logs.b[0] = '_v'
    changes.push(
      () => logs.a.fill('vv_v', 1),
      () => logs.a.fill('vv_vv', 1)
    )
    assert.deepEqual([(await backUp(job)).bytes, await ends()], [(end + 1) * BATCH_BYTES, [[1, end], [2]]])
  })

test('old gaps need no second cut, the schemas come with any topic, and a cluster without topic ids is refused', async () => {
  const { job, logs, ids, changes, saved } = createSite('compact')
  Object.assign(logs, { b: ['_v'], _schemas: ['v'] })
  Object.assign(ids, { a: ZERO_UUID, _schemas: 'ssss' })
  changes.push(
    () => {},
    () => assert.fail('a second cut')
  )
  await backUp(job, { topics: ['b'] })
  assert.deepEqual(
    (await saved()).map(({ name }) => name),
    ['_schemas', 'b']
  )
  await assert.rejects(backUp(job), /needs topic ids/)
})
