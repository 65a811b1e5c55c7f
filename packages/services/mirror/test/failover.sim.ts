// The offsets of groups reach the other cluster, also while the source is lost or a topic is replaced.
import assert from 'node:assert/strict'
import { formatCheckpoint, formatOffsetSync, parseCheckpoint } from '../src/formats.ts'
import { CHECKPOINTS, type Flow, offsetKey, SYNCS, scenario } from './flow.ts'

const EMITTING = {
  'emit.checkpoints.enabled': 'true',
  'emit.checkpoints.interval.seconds': '1',
  'refresh.groups.interval.seconds': '1',
  'offset.lag.max': '0'
}
const SYNCING = { ...EMITTING, 'sync.group.offsets.enabled': 'true', 'sync.group.offsets.interval.seconds': '1' }

const commit = ({ west }: Flow, group: string, topic: string, offset: number, partition = 0) =>
  west.admin.alterConsumerGroupOffsets(group, [{ topic, partition, offset, metadata: 'm' }])

/** The offsets of a group in east, by partition. */
async function moved({ east }: Flow, group: string): Promise<Record<string, number | undefined>> {
  const [{ offsets }] = (await east.admin.listConsumerGroupOffsets([group])).values()
  return Object.fromEntries([...offsets].map(([name, committed]) => [name, committed?.offset]))
}

/** Each is `group partition upstream>downstream`. */
async function checkpoints({ east }: Flow): Promise<string[]> {
  return (await east.read(CHECKPOINTS))
    .map(({ rawKey, rawValue }) => parseCheckpoint({ key: rawKey ?? assert.fail(), value: rawValue ?? assert.fail() }))
    .map((each) => `${each.group} ${each.topic}-${each.partition} ${each.upstreamOffset}>${each.downstreamOffset}`)
}

const reach = (flow: Flow, checkpoint: string) =>
  flow.east.until(async () => (await checkpoints(flow)).includes(checkpoint), 20_000)

/** Gives a copy records of its own, as duplicates or markers of transactions do. */
async function createCopyAhead({ east }: Flow, name: string, counts: number[]): Promise<void> {
  await east.createTopics({ [name]: counts.length })
  const records = counts.flatMap((length, partition) => Array.from({ length }, () => ({ partition, value: 'x' })))
  await east.kafka.producer().sendBatch(name, records)
}

scenario('only selected groups get checkpoints, for copied topics, and none is moved unasked', async (flow) => {
  for (const topic of ['a', 'private']) await flow.createTopic(topic, 'abc')
  await createCopyAhead(flow, 'west.a', [10])
  await commit(flow, 'g', 'a', 3)
  await commit(flow, 'g', 'private', 3)
  await commit(flow, 'other', 'a', 3)

  await flow.start({ ...EMITTING, topics: 'a', groups: 'g' })
  await reach(flow, 'g west.a-0 3>13')
  await flow.west.sleep(2000)
  assert.deepEqual(await checkpoints(flow), ['g west.a-0 3>13'])
  assert.deepEqual(await moved(flow, 'g'), {})

  for (const [cluster, name] of [
    [flow.east, CHECKPOINTS],
    [flow.west, SYNCS]
  ] as const) {
    const [{ entries }] = (await cluster.admin.describeConfigs([{ type: 'TOPIC', name }])).values()
    assert.equal(entries.get('cleanup.policy')?.value, 'compact', name)
  }
})

scenario('a restart publishes no checkpoint behind a stored one', async (flow) => {
  await flow.createTopic('a', 'abc')
  await commit(flow, 'g', 'a', 2)
  // An earlier run has left this checkpoint. Its only remaining pair of offsets would translate 2 to 1.
  await createCopyAhead(flow, 'west.a', [3])
  await flow.east.admin.createTopics([{ name: CHECKPOINTS, configs: { 'cleanup.policy': 'compact' } }])
  const stored = { group: 'g', topic: 'west.a', partition: 0, upstreamOffset: 2, downstreamOffset: 3, metadata: 'm' }
  await flow.east.kafka.producer().send(CHECKPOINTS, formatCheckpoint(stored))
  await flow.storeOffset(offsetKey('a'), { offset: 2 })
  await flow.west.admin.createTopics([{ name: SYNCS, configs: { 'cleanup.policy': 'compact' } }])
  const sync = formatOffsetSync({ topic: 'a', partition: 0, upstreamOffset: 0, downstreamOffset: 0 })
  await flow.west.kafka.producer().send(SYNCS, sync)

  await flow.start(EMITTING)
  await flow.west.sleep(3000)
  await flow.send('a', 'd')
  await commit(flow, 'g', 'a', 4)
  await reach(flow, 'g west.a-0 4>4')
  assert.deepEqual(await checkpoints(flow), ['g west.a-0 2>3', 'g west.a-0 4>4'])
})

