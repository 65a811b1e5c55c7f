// A seed's query, input, deployment and faults, as plain data. The input meets the conditions of the event-time promise
// and often reaches their limits: timestamps are multiples of 50 ms, so they coincide with the edges of windows.
import { murmur2, type Prng } from '@odradek/base'

export type Side = 'left' | 'right'
export type JoinType = 'inner' | 'left' | 'outer'

export interface Event {
  readonly id: number
  readonly side: Side
  /** The key in the input topic. */
  readonly key: string
  /** The key between two repartitions. */
  readonly via: string
  /** The key after the last repartition. */
  readonly target: string
  readonly partition: number
  readonly timestamp: number
  /** When it is appended on live input, in the time of the timestamps. */
  readonly sentAt: number
  /**
   * The topology filters out `noise`. A `deletion` is a tombstone in a table. A `closer` ends all earlier windows.
   * A `straggler` has a lowered timestamp, and a processor checks only its place among the records of its key.
   */
  readonly role: 'data' | 'noise' | 'deletion' | 'closer' | 'straggler'
  /** Its producer's clock is so far ahead that no reader's clock reaches the timestamp. */
  readonly isFuture?: true
}

export interface WindowQuery {
  readonly kind: 'hopping' | 'sliding' | 'session'
  /** The size, time difference or inactivity gap. */
  readonly sizeMs: number
  readonly advanceMs: number
  /** With `punctuator`, a processor computes the windows with its own store and timers. */
  readonly emit: 'update' | 'onWindowClose' | 'suppress' | 'punctuator'
  readonly inputs: 'single' | 'merge' | 'cogroup'
}

export type Query =
  | WindowQuery
  | { readonly kind: 'streamJoin'; readonly type: JoinType; readonly beforeMs: number; readonly afterMs: number }
  | { readonly kind: 'lookup'; readonly type: JoinType; readonly hasGrace: boolean; readonly historyMs: number }
  | { readonly kind: 'tableJoin'; readonly type: JoinType; readonly historyMs: number }
  | { readonly kind: 'tableAggregate'; readonly historyMs: number | undefined }

/** The way from an input topic to the query. */
export interface Route {
  readonly repartitions: number
  /** Whether the last repartition is a call of `repartition()`, or is left to the query. */
  readonly isExplicit: boolean
  readonly viaPartitions: number
  readonly isPattern: boolean
  /** An async function takes `slowMs` for the records of this input partition, and for those of the key `slowVia`. */
  readonly slowPartition: number
  readonly slowVia: string
  readonly slowMs: number
  /** Before and after the repartitions, an async function takes this long for a few records. */
  readonly stallMs?: number
  /** A partition without input. It is empty, or has had records that no reader sees. */
  readonly unused: { readonly partition: number; readonly history: 'none' | 'aborted' | 'deleted' } | undefined
}

export interface Fault {
  readonly afterMs: number
  readonly action: 'restart' | 'kill' | 'freeze' | 'add' | 'remove'
  readonly downMs: number
  /** Modulo the number of instances. */
  readonly instance: number
}

export interface Scenario {
  readonly query: Query
  readonly graceMs: number
  /** How much older than an earlier record a record can be. */
  readonly disorderMs: number
  readonly partitions: number
  readonly routes: Readonly<Record<Side, Route>>
  /** In the order of appending. */
  readonly events: readonly Event[]
  /** The number of events that are appended before the application starts. */
  readonly backlog: number
  readonly instances: number
  readonly faults: readonly Fault[]
  readonly options: Tuning
}

/** Empty for half of the seeds. No option is needed for right results, and none may prevent them. */
interface Tuning {
  readonly processingGuarantee?: 'at_least_once'
  readonly groupProtocol?: 'classic' | 'streams'
  readonly numStandbyReplicas?: number
  readonly numStreamThreads?: number
  readonly statestoreCacheMaxBytes?: number
  readonly streamTimeIdleAdvanceMs?: number
  readonly consumer?: { readonly maxPartitionFetchBytes: number; readonly maxPollRecords: number }
}

