// A scenario's query as an application writes it. An aggregate is the sorted list of its records' ids, so a result shows
// which record is missing or was counted twice.
import { json, string } from '@odradek/client'
import {
  JoinWindows,
  type KStream,
  type KTable,
  SessionWindows,
  SlidingWindows,
  StreamsBuilder,
  TimeWindows,
  type Topology,
  type Windowed
} from '@odradek/streams'
import { computeWithPunctuators } from './processors.ts'
import { type Event, hasPunctuator, type Scenario, type Side, type WindowQuery } from './scenario.ts'

export const eventSerdes = { key: string(), value: json<Event>() }
const joinSerdes = { ...eventSerdes, otherValue: eventSerdes.value }
const idSerdes = { key: string(), value: json<number[]>() }

export type Sleep = (ms: number) => Promise<void>
type Events = KStream<string, Event>
type Results = KStream<string, string | null>

const noIds = (): number[] => []
const mergeIds = (_: string, a: number[], b: number[]): number[] => [...a, ...b].sort((x, y) => x - y)
const addId = (key: string, { id }: Event, ids: number[]): number[] => mergeIds(key, ids, [id])
const formatIds = (ids: number[] | null): string | null => ids?.join() || null
const pair = (left: Event | null, right: Event | null): string => `${left?.id ?? 'none'}+${right?.id ?? 'none'}`

// An unknown id is kept as a negative number, so that a wrong subtraction shows in the result.
const removeId = (_: string, { id }: Event, ids: number[]): number[] =>
  ids.includes(id) ? ids.toSpliced(ids.indexOf(id), 1) : [-id, ...ids]

/** Reads the topics `NAME.left` and `NAME.right`, and writes to `NAME.out`. */
export function buildTopology(scenario: Scenario, name: string, sleep: Sleep): Topology {
  const builder = new StreamsBuilder()

  const read = (side: Side): Events => {
    const { repartitions, isExplicit, isPattern, viaPartitions, slowPartition, slowVia, slowMs } = scenario.routes[side]
    const delay = (events: Events, isSlow: (event: Event) => boolean): Events =>
      slowMs === 0 ? events : events.peek((_, event) => (isSlow(event) ? sleep(slowMs) : undefined))
    const { stallMs = 0 } = scenario.routes[side]
    const stall = (events: Events, remainder: number): Events =>
      stallMs === 0 ? events : events.peek((_, { id }) => (id % 211 === remainder ? sleep(stallMs) : undefined))

    const source = builder.stream(isPattern ? new RegExp(`${name}\\.${side}.*`) : `${name}.${side}`, eventSerdes)
    let events = delay(source, ({ partition }) => partition === slowPartition).filter((_, { role }) => role !== 'noise')
    events = stall(events, 7)
    if (repartitions === 0) return events

    if (repartitions === 2) {
      events = events.selectKey((_, { via }) => via).repartition({ ...eventSerdes, partitions: viaPartitions })
      events = delay(events, ({ via }) => via === slowVia)
    }
    events = events.selectKey((_, { target }) => target)
    if (!isExplicit && !hasPunctuator(scenario.query)) return events
    return stall(events.repartition({ ...eventSerdes, partitions: scenario.partitions }), 30)
  }

  buildQuery(builder, scenario, read).to(`${name}.out`, { key: string(), value: string() })
  return builder.build()
}

function buildQuery(
  builder: StreamsBuilder,
  { query, graceMs, routes }: Scenario,
  read: (side: Side) => Events
): Results {
  const readTable = (side: Side, historyMs: number | undefined): KTable<string, Event> =>
    read(side)
      .mapValues((_, event) => (event.role === 'deletion' ? null : event) as Event)
      .toTable({ ...eventSerdes, ...(historyMs !== undefined && { historyMs }) })
  const keyByPair = (pairs: KStream<string, string>): Results =>
    pairs.map<string, string | null>((key, value) => [`${key} ${value}`, value])

  switch (query.kind) {
    case 'streamJoin': {
      const [left, right] = [read('left'), read('right')]
      const windows = new JoinWindows(0, { beforeMs: query.beforeMs, afterMs: query.afterMs, graceMs })
      if (query.type === 'inner') return keyByPair(left.join(right, pair, windows, joinSerdes))
      if (query.type === 'left') return keyByPair(left.leftJoin(right, pair, windows, joinSerdes))
      return keyByPair(left.outerJoin(right, pair, windows, joinSerdes))
    }
    case 'lookup': {
      const [left, table] = [read('left'), readTable('right', query.historyMs)]
      const options = { ...eventSerdes, ...(query.hasGrace && { graceMs }) }
      return keyByPair(query.type === 'inner' ? left.join(table, pair, options) : left.leftJoin(table, pair, options))
    }
    case 'tableJoin': {
      const [left, right] = [readTable('left', query.historyMs), readTable('right', query.historyMs)]
      if (query.type === 'inner') return left.join(right, pair).toStream({ tombstones: 'keep' })
      if (query.type === 'left') return left.leftJoin(right, pair).toStream({ tombstones: 'keep' })
      return left.outerJoin(right, pair).toStream({ tombstones: 'keep' })
    }
    case 'tableAggregate':
      return readTable('left', query.historyMs)
        .groupBy((_, event) => [event.via, event], eventSerdes)
        .aggregate(noIds, addId, removeId, idSerdes)
        .toStream({ tombstones: 'keep' })
        .mapValues((_, ids) => formatIds(ids))
    default: {
      if (query.emit === 'punctuator') {
        const events = query.inputs === 'merge' ? read('left').merge(read('right')) : read('left')
        return computeWithPunctuators(builder, events, query, routes)
      }
      const table = aggregateWindows(query, graceMs, read)
      return (query.emit === 'suppress' ? table.suppress({ untilWindowCloses: true }) : table)
        .toStream({ tombstones: 'keep' })
        .map(({ key, window }, ids) => [`${key} ${window.start}-${window.end}`, formatIds(ids)])
    }
  }
}

function aggregateWindows(
  { kind, sizeMs, advanceMs, emit, inputs }: WindowQuery,
  graceMs: number,
  read: (side: Side) => Events
): KTable<Windowed<string>, number[]> {
  const sessions = new SessionWindows(sizeMs, { graceMs })
  const windows =
    kind === 'sliding' ? new SlidingWindows(sizeMs, { graceMs }) : new TimeWindows(sizeMs, { advanceMs, graceMs })
  const grouped = (inputs === 'merge' ? read('left').merge(read('right')) : read('left')).groupByKey(eventSerdes)

  if (inputs === 'cogroup') {
    const both = grouped.cogroup(addId).cogroup(read('right').groupByKey(eventSerdes), addId)
    if (kind === 'session') return both.windowedBy(sessions).aggregate(noIds, mergeIds, idSerdes)
    return both.windowedBy(windows).aggregate(noIds, idSerdes)
  }

  const strategy = emit === 'onWindowClose' ? emit : 'onWindowUpdate'
  if (kind === 'session')
    return grouped.windowedBy(sessions).emitStrategy(strategy).aggregate(noIds, addId, mergeIds, idSerdes)
  return grouped.windowedBy(windows).emitStrategy(strategy).aggregate(noIds, addId, idSerdes)
}
