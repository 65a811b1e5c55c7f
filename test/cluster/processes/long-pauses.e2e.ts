// Real processes after a pause, which a short delete.retention.ms stands for.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Admin } from '@odradek/client'
import { decodeRecords, iterateBatches } from '@odradek/protocol'
import { Kafka } from '@odradek/queue'
import { assertFields } from '@odradek/testkit/assert-fields'
import { eventually } from '../../client/eventually.ts'
import { ProcessCluster } from '../../support/cluster.ts'
import { kafkaClassPath, toolchain } from '../../support/toolchains.ts'

const WAIT_MS = 90_000

async function describePartition(admin: Admin, topic: string): Promise<{ leaderId: number; isr: number[] }> {
  const { leader, isr } = (await admin.describeTopics([topic])).get(topic)?.partitions[0] ?? assert.fail()
  return { leaderId: leader?.id ?? -1, isr: isr.map(({ id }) => id).sort() }
}

test('a leader that stops after an idle period and one delayed job loses no job', { timeout: 180_000 }, async () => {
  const settings = { 'log.cleaner.delete.retention.ms': '2000', 'replica.fetch.max.bytes': '20000' }
  await using cluster = await ProcessCluster.start([{}, {}, {}], settings)
  await using kafka = new Kafka({ brokers: [1, 2, 3].map((id) => cluster.node(id).bootstrapServers), logger: {} })
  const queue = kafka.queue<string>('mail', { partitions: 1, replicationFactor: 3 })
  await queue.addMany(Array.from({ length: 2000 }, () => ({ value: 'x'.repeat(5000) })))
  await sleep(2000)

  const { leaderId } = await describePartition(kafka.admin(), 'mail.jobs')
  const followers = [1, 2, 3].filter((id) => id !== leaderId).map((id) => cluster.node(id))
  await queue.add('later', { delayMs: 3_600_000 })
  await cluster.stop(leaderId)

  await eventually(async () => assertFields(await queue.counts(), { waiting: 2000, delayed: 1 }), WAIT_MS)
  for (const follower of followers) assert.doesNotMatch(follower.output(), /is copied again/)
})

function readLiveKeys(folder: string): string[] {
  const keys = new Set<string>()
  for (const name of readdirSync(folder).filter((each) => each.endsWith('.log'))) {
    for (const batch of iterateBatches(readFileSync(join(folder, name)))) {
      for (const { key, value } of decodeRecords(batch)) {
        if (value === null) keys.delete(String(key))
        else keys.add(String(key))
      }
    }
  }
  return [...keys].sort()
}

test('a follower of Apache Kafka that missed a tombstone copies again, and Apache Kafka opens its directory meanwhile', {
  timeout: 400_000
}, async (t) => {
  if (toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return
  await using cluster = await ProcessCluster.start(
    [{ roles: 'controller' }, { kind: 'apache', roles: 'broker' }, { roles: 'broker' }],
    { 'min.insync.replicas': '1', 'log.cleaner.backoff.ms': '200', 'replica.fetch.max.bytes': '1' }
  )
  await using kafka = new Kafka({ brokers: cluster.node(2).bootstrapServers, logger: {} })
  const [admin, producer] = [kafka.admin(), kafka.producer()]
  const [leaderFolder, folder] = [2, 3].map((id) => join(cluster.node(id).dataDir, 'users-0'))
  const copies = () => readdirSync(join(folder, '..')).filter((name) => name.startsWith('users-0.'))
  const throttle = (value: string) =>
    admin.incrementalAlterConfigs([
      { type: 'BROKER', name: '3', ops: [{ name: 'follower.replication.throttled.rate', value }] }
    ])
  const configs = {
    'cleanup.policy': 'compact',
    'delete.retention.ms': 500,
    'segment.ms': 200,
    'min.cleanable.dirty.ratio': 0,
    'file.delete.delay.ms': 0,
    'follower.replication.throttled.replicas': '0:3'
  }
  await eventually(() => admin.createTopics([{ name: 'users', replicasAssignments: { 0: [2, 3] }, configs }]), WAIT_MS)
  const keys = [...'abcdefgh']
  for (const key of keys) await producer.send({ topic: 'users', key, value: 'x'.repeat(1000) })
  await throttle('1')

  /** Deletes the key while broker 3 is stopped, until the leader has removed the tombstone. */
  const deleteUnseen = async (key: string): Promise<void> => {
    await cluster.stop(3)
    const { offset } = await producer.send({ topic: 'users', key, value: null })
    await eventually(async () => {
      await producer.send({ topic: 'users', key: 'h', value: 'newer' })
      const names = readdirSync(leaderFolder).filter((name) => name.endsWith('.log'))
      const batches = names.flatMap((name) => iterateBatches(readFileSync(join(leaderFolder, name))))
      assert.ok(batches.every(({ baseOffset, count }) => baseOffset !== offset || count === 0))
    }, WAIT_MS)
    await sleep(500)
    await cluster.startNode(3)
  }
  const whenInSync = () =>
    eventually(async () => assertFields(await describePartition(admin, 'users'), { isr: [2, 3] }), WAIT_MS)

  await deleteUnseen('a')
  await eventually(async () => assert.equal(copies().length, 1), WAIT_MS)
  assert.deepEqual(readLiveKeys(folder), keys)
  await throttle('1000000000')
  await whenInSync()
  await eventually(async () => assert.deepEqual([readLiveKeys(folder), copies()], [keys.slice(1), []]), WAIT_MS)

  await throttle('1')
  await deleteUnseen('b')
  await eventually(async () => assert.equal(copies().length, 1), WAIT_MS)
  await cluster.replace(3, 'apache')
  await throttle('1000000000')
  await whenInSync()
  // Apache Kafka keeps the deleted key.
  await eventually(async () => assert.deepEqual(readLiveKeys(folder).slice(-6), keys.slice(2)), WAIT_MS)
})
