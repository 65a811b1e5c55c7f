// `consumer.ready()` and `admin.describeGroupLag()`.
import assert from 'node:assert/strict'
import { scenariosOn } from '../support/application.ts'

const scenario = scenariosOn({ topics: { t: 1, wide: 2 }, settings: { 'auto.create.topics.enable': 'false' } })
const FIRST = { topic: 't', partition: 0 }

for (const groupProtocol of ['classic', 'consumer'] as const) {
  scenario(`a record that is sent after ready() is received (${groupProtocol})`, async ({ kafka, cluster }) => {
    const producer = kafka.producer()
    await producer.send('t', { value: 'before' })
    const seen: string[] = []
    const [running, polling, streaming] = ['run', 'poll', 'stream'].map((groupId) =>
      kafka.consumer({ groupId, groupProtocol, autoOffsetReset: 'latest' })
    )
    void running.run('t', ({ value }) => seen.push(`run ${value}`))
    polling.subscribe('t')
    const stream = streaming.stream('t')

    for (const consumer of [running, polling, streaming]) await consumer.ready()
    await producer.send('t', { value: 'after' })

    for (const { value } of await polling.poll(5000)) seen.push(`poll ${value}`)
    for await (const { value } of stream) if (seen.push(`stream ${value}`)) break
    await cluster.until(() => seen.length === 3)
    assert.deepEqual(seen.sort(), ['poll after', 'run after', 'stream after'])
  })

  scenario(`a member for which no partition is left is ready too (${groupProtocol})`, async ({ kafka }) => {
    const members = [0, 1].map(() => kafka.consumer({ groupId: 'g', groupProtocol }))
    for (const member of members) void member.run('t', () => {})
    await Promise.all(members.map((member) => member.ready({ timeoutMs: 30_000 })))
    assert.deepEqual(
      members.flatMap((member) => member.assignment()),
      [FIRST]
    )
  })
}

scenario('ready() times out for a missing topic, and ends with the consumer', async ({ kafka }) => {
  const consumer = kafka.consumer({ groupId: 'g' })
  consumer.subscribe('missing')
  await assert.rejects(consumer.ready({ timeoutMs: 4000 }), { code: 'REQUEST_TIMED_OUT' })
  await Promise.all([assert.rejects(consumer.ready(), { code: 'CLIENT_CLOSED' }), consumer.close()])
})

scenario("a group's lag counts from its committed offsets, or from the start of the log", async (application) => {
  const admin = application.kafka.admin()
  const lags = async (topics?: string[]) => {
    const { lag, partitions } = await admin.describeGroupLag('g', { topics })
    return [lag, ...partitions.map((each) => `${each.topic}-${each.partition} ${each.committedOffset} ${each.lag}`)]
  }
  await application.fill(FIRST, 10)
  await application.fill({ topic: 'wide', partition: 1 }, 3)
  await assert.rejects(lags(), { code: 'GROUP_ID_NOT_FOUND' })

  const consumer = application.kafka.consumer({ groupId: 'g', enableAutoCommit: false })
  consumer.subscribe('t')
  await consumer.ready()
  assert.deepEqual(await lags(), [10, 't-0 undefined 10'])

  await consumer.commitSync([{ ...FIRST, offset: 4 }])
  await consumer.close()
  assert.deepEqual(await lags(), [6, 't-0 4 6'])

  await admin.deleteRecords([{ ...FIRST, beforeOffset: 8 }])
  assert.deepEqual(await lags(['wide', 't']), [5, 't-0 4 2', 'wide-0 undefined 0', 'wide-1 undefined 3'])
})

scenario('with read_committed, the lag ends at the first open transaction', async (application) => {
  const admin = application.kafka.admin()
  const readLag = async (isolationLevel?: 'read_committed') =>
    (await admin.describeGroupLag('g', { topics: ['t'], isolationLevel })).lag
  await application.fill(FIRST, 2)

  await application.kafka.producer({ transactionalId: 'x' }).transaction(async (transaction) => {
    await transaction.send('t', { value: 'open' })
    assert.deepEqual([await readLag('read_committed'), await readLag()], [2, 3])
  })
})
