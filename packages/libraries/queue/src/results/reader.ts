// Finds the states of tickets, for all callers of one `Kafka` object and queue (docs/internals/queue.md).
//
// Three loops run on demand: lookups read the topic up to its end, one long poll follows that end for the waiters, and
// a periodic check finds the jobs that have left without an outcome.
import { BufferPool, Lru, parseLossless } from '@odradek/base'
import {
  type Cluster,
  closedError,
  sleep,
  timedOut,
  toKafkaError,
  unlessAborted,
  type Waiter
} from '@odradek/client/internal'
import { resultsTopic, toRecordTicket } from '@odradek/protocol'
import { onAbort, type TimerHandle } from '@odradek/world'
import { explainDenial, type QueueContext } from '../context.ts'
import { Departures } from './departures.ts'
import { fetchPage, findTickets, type LogEnd, type Page, readLogEnd, readOffset, shareCalls } from './log.ts'
import { addRecord, type Ending, type Facts, hasFailedLast, parseTicket, type Ticket } from './records.ts'

/** How far the records of a ticket have been read. */
interface Cursor {
  facts: Facts
  /** `facts` has all retained records before this offset. */
  offset: number
  topicId: string | undefined
  /** True if retention has deleted records that were not read. */
  hasGap: boolean
}

/** A process may have many thousands, so a wait has no async function or AbortController of its own. */
interface Wait extends PromiseWithResolvers<Ending> {
  readonly onProgress: ((progress: unknown) => unknown) | undefined
  timer: TimerHandle | undefined
  unlisten: (() => void)[]
  /** The last progress that was passed on. */
  progress: string | undefined
  /** True once the wait has read up to the long poll. */
  isFollowing: boolean
  /** The offset of a failure from before that, which `retryFailed` may have resolved. */
  oldFailure: number | undefined
}

/** One call of `status` or `result`. */
interface Watch extends Cursor {
  readonly ticket: Ticket
  readonly wait: Wait | undefined
  ending: Ending | undefined
  isOpen: boolean
}

interface Lookup {
  readonly watch: Watch
  readonly endOffset: number
  readonly done: (watch: Watch, error?: unknown) => void
}

interface WaitCall {
  readonly signals: readonly (AbortSignal | undefined)[]
  readonly timeoutMs: number
  readonly onProgress: Wait['onProgress']
}

/** The long poll has read the offsets from `firstOffset` to before `offset`. */
interface Tail {
  readonly topicId: string | undefined
  readonly firstOffset: number
  offset: number
}

const NO_FACTS: Facts = { isGenuine: false }
const LONG_POLL_MS = 5000
const RETRY_MS = 100
const CHECK_INTERVAL_MS = 1000
/** The pause after a check is at least this many times as long as the check. */
const CHECK_PAUSE_FACTOR = 5
/** A longer check has met an outage, which should not postpone the next one. */
const CHECK_MS_MAX = 2000
const POOL_BYTES = 2 ** 20
const CACHED_CURSORS_MAX = 5000

