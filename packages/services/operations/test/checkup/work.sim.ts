// Runs alone, because it counts the calls of its process.
// The work of the checkup and of the console grows no faster than the cluster.
import assert from 'node:assert/strict'
import { Console } from '@odradek/console'
import { examineGroup } from '@odradek/operations'
import { countCalls } from '@odradek/testkit/count-calls'
import { type Site, scenario } from '../support/site.ts'

const SOURCES = /packages\/\w+\/(operations|console|base)\/src\/(checkup|cluster|pages|topic)/
const HOUR_MS = 3_600_000

/** A group whose member has four old records to read in each of its topics. */
async function createStuckGroup({ kafka, clients }: Site, groupId: string, size: number): Promise<void> {
  const topics = Array.from({ length: size }, (_, index) => `${groupId}-${index}`)
  await clients.admin.createTopics(topics.map((name) => ({ name, numPartitions: 1 })))
  const consumer = kafka.consumer({ groupId, enableAutoCommit: false })
  consumer.subscribe(topics)
  while (consumer.assignment().length < size) await consumer.poll(100)
  consumer.pause(consumer.assignment())
  await consumer.commitSync(topics.map((topic) => ({ topic, partition: 0, offset: 0 })))

  const old = { value: 'old', timestamp: Math.floor(clients.world.clock.now()) - HOUR_MS }
  await Promise.all(topics.map((topic) => clients.producer.sendBatch(topic, Array(4).fill(old))))
}

scenario(
  'the checkup and the page of a stuck group do the same work for each further topic',
  { brokers: 1, isCombined: true },
  async (site) => {
    const shown = new Console({ clients: site.clients })
    const request = { method: 'GET', body: '', headers: { host: 'localhost' }, signal: new AbortController().signal }

    async function countWork(groupId: string, size: number) {
      const checkup = await countCalls(async () => {
        const [{ what }] = await examineGroup(site.clients, groupId)
        assert.match(what, new RegExp(`^${size} partitions do not make progress`))
      }, SOURCES)
      const page = await countCalls(async () => {
        const { body } = await shown.answer({ ...request, url: `/groups/${groupId}` })
        assert.match(String(body), /records behind\. Records of .* have waited for more than 5 minutes.*\/checkup/)
        assert.equal(String(body).split('over 5 minutes</span>').length - 1, size)
      }, SOURCES)
      return { checkup, page }
    }

    for (const [groupId, size] of Object.entries({ a: 10, b: 20, c: 40 })) await createStuckGroup(site, groupId, size)
    await site.letRecordsWait()

    // Differences leave out the fixed work. If the rest is linear, twice the step adds twice as much.
    const [small, medium, large] = [await countWork('a', 10), await countWork('b', 20), await countWork('c', 40)]
    for (const part of ['checkup', 'page'] as const) {
      const growth = (large[part] - medium[part]) / (medium[part] - small[part])
      assert.ok(growth > 1 && growth < 2.05, `${part}: ${growth}`)
    }
  }
)
