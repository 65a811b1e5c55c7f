import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ConnectObject, SourceConnector } from '@odradek/connect'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { type ClusterWorker, TestCluster } from './cluster.ts'

const ENABLED = { 'exactly.once.source.support': 'enabled', 'value.converter.schemas.enable': 'false' }

/** Counts in batches of ten, and fails once at `failAt`. */
function counter(failAt = Number.NaN): SourceConnector & { readonly committed: ConnectObject[] } {
  const committed: ConnectObject[] = []
  let left = 1
  return {
    type: 'source',
    name: 'counter',
    version: '1',
    committed,
    isExactlyOnce: () => true,
    tasks: (settings, tasksMax) => Array.from({ length: tasksMax }, (_, id) => ({ ...settings, id: String(id) })),
    async *read({ settings, signal, offsetOf, onCommitted }) {
      const partition = { id: settings.id }
      onCommitted((_, offset) => committed.push(offset))
      let last = Number((await offsetOf(partition))?.last ?? 0)
      while (!signal.aborted && last < Number(settings.until ?? Infinity)) {
        // a transaction may have ended between the halves of a batch
        const numbers = Array.from(
          { length: Math.min(10, Number(settings.until ?? Infinity) - last) },
          (_, index) => last + index + 1
        )
        last += numbers.length
        yield numbers.slice(0, 5).map((n) => ({ key: settings.id, value: { n }, partition, offset: { last: n } }))
        if (last >= failAt && left-- > 0) throw new Error('a number too many')
        if (numbers.length > 5)
          yield numbers.slice(5).map((n) => ({ key: settings.id, value: { n }, partition, offset: { last: n } }))
        await new Promise((resolve) => setTimeout(resolve, 2))
      }
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
    }
  }
}

/** The numbers that readers of committed records see, by key. */
async function read(cluster: TestCluster, topic: string): Promise<Map<string, number[]>> {
  const consumer = cluster.kafka.consumer({ 'isolation.level': 'read_committed', 'auto.offset.reset': 'earliest' })
  const topicPartitions = (await consumer.partitionsFor(topic)).map(({ partition }) => ({ topic, partition }))
  consumer.assign(topicPartitions)
  consumer.seekToBeginning(topicPartitions)
  const ends = await consumer.endOffsets(topicPartitions)
  const found = new Map<string, number[]>()
  for (const topicPartition of topicPartitions)
    while ((await consumer.position(topicPartition)) < (ends.get(`${topic}-${topicPartition.partition}`) ?? 0))
      for (const { rawKey, rawValue } of await consumer.poll({ timeoutMs: 50 })) {
        const key = JSON.parse(String(rawKey)).payload
        found.set(key, [...(found.get(key) ?? []), JSON.parse(String(rawValue)).n])
      }
  await consumer.close()
  return found
}

const countTo = (end: number): number[] => Array.from({ length: end }, (_, index) => index + 1)

async function offsetOf(worker: ClusterWorker, name: string, id = '0'): Promise<number> {
  const { body } = await worker.request('GET', `/connectors/${name}/offsets`)
  const entry = body.offsets.find(({ partition }: { partition: { id: string } }) => partition.id === id)
  return entry?.offset.last ?? 0
}

test('a source that fails in the middle of a transaction continues without gaps or duplicates', async () => {
  const connector = counter(200)
  await using cluster = await TestCluster.start({ worker: ENABLED, connectors: [connector] })
  const worker = await cluster.add()
  const config = {
    'connector.class': 'counter',
    topic: 'n',
    until: '400',
    'exactly.once.support': 'required',
    'transaction.boundary': 'interval'
  }
  assert.equal((await worker.request('PUT', '/connectors/c/config', config)).status, 201)
  await eventually(async () => {
    const { body } = await worker.request('GET', '/connectors/c/status')
    assert.equal(body.tasks[0]?.state, 'FAILED')
  })
  await worker.request('POST', '/connectors/c/tasks/0/restart')
  await eventually(async () => assert.equal(await offsetOf(worker, 'c'), 400))
  assert.deepEqual((await read(cluster, 'n')).get('0'), countTo(400))
  assert.equal(connector.committed.at(-1)?.last, 400)
})

test('tasks that move, start and stop write no duplicates', async () => {
  await using cluster = await TestCluster.start({ worker: ENABLED, connectors: [counter()] })
  const first = await cluster.add()
  const config = { 'connector.class': 'counter', topic: 'n', 'tasks.max': '2' }
  await first.request('PUT', '/connectors/c/config', config)
  await eventually(async () => assert.ok((await offsetOf(first, 'c', '1')) > 50))
  const second = await cluster.add()
  await eventually(async () => {
    const { body } = await second.request('GET', '/connectors/c/status')
    assert.equal(new Set(body.tasks.map(({ worker_id }: { worker_id: string }) => worker_id)).size, 2)
  })
  await second.request('PUT', '/connectors/c/config', { ...config, 'tasks.max': '3' })
  await eventually(async () => assert.ok((await offsetOf(second, 'c', '2')) > 50))
  await first.stop()
  const before = await offsetOf(second, 'c')
  await eventually(async () => assert.ok((await offsetOf(second, 'c')) > before + 50))
  assert.equal((await second.request('PUT', '/connectors/c/stop')).status, 204)
  await eventually(async () => assert.deepEqual((await second.request('GET', '/connectors/c/status')).body.tasks, []))
  const numbers = await read(cluster, 'n')
  for (const id of ['0', '1', '2']) assert.deepEqual(numbers.get(id), countTo(await offsetOf(second, 'c', id)))
  assert.equal((await second.request('DELETE', '/connectors/c/offsets')).status, 200)
  assert.equal(await offsetOf(second, 'c'), 0)
})

test('a connector ends its transactions itself, and keeps its offsets in a topic of its own', async () => {
  const pairs: SourceConnector = {
    type: 'source',
    name: 'pairs',
    version: '1',
    hasTransactions: true,
    async *read({ signal, transaction, offsetOf }) {
      const partition = { id: '0' }
      for (let last = Number((await offsetOf(partition))?.last ?? 0); last < 12 && !signal.aborted; last += 2) {
        yield { key: '0', value: { n: last + 1 }, partition, offset: { last: last + 1 } }
        yield { key: '0', value: { n: last + 2 }, partition, offset: { last: last + 2 } }
        if (last === 4) await transaction?.abort()
        else if (last < 10) await transaction?.commit()
      }
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
    }
  }
  await using cluster = await TestCluster.start({ worker: ENABLED, connectors: [pairs, counter()] })
  const worker = await cluster.add()
  const config = { topic: 'n', 'transaction.boundary': 'connector', 'offsets.storage.topic': 'own-offsets' }
  const refused = await worker.request('PUT', '/connectors/c/config', { ...config, 'connector.class': 'counter' })
  assert.equal(refused.status, 400)
  assert.match(refused.body.message, /does not support connector-defined transaction boundaries/)
  await worker.request('PUT', '/connectors/c/config', { ...config, 'connector.class': 'pairs' })
  await eventually(async () => assert.equal(await offsetOf(worker, 'c'), 10))
  assert.deepEqual((await read(cluster, 'n')).get('0'), [1, 2, 3, 4, 7, 8, 9, 10])
  assert.ok((await cluster.kafka.admin().listTopics()).has('own-offsets'))
})
