import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StreamsBuilder } from '../../src/index.ts'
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
