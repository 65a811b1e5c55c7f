// The held records of a partition, arranged for counts and lists (docs/internals/queue.md). `HeldRecords` reports each
// group that it adds or forgets. It uses no clock, log or promises.
//
// Each list is sorted by due time, so the due entries are a prefix, and a count or a page is a binary search.
// A group without a name may have any number of records, and one from a transaction may abort. Such a group stays in
// `unread`, and in no list, until a report has read it.
import {
  isKeptRetryName,
  JOB_PRIORITY_MAX,
  type JobFilter,
  matchesJobFilter,
  parseEntryName,
  toBatchKey
} from '@odradek/protocol'
import type { HeldGroup } from '../delivery/held-group.ts'
import { GroupSizes } from './group-sizes.ts'
import { SortedList } from './sorted-list.ts'

export type HeldPosition = Pick<HeldGroup, 'dueMs' | 'offset'>

/** The records of a group, and the retries among them. There are none in an aborted transaction. */
export interface Contents {
  readonly count: number
  readonly retries: number
}

type List = SortedList<HeldGroup>

export const byDueTime = (a: HeldPosition, b: HeldPosition): number => a.dueMs - b.dueMs || a.offset - b.offset
const byName = ({ id: a = '' }: HeldGroup, { id: b = '' }: HeldGroup): number => (a < b ? -1 : Number(a > b))
const createList = (): List => new SortedList<HeldGroup>(byDueTime)

export function isEmptyFilter({ group, batch, id }: JobFilter): boolean {
  return (group ?? batch ?? id) === undefined
}

/** `entryName` is undefined for a record without a name, which only the empty filter matches. */
export function matchesFilter(entryName: string | undefined, filter: JobFilter): boolean {
  return entryName === undefined ? isEmptyFilter(filter) : matchesJobFilter(parseEntryName(entryName), filter)
}

/** Most keys have one entry, which needs no list. */
class ListsByKey {
  readonly #lists = new Map<string, HeldGroup | List>()

  get(key: string): List {
    const found = this.#lists.get(key)
    if (found instanceof SortedList) return found

    const list = createList()
    if (found !== undefined) list.add(found)
    return list
  }

  add(key: string, entry: HeldGroup): void {
    const list = this.#lists.has(key) ? this.get(key) : undefined
    list?.add(entry)
    this.#lists.set(key, list ?? entry)
  }

  delete(key: string, entry: HeldGroup): void {
    const found = this.#lists.get(key)
    if (found instanceof SortedList && found.size > 1) found.delete(entry)
    else this.#lists.delete(key)
  }
}

export class HeldIndex {
  readonly unread = new Set<HeldGroup>()
  readonly schedules = createList()
  readonly schedulesById = new SortedList(byName)
  readonly heldByGroup = new GroupSizes()
  readonly #unnamed = createList()
  readonly #contents = new Map<HeldGroup, Contents>()
  readonly #unnamedTotal = { count: 0, retries: 0 }
  /** The named entries, except schedules. The lists below have parts of them. */
  readonly #jobs = createList()
  readonly #retries = createList()
  readonly #byGroup = new ListsByKey()
  readonly #byBatch = new ListsByKey()
  readonly #byId = new ListsByKey()
  /** These two count the jobs that are due at `#countedMs`. */
  readonly #dueByGroup = new GroupSizes()
  readonly #dueByPriority = Array.from({ length: JOB_PRIORITY_MAX + 1 }, () => 0)
  #countedMs: number
  /** Groups in aborted transactions, which are in no list. */
  readonly #aborted = new Set<HeldGroup>()
  /** The bytes that moving each group before `#weighedEnd` would write, by its offset. */
  readonly #weights = new Map<number, number>()
  #weighedEnd = 0
  #weight = 0

  /** With `nowMs`, the first report need not count the jobs that are already due. */
  constructor(nowMs = -Infinity) {
    this.#countedMs = nowMs
  }

  add(group: HeldGroup): void {
    if (group.id === undefined || group.producerId >= 0) this.unread.add(group)
    else this.#change(group, 'add')
  }

  /** `successor` takes the place of the group, at the same offset. */
  remove(group: HeldGroup, successor?: HeldGroup): void {
    if (!this.unread.delete(group) && !this.#aborted.delete(group)) this.#change(group, 'delete')
    if (successor !== undefined) return

    this.#weight -= this.#weights.get(group.offset) ?? 0
    this.#weights.delete(group.offset)
  }

  /** Ignores a group that has been removed or read in the meantime. */
  onRead(group: HeldGroup, contents: Contents): void {
    if (!this.unread.delete(group)) return
    if (contents.count === 0) {
      this.#aborted.add(group)
      return
    }

    if (group.id === undefined) this.#contents.set(group, contents)
    this.#change(group, 'add')
  }

  #change(entry: HeldGroup, action: 'add' | 'delete'): void {
    const change = action === 'add' ? 1 : -1
    if (entry.id === undefined) {
      const { count = 0, retries = 0 } = this.#contents.get(entry) ?? {}
      this.#unnamed[action](entry)
      this.#unnamedTotal.count += change * count
      this.#unnamedTotal.retries += change * retries
      if (action === 'delete') this.#contents.delete(entry)
      return
    }
    if (entry.rule !== undefined) {
      this.schedules[action](entry)
      this.schedulesById[action](entry)
      return
    }

    const { group, batch, id } = parseEntryName(entry.id)
    this.#jobs[action](entry)
    if (isKeptRetryName(entry.id)) this.#retries[action](entry)
    if (id !== undefined) this.#byId[action](id, entry)
    if (batch !== undefined) this.#byBatch[action](toBatchKey({ group, batch }), entry)
    if (group !== undefined) {
      this.#byGroup[action](group, entry)
      this.heldByGroup.add(group, change)
    }
    if (entry.dueMs <= this.#countedMs) this.#addDue(entry, group, change)
  }

  #addDue({ priority = 0 }: HeldGroup, group: string | undefined, change: number): void {
    this.#dueByPriority[priority] += change
    if (group !== undefined) this.#dueByGroup.add(group, change)
  }

