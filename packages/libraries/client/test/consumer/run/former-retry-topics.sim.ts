// Deployments that change the option `retry` of a run while records wait in its retry topics.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { writeParkedJobs } from '@odradek/testkit/parked-jobs'
import {
  type Admin,
  backoff,
  type ConsumerRecord,
  type Kafka,
  type RunOptions,
  retryTopics,
  simulateKafka,
  string,
  topic
} from 'odradek'

type Retry = RunOptions['retry']
type Handler = (record: ConsumerRecord<Buffer, string>) => unknown

interface Scene {
  /** Starts a run, and returns the function that ends it. */
  deploy(retry: Retry, handler: Handler, name?: string): () => Promise<void>
  send(name: string, value: string, headers?: Record<string, string>): Promise<unknown>
  sleep(ms: number): Promise<void>
  readonly admin: Admin
  readonly kafka: Kafka
}

const config = { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }
/** Its values show the topic that it was called with. */
const serde = { ...string(), deserialize: (bytes: Buffer, name: string) => `${name}:${bytes}` }
const fail = () => Promise.reject(new Error('a bug'))

function scenario(name: string, body: (scene: Scene) => Promise<void>, kinds = ['consumer', 'share consumer']): void {
  for (const kind of kinds) {
    test(`${name} (${kind})`, () =>
      simulateKafka({ brokers: 1, config }, async (cluster) => {
        const kafka = cluster.kafka({ logger: {} })
        const producer = kafka.producer()
        const ops = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
        await kafka.admin().createTopics(['orders', 'audit'].map((name) => ({ name, numPartitions: 1 })))
        await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: 'g', ops }])

        await body({
          kafka,
          sleep: cluster.sleep,
          admin: kafka.admin(),
          send: (name, value, headers) => producer.send(name, { value, headers }),
          deploy(retry, handler, name = 'orders') {
            const typed = topic(name, { value: serde })
            const stop = new AbortController()
            const options = { retry, signal: stop.signal }
            const running =
              kind === 'consumer'
                ? kafka.consumer({ groupId: 'g', autoOffsetReset: 'earliest' }).run(typed, handler, options)
                : kafka.shareConsumer({ groupId: 'g' }).run(typed, handler, options)
            return () => {
              stop.abort()
              return running
            }
          }
        })
      }))
  }
}

const waiting = retryTopics({ delaysMs: [15_000], create: true })
const renamed = retryTopics({ delaysMs: [15_000], create: true, topic: (name) => `again-${name}` })
const changes: Record<string, { before: Retry; after: Retry }> = {
  'no retry': { before: waiting, after: undefined },
  'backoff in place of retry topics with names of their own': { before: renamed, after: backoff(3) },
  'other names': { before: waiting, after: renamed }
}

for (const [name, { before, after }] of Object.entries(changes)) {
  scenario(`a run with ${name} finishes the records that wait, with their topic's serde`, async (scene) => {
    await scene.send('orders', 'tea')
    const stop = scene.deploy(before, fail)
    await scene.sleep(10_000)
    await stop()

    const handled: unknown[] = []
    scene.deploy(after, ({ value }) => handled.push(value))
    await scene.sleep(20_000)
    assert.deepEqual(handled, ['orders:tea'])
  })
}

scenario('a former retry topic can be deleted when its records are finished', async (scene) => {
  await scene.send('orders', 'tea')
  const stop = scene.deploy(waiting, fail)
  await scene.sleep(10_000)
  await stop()

  const stopNext = scene.deploy(undefined, () => {})
  await scene.sleep(45_000)
  await scene.admin.deleteTopics(['orders.retry.1'])
  await scene.sleep(35_000)
  await stopNext()
  assert.equal((await scene.admin.listTopics()).has('orders.retry.1'), false)
})

scenario(
  'a former retry topic is read until the jobs that were parked from it are finished',
  async (scene) => {
    await scene.send('orders', 'finished')
    let attempts = 0
    const stop = scene.deploy(retryTopics({ delaysMs: [100], create: true }), () => ++attempts === 1 && fail())
    await scene.sleep(15_000)
    await stop()
    const jobs = Array.from({ length: 90 }, (_, index) => ({
      value: String(index),
      timestamp: 1,
      headers: { 'retry.group.id': 'g' }
    }))
    await writeParkedJobs(scene.kafka, { topic: 'orders.retry.1', groupId: 'g', jobs })

    const handled = new Set<unknown>()
    const stopNext = scene.deploy(undefined, ({ value }) => handled.add(value))
    await scene.sleep(70_000)
    assert.equal(handled.size, 90)

    await scene.admin.deleteTopics(['orders.retry.1'])
    await scene.sleep(10_000)
    await stopNext()
    assert.equal((await scene.admin.listTopics()).has('orders.retry.1'), false)
  },
  ['share consumer']
)

scenario('a run finishes the records of a canary with more delays that was rolled back', async (scene) => {
  const handled: unknown[] = []
  let failures = 0
  const handler: Handler = ({ value }) => (++failures <= 2 ? fail() : handled.push(value))
  scene.deploy(retryTopics({ delaysMs: [100], create: true }), handler)
  await scene.sleep(6000)

  const stopCanary = scene.deploy(retryTopics({ delaysMs: [100, 20_000], create: true }), handler)
  await scene.sleep(12_000)
  failures = 2
  const copy = { 'retry.original.topic': 'orders', 'retry.group.id': 'g', 'retry.attempt': '2' }
  await stopCanary()
  await scene.send('orders.retry.2', 'tea', copy)

  await scene.sleep(30_000)
  assert.deepEqual(handled, ['orders:tea'])
})

scenario(
  'a topic of the group is not a retry topic just because a handler has passed the headers on',
  async (scene) => {
    const headers = { 'retry.original.topic': 'orders', 'retry.group.id': 'g', 'retry.attempt': '1' }
    await scene.send('audit', 'old', headers)
    const stopAuditor = scene.deploy(undefined, () => {}, 'audit')
    await scene.sleep(10_000)
    await stopAuditor()

    const handled: unknown[] = []
    await scene.send('audit', 'new', { ...headers, 'retry.topic': 'orders.retry.1' })
    scene.deploy(undefined, ({ value }) => handled.push(value))
    await scene.sleep(15_000)
    assert.deepEqual(handled, [])
  }
)
