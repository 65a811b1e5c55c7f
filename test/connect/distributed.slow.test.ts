import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import type { SourceConnector } from '@odradek/connect'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { type ClusterWorker, TestCluster } from './cluster.ts'

const STRINGS = { 'value.converter': 'org.apache.kafka.connect.storage.StringConverter' }

/** Each task counts by itself and writes its number. */
const counters: SourceConnector = {
  type: 'source',
  name: 'counters',
  version: '2.0',
  settings: { fail: {} },
  tasks: (settings, tasksMax) => Array.from({ length: tasksMax }, (_, id) => ({ ...settings, id: String(id) })),
  async *read({ settings, signal, offsetOf }) {
    const partition = { id: settings.id }
    if (settings.fail === settings.id) throw new Error('it was to fail')
    for (let last = Number((await offsetOf(partition))?.last ?? 0); !signal.aborted;) {
      last++
      yield { key: settings.id, value: last, partition, offset: { last } }
      await new Promise((resolve) => setTimeout(resolve, 5))
    }
  }
}

const statusOf = async (worker: ClusterWorker, name: string) =>
  (await worker.request('GET', `/connectors/${name}/status`)).body

/** The workers that run the tasks of a connector. */
const placesOf = async (worker: ClusterWorker, name: string): Promise<string[]> => {
  const { tasks } = await statusOf(worker, name)
  assert.ok(
    tasks.every(({ state }: { state: string }) => state === 'RUNNING'),
    JSON.stringify(tasks)
  )
  return tasks.map(({ worker_id }: { worker_id: string }) => worker_id)
}

test('a worker keeps its connectors in Kafka, and the next one continues with them', async () => {
  // A task that is given up at the stop has not committed, and would repeat its lines.
  const worker = { ...STRINGS, 'task.shutdown.graceful.timeout.ms': '60000' }
  await using cluster = await TestCluster.start({ worker })
  const [from, to] = [join(cluster.folder, 'in'), join(cluster.folder, 'out')]
  await writeFile(from, 'one\ntwo\n')
  const first = await cluster.add()
  const config = { 'connector.class': 'FileStreamSource', file: from, topic: 'lines' }
  assert.equal((await first.request('POST', '/connectors', { name: 'read', config })).status, 201)
  await first.request('PUT', '/connectors/write/config', {
    'connector.class': 'FileStreamSink',
    file: to,
    topics: 'lines'
  })
  await eventually(async () => assert.equal(await readFile(to, 'utf8'), 'one\ntwo\n'))
  await first.stop()
  await writeFile(from, 'one\ntwo\nthree\n')
  const second = await cluster.add()
  await eventually(async () => assert.equal(await readFile(to, 'utf8'), 'one\ntwo\nthree\n'))
  assert.deepEqual((await second.request('GET', '/connectors')).body.sort(), ['read', 'write'])
  const admin = cluster.kafka.admin()
  const topics = await admin.describeTopics(['connect-configs', 'connect-offsets', 'connect-status'])
  assert.deepEqual([...topics.values()].map(({ partitions }) => partitions.length).sort(), [1, 3, 5])
})

test('workers divide the tasks, any of them accepts requests, and one takes over the work of another that leaves', async () => {
  await using cluster = await TestCluster.start({ connectors: [counters] })
  const first = await cluster.add()
  const second = await cluster.add()
  const workers = [first, second]
  const ids = workers.map(({ herder }) => herder.options.workerId).sort()
  for (const [at, worker] of workers.entries()) {
    const config = { 'connector.class': 'counters', 'tasks.max': 4, topic: `numbers-${at}` }
    assert.equal((await worker.request('POST', '/connectors', { name: `c${at}`, config })).status, 201)
    assert.equal((await worker.request('POST', '/connectors', { name: `c${at}`, config })).status, 409)
  }
  for (const worker of workers)
    await eventually(async () => {
      const places = [...(await placesOf(worker, 'c0')), ...(await placesOf(worker, 'c1'))].sort()
      assert.deepEqual(places, [ids[0], ids[0], ids[0], ids[0], ids[1], ids[1], ids[1], ids[1]])
    })
  const patched = await second.request('PATCH', '/connectors/c0/config', { 'tasks.max': '2' })
  assert.deepEqual([patched.status, patched.body.config['tasks.max']], [200, '2'])
  await eventually(async () => assert.equal((await placesOf(second, 'c0')).length, 2))
  // a restart finds the worker that runs the task
  for (const worker of workers)
    for (const task of [0, 1])
      assert.equal((await worker.request('POST', `/connectors/c0/tasks/${task}/restart`)).status, 204)
  for (const worker of workers) assert.equal((await worker.request('POST', '/connectors/c0/restart')).status, 204)
  await first.stop()
  await eventually(async () => {
    const places = [...(await placesOf(second, 'c0')), ...(await placesOf(second, 'c1'))]
    assert.deepEqual(places, Array(6).fill(second.herder.options.workerId))
  })
  const { body } = await second.request('GET', '/connectors/c1/offsets')
  assert.equal(body.offsets.length, 4)
})

