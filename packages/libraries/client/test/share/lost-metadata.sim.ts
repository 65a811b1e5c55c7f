import assert from 'node:assert/strict'
import { ZERO_UUID } from '@odradek/base'
import { ErrorCode, MetadataResponse } from '@odradek/protocol'
import { scenariosOn } from '../support/application.ts'

const settings = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}
const scenario = scenariosOn({ topics: { a: 1 }, settings })

scenario('a share consumer resumes within a heartbeat after a Metadata response that lacks its topic', async (app) => {
  await using consumer = app.connect({ metadataMaxAgeMs: 20_000 }).shareConsumer({ groupId: 'g' })
  consumer.subscribe('a')
  const values: string[] = []
  const poll = async () => values.push(...Array.from(await consumer.poll(500), ({ value }) => String(value)))
  while (app.nowMs < 12_000) await poll()

  let isLost = false
  app.wire.rewriteOnce(MetadataResponse, (response) => {
    isLost = true
    const errorCode = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return { ...response, topics: [{ name: 'a', topicId: ZERO_UUID, errorCode, partitions: [] }] }
  })
  await app.cluster.until(() => poll().then(() => isLost))
  await app.cluster.sleep(1000)

  await app.fill({ topic: 'a', partition: 0 }, 1)
  for (const endMs = app.nowMs + 6000; app.nowMs < endMs;) await poll()
  assert.deepEqual(values, ['v0'])
})