export class ResultReader {
  readonly #context: QueueContext
  readonly #topic: string
  /** Long polls and lists of jobs would block the lookups behind them, so they have their own connections. */
  readonly #pollCluster: Cluster
  readonly #checkCluster: Cluster
  readonly #departures: Departures
  readonly #waiter: Waiter
  readonly #stop = new AbortController()
  readonly #readEnd: () => Promise<LogEnd | undefined>
  /** By the offset of their ticket, which a forged ticket may share with a real one. */
  readonly #watches = new Map<number, Watch[]>()
  /** The waits that have not started their lookup. */
  #joining: Watch[] = []
  readonly #paging = {
    buffers: new BufferPool(POOL_BYTES),
    isWanted: (ticketOffset: number) => this.#watches.has(ticketOffset)
  }
  readonly #lookups: Lookup[] = []
  readonly #cursors = new Lru<string, Cursor>(CACHED_CURSORS_MAX)
  #tail: Tail | undefined
  #isLookingUp = false
  #isChecking = false
  #hasFailedSinceCheck = false

  constructor(context: QueueContext, openCluster: () => Cluster) {
    const { layout, cluster, clients } = context
    const checkCluster = openCluster()
    this.#context = context
    this.#topic = resultsTopic(layout.name)
    const message = `result() waits until it can read the state of a job of the queue ${layout.name}`
    this.#waiter = cluster.work.waiter({ kind: 'result', topic: this.#topic, message })
    this.#pollCluster = openCluster()
    this.#checkCluster = checkCluster
    this.#departures = new Departures(
      { layout, clients, cluster: checkCluster, trimCluster: checkCluster },
      this.#stop.signal
    )
    this.#readEnd = shareCalls(() => this.#explain(readLogEnd(cluster, this.#topic)))
  }

  async readStatus(ticket: Ticket, signal: AbortSignal): Promise<Ending | Facts> {
    const watch = this.#open(ticket, undefined)
    try {
      await unlessAborted(this.#check(watch), signal)
      const { ending, facts } = watch
      if (ending !== undefined || !facts.report?.isActive) return ending ?? facts

      const isAbandoned = await unlessAborted(this.#departures.isAbandoned(ticket), signal)
      return { ...facts, report: { ...facts.report, isActive: !isAbandoned } }
    } finally {
      this.#close(watch)
    }
  }

  /** Waits through outages. */
  awaitEnding(ticket: Ticket, { signals, timeoutMs, onProgress }: WaitCall): Promise<Ending> {
    const { promise, resolve, reject } = Promise.withResolvers<Ending>()
    const wait: Wait = {
      promise,
      resolve,
      reject,
      onProgress,
      timer: undefined,
      unlisten: [],
      progress: undefined,
      isFollowing: false,
      oldFailure: undefined
    }
    const watch = this.#open(ticket, wait)
    if (timeoutMs !== Infinity) {
      const { timers } = this.#context.cluster.world
      wait.timer = timers.schedule(timeoutMs, () => this.#fail(watch, timedOut('result()', timeoutMs)))
    }
    wait.unlisten = signals
      .filter((signal) => signal != null)
      .map((signal) => onAbort(signal, () => this.#fail(watch, signal.reason)))
    this.#join(watch)
    return promise
  }

  close(): void {
    this.#stop.abort(closedError())
    for (const watch of this.#listWatches()) this.#fail(watch, closedError())
    this.#pollCluster.close()
    this.#checkCluster.close()
  }

  #listWatches(): Watch[] {
    return [...this.#watches.values()].flat()
  }

  #open(ticket: Ticket, wait: Wait | undefined): Watch {
    const start = { facts: NO_FACTS, offset: ticket.offset, topicId: undefined, hasGap: false }
    const { facts, offset, topicId, hasGap } = this.#cursors.get(ticket.text) ?? start
    const watch = { facts, offset, topicId, hasGap, ticket, wait, ending: undefined, isOpen: true }
    this.#watches.set(ticket.offset, (this.#watches.get(ticket.offset) ?? []).concat(watch))
    return watch
  }

  /** The cache has the offset of an outcome instead of its value, which may be large. */
  #close(watch: Watch): void {
    const { ticket, facts, topicId, hasGap, wait } = watch
    watch.isOpen = false
    wait?.timer?.cancel()
    for (const unlisten of wait?.unlisten ?? []) unlisten()

    const offset = Math.min(watch.offset, facts.outcome?.offset ?? Infinity)
    if (watch.ending?.state === 'unknown') this.#cursors.delete(ticket.text)
    else this.#cursors.set(ticket.text, { facts: { ...facts, outcome: undefined }, offset, topicId, hasGap })

    const others = this.#watches.get(ticket.offset)?.filter((each) => each !== watch) ?? []
    if (others.length > 0) this.#watches.set(ticket.offset, others)
    else this.#watches.delete(ticket.offset)
    if (this.#watches.size === 0) this.#waiter.end()
  }

  #fail(watch: Watch, error: unknown): void {
    if (!watch.isOpen || watch.wait === undefined) return

    this.#close(watch)
    watch.wait.reject(error)
  }

  /** After a retriable error, the next check continues the wait. */
  #onError(watch: Watch, error: unknown): void {
    if (toKafkaError(error).fatal) this.#fail(watch, error)
    else if (watch.isOpen) {
      this.#hasFailedSinceCheck = true
      this.#waiter.report(error)
    }
  }

  #end(watch: Watch, ending: Ending): void {
    watch.ending ??= ending
    if (!watch.isOpen || watch.wait === undefined) return

    this.#close(watch)
    watch.wait.resolve(watch.ending)
  }

  /** Passes on what the long poll or a lookup has found for a wait. */
  #notify(watch: Watch): void {
    const { wait, facts } = watch
    if (!wait?.isFollowing || !watch.isOpen) return

    const progress = facts.report?.progress
    if (facts.outcome !== undefined) this.#end(watch, facts.outcome.ending)
    else if (facts.failure !== undefined && facts.failure.offset > (wait.oldFailure ?? -1)) {
      this.#end(watch, { state: 'failed', error: facts.failure.error })
    } else if (wait.onProgress != null && progress !== undefined && progress !== wait.progress) {
      wait.progress = progress
      const call = async () => wait.onProgress?.(parseLossless(progress))
      call().catch((error) => this.#fail(watch, error))
    }
  }

  /** Concurrent new waits share the request for the end of the topic. */
  #join(watch: Watch): void {
    if (this.#joining.push(watch) > 1) return

    void Promise.resolve().then(() => {
      const watches = this.#joining
      this.#joining = []
      void this.#catchUpWaits(watches)
      void this.#checkWaits()
    })
  }

  /** Resolves when the lookups have started. */
  async #catchUpWaits(watches: readonly Watch[]): Promise<void> {
    try {
      const end = await this.#readEnd()
      const done = this.#onCaughtUp.bind(this)
      for (const watch of watches) this.#lookUp(watch, end, done)
    } catch (error) {
      for (const watch of watches) this.#onError(watch, error)
    }
  }

  #onCaughtUp(watch: Watch, error?: unknown): void {
    if (error !== undefined) this.#onError(watch, error)
    if (error !== undefined || !watch.isOpen || watch.wait === undefined) return

    // The long poll may have started during the lookup, and after its end.
    if (watch.offset < (this.#findTail(watch)?.firstOffset ?? 0)) {
      this.#join(watch)
      return
    }
    const isNew = !watch.wait.isFollowing
    if (isNew) watch.wait.oldFailure = watch.facts.failure?.offset
    watch.wait.isFollowing = true
    this.#notify(watch)
    if (isNew && watch.isOpen && hasFailedLast(watch.facts)) {
      this.#check(watch).catch((cause) => this.#onError(watch, cause))
    }
    if (watch.isOpen && this.#findTail(watch) === undefined) void this.#follow(watch)
  }

  /** A worker stores the outcome before the job leaves the queue, so the topic is read again after a departure. */
  async #check(watch: Watch): Promise<void> {
    await this.#catchUp(watch)
    if (watch.ending !== undefined) return

    const presence = await this.#departures.findPresence(watch.ticket, watch.facts)
    if (presence === 'present') watch.facts = { ...watch.facts, isGenuine: true }
    if (presence !== 'departed' && watch.facts.isGenuine) return

    await this.#catchUp(watch)
    if (watch.ending !== undefined) return

    const { failure } = watch.facts
    if (watch.hasGap && failure === undefined) return this.#end(watch, { state: 'expired' })

    const error = failure?.error ?? (await this.#departures.findError(watch.ticket.text))
    this.#end(watch, error === undefined ? { state: 'removed' } : { state: 'failed', error })
  }

  async #catchUp(watch: Watch): Promise<void> {
    const end = await this.#readEnd()
    const isBehind = end !== undefined && (watch.topicId ?? end.topicId) === end.topicId && watch.offset < end.offset
    if (isBehind && watch.wait === undefined) await this.#askLeader(watch)
    return new Promise((resolve, reject) =>
      this.#lookUp(watch, end, (_, error) => (error === undefined ? resolve() : reject(error)))
    )
  }

  /** Gets only the ticket's records, if the leader can search for them. Waits share their pages instead. */
  async #askLeader(watch: Watch): Promise<void> {
    const query = { groupId: '', tickets: [watch.ticket.text], fromOffset: watch.offset }
    const finding = findTickets(this.#context.cluster, [{ topic: this.#topic, partition: 0 }], query)
    const report = (await this.#explain(finding))?.at(0)
    if (report === undefined) return

    if (report.logStartOffset > watch.offset) {
      watch.hasGap = true
      watch.facts = { isGenuine: false, outcome: watch.facts.outcome }
    }
    watch.facts = report.unfinishedRecords.reduce(addRecord, watch.facts)
    watch.offset = Math.max(watch.offset, report.ticketsEnd ?? 0)
  }

  /** Reads the ticket's records up to its outcome, or up to `end`. */
  #lookUp(watch: Watch, end: LogEnd | undefined, done: Lookup['done']): void {
    if (end === undefined || (watch.topicId ?? end.topicId) !== end.topicId) {
      this.#end(watch, { state: 'unknown' })
      done(watch)
      return
    }

    // The long poll has passed its records to every wait that has read up to it.
    watch.topicId = end.topicId
    const tail = watch.wait?.isFollowing ? this.#findTail(watch) : undefined
    if (tail !== undefined && tail.firstOffset <= watch.offset) watch.offset = Math.max(watch.offset, tail.offset)

    if (watch.offset >= end.offset) this.#conclude(watch, done)
    else {
      this.#lookups.push({ watch, endOffset: end.offset, done })
      if (!this.#isLookingUp) void this.#runLookups()
    }
  }

  #conclude(watch: Watch, done: Lookup['done']): void {
    const { isGenuine, outcome } = watch.facts
    if (!isGenuine && !watch.hasGap) this.#end(watch, { state: 'unknown' })
    else if (outcome !== undefined && outcome.offset < watch.offset) this.#end(watch, outcome.ending)
    done(watch)
  }

  #findTail({ topicId }: Watch): Tail | undefined {
    return this.#tail?.topicId === topicId ? this.#tail : undefined
  }

  /** Alternates between the lookup that is nearest to the end of the topic and the one that has waited longest. */
  async #runLookups(): Promise<void> {
    this.#isLookingUp = true
    for (let turn = 0; this.#lookups.length > 0; turn++) {
      const lookups = this.#lookups
      if (turn % 2 === 1) lookups.push(...lookups.splice(0, 1))
      const next = lookups.reduce((a, b) => (turn % 2 === 1 || b.watch.offset > a.watch.offset ? b : a))
      try {
        await this.#readPage(next.watch.offset)
      } catch (error) {
        for (const { watch, done } of this.#lookups.splice(0)) done(watch, error)
      }
    }
    this.#isLookingUp = false
  }

  async #readPage(offset: number): Promise<void> {
    const { cluster } = this.#context
    const page = await this.#explain(fetchPage(cluster, this.#topic, { offset, maxWaitMs: RETRY_MS, ...this.#paging }))
    const nextOffset = page?.nextOffset ?? (await readOffset(cluster, this.#topic, 'earliest'))
    if (page !== undefined) this.#apply(page, offset)
    // Without progress, the log may have become shorter than the end that a lookup waits for.
    const end = nextOffset > offset ? undefined : ((await this.#readEnd())?.offset ?? 0)

    // The list is shortened in place, because a copy for each page would grow the heap.
    let kept = 0
    for (const lookup of this.#lookups) {
      const { watch } = lookup
      if (offset <= watch.offset && watch.offset < nextOffset) {
        watch.offset = nextOffset
        watch.hasGap ||= page === undefined
        if (page === undefined) watch.facts = { isGenuine: false, outcome: watch.facts.outcome }
      }

      const { isGenuine, outcome } = watch.facts
      const isForged = !isGenuine && !watch.hasGap && watch.offset > watch.ticket.offset
      const isDone = watch.offset >= Math.min(lookup.endOffset, end ?? Infinity, (outcome?.offset ?? Infinity) + 1)
      if (isDone || isForged || !watch.isOpen) this.#conclude(watch, lookup.done)
      else this.#lookups[kept++] = lookup
    }
    this.#lookups.length = kept
  }

  /** Skips the watches that have not read up to `firstOffset`, because they may lack an earlier outcome. */
  #apply(page: Page, firstOffset: number): void {
    for (const record of page.records) {
      const ticket = parseTicket(toRecordTicket(String(record.key), record.offset))
      if (ticket === undefined) continue

      for (const watch of this.#watches.get(ticket.offset) ?? []) {
        if (watch.ticket.text !== ticket.text || watch.offset < firstOffset) continue

        watch.facts = addRecord(watch.facts, record)
        this.#notify(watch)
      }
    }
  }

  async #follow(watch: Watch): Promise<void> {
    const { topicId, offset } = watch
    const tail = { topicId, firstOffset: offset, offset }
    this.#tail = tail
    // After an error, the next check reports it, or reads the missed records and starts a new long poll.
    while (this.#tail === tail && this.#watches.size > 0) {
      const polling = fetchPage(this.#pollCluster, this.#topic, {
        offset: tail.offset,
        maxWaitMs: LONG_POLL_MS,
        ...this.#paging
      })
      const page = await polling.catch(() => undefined)
      if (page === undefined) break

      tail.offset = page.nextOffset
      this.#apply(page, 0)
    }
    if (this.#tail === tail) this.#tail = undefined
  }

  async #checkWaits(): Promise<void> {
    if (this.#isChecking) return

    const { world } = this.#context.cluster
    const { signal } = this.#stop
    const listWaits = () => this.#listWatches().filter(({ wait }) => wait !== undefined)
    this.#isChecking = true
    for (let tookMs = 0; !signal.aborted && this.#watches.size > 0;) {
      await sleep(world, Math.max(CHECK_INTERVAL_MS, CHECK_PAUSE_FACTOR * tookMs), signal).catch(() => {})
      const startMs = world.clock.monotonicMs()
      const lookingUp = new Set(this.#lookups.map(({ watch }) => watch))
      const watches = listWaits().filter((watch) => !lookingUp.has(watch))
      if (watches.length === 0) continue

      await this.#catchUpWaits(watches)
      try {
        const doubtful = await this.#departures.selectDoubtful(watches.filter(({ isOpen }) => isOpen))
        await Promise.all(doubtful.map((watch) => this.#check(watch).catch((error) => this.#onError(watch, error))))
      } catch (error) {
        for (const watch of watches) this.#onError(watch, error)
      }
      // A lookup that is still running may yet fail.
      if (!this.#hasFailedSinceCheck && !this.#isLookingUp) this.#waiter.end()
      this.#hasFailedSinceCheck = false
      tookMs = Math.min(world.clock.monotonicMs() - startMs, CHECK_MS_MAX)
    }
    this.#isChecking = false
  }

  #explain<T>(call: Promise<T>): Promise<T> {
    return explainDenial(this.#context, `Read on the topic ${this.#topic}`, call)
  }
}
