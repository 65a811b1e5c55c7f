// Where a task begins to read its inputs and its changelogs.
import assert from 'node:assert/strict'
import { RebuildHistory } from '@odradek/client/internal'
import { partial } from '@odradek/testkit/partial'
import { changelogReader, seekToStores } from '../../src/restore/restorer.ts'
import { TaskChangelog } from '../../src/restore/task-changelog.ts'
import { MemoryStorage } from '../../src/state/task-storage.ts'
import { type StartOptions, seekToStart } from '../../src/thread/start-offsets.ts'
import { createHost, deleteBefore, fill, IN_0, scenario, signal } from './support.ts'

scenario(
  'the reset policy of a source applies only without a committed offset in the log',
  { in: 1 },
  async (cluster) => {
    await fill(cluster, IN_0, 90)
    await deleteBefore(cluster, IN_0, 10)
    const consumer = createHost(cluster).kafka.consumer()
    consumer.assign([IN_0])
    const UNCHANGED = 50
    const start = async (policy: StartOptions['policy'], committed?: number): Promise<number> => {
      consumer.seek(IN_0, UNCHANGED)
      await seekToStart(consumer, IN_0, { policy, committed, nowMs: 100 })
      return consumer.position(IN_0)
    }

    assert.equal(await start('latest', 10), UNCHANGED)
    assert.equal(await start('none', 10), UNCHANGED)

    assert.equal(await start('latest'), 90)
    assert.equal(await start('latest', 9), 10)
    assert.equal(await start('earliest', 9), 10)
    await assert.rejects(start('none', 9), { code: 'OFFSET_OUT_OF_RANGE' })

    assert.equal(await start({ byDurationMs: 30 }), 70)
    assert.equal(await start({ byDurationMs: 1 }), 90, 'no record is that young')
  }
)

scenario(
  'a store is emptied when its position is outside of its changelog, or beyond the committed offset',
  { in: 1 },
  async (cluster) => {
    await fill(cluster, IN_0, 20)
    await deleteBefore(cluster, IN_0, 10)
    const host = createHost(cluster)
    const consumer = changelogReader(host)
    const seek = async (position: number, upTo = Number.POSITIVE_INFINITY) => {
      let isEmptied = false
      const changelog = new TaskChangelog(
        {
          state: 'restoring',
          storage: new MemoryStorage(),
          writer: partial({ writing: Promise.resolve() }),
          positions: new Map([['s', position]]),
          stagedPositions: new Map(),
          gaps: new Map(),
          onlyCopies: new Map()
        },
        {
          ...IN_0,
          store: partial({
            name: 's',
            onCleared: () => {
              isEmptied = true
            }
          }),
          isSource: false,
          isTransactional: false,
          isRenamed: false,
          expires: false,
          upTo,
          onRecords() {}
        }
      )
      await seekToStores(host, { consumer, history: new RebuildHistory(host.world) }, [changelog], signal)
      return { isEmptied, from: await consumer.position(IN_0) }
    }

    assert.deepEqual(await seek(0), { isEmptied: false, from: 10 })
    for (const position of [10, 20]) assert.deepEqual(await seek(position), { isEmptied: false, from: position })
    assert.deepEqual(await seek(15, 15), { isEmptied: false, from: 15 })

    for (const position of [9, 21]) assert.deepEqual(await seek(position), { isEmptied: true, from: 10 })
    assert.deepEqual(await seek(16, 15), { isEmptied: true, from: 10 })
  }
)