const SIDES = ['left', 'right'] as const
const KEYS = Array.from({ length: 10 }, (_, index) => `k${index}`)
const TICK_MS = 100
/** On live input, a task that reads an input topic beside another topic needs this much more grace. */
const LAG_TRUST_MS = 2500
/** Longer than any window of a query. */
const WINDOW_MS_MAX = 2500
const HOUR_MS = 3_600_000
/** The restricted cluster accepts timestamps up to ten minutes ahead. */
const AHEAD_MS = 9 * 60_000

const partitionForKey = (key: string, count: number): number => (murmur2(Buffer.from(key)) & 0x7fffffff) % count

export function isWindowQuery(query: Query): query is WindowQuery {
  return query.kind === 'hopping' || query.kind === 'sliding' || query.kind === 'session'
}

export function hasPunctuator(query: Query): boolean {
  return isWindowQuery(query) && query.emit === 'punctuator'
}

export function usedSides(query: Query): readonly Side[] {
  const isSingle = query.kind === 'tableAggregate' || (isWindowQuery(query) && query.inputs === 'single')
  return isSingle ? ['left'] : SIDES
}

/** The scenario is to start at `nowMs`. */
export function chooseScenario(random: Prng, nowMs: number): Scenario {
  const backlogShare = random.pick([1, 1, 1, 0.6, 0, 0])
  const isLive = backlogShare < 1
  const partitions = random.pick([1, 2, 3, 3, 4])
  const disorderMs = random.pick([0, 0, 300, 1000])
  const options = random.chance(0.5) ? {} : chooseTuning(random, isLive)
  const isExact = options.processingGuarantee === undefined
  const routes = { left: chooseRoute(random, partitions, options), right: chooseRoute(random, partitions, options) }

  const hasDirectSide = SIDES.some((side) => routes[side].repartitions === 0)
  const graceFor = (readsInputBesideAnother: boolean): number =>
    disorderMs + (isLive && readsInputBesideAnother ? LAG_TRUST_MS : 0)
  const query = chooseQuery(random, routes, graceFor(hasDirectSide), isLive)
  const isMerge = isWindowQuery(query) && query.inputs === 'merge'
  const graceMs = graceFor(usedSides(query).length === 2 && (hasDirectSide || isMerge))

  const shape = { query, graceMs, disorderMs, partitions, routes }
  // The timestamps are an hour old, or those of producers whose clocks are all ahead by a few seconds.
  const isSkewed = backlogShare === 0 && !hasPunctuator(query) && random.chance(0.5)
  const originMs = isSkewed ? nowMs - (nowMs % 2000) + random.pick([2000, 6000]) : nowMs - (nowMs % HOUR_MS) - HOUR_MS
  const events = chooseEvents(random, shape, { originMs, ticks: random.between(30, isLive ? 70 : 250) })
  setClocksAhead(random, shape, events, nowMs - (nowMs % 2000) + AHEAD_MS - originMs)
  if (hasPunctuator(query)) addStragglers(events)
  if (options.streamTimeIdleAdvanceMs === undefined) addClosers(random, shape, events)

  const actions: Fault['action'][] = ['restart', 'add', 'remove']
  if (isExact) actions.push('kill', 'kill', 'freeze')
  const faults = Array.from({ length: random.pick([0, 1, 1, 2, 3]) }, () => ({
    afterMs: random.below(isLive ? 5000 : 2000),
    action: random.pick(actions),
    downMs: random.pick([0, 500, 4000]),
    instance: random.below(6)
  }))
  const backlog = Math.floor(events.length * backlogShare)
  return { ...shape, events, backlog, instances: random.pick([1, 2, 2, 3]), faults, options }
}

