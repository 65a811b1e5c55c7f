// The table "Long stops" of docs/operate/checklist.md, row by row. Only the intervals of cleanup tasks differ from the defaults.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { string, topic } from '@odradek/client'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'

const DAY_MS = 86_400_000
const STOPS = { 'a day': 1, 'a week': 7, 'a month': 30 }
const SETTINGS = {
  'log.initial.task.delay.ms': '0',
  'log.retention.check.interval.ms': '500',
  'log.cleaner.backoff.ms': '500',
  'offsets.retention.check.interval.ms': '500',
  'producer.id.expiration.check.interval.ms': '500',
  'transaction.remove.expired.transaction.cleanup.interval.ms': '500',
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

type Scenario = (
  cluster: SimulatedCluster,
  stop: { wait(): Promise<void>; isLong: boolean; days: number }
) => Promise<void>

/** Runs the scenario once for each column. A stop of a week or more is long. */
function row(title: string, scenario: Scenario, brokerCount = 1): void {
  for (const [name, days] of Object.entries(STOPS)) {
    test(`${title}, after ${name}`, () =>
      withCluster({ brokerCount, settings: SETTINGS }, (cluster) => {
        const wait = (): Promise<void> => {
          cluster.sim.jumpWallClocks(days * DAY_MS)
          return cluster.sleep(1500)
        }
        return scenario(cluster, { wait, isLong: days >= 7, days })
      }))
  }
}

async function send({ kafka }: SimulatedCluster, name: string, value: string | null, key = 'key'): Promise<void> {
  await using producer = kafka.producer()
  await producer.send(name, { key, value })
}

row(
  'a node catches up',
  async (cluster, { wait, isLong }) => {
    const replicasAssignments = { 0: [1, 2] }
    await cluster.admin.createTopics([
      { name: 'events', replicasAssignments },
      { name: 'users', replicasAssignments, configs: { 'cleanup.policy': 'compact' } }
    ])
    for (const name of ['events', 'users']) await send(cluster, name, 'old', 'old')
    await cluster.stopBroker(2)
    await wait()
    for (const name of ['events', 'users']) await send(cluster, name, 'new', 'new')
    await cluster.restartBroker(2)

    for (const name of ['events', 'users']) {
      const describe = async () => [...(await cluster.admin.describeTopics([name])).values()][0].partitions[0]
      await cluster.until(async () => (await describe()).isr.length === 2)
      await cluster.admin.alterPartitionReassignments([{ topic: name, partition: 0, targetReplicas: [2] }])
      await cluster.until(async () => (await describe()).replicas.length === 1)
    }
    assert.deepEqual(await cluster.values('events'), isLong ? ['new'] : ['old', 'new'])
    assert.deepEqual(await cluster.values('users'), ['old', 'new'])
  },
  2
)

row('a whole cluster keeps what is within its retention', async (cluster, { wait, isLong }) => {
  await cluster.admin.createTopics([{ name: 'events' }, { name: 'users', configs: { 'cleanup.policy': 'compact' } }])
  for (const name of ['events', 'users']) await send(cluster, name, 'old')
  await cluster.stopBroker(1)
  await wait()
  await cluster.restartBroker(1)
  await cluster.sleep(1500)
  assert.deepEqual(await cluster.values('events'), isLong ? [] : ['old'])
  assert.deepEqual(await cluster.values('users'), ['old'])
})

row('a consumer resumes unless its committed offsets have expired', async (cluster, { wait, isLong, days }) => {
  await cluster.createTopics({ events: 1 })
  const consume = async (options: { groupId: string; autoOffsetReset?: 'latest' }): Promise<string[]> => {
    await using consumer = cluster.kafka.consumer(options)
    consumer.subscribe(['events'])
    const values: string[] = []
    for (let round = 0; round < 3; round++) for (const { value } of await consumer.poll(500)) values.push(String(value))
    return values
  }
  const groups = [{ groupId: 'default' }, { groupId: 'skipping', autoOffsetReset: 'latest' }] as const
  await send(cluster, 'events', 'read')
  for (const group of groups) await consume(group)
  await send(cluster, 'events', 'old')
  await wait()
  await send(cluster, 'events', 'recent')

  assert.deepEqual(await consume(groups[0]), isLong ? ['recent'] : ['old', 'recent'])
  assert.deepEqual(await consume(groups[1]), days > 14 ? [] : isLong ? ['recent'] : ['old', 'recent'])
})

row('an idle producer continues', async (cluster, { wait, isLong }) => {
  await cluster.admin.createTopics([{ name: 'events', configs: { 'retention.ms': '-1' } }])
  await using plain = cluster.kafka.producer()
  await using atomic = cluster.kafka.producer({ transactionalId: 'writer' })
  const transact = (value: string) => atomic.transaction((transaction) => transaction.send('events', { value }))
  await plain.send('events', { value: 'a' })
  await transact('b')
  await wait()

  await plain.send('events', { value: 'c' })
  if (isLong) await assert.rejects(transact('d'), { reason: 'TRANSACTIONAL_ID_EXPIRED' })
  await transact('d')
  assert.deepEqual(await cluster.values('events'), ['a', 'b', 'c', 'd'])
})

row('a queue worker runs each unfinished job once', async (cluster, { wait }) => {
  const runs: string[] = []
  const work = async (count: number): Promise<void> => {
    const queue = cluster.kafka.queue<string>('mail')
    const working = queue.work(({ value }) => void runs.push(value))
    await cluster.until(() => runs.length >= count)
    await cluster.sleep(1000)
    await queue.close()
    await working
  }
  await using queue = cluster.kafka.queue<string>('mail')
  await queue.add('finished')
  await work(1)
  await queue.add('waiting')
  await queue.add('delayed', { delayMs: 3_600_000 })
  await queue.schedule('hourly', 'scheduled', { everyMs: 3_600_000 })
  await wait()

  // The restart makes the broker load the group's state from its log.
  await cluster.stopBroker(1)
  await cluster.restartBroker(1)
  await work(4)
  assert.deepEqual(runs.toSorted(), ['delayed', 'finished', 'scheduled', 'waiting'])
})

const text = { key: string(), value: string() }

/** Counts the records of `clicks`, by key, until it has seen a record with the value `last`. */
async function countClicks(cluster: SimulatedCluster, last: string) {
  const counts = { totals: [] as number[], seen: [] as string[] }
  const builder = new StreamsBuilder()
  const clicks = builder.stream(topic('clicks', text)).peek((_, value) => void counts.seen.push(value))
  clicks
    .groupByKey()
    .count()
    .toStream()
    .foreach((_, count) => void counts.totals.push(count))

  const { world } = cluster.sim.node('application')
  const streams = new KafkaStreams(builder.build(), { applicationId: 'counter', brokers: cluster.brokers, world })
  await streams.start()
  await cluster.until(() => counts.seen.includes(last))
  await streams.close()
  return counts
}

row('a Streams application keeps its state', async (cluster, { wait, isLong }) => {
  await cluster.createTopics({ clicks: 1 })
  await using producer = cluster.kafka.producer()
  const timestamp = cluster.sim.node('client').world.clock.now()
  await producer.send('clicks', { key: 'ann', value: 'read', timestamp })
  await countClicks(cluster, 'read')
  await producer.send('clicks', { key: 'bob', value: 'old', timestamp })
  await wait()

  await send(cluster, 'clicks', 'recent', 'ann')
  const { totals, seen } = await countClicks(cluster, 'recent')
  assert.deepEqual(seen, isLong ? ['recent'] : ['old', 'recent'])
  assert.equal(totals.at(-1), 2)
})
