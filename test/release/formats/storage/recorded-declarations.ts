// What programs have declared about a topic, a queue and its dead letters, with one change of an operator.
import assert from 'node:assert/strict'
import { deadLetterTopic } from '@odradek/client/internal'
import { RECORDED_DECLARATIONS, readRecordedDeclarations } from '@odradek/protocol'
import { eventually } from '@odradek/testkit'
import { topic } from 'odradek'
import { archived } from '../archive.ts'
import { startNode, type TestNode } from '../test-node.ts'

const events = (retentionMs: number, bytes: number) =>
  topic('events', { config: { configs: { 'retention.ms': retentionMs, 'max.message.bytes': bytes } } })

export const recordedDeclarations = archived({
  name: 'recorded-declarations',
  title: "changed declarations apply, and an operator's change stays",

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    await node.admin.createTopics([events(3_600_000, 1000), deadLetterTopic('events.failed')])
    await node.admin.createTopics([events(7_200_000, 1000)], { ifNotExists: true })
    await node.odradek('config set topic events max.message.bytes=5000')
    await node.kafka.queue('sms', { limits: { concurrency: 5 } }).add(1)
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    // Former values tell a rollback from a deployment.
    const retention = (await readRecord(node, 'events')).settings.get('retention.ms')
    assert.deepEqual(retention, { value: '7200000', former: ['3600000'] })
    assert.ok((await readRecord(node, 'events.failed')).hasDeadLetters)

    await node.admin.createTopics([events(-1, 2000)], { ifNotExists: true })
    const [{ entries }] = (await node.admin.describeConfigs([{ type: 'TOPIC', name: 'events' }])).values()
    assert.deepEqual([entries.get('retention.ms')?.value, entries.get('max.message.bytes')?.value], ['-1', '5000'])

    const queue = node.kafka.queue('sms', { limits: { concurrency: 2 } })
    const working = queue.work(() => {})
    await eventually(async () => assert.equal((await queue.limits()).concurrency, 2), 60_000)
    await Promise.all([queue.close(), working])
  }
})

async function readRecord({ admin }: TestNode, name: string) {
  const options = { names: [RECORDED_DECLARATIONS] }
  const [{ entries }] = (await admin.describeConfigs([{ type: 'TOPIC', name }], options)).values()
  return readRecordedDeclarations(new Map([[RECORDED_DECLARATIONS, entries.get(RECORDED_DECLARATIONS)?.value ?? '']]))
}
