// An upsert sink of a compacted topic after a pause, and after a wall clock that was wrong.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type FetchedSpan, INSPECT } from '@odradek/client/internal'
import { type Checkpoint, LossWatch } from '../../src/keyed/loss-watch.ts'

const DAY_MS = 86_400_000
const PARTITION = { topic: 'rows', partition: 0 }

/** A sink that has read up to offset 10. Each `run` is a task that starts from the stored checkpoint. */
class Sink {
  day = 100
  keptMs: number | undefined = DAY_MS
  readonly reports: string[] = []
  #stored: Checkpoint

  constructor({ isTransactional = false } = {}) {
    this.#stored = { offset: 10, isTransactional, safeMs: this.day * DAY_MS }
  }

  /** Each step is a poll on a day, at whose end the consumer is at `offset` and has caught up. */
  async run(...polls: { day: number; offset: number; keptMs?: number; removedEndOffset?: number }[]): Promise<void> {
    let offset = this.#stored.offset
    const spans: FetchedSpan[] = []
    const watch = new LossWatch({
      clock: { now: () => this.day * DAY_MS },
      consumer: {
        consumedOffsets: () => [{ ...PARTITION, offset }],
        caughtUpAgoMs: () => 0,
        [INSPECT]: {
          fetcher: { watchesRemovals: false, endSeenAtMs: () => 0 },
          assignment: { require: () => ({ spans }) as never }
        }
      },
      beginningOffsets: async () => new Map(),
      readTombstoneMs: async () => this.keptMs,
      onLoss: ({ kind }) => this.reports.push(kind),
      warn: () => this.reports.push('warning')
    })
    this.day = polls[0].day
    await watch.begin([{ ...PARTITION, stored: this.#stored }])
    for (const poll of polls) {
      this.day = poll.day
      this.keptMs = poll.keptMs ?? this.keptMs
      const { removedEndOffset: endOffset } = poll
      if (endOffset !== undefined)
        spans.push({ offset, gapOffset: offset, removals: { endOffset, id: endOffset, cleanedOffset: poll.offset } })
      offset = poll.offset
      await watch.check([])
    }
    this.#stored = watch.checkpoint(PARTITION) ?? assert.fail()
  }
}

test('a gap is a loss after a weekend, but not after a night, or after 40 days without a gap', async () => {
  const sink = new Sink()
  await sink.run({ day: 100.5, offset: 20 })
  await sink.run({ day: 140, offset: 20 })
  assert.deepEqual(sink.reports, [])
  await sink.run({ day: 143, offset: 30 })
  assert.deepEqual(sink.reports, ['tombstones'])
})

test("with a broker's report, a gap is a loss only if a removal has passed the sink", async () => {
  const sink = new Sink()
  await sink.run({ day: 140, offset: 20, removedEndOffset: 10 })
  assert.deepEqual(sink.reports, [])
  await sink.run({ day: 140, offset: 30, removedEndOffset: 10 }, { day: 140, offset: 40, removedEndOffset: 31 })
  assert.deepEqual(sink.reports, ['tombstones'])
})

test('a reported removal is a loss even if the settings of the topic are unreadable, or no longer compact it', async () => {
  const running = Object.assign(new Sink(), { keptMs: Number.POSITIVE_INFINITY })
  await running.run({ day: 100, offset: 20, removedEndOffset: 10 }, { day: 100, offset: 30, removedEndOffset: 21 })
  assert.deepEqual(running.reports, ['tombstones'])

  const restarted = Object.assign(new Sink(), { keptMs: Number.POSITIVE_INFINITY })
  await restarted.run({ day: 103, offset: 20, removedEndOffset: 11 })
  assert.deepEqual(restarted.reports, ['tombstones'])
})

test('a sink that needs no tombstones ignores their removal', async () => {
  const sink = Object.assign(new Sink(), { keptMs: undefined })
  await sink.run({ day: 103, offset: 20, removedEndOffset: 11 })
  await sink.run({ day: 103, offset: 30, removedEndOffset: 11 }, { day: 106, offset: 40, removedEndOffset: 31 })
  assert.deepEqual(sink.reports, [])
})

test('one removed offset after a transaction is not taken for its marker', async () => {
  const sink = new Sink({ isTransactional: true })
  await sink.run({ day: 103, offset: 11, removedEndOffset: 11 })
  assert.deepEqual(sink.reports, ['tombstones'])
})

test('a clock that was ahead does not hide a later loss of tombstones', async () => {
  const sink = new Sink()
  await sink.run({ day: 140, offset: 10 }, { day: 100, offset: 10 })
  await sink.run({ day: 103, offset: 20 })
  assert.deepEqual(sink.reports, ['tombstones'])
})

test('a gap after a checkpoint from the future is a warning', async () => {
  const sink = new Sink()
  await sink.run({ day: 140, offset: 10 })
  await sink.run({ day: 103, offset: 20 })
  assert.deepEqual(sink.reports, ['warning'])
})

test('the settings of a topic are read again after the clock was set back', async () => {
  const sink = new Sink()
  await sink.run({ day: 140, offset: 10 }, { day: 100, offset: 10, keptMs: 7 * DAY_MS }, { day: 103, offset: 20 })
  assert.deepEqual(sink.reports, [])
})
