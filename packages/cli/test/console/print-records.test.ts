import assert from 'node:assert/strict'
import { test } from 'node:test'
import { consumeAndPrint } from '../../src/console/print-records.ts'
import { memoryIo } from '../support/memory-io.ts'

test('a record that cannot be printed is never accepted, and each failure closes the consumer', async () => {
  for (const [more, expected] of [
    [{ skipsErrors: true }, '0 true,1 false,2 true,close'],
    [{}, '0 true,close,failure'],
    [{ topic: undefined, include: '(' }, 'close,failure']
  ] as const) {
    const calls: string[] = []
    const consumer = { subscribe() {}, poll: () => [0, 1, 2, 3], close: () => calls.push('close') }
    const task = {
      topic: 't',
      maxMessages: 3,
      formatter: (record: number) => assert.notEqual(record, 1),
      settle: (...given: unknown[]) => calls.push(given.join(' ')),
      ...more
    }
    await consumeAndPrint(consumer as never, task as never, memoryIo()).catch(() => calls.push('failure'))
    assert.equal(calls.join(), expected)
  }
})

test('no further record is accepted after an interrupt, a closed output or a formatter that fails late', async () => {
  for (const [event, expected] of [
    ['interrupt', '0,drain,close'],
    ['closed', '0,drain,drain,close'],
    ['failure', 'drain,close,failure']
  ]) {
    const calls: unknown[] = []
    const user = new AbortController()
    const consumer = { subscribe() {}, poll: () => [0, 1], close: () => calls.push('close') }
    const formatter = async (_: number, output: { text(text: string): void }) => {
      assert.notEqual(event, 'failure')
      if (event === 'interrupt') user.abort()
      else output.text('x'.repeat(65_536))
    }
    const drained = () => Promise.resolve(event !== 'closed').finally(() => calls.push('drain'))
    const task = { topic: 't', maxMessages: 2, formatter, settle: (record: number) => calls.push(record) }
    await consumeAndPrint(consumer as never, task as never, memoryIo({ drained, signal: user.signal })).catch(() =>
      calls.push('failure')
    )
    assert.equal(calls.join(), expected)
  }
})
