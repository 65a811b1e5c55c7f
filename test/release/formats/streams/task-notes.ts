// The optional entries of a task's offset metadata whose loss no restart reveals at once: the timestamps that wait for
// the clock, the sort time of a link, and the age and the comparisons of a table.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { partial } from '@odradek/testkit/partial'
import type { OutgoingRecord } from '../../../../packages/libraries/streams/src/processor/record.ts'
import { TableNotes } from '../../../../packages/libraries/streams/src/repair/table-notes.ts'
import {
  decodeOffsetMetadata,
  encodeOffsetMetadata
} from '../../../../packages/libraries/streams/src/thread/offset-metadata.ts'
import { FutureTimes } from '../../../../packages/libraries/streams/src/watermarks/future-times.ts'
import { SortTimes } from '../../../../packages/libraries/streams/src/watermarks/sort-times.ts'
import { readJson, type StoredFormat, writeJson } from '../format.ts'

const FILE = 'task-notes.json'
const NOW_MS = 1_800_000_000_000
/** Of a producer with a small skew, and of one whose clock is a day ahead. */
const FUTURE_TIMES = [NOW_MS + 1000, NOW_MS + 86_400_000]
const LINK = 'site-all-repartition'
const TABLE_NOTES = [
  ['upToDateMs', NOW_MS],
  ['comparedOffset', 5],
  ['dueOffset', 9]
] as const

const nextSortTime = (metadata: Map<string, number>, timestamp: number): number =>
  new SortTimes([LINK], metadata).next(partial<OutgoingRecord>({ topic: LINK, timestamp }), NOW_MS)

export const taskNotes: StoredFormat = {
  name: 'task-notes',
  title: 'timestamps from the future still count, sort times do not decrease, and a comparison of a table stays due',

  async record(folder) {
    const processors = new Map<string, number>()
    const future = new FutureTimes(() => NOW_MS)
    for (const time of FUTURE_TIMES) {
      assert.ok(future.isFuture(time))
      future.save(time, processors)
    }
    nextSortTime(processors, NOW_MS - 1)
    for (const [note, value] of TABLE_NOTES) new TableNotes(processors, 'users').set(note, value)
    writeJson(join(folder, FILE), encodeOffsetMetadata({ partitionTime: NOW_MS, processors }))
  },

  async verify(folder) {
    const metadata = new Map(decodeOffsetMetadata(readJson(join(folder, FILE))).processors)
    const future = new FutureTimes(() => NOW_MS)
    future.restore(metadata)
    for (const time of FUTURE_TIMES) assert.equal(future.takeUntil(time), time)
    assert.equal(nextSortTime(metadata, NOW_MS - 2), NOW_MS - 1)
    for (const [note, value] of TABLE_NOTES) assert.equal(new TableNotes(metadata, 'users').get(note), value)
  }
}