test('pausing, stopping and restarting reach the tasks on all workers', async () => {
  await using cluster = await TestCluster.start({ connectors: [counters] })
  const [first, second] = [await cluster.add(), await cluster.add()]
  const config = { 'connector.class': 'counters', 'tasks.max': '2', topic: 'numbers', fail: '1' }
  await first.request('POST', '/connectors', { name: 'c', config, initial_state: 'PAUSED' })
  const states = async () => {
    const { connector, tasks } = await statusOf(second, 'c')
    return [connector.state, ...tasks.map(({ state }: { state: string }) => state)]
  }
  await eventually(async () => assert.deepEqual(await states(), ['PAUSED']))
  assert.equal((await first.request('PUT', '/connectors/c/resume')).status, 202)
  await eventually(async () => assert.deepEqual(await states(), ['RUNNING', 'RUNNING', 'FAILED']))
  assert.match((await statusOf(first, 'c')).tasks[1].trace, /it was to fail/)
  const restarted = await second.request('POST', '/connectors/c/restart?includeTasks=true&onlyFailed=true')
  assert.deepEqual(
    [
      restarted.status,
      restarted.body.connector.state,
      restarted.body.tasks.map(({ state }: { state: string }) => state)
    ],
    [202, 'RUNNING', ['RUNNING', 'RESTARTING']]
  )
  await eventually(async () => assert.deepEqual(await states(), ['RUNNING', 'RUNNING', 'FAILED']))
  assert.equal((await second.request('DELETE', '/connectors/c/offsets')).status, 400)
  assert.equal((await second.request('PUT', '/connectors/c/stop')).status, 204)
  await eventually(async () => assert.deepEqual(await states(), ['STOPPED']))
  const altered = { offsets: [{ partition: { id: '0' }, offset: { last: 1000000 } }] }
  assert.equal((await second.request('PATCH', '/connectors/c/offsets', altered)).status, 200)
  await first.request('PUT', '/connectors/c/config', { ...config, fail: 'none' })
  await first.request('PUT', '/connectors/c/resume')
  await eventually(async () => {
    const { body } = await first.request('GET', '/connectors/c/offsets')
    const last = body.offsets.find(({ partition }: { partition: { id: string } }) => partition.id === '0').offset.last
    assert.ok(last > 1000000)
  })
  assert.equal((await second.request('DELETE', '/connectors/c')).status, 204)
  await eventually(async () => assert.equal((await first.request('GET', '/connectors/c/status')).status, 404))
})

test('requests between workers need the signature of the cluster', async () => {
  await using cluster = await TestCluster.start({ connectors: [counters] })
  const worker = await cluster.add()
  await worker.request('POST', '/connectors', { name: 'c', config: { 'connector.class': 'counters', topic: 't' } })
  await eventually(async () => assert.equal((await placesOf(worker, 'c')).length, 1))
  const body = JSON.stringify([{ id: '7' }])
  const sign = (key: Buffer) => ({
    'X-Connect-Authorization': createHmac('sha256', key).update(body).digest('base64'),
    'X-Connect-Request-Signature-Algorithm': 'HmacSHA256'
  })
  assert.equal((await worker.request('POST', '/connectors/c/tasks', body)).status, 400)
  assert.equal((await worker.request('POST', '/connectors/c/tasks', body, sign(Buffer.alloc(32)))).status, 403)
  const consumer = cluster.kafka.consumer()
  const topicPartition = { topic: 'connect-configs', partition: 0 }
  consumer.assign([topicPartition])
  consumer.seekToBeginning([topicPartition])
  const records = await eventually(async () => {
    const found = (await consumer.poll({ timeoutMs: 100 })).toArray()
    assert.ok(found.length > 0)
    return found
  })
  const { key } = JSON.parse(String(records.find(({ rawKey }) => String(rawKey) === 'session-key')?.rawValue))
  assert.equal(
    (await worker.request('POST', '/connectors/c/tasks', body, sign(Buffer.from(key, 'base64')))).status,
    204
  )
  await eventually(async () =>
    assert.equal((await worker.request('GET', '/connectors/c/tasks')).body[0].config.id, '7')
  )
})

test('a worker of the eager protocol and one of the newest divide the work', async () => {
  await using cluster = await TestCluster.start({ connectors: [counters] })
  const first = await cluster.add()
  await first.request('POST', '/connectors', {
    name: 'c',
    config: { 'connector.class': 'counters', 'tasks.max': '4', topic: 't' }
  })
  await eventually(async () => assert.equal((await placesOf(first, 'c')).length, 4))
  const second = await cluster.add({ 'connect.protocol': 'eager' })
  await eventually(async () => {
    const places = await placesOf(second, 'c')
    assert.equal(places.filter((id) => id === second.herder.options.workerId).length, 2, places.join())
  })
})
