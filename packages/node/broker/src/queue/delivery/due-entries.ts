// The order in which a queue's held jobs are released (docs/internals/queue.md). It uses no clock.
//
// An entry waits in a heap until it is due, and then in the lane of its priority and group. The lanes of a priority
// form a ring. Removed and blocked entries leave a heap when they reach its top, and an entry may be in it twice.
import type { Heap } from '@odradek/base'
import { findJobGroup, JOB_PRIORITY_MAX } from '@odradek/protocol'
import type { JobEntry } from './held-group.ts'
import { createHeap, isRetry, Lane } from './lane.ts'

/** After this many jobs in a row have overtaken a lower priority, one job of a lower priority is next. */
export const OVERTAKES_MAX = 9
/** The heaps are rebuilt when they have this many more elements than three times the number of entries. */
const STALE_MAX = 1024
/** A count of the ready entries looks at this many lanes, and assumes that the others have a place. */
const COUNTED_LANES_MAX = 1000

interface Rules {
  isBlocked(entry: JobEntry): boolean
  /** The number of further jobs that the group may start. */
  countPlaces(group: string): number
}

export class DueEntries {
  readonly byId = new Map<string, JobEntry>()
  readonly #rules: Rules
  #upcoming = createHeap()
  /** For each priority, the lanes by group, in the order of their turns. */
  readonly #rings = Array.from({ length: JOB_PRIORITY_MAX + 1 }, () => new Map<string, Lane>())
  /** The lane of each due entry. */
  readonly #due = new Map<JobEntry, Lane>()
  #elementCount = 0
  #nowMs = -Infinity
  /** No entry in a lane is due later. */
  #latestDueMs = -Infinity
  /** The priorities, starting with the one that has waited longest for a release. */
  readonly #byWait = new Set(this.#rings.keys())
  #overtakes = 0
  /** For each entry of the last list, the value of `#overtakes` after its release. */
  #listed = new Map<JobEntry, number>()

  constructor(rules: Rules) {
    this.#rules = rules
  }