  /** Visits only the jobs that have become due since the last call, or that a clock step has made early again. */
  breakDownDue(nowMs: number): { readonly byGroup: GroupSizes; readonly byPriority: readonly number[] } {
    const [fromMs, toMs] = [Math.min(nowMs, this.#countedMs), Math.max(nowMs, this.#countedMs)]
    for (const entry of this.#jobs.dropWhile(({ dueMs }) => dueMs <= fromMs)) {
      if (entry.dueMs > toMs) break
      this.#addDue(entry, parseEntryName(entry.id ?? '').group, nowMs === toMs ? 1 : -1)
    }
    this.#countedMs = nowMs
    return { byGroup: this.#dueByGroup, byPriority: this.#dueByPriority }
  }

  /** A group without a name is delayed until its delivery. `retrying` is reported only without a filter. */
  count(filter: JobFilter, nowMs: number): Record<'due' | 'delayed' | 'retrying', number> {
    const isDue = ({ dueMs }: HeldGroup) => dueMs <= nowMs
    const jobs = this.#select(filter)
    const due = jobs.countWhile(isDue)
    if (!isEmptyFilter(filter)) return { due, delayed: jobs.size - due, retrying: 0 }

    const { count, retries } = this.#unnamedTotal
    const retrying = retries + this.#retries.size - this.#retries.countWhile(isDue)
    return { due, delayed: count + jobs.size - due, retrying }
  }

  /** Returns at least the first `countMax` groups in the state, starting with `from`. They are not sorted. */
  list(
    state: 'due' | 'delayed',
    page: { readonly filter: JobFilter; readonly nowMs: number; readonly from: HeldPosition; readonly countMax: number }
  ): HeldGroup[] {
    const { filter, nowMs, from, countMax } = page
    const isPassed = (group: HeldGroup) => byDueTime(group, from) < 0
    const jobs = this.#select(filter)
    if (state === 'due') return [...jobs.dropWhile(isPassed).take(countMax)].filter(({ dueMs }) => dueMs <= nowMs)

    const early = jobs.dropWhile((job) => job.dueMs <= nowMs || isPassed(job)).take(countMax)
    return [...early, ...(isEmptyFilter(filter) ? this.#unnamed.dropWhile(isPassed).take(countMax) : [])]
  }

  listGroup(group: string): HeldGroup[] {
    return this.#byGroup.get(group).slice(0, Infinity)
  }

  #select(filter: JobFilter): List {
    const { group, batch, id } = filter
    const inGroup = () => (group === undefined ? this.#jobs : this.#byGroup.get(group))
    const inScope = batch === undefined ? inGroup() : this.#byBatch.get(toBatchKey({ group, batch }))
    if (id === undefined) return inScope

    const withId = this.#byId.get(id)
    if (inScope === this.#jobs) return withId

    const matches = createList()
    for (const entry of (withId.size < inScope.size ? withId : inScope).dropWhile(() => false)) {
      if (matchesFilter(entry.id, filter)) matches.add(entry)
    }
    return matches
  }

  // ---- the cost of a cleanup

  /** The open groups before `endOffset` that have no weight yet. */
  listUnweighed(open: ReadonlyMap<number, HeldGroup>, endOffset: number): HeldGroup[] {
    const from = this.#weighedEnd
    if (endOffset - from > open.size) return [...open.values()].filter(({ offset: at }) => at >= from && at < endOffset)
    return Array.from({ length: endOffset - from }, (_, at) => open.get(from + at)).filter((each) => each !== undefined)
  }

  /** Takes the weights of the groups from `listUnweighed` that are still open, and sums those before `endOffset`. */
  weigh(weights: ReadonlyMap<number, number>, endOffset: number): number {
    for (const [offset, bytes] of weights) {
      this.#weight += bytes - (this.#weights.get(offset) ?? 0)
      this.#weights.set(offset, bytes)
    }
    this.#weighedEnd = Math.max(this.#weighedEnd, endOffset)
    if (endOffset === this.#weighedEnd) return this.#weight

    // Another report has overtaken this one, or the group's start offset was reset.
    return this.#weights.entries().reduce((sum, [offset, bytes]) => (offset < endOffset ? sum + bytes : sum), 0)
  }
}
