// Restarts and assignments at which a query, a join or a thread could go wrong.
import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { JoinWindows, type KafkaStreams, KeyQuery, StreamsBuilder } from '../../src/index.ts'
import type { TaskId } from '../../src/processor/task-id.ts'
import { ThreadTasks } from '../../src/thread/thread-tasks.ts'
import { exactlyOnce, text } from '../simulated.ts'
import { App, scenario } from './app.ts'

/** The value of `k` in a store that has processed the input up to `offset`, or the reason of the failure. */
function queryAt(streams: KafkaStreams, offset: number): unknown {
  const position = new Map([['in', new Map([[0, offset]])]])
  const [found] = streams.query({ store: 's', query: KeyQuery.withKey('k'), position }).partitionResults.values()
  return found.isSuccess ? found.result : found.failureReason
}

scenario('the position of a query is never ahead of its store, and survives a restart', async (app) => {
  const options = { ...exactlyOnce, commitIntervalMs: 5000 }
  const first = await app.start(options)
  await app.process('a')
  await app.untilCommitted(1)
  await app.process('b')
  assert.match(String(queryAt(first, 1)), /^(ab|NOT_UP_TO_BOUND)$/)
  await first.close()

  const second = await app.start(options)
  assert.deepEqual([queryAt(second, 1), queryAt(second, 2)], ['ab', 'NOT_UP_TO_BOUND'])
})

scenario(
  'an outer join with the headers format restores its unmatched records from the changelog',
  async (app, cluster) => {
    const start = (on: App) => {
      const builder = new StreamsBuilder()
      builder
        .stream('in', text)
        .outerJoin(
          builder.stream('right', text),
          (left, right) => `${left}+${right ?? ''}`,
          new JoinWindows(10, { graceMs: 0 })
        )
        .to('out', text)
      return on.start({ dslStoreFormat: 'HEADERS' }, builder.build())
    }
    const first = await start(app)
    await cluster.send('in', [['k', 'a']])
    await app.untilCommitted(1)
    await first.close()
    assert.deepEqual(await cluster.values('out'), [])

    await start(new App(cluster, 'b'))
    await cluster.sleep(2000)
    await cluster.send('in', [['later', 'b']])
    await app.untilCommitted(2)
    assert.deepEqual(await cluster.values('out'), ['a+'])
  },
  { topics: { right: 1 } }
)

scenario('a task that is assigned both as active and as standby runs as active', async (app, cluster) => {
  const { follow } = ThreadTasks.prototype
  const doubled = mock.method(ThreadTasks.prototype, 'follow', function (this: ThreadTasks) {
    return follow.call(this, new Set<TaskId>(this.at('in', 0) === undefined ? [] : ['0_0']))
  })
  try {
    const streams = await app.start()
    await app.process('ab')
    await app.untilCommitted(2)

    const [{ activeTasks, standbyTasks }] = streams.threads()
    assert.ok(doubled.mock.callCount() > 0)
    assert.deepEqual([activeTasks, standbyTasks], [['0_0'], []])
    assert.deepEqual(await cluster.values('out'), ['a', 'ab'])
  } finally {
    doubled.mock.restore()
  }
})