  enqueue(entry: JobEntry): void {
    this.#place(entry)
    // An id that is replaced again and again with a long delay would otherwise fill the memory.
    if (this.#elementCount > 3 * this.byId.size + STALE_MAX) this.#rebuild()
  }

  /** Call it for an entry that has left `byId`. */
  dequeue(entry: JobEntry): void {
    const lane = this.#due.get(entry)
    if (lane === undefined) return

    this.#due.delete(entry)
    lane.size--
  }

  /** The number of due entries in groups that have a place. The result is exact only up to `countMax`. */
  countReady(countMax: number): number {
    let [ready, unseen, lanes] = [0, this.#due.size, 0]
    for (const { group, size } of this.#rings.values().flatMap((ring) => ring.values())) {
      if (ready > countMax || ++lanes > COUNTED_LANES_MAX) break
      if (this.#rules.countPlaces(group) > 0) ready += size
      unseen -= size
    }
    return ready + unseen
  }

  /** Moves the entries that are due into their lanes, or back if the clock was set back. */
  advance(nowMs: number): void {
    this.#nowMs = nowMs
    if (nowMs < this.#latestDueMs) this.#rebuild()

    for (
      let first = this.#findFirst(this.#upcoming);
      first && first.dueMs <= nowMs;
      first = this.#findFirst(this.#upcoming)
    ) {
      this.#take(this.#upcoming)
      this.#place(first)
    }
  }

  /** The due time of an entry that was ready at the last `advance`, or else the next due time, or Infinity. */
  get nextMs(): number {
    const upcomingMs = this.#findFirst(this.#upcoming)?.dueMs ?? Infinity
    return Math.min(upcomingMs, this.findReady(0)?.dueMs ?? Infinity)
  }

  get hasLaneAtLimit(): boolean {
    const isAtLimit = ({ group }: Lane) => this.#rules.countPlaces(group) <= 0
    return this.#rings.some((_, priority) => this.#listLanes(priority).some(isAtLimit))
  }

  /** Any entry with at least this priority that may be released. */
  findReady(priorityMin: number): JobEntry | undefined {
    for (let priority = JOB_PRIORITY_MAX; priority >= priorityMin; priority--) {
      if (this.#rings[priority].size === 0) continue

      const lane = this.#listLanes(priority).find(({ group }) => this.#rules.countPlaces(group) > 0)
      if (lane !== undefined) return lane.findNext(this.#findFirst)
    }
    return undefined
  }

  /** The entries in the order of their release. Only `onReleased` uses up a turn, because a release may take fewer. */
  listDue(nowMs: number, countMax: number): JobEntry[] {
    this.advance(nowMs)
    const starts = new Map<string, number>()
    const listed = new Map<JobEntry, number>()
    const wasRetry = new Map<Lane, boolean>()
    const findNext = (lane: Lane) => lane.findNext((heap) => this.#findFirst(heap, listed), wasRetry.get(lane))
    const hasPlace = ({ group }: Lane) => this.#rules.countPlaces(group) > (starts.get(group) ?? 0)
    const canStart = (lane: Lane) => hasPlace(lane) && findNext(lane) !== undefined
    const levels = this.#rings
      .flatMap((ring, priority) => (ring.size === 0 ? [] : { priority, turns: this.#listTurns(priority, canStart) }))
      .map((level) => ({ ...level, lane: level.turns.next().value }))
      .reverse()

    const byWait = new Set(this.#byWait)
    let overtakes = this.#overtakes
    this.#listed = listed
    while (listed.size < countMax) {
      // A job of another priority may have taken the group's last place.
      for (const level of levels) {
        if (level.lane !== undefined && !hasPlace(level.lane)) level.lane = level.turns.next().value
      }
      const waiting = levels.filter(({ lane }) => lane !== undefined)
      const priorities = waiting.map(({ priority }) => priority)
      const choice = choosePriority(priorities, { overtakes, byWait })
      const level = waiting.find(({ priority }) => priority === choice.priority)
      const entry = level?.lane && findNext(level.lane)
      if (level?.lane === undefined || entry === undefined) break

      const { group } = level.lane
      overtakes = choice.overtakes
      listed.set(entry, overtakes)
      wasRetry.set(level.lane, isRetry(entry))
      starts.set(group, (starts.get(group) ?? 0) + 1)
      moveToEnd(byWait, level.priority)
      level.lane = level.turns.next().value
    }

    const due = [...listed.keys()]
    for (const entry of due) this.enqueue(entry)
    return due
  }

  /** Uses up the turn of an entry of the last list. */
  onReleased(entry: JobEntry): void {
    const { priority = 0 } = entry
    this.#overtakes = this.#listed.get(entry) ?? 0
    moveToEnd(this.#byWait, priority)

    const ring = this.#rings[priority]
    const lane = ring.get(findJobGroup(entry.id))
    lane?.onReleased(entry, this.#nowMs)
    if (lane === undefined || ring.size === 1) return
    ring.delete(lane.group)
    ring.set(lane.group, lane)
  }

  /** Yields the lanes of a ring, round after round. The caller lists an entry of each. */
  *#listTurns(priority: number, canStart: (lane: Lane) => boolean): Generator<Lane, undefined> {
    for (let round: Iterable<Lane> = this.#listLanes(priority); ;) {
      const served: Lane[] = []
      for (const lane of round) {
        if (!canStart(lane)) continue
        served.push(lane)
        yield lane
      }
      if (served.length === 0) return undefined
      round = served
    }
  }

  /** Yields the lanes that have an entry, and deletes the others. */
  *#listLanes(priority: number): Generator<Lane> {
    const ring = this.#rings[priority]
    for (const lane of ring.values()) {
      if (lane.findNext(this.#findFirst) === undefined) ring.delete(lane.group)
      else yield lane
    }
  }

  #place(entry: JobEntry): void {
    this.#elementCount++
    if (entry.dueMs > this.#nowMs) {
      this.#upcoming.add(entry)
      return
    }

    const ring = this.#rings[entry.priority ?? 0]
    const group = findJobGroup(entry.id)
    const lane = ring.getOrInsertComputed(group, () => new Lane(group))
    lane.add(entry)
    if (!this.#due.has(entry)) lane.size++
    this.#due.set(entry, lane)
    // A retry is in two heaps.
    if (isRetry(entry)) this.#elementCount++
    this.#latestDueMs = Math.max(this.#latestDueMs, entry.dueMs)
  }

  /** The groups keep their places in the rings. */
  #rebuild(): void {
    this.#upcoming = createHeap()
    this.#elementCount = 0
    this.#due.clear()
    this.#latestDueMs = -Infinity
    for (const lane of this.#rings.flatMap((ring) => [...ring.values()])) lane.clear()
    for (const entry of this.byId.values()) this.#place(entry)

    for (const ring of this.#rings) {
      for (const lane of ring.values()) {
        if (lane.findNext(this.#findFirst) === undefined) ring.delete(lane.group)
      }
    }
  }

  readonly #findFirst = (heap: Heap<JobEntry>, listed?: ReadonlyMap<JobEntry, unknown>): JobEntry | undefined => {
    for (let first = heap.first; first !== undefined; first = heap.first) {
      const isHeld = this.byId.get(first.id) === first && first.producerId < 0
      if (isHeld && !listed?.has(first) && !this.#rules.isBlocked(first)) return first
      this.#take(heap)
      this.dequeue(first)
    }
    return undefined
  }

  #take(heap: Heap<JobEntry>): void {
    heap.take()
    this.#elementCount--
  }
}

/** `waiting` has the priorities with a ready job, highest first. Returns the next one, and the new `overtakes`. */
function choosePriority(
  waiting: readonly number[],
  { overtakes, byWait }: { readonly overtakes: number; readonly byWait: ReadonlySet<number> }
): { priority: number | undefined; overtakes: number } {
  const [highest] = waiting
  if (waiting.length <= 1) return { priority: highest, overtakes: 0 }
  if (overtakes < OVERTAKES_MAX) return { priority: highest, overtakes: overtakes + 1 }
  return { priority: byWait.values().find((each) => each !== highest && waiting.includes(each)), overtakes: 0 }
}

function moveToEnd(set: Set<number>, value: number): void {
  set.delete(value)
  set.add(value)
}
