// Cursors after long pauses, and after a wall clock that was wrong. The topics have the default retention.
import assert from 'node:assert/strict'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import { Instance } from './instance.ts'
import { scenario, summarize } from './scenario.ts'

const DAY_MS = 86_400_000
const CLEANING = {
  settings: {
    'log.cleaner.backoff.ms': '200',
    'log.retention.check.interval.ms': '200',
    'log.initial.task.delay.ms': '0'
  }
}

/** A page that reads a topic, and keeps its cursor between visits. */
class Page {
  readonly #cluster: SimulatedCluster
  readonly #instance: Instance
  readonly #topic: string
  #cursor: string | undefined

  constructor(cluster: SimulatedCluster, topic: string) {
    this.#cluster = cluster
    this.#instance = new Instance(cluster)
    this.#topic = topic
  }

  async send(key: string, value: string | null): Promise<void> {
    await using producer = this.#cluster.kafka.producer()
    await producer.send(this.#topic, { key, value })
  }

  async visit(): Promise<string[]> {
    const seen: string[] = []
    for (let isAtEnd = false; !isAtEnd;) {
      const read = await this.#instance.client().read(this.#topic, { cursor: this.#cursor, from: 'earliest' })
      seen.push(...read.events.map(summarize))
      this.#cursor = read.cursor
      isAtEnd = read.isAtEnd
    }
    return seen
  }

  async moveClocks(days: number): Promise<void> {
    for (const node of this.#cluster.sim.nodes()) node.clockOffsetMs += days * DAY_MS
    await this.#cluster.sleep(1000)
  }
}

async function openCompacted(cluster: SimulatedCluster): Promise<Page> {
  await cluster.admin.createTopics([{ name: 'items', configs: { 'cleanup.policy': 'compact' } }])
  const page = new Page(cluster, 'items')
  await page.send('a', 'first')
  assert.deepEqual(await page.visit(), ['first'])
  return page
}

scenario(
  'a cursor resumes after a weekend, and reports the records that expired within 40 days',
  async (cluster) => {
    const page = new Page(cluster, 'news')
    await page.visit()
    await page.send('a', 'friday')
    await page.moveClocks(3)
    assert.deepEqual(await page.visit(), ['friday'])

    await page.moveClocks(40)
    assert.deepEqual(await page.visit(), [], 'expired records that the page has read are no gap')

    await page.send('a', 'expired')
    await cluster.stopBroker(1)
    await page.moveClocks(40)
    await cluster.restartBroker(1)
    await cluster.until(async () => (await cluster.values('news')).length === 0)
    await page.send('a', 'new')
    // The service does not remember records forever either.
    await cluster.sleep(120_000)
    assert.deepEqual(await page.visit(), ['deleted 1 2', 'new'])
  },
  CLEANING
)

scenario('40 idle days are no gap in a compacted topic, but an old unread tombstone is', async (cluster) => {
  const page = await openCompacted(cluster)
  await page.moveClocks(40)
  await page.send('b', 'recent')
  assert.deepEqual(await page.visit(), ['recent'])

  await page.send('a', null)
  await page.moveClocks(3)
  assert.deepEqual(await page.visit(), ['compacted 2 2', 'null'])
})

scenario('a cursor from a clock that was ahead does not hide an old tombstone', async (cluster) => {
  const page = await openCompacted(cluster)
  await page.moveClocks(40)
  await cluster.sleep(10_000)
  assert.deepEqual(await page.visit(), [])
  await page.moveClocks(-40)

  await page.send('a', null)
  await page.moveClocks(3)
  assert.deepEqual(await page.visit(), ['compacted 1 1', 'null'])
})

scenario('a visit after the clock was corrected also corrects the cursor', async (cluster) => {
  const page = await openCompacted(cluster)
  await page.moveClocks(3)
  await cluster.sleep(10_000)
  await page.visit()
  await page.moveClocks(-3)
  await cluster.sleep(10_000)
  assert.deepEqual(await page.visit(), [])

  await page.send('a', null)
  await page.moveClocks(3.5)
  assert.deepEqual(await page.visit(), ['compacted 1 1', 'null'])
})
