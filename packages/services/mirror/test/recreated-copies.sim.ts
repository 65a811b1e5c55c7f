// A checkpoint of a deleted copy never moves a group past records of its successor.
import assert from 'node:assert/strict'
import { formatCheckpoint } from '../src/formats.ts'
import { parseCheckpoint } from '../src/index.ts'
import { CHECKPOINTS, type Flow, OFTEN, scenario, TIMESTAMP } from './flow.ts'

const SETTINGS = {
  ...OFTEN,
  'emit.checkpoints.enabled': 'true',
  'emit.checkpoints.interval.seconds': '1',
  'sync.group.offsets.enabled': 'true',
  'sync.group.offsets.interval.seconds': '1',
  'offset.lag.max': '0'
}
const COPY = { topic: 'west.a', partition: 0 }

async function readSynced({ east }: Flow): Promise<number | undefined> {
  const { values } = await east.admin.listConsumerGroupOffsets(['g']).outcomes()
  return values.get('g')?.offsets.get('west.a-0')?.offset
}

/** The offsets that a reader gets if it ignores headers, as Java's RemoteClusterUtils does. */
async function readPublished({ east }: Flow): Promise<number[]> {
  await using consumer = east.kafka.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign([{ topic: CHECKPOINTS, partition: 0 }])
  const records = [...(await consumer.poll(2000))]
  return records.map(({ rawKey, rawValue }) => parseCheckpoint({ key: rawKey!, value: rawValue! }).downstreamOffset)
}

async function startWithGroup(flow: Flow) {
  await flow.createTopic('a', 'abcde')
  await flow.west.admin.alterConsumerGroupOffsets('g', [{ topic: 'a', partition: 0, offset: 5 }])
  const maker = await flow.start(SETTINGS)
  await flow.east.until(async () => (await readSynced(flow)) === 5)
  await flow.east.sleep(3000)
  return maker
}

async function replaceCopy({ east }: Flow, letters: string): Promise<void> {
  await east.admin.deleteTopics([COPY.topic])
  await east.admin.createTopics([{ name: COPY.topic, numPartitions: 1 }])
  await using producer = east.kafka.producer()
  for (const value of letters) await producer.send(COPY.topic, { value, timestamp: TIMESTAMP })
}

async function startWithoutSource(flow: Flow): Promise<void> {
  await flow.start({ ...SETTINGS, 'west.bootstrap.servers': 'west-1:9099' })
  await flow.east.sleep(20_000)
}

async function storeWithoutIds({ east }: Flow): Promise<void> {
  const checkpoint = { ...COPY, group: 'g', upstreamOffset: 5, downstreamOffset: 5, metadata: '' }
  await using producer = east.kafka.producer()
  await producer.send(CHECKPOINTS, formatCheckpoint(checkpoint))
}

scenario('a group starts at the beginning if a topic and its copy were recreated before the loss', async (flow) => {
  const maker = await startWithGroup(flow)
  await flow.east.admin.deleteTopics([COPY.topic])
  await flow.createTopic('a', '12345678')
  await flow.expectCopy('a', '12345678')
  await flow.east.sleep(3000)
  await maker.stop()

  await startWithoutSource(flow)
  assert.equal(await readSynced(flow), 0)
  assert.deepEqual((await readPublished(flow)).slice(-2), [5, 0])
})

for (const restored of [undefined, 3])
  scenario(`a copy that was replaced during a stop keeps its group's offset: ${restored ?? 'none'}`, async (flow) => {
    await (await startWithGroup(flow)).stop()
    await replaceCopy(flow, 'abcde')
    if (restored) await flow.east.admin.alterConsumerGroupOffsets('g', [{ ...COPY, offset: restored }])
    await startWithoutSource(flow)
    assert.equal(await readSynced(flow), restored ?? 0)
  })

scenario('groups are translated exactly into a restored copy while the source is available', async (flow) => {
  await (await startWithGroup(flow)).stop()
  await replaceCopy(flow, 'abcde')
  const maker = await flow.start(SETTINGS)
  await flow.east.sleep(5000)
  await maker.stop()
  assert.deepEqual((await readPublished(flow)).slice(-2), [5, 5])

  await flow.east.admin.deleteConsumerGroups(['g'])
  await startWithoutSource(flow)
  assert.equal(await readSynced(flow), 5)
})

scenario('a checkpoint without ids is applied to any copy', async (flow) => {
  await (await startWithGroup(flow)).stop()
  await storeWithoutIds(flow)
  await replaceCopy(flow, 'abcde')
  await startWithoutSource(flow)
  assert.equal(await readSynced(flow), 5)
})

scenario("an idle group's checkpoint without ids is published once more with them", async (flow) => {
  await (await startWithGroup(flow)).stop()
  await storeWithoutIds(flow)
  const { length } = await readPublished(flow)
  const maker = await flow.start(SETTINGS)
  await flow.east.sleep(5000)
  await maker.stop()
  assert.deepEqual((await readPublished(flow)).slice(length), [5])

  await replaceCopy(flow, '12345678')
  await startWithoutSource(flow)
  assert.equal(await readSynced(flow), 0)
})

for (const isStopped of [false, true])
  scenario(
    `the syncs of a deleted copy move no group in a refilled one${isStopped ? ', after a stop' : ''}`,
    async (flow) => {
      const maker = await startWithGroup(flow)
      if (isStopped) await maker.stop()
      await replaceCopy(flow, '12345678')
      if (isStopped) await flow.start(SETTINGS)
      await flow.east.sleep(5000)
      assert.equal(await readSynced(flow), 0)
      assert.equal((await readPublished(flow)).at(-1), 0)
    }
  )