function chooseTuning(random: Prng, isLive: boolean): Tuning {
  const groupProtocol = random.pick(['classic', 'classic', 'streams'] as const)
  return {
    groupProtocol,
    numStandbyReplicas: random.below(2) === 1 && groupProtocol === 'classic' ? 1 : 0,
    ...(random.chance(0.3) && { processingGuarantee: 'at_least_once' }),
    ...(random.chance(0.2) && { numStreamThreads: 2 }),
    ...(random.chance(0.4) && { statestoreCacheMaxBytes: random.pick([0, 1000]) }),
    ...(random.chance(0.4) && { consumer: { maxPartitionFetchBytes: 500, maxPollRecords: 10 } }),
    ...(random.chance(0.3) && !isLive && { streamTimeIdleAdvanceMs: 1000 })
  }
}

function chooseRoute(random: Prng, partitions: number, options: Tuning): Route {
  const readsCommitted = options.processingGuarantee === undefined
  const history = random.pick(['none', 'none', 'deleted', readsCommitted ? 'aborted' : 'none'] as const)
  return {
    repartitions: random.pick([0, 1, 1, 1, 2]),
    isExplicit: random.chance(0.3),
    viaPartitions: random.pick([1, 2, 3]),
    isPattern: random.chance(0.15) && options.groupProtocol !== 'streams',
    slowPartition: random.below(partitions),
    slowVia: random.pick(KEYS),
    slowMs: random.pick([0, 0, 30, 150]),
    stallMs: random.pick([0, 0, 0, 2000]),
    unused: partitions > 1 && random.chance(0.4) ? { partition: random.below(partitions), history } : undefined
  }
}

function chooseQuery(random: Prng, routes: Scenario['routes'], graceMs: number, isLive: boolean): Query {
  const type = random.pick(['inner', 'left', 'outer'] as const)
  const historyMs = graceMs + random.pick([0, 500])
  const kinds = ['hopping', 'hopping', 'sliding', 'session', 'streamJoin', 'lookup'] as const
  const kind = random.pick([...kinds, ...kinds, 'streamJoin', 'tableJoin', 'tableAggregate'] as const)

  if (kind === 'streamJoin')
    return { kind, type, beforeMs: random.pick([0, 200, 1000]), afterMs: random.pick([0, 200, 1000]) }
  if (kind === 'tableJoin') return { kind, type, historyMs }
  if (kind === 'tableAggregate')
    return { kind, historyMs: routes.left.repartitions > 0 || random.chance(0.3) ? historyMs : undefined }
  if (kind === 'lookup') {
    const hasGrace = routes.right.repartitions > 0 || graceMs > 0 || random.chance(0.3)
    return { kind, type: type === 'inner' ? type : 'left', hasGrace, historyMs: random.pick([historyMs, 3_600_000]) }
  }

  const sizeMs = random.pick(kind === 'hopping' ? [500, 1000, 2000] : [200, 500, 1000])
  // A punctuator has no grace, so the records of its windows are in order.
  if (kind !== 'sliding' && graceMs === 0 && random.chance(0.6)) {
    const inputs = isLive || random.chance(0.6) ? 'single' : 'merge'
    return { kind, sizeMs, advanceMs: sizeMs, emit: 'punctuator', inputs }
  }
  const inputs = random.pick(['single', 'single', 'merge', 'cogroup'] as const)
  const emit = random.pick(['update', 'suppress', inputs === 'cogroup' ? 'update' : 'onWindowClose'] as const)
  return { kind, sizeMs, advanceMs: random.pick([sizeMs, Math.min(sizeMs, 400)]), emit, inputs }
}

type Shape = Pick<Scenario, 'query' | 'graceMs' | 'disorderMs' | 'partitions' | 'routes'>

function sourceKeys({ routes, partitions }: Shape, side: Side): string[] {
  return KEYS.filter((key) => partitionForKey(key, partitions) !== routes[side].unused?.partition)
}

