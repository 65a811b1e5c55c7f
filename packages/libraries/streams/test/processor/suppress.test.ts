import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StreamsBuilder, TopologyTestDriver } from '../../src/index.ts'
import { text } from '../simulated.ts'
import { TaskRun } from '../task-run.ts'

test('a row that changes twice while it is suppressed retracts the value that was last emitted', async () => {
  const builder = new StreamsBuilder()
  builder
    .table('orders', { ...text, caching: false })
    .suppress({ untilTimeLimitMs: 10 })
    .filter((_, state) => state === 'open')
    .toStream()
    .to('out', text)
  const results: string[] = []
  const run = new TaskRun(builder.build(), {
    send({ topic, key, value }) {
      if (topic === 'out') results.push(`${key}=${value}`)
    }
  })
  run.task.start()

  run.add('orders', 'a', 'open', 0)
  run.add('orders', 'b', 'paid', 20)
  run.add('orders', 'a', 'paid', 21)
  run.add('orders', 'a', 'sent', 22)
  run.add('orders', 'b', 'sent', 40)
  await run.work()
  assert.deepEqual(results, ['a=open', 'a=null'])
})

test('a buffered record keeps its own headers when a later record releases it', async () => {
  for (const isJoin of [false, true]) {
    const builder = new StreamsBuilder()
    const table = builder.table(isJoin ? 'table' : 'in', { ...text, store: 's', historyMs: isJoin ? 100 : undefined })
    const buffered = isJoin
      ? builder.stream('in', text).leftJoin(table, (value: unknown) => String(value), { ...text, graceMs: 10 })
      : table.suppress({ untilTimeLimitMs: 10 }).toStream()
    buffered.to('out', text)
    const driver = new TopologyTestDriver(builder.build())
    const input = driver.createInputTopic('in', text)
    for (const [key, timestamp] of Object.entries({ a: 0, b: 20 }))
      input.pipeInput(key, 'v', { timestamp, headers: [{ key, value: null }] })

    const records = driver.createOutputTopic('out', text).readRecordsToList()
    assert.deepEqual(
      records.map(({ key, headers }) => [key, headers[0].key]),
      [['a', 'a']]
    )
  }
})