scenario('each partition and topic of a group is translated by its own pairs', async (flow) => {
  for (const topic of ['a', 'b']) {
    await flow.createTopic(topic, 'ab', 2)
    await flow.send(topic, 'cd', 1)
    for (const partition of [0, 1]) await commit(flow, 'g', topic, 2, partition)
  }
  await createCopyAhead(flow, 'west.a', [1, 2])
  await createCopyAhead(flow, 'west.b', [3, 4])

  await flow.start(SYNCING)
  await flow.west.sleep(4000)
  assert.deepEqual(await moved(flow, 'g'), { 'west.a-0': 3, 'west.a-1': 4, 'west.b-0': 5, 'west.b-1': 6 })
})

scenario(
  'the groups of a replaced topic are translated with its own pairs only, even when its copy is new',
  async (flow) => {
    await createCopyAhead(flow, 'west.a', [5])
    await flow.createTopic('a', 'a')
    await flow.createTopic('other', 'ab')
    await commit(flow, 'g', 'a', 1)
    await commit(flow, 'g', 'other', 2)
    const first = await flow.start(SYNCING)
    await reach(flow, 'g west.a-0 1>6')
    await reach(flow, 'g west.other-0 2>2')
    await first.stop()

    await flow.east.admin.deleteTopics(['west.a'])
    await createCopyAhead(flow, 'west.a', [7])
    await flow.createTopic('a', 'cde')
    await commit(flow, 'g', 'a', 2)
    await commit(flow, 'g', 'other', 1)

    // Only the task that copies needs this request, so groups are translated before the new topic has a pair.
    const fault = flow.west.inject('DescribeTopicPartitions', { error: 'LEADER_NOT_AVAILABLE' })
    await flow.start(SYNCING)
    await reach(flow, 'g west.other-0 1>1')
    assert.deepEqual(await moved(flow, 'g'), { 'west.other-0': 2 })

    fault.remove()
    await reach(flow, 'g west.a-0 2>9')
    await flow.east.until(async () => (await moved(flow, 'g'))['west.a-0'] === 9)
  }
)

for (const isRestarted of [false, true]) {
  scenario(
    `the last checkpoint is applied when the source is lost ${isRestarted ? 'before the start' : 'later'}`,
    async (flow) => {
      const seldom = { ...SYNCING, 'sync.group.offsets.interval.seconds': '600', 'admin.timeout.ms': '8000' }
      await flow.createTopic('a', 'ab')
      const first = await flow.start(isRestarted ? EMITTING : seldom)
      await flow.expectCopy('a', 'ab')
      await commit(flow, 'g', 'a', 1)
      await reach(flow, 'g west.a-0 1>1')
      assert.deepEqual(await moved(flow, 'g'), {})

      if (isRestarted) await first.stop()
      flow.west.cutOff('west-1')
      if (isRestarted) await flow.start(seldom)
      await flow.east.until(async () => (await moved(flow, 'g'))['west.a-0'] === 1, 20_000)
    }
  )
}

scenario('groups are moved after an outage of each request that a translation needs', async (flow) => {
  await flow.createTopic('a', 'abcdef')
  const maker = await flow.start({ ...SYNCING, 'admin.timeout.ms': '500' })
  await flow.expectCopy('a', 'abcdef')

  const requests = [
    [flow.west, 'ListGroups'],
    [flow.west, 'OffsetFetch'],
    [flow.east, 'ListGroups'],
    [flow.east, 'OffsetFetch'],
    [flow.east, 'OffsetCommit']
  ] as const
  for (const [at, [cluster, api]] of requests.entries()) {
    const outage = cluster.inject(api, { close: 'before' })
    await commit(flow, 'g', 'a', at + 2)
    await flow.west.until(() => outage.count > 0)
    await flow.west.sleep(1000)
    outage.remove()
    await flow.east.until(async () => (await moved(flow, 'g'))['west.a-0'] === at + 2)
  }

  assert.deepEqual(flow.machine.errors, [])
  await maker.stop()
  assert.equal(await flow.machine.openConnections(), 0)
})