/** No timestamp is more than `disorderMs` before `sentAt`, which never decreases. */
function chooseEvents(random: Prng, shape: Shape, { originMs, ticks }: { originMs: number; ticks: number }): Event[] {
  const { query, disorderMs, partitions } = shape
  const targets = KEYS.slice(0, random.pick([2, 5, 10]))
  const sources = usedSides(query).map((side) => {
    const keys = sourceKeys(shape, side)
    const isTable = query.kind.startsWith('table') || (query.kind === 'lookup' && side === 'right')
    // One key is hot, and one partition is idle for a while or until the end.
    const idle = { partition: random.below(partitions + 1), from: random.below(ticks), ticks: random.pick([20, ticks]) }
    const hot = Array<string>(random.pick([0, 10])).fill(random.pick(keys))
    return { side, keys: [...keys, ...hot], isTable, idle, countMax: random.pick([1, 2, 3]) }
  })

  const events: Event[] = []
  const versions = new Set<string>()
  for (let tick = 0; tick < ticks; tick++) {
    for (const { side, keys, isTable, idle, countMax } of sources) {
      // Whether a lookup sees a version with its own timestamp depends on which of them arrives first.
      const sentAt = originMs + tick * TICK_MS + (query.kind === 'lookup' && isTable ? TICK_MS / 2 : 0)
      for (let count = random.below(countMax + 1); count > 0; count--) {
        const [key, via, target] = [random.pick(keys), random.pick(KEYS), random.pick(targets)]
        const partition = partitionForKey(key, partitions)
        const timestamp = sentAt - random.pick([0, disorderMs, random.below(disorderMs / TICK_MS + 1) * TICK_MS])
        const version = `${side} ${shape.routes[side].repartitions > 0 ? target : key} ${timestamp}`
        const isIdle = partition === idle.partition && tick >= idle.from && tick < idle.from + idle.ticks
        // Two versions of a row with one timestamp have no order.
        if (isIdle || (isTable && versions.has(version))) continue

        versions.add(version)
        const role = random.chance(0.15) ? (isTable ? 'deletion' : 'noise') : 'data'
        events.push({ id: events.length, side, key, via, target, partition, timestamp, sentAt, role })
      }
    }
  }
  return events
}

/** Moves the timestamps of a few records, or of all that one key has, into the future. */
function setClocksAhead(random: Prng, { query }: Shape, events: Event[], aheadMs: number): void {
  const share = random.pick([0, 0.01, 0.05])
  const wrongKey = random.chance(0.15) ? random.pick(KEYS) : undefined
  for (const [at, event] of events.entries()) {
    if (event.key !== wrongKey && !random.chance(share)) continue
    // The version of the table that a lookup from the future finds depends on when it arrives.
    const role = query.kind === 'lookup' && event.side === 'left' ? 'noise' : event.role
    events[at] = { ...event, role, timestamp: event.timestamp + aheadMs, isFuture: true }
  }
}

function addStragglers(events: Event[]): void {
  for (const [at, event] of events.entries()) {
    if (event.role !== 'noise') continue
    events[at] = { ...event, role: 'straggler', timestamp: event.timestamp - [5, 300, 5000][at % 3] }
  }
}

/** Every task of the query gets one later record. If that is repartitioned, all come from one input partition. */
function addClosers(random: Prng, shape: Shape, events: Event[]): void {
  const { query, graceMs, partitions, routes } = shape
  if (query.kind === 'tableJoin' || query.kind === 'tableAggregate') return

  const timestamp = (events.at(-1)?.sentAt ?? 0) + WINDOW_MS_MAX + graceMs
  for (const side of query.kind === 'lookup' ? (['left'] as const) : usedSides(query)) {
    const keys = sourceKeys(shape, side)
    const [sharedKey, via] = [random.pick(keys), random.pick(KEYS)]
    const isDirect = routes[side].repartitions === 0
    for (const target of isDirect ? keys : KEYS) {
      const key = isDirect ? target : sharedKey
      const partition = partitionForKey(key, partitions)
      events.push({
        id: events.length,
        side,
        key,
        via,
        target,
        partition,
        timestamp,
        sentAt: timestamp,
        role: 'closer'
      })
    }
  }
}
