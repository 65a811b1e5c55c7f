// Mutants of the rules by which Streams gives the results of a batch computation.
import type { Mutant } from '../mutant.ts'

const breaks = 'final results equal those of a batch computation'
const file = 'packages/libraries/streams/test/event-time/batch-equality.sim.ts'
const bySeeds = { breaks, simulation: file, killedBy: { file, title: 'windows and joins equal a batch computation' } }
const byLimit = (title: string) => ({
  breaks,
  killedBy: { file: 'packages/libraries/streams/test/event-time/limits.sim.ts', title }
})

const byTest = (file: string, title: string) => ({
  breaks,
  killedBy: { file: `packages/libraries/streams/test/watermarks/${file}`, title }
})

const byGrace = (title: string) => ({
  breaks: 'healthy producers lose no record to the default grace, and a closed window stays closed',
  killedBy: { file: 'packages/libraries/streams/test/dsl/grace.test.ts', title }
})

const byGuard = (title: string) => ({
  breaks: 'release 0.12 fails rather than repeat records or lose windows after a rollback',
  killedBy: { file: 'packages/libraries/streams/test/upgrade/guard.sim.ts', title }
})

export const streamsEventTimeMutants: readonly Mutant[] = [
  {
    name: 'event time: the default grace is 0',
    file: 'packages/libraries/streams/src/dsl/grace.ts',
    edits: [['Math.min(DEFAULT_GRACE_MS, allowedMs)', '0']],
    ...byGrace('get two minutes, or what their retention allows')
  },
  {
    name: 'event time: the default grace reopens the windows that 0.12 has closed',
    file: 'packages/libraries/streams/src/processor/close-time.ts',
    edits: [['time - usedMs', 'time - graceMs']],
    ...byGrace('window stays closed when the grace grows')
  },
  {
    name: 'event time: a window expires before its final result',
    file: 'packages/libraries/streams/src/processor/task-stores.ts',
    edits: [['host.metadata.get(builder.name)', 'undefined']],
    breaks,
    killedBy: {
      file: 'packages/libraries/streams/test/upgrade/grace-changes.sim.ts',
      title: 'a shorter grace loses no waiting'
    }
  },
  {
    name: 'event time: operators follow a record from the future',
    file: 'packages/libraries/streams/src/processor/task.ts',
    edits: [['if (isFuture) this.#onFutureRecord(context.timestamp)', '']],
    ...byTest('future-times.sim.ts', 'it closes windows when the clock reaches it, and is counted in its own')
  },
  {
    name: 'event time: the clock reaches a timestamp in the middle of a backlog',
    file: 'packages/libraries/streams/src/watermarks/future-times.ts',
    edits: [['time <= until && round >= fromRound', 'time <= until']],
    ...byTest(
      'time-order.test.ts',
      'time follows producers that are all ahead, but not one clock among records that lag'
    )
  },
  {
    name: 'event time: a commit passes the held records',
    file: 'packages/libraries/streams/src/processor/record-queues.ts',
    edits: [['offset: held.from, held', 'held']],
    ...byTest('time-order.test.ts', 'each record of a sorted link is taken once')
  },
  {
    name: 'event time: a record without a sort time overtakes the held records',
    file: 'packages/libraries/streams/src/processor/record-queues.ts',
    edits: [['due(isUnsorted ?', 'due(false ?']],
    ...byTest('time-order.test.ts', 'each record of a sorted link is taken once')
  },
  {
    name: 'event time: the sort time of a writer decreases',
    file: 'packages/libraries/streams/src/watermarks/sort-times.ts',
    edits: [['this.#metadata.get(key) ?? -1', '-1']],
    ...byTest('sort-times.sim.ts', 'a record that is sent after a restart does not overtake')
  },
  {
    name: 'event time: records stay held while the group has an older member',
    file: 'packages/libraries/streams/src/processor/record-queues.ts',
    edits: [['POSITIVE_INFINITY : this.#handOutTime)', 'POSITIVE_INFINITY : this.#shared.completeTime)']],
    ...byTest(
      'time-order.test.ts',
      'in offset order, a sorted link hands out what it holds, and then commits no held range'
    )
  },
  {
    name: 'event time: records run ahead of the punctuators',
    file: 'packages/libraries/streams/src/processor/task.ts',
    edits: [['this.#links.every((topic) => this.#canSort(topic))', 'false']],
    ...bySeeds
  },
  {
    name: 'event time: an operator ignores the watermark',
    file: 'packages/libraries/streams/src/processor/observed-time.ts',
    edits: [['Math.min(this.#seen, watermark)', 'this.#seen']],
    ...bySeeds
  },
  {
    name: 'event time: a store expires ahead of the watermark',
    file: 'packages/libraries/streams/src/state/store-time.ts',
    edits: [['limit ?? time, watermark)', 'limit ?? time)']],
    ...bySeeds
  },
  {
    name: 'event time: an input partition with lag does not hold the watermark back',
    file: 'packages/libraries/streams/src/watermarks/marks.ts',
    edits: [['bounds.push(this.inExternal({ topic, partition }, { offset, time }))', 'void time']],
    ...bySeeds
  },
  {
    name: 'event time: a timestamp is complete while unread records may have it',
    breaks,
    file: 'packages/libraries/streams/src/watermarks/marks.ts',
    edits: [['Math.max(time - 1,', 'Math.max(time,']],
    killedBy: {
      file: 'packages/libraries/streams/test/watermarks/marks.test.ts',
      title: 'a timestamp is not complete while unread records may have it too'
    }
  },
  {
    name: 'event time: the watermark does not wait for an earlier repartition',
    file: 'packages/libraries/streams/src/watermarks/marks.ts',
    edits: [['links.filter((topic) => sources.has(topic)).map(', 'links.filter(() => false).map(']],
    ...bySeeds
  },
  {
    name: 'event time: a watermark applies before its offsets are read',
    file: 'packages/libraries/streams/src/watermarks/marks.ts',
    edits: [['(ends[partition] ?? 0) <= offset', 'ends.length >= 0']],
    ...bySeeds
  },
  {
    name: 'event time: a closing task leaves its held records unguarded',
    file: 'packages/libraries/streams/src/assignment/older-members.ts',
    edits: [['if (task.queues.isOutOfOrder) return true', '']],
    ...byGuard('held records are guarded only while a later one is done')
  },
  {
    name: 'event time: a closing task leaves the windows before a future record unguarded',
    file: 'packages/libraries/streams/src/state/store-time.ts',
    edits: [['return this.heldBack > Math.max(', 'return -1 > Math.max(']],
    ...byGuard('windows before a record from the future are guarded until the clock has reached it')
  },
  {
    name: 'event time: a session that ended exactly one gap ago has expired',
    file: 'packages/libraries/streams/src/state/session-store.ts',
    edits: [['Math.max(fromEnd, this.#oldest)', 'Math.max(fromEnd, this.#oldest + 1)']],
    ...byLimit('a record exactly one gap after a session continues it')
  },
  {
    name: 'event time: a restoration drops the versions before the watermark',
    file: 'packages/libraries/streams/src/state/versioned-store.ts',
    edits: [['this.#begin && !this.#restoresUnordered', 'this.#begin']],
    ...byLimit('a versioned table behind a repartition is restored with all its rows')
  },
  {
    name: 'event time: a table expires the version that a buffered record needs',
    file: 'packages/libraries/streams/src/processor/joins/stream-table-join.ts',
    edits: [['historyStart - 1 + graceMs', 'historyStart - 2 + graceMs']],
    ...byLimit('a buffered record is joined before its table version expires')
  },
  {
    name: 'event time: the last unmatched records wait for another record',
    file: 'packages/libraries/streams/src/processor/joins/stream-join.ts',
    edits: [['if (this.#time.streamTime === scannedTime) return', 'return']],
    ...byLimit('a left join reports the unmatched records at the end of a backlog')
  },
  {
    name: 'event time: a partition that is assigned again never learns its end offset',
    file: 'packages/libraries/client/src/consumer/fetch/fetch-planner.ts',
    edits: [['if (state.highWatermark < 0)', 'if (false)']],
    ...byLimit('a consumer learns the end of an idle partition that is assigned again')
  }
]
