// Random topologies of strings, whose functions are synchronous or async as the caller decides.
import { createPrng } from '@odradek/base'
import { string } from '@odradek/client'
import type { KStream } from '../src/dsl/k-stream.ts'
import type { KTable } from '../src/dsl/k-table.ts'
import { StreamsBuilder } from '../src/dsl/streams-builder.ts'
import { JoinWindows, SessionWindows, SlidingWindows, TimeWindows, type Windowed } from '../src/dsl/windows.ts'
import { StreamRecord } from '../src/processor/record.ts'
import type { Processor, ProcessorContext } from '../src/processor/types.ts'
import { keyValueStore } from '../src/state/create-store.ts'
import type { KeyValueStore } from '../src/state/key-value-store.ts'
import type { Topology } from '../src/topology/topology.ts'

/** Runs `compute` at once or later. `id` names the function, and `input` is all that it has got. */
export type Caller = <T>(id: string, key: string, input: string, compute: () => T) => T | PromiseLike<T>

type Stream = KStream<string, string>
type Prng = ReturnType<typeof createPrng>

export const text = { key: string(), value: string() }
export const SOURCES = ['left', 'right', 'table']

export function hash(value: string): number {
  let sum = 7
  for (let at = 0; at < value.length; at++) sum = (Math.imul(sum, 31) + value.charCodeAt(at)) >>> 0
  return sum % 100_003
}

/** Depends on all its parts and their order. */
const mix = (...parts: unknown[]): string => String(hash(parts.join('|')))

interface Parts {
  readonly id: string
  readonly random: Prng
  readonly builder: StreamsBuilder
  readonly other: Stream
  readonly table: KTable<string, string>
  readonly isVersioned: boolean
  readonly call: Caller
  /** A function of a stream that goes through `call`. */
  readonly through: <T>(
    compute: (key: string, value: string) => T
  ) => (key: string, value: string) => T | PromiseLike<T>
}

type Operator = (stream: Stream, parts: Parts) => Stream

const stateless: readonly Operator[] = [
  (stream, { through }) => stream.mapValues(through(mix)),
  (stream, { through }) => stream.filter(through((key, value) => hash(key + value) % 5 > 0)),
  (stream, { through }) => stream.peek(through(() => {})),
  (stream, { through }) =>
    stream.flatMapValues(through((_, value) => [`${value}a`, `${value}b`].slice(hash(`${value}`) % 3))),
  (stream, { other }) => stream.merge(other),
  (stream, { id, through }) => {
    const branches = stream
      .split({ name: id })
      .branch((_, value) => hash(`${value}`) % 2 === 0, { name: '-even' })
      .defaultBranch({ name: '-odd' })
    const [even, odd] = branches.values()
    return even.mapValues(through(mix)).merge(odd)
  }
]

const stateful: readonly Operator[] = [
  (stream, { through }) => stream.selectKey(through((_, value) => `k${hash(`${value}`) % 4}`)),
  (stream, { through }) =>
    stream.flatMap(through((key, value) => [key, 'k0', 'k1'].map((each) => [each, value] as const))),
  (stream, parts) => changes(stream.groupByKey(text).reduce(mix, storeOptions(parts))),
  (stream, parts) => changes(stream.toTable(storeOptions(parts))),
  (stream, parts) => changes(stream.toTable(storeOptions(parts)).suppress({ untilTimeLimitMs: 20_000 })),
  (stream, parts) =>
    changes(
      stream.toTable(storeOptions(parts)).suppress({ untilTimeLimitMs: 60_000, maxRecords: 2, whenFull: 'emit' })
    ),
  (stream) => stream.join(stream, mix, new JoinWindows(20_000, { graceMs: 0 }), { ...text, otherValue: text.value }),
  (stream, parts) => changes(stream.toTable(storeOptions(parts)).outerJoin(parts.table, mix, text)),
  (stream, parts) =>
    changes(stream.toTable(storeOptions(parts)).leftJoin(parts.table, (_, value) => `k${hash(value) % 3}`, mix, text)),
  windowed,
  windowed,
  (stream, { table, isVersioned }) => stream.leftJoin(table, mix, { ...text, ...(isVersioned && { graceMs: 15_000 }) }),
  (stream, { other, random }) =>
    stream[random.pick(['join', 'leftJoin', 'outerJoin'] as const) as 'outerJoin'](
      other,
      mix,
      new JoinWindows(6000, { graceMs: 0 }),
      {
        ...text,
        otherValue: text.value
      }
    ),
  processed,
  processed
]

function storeOptions({ id, random }: Parts) {
  return { ...text, store: id, caching: random.below(2) === 0 }
}

function changes(table: KTable<string, string>): Stream {
  return table.toStream() as Stream
}

function windowed(stream: Stream, parts: Parts): Stream {
  const { random } = parts
  const grace = { graceMs: random.pick([0, 8000]) }
  const grouped = stream.groupByKey(text)
  const windows = random.pick([
    () => grouped.windowedBy(new TimeWindows(20_000, { ...grace, advanceMs: 10_000 })),
    () => grouped.windowedBy(new SlidingWindows(9000, grace)),
    () => grouped.windowedBy(new SessionWindows(9000, grace))
  ])()
  const emits = random.pick(['onWindowUpdate', 'onWindowClose', 'suppressed'] as const)
  if (emits === 'onWindowClose') windows.emitStrategy(emits)
  const table: KTable<Windowed<string>, string> = windows.reduce(mix, storeOptions(parts))
  return (emits === 'suppressed' ? table.suppress({ untilWindowCloses: true }) : table)
    .toStream()
    .map(({ key, window }, value) => [key, mix(window.start, window.end, value)])
}

/**
 * A processor that uses its store and its context before and after its call, with punctuators from its start or from a
 * later record.
 */
function processed(stream: Stream, { id, random, builder, call }: Parts): Stream {
  const schedulesAt = random.pick([-1, 0, 3])
  builder.addStateStore(keyValueStore(id, { ...text, caching: random.below(2) === 0 }))
  const supplier = (): Processor<string, string, string, string> => {
    let context: ProcessorContext<string, string>
    let store: KeyValueStore<string, string>
    let count = 0
    const punctuate = (time: number) =>
      call(id, 'all', `at ${time}`, () => {
        for (const [key, value] of store.all()) context.forward(new StreamRecord(key, mix(value, time), time))
      })
    return {
      init(given) {
        context = given
        store = given.getStateStore(id)
        if (schedulesAt === 0) context.schedule(25_000, 'STREAM_TIME', punctuate)
        if (schedulesAt === 0) context.schedule(40_000, 'WALL_CLOCK_TIME', punctuate)
      },
      process(record) {
        if (++count === schedulesAt) context.schedule(15_000, 'STREAM_TIME', punctuate)
        const before = store.get(record.key)
        return call(id, 'all', mix(record.key, record.value, before), () => {
          const value = mix(before, record.value, context.currentStreamTimeMs(), context.recordMetadata()?.offset)
          store.put(record.key, value)
          context.forward(record.withValue(value))
        })
      }
    }
  }
  return stream.processValues(supplier, id)
}

/** Each stream ends in a topic. `isPerKey`: the topology keeps no order between keys. */
export function randomTopology(seed: number, call: Caller): { topology: Topology; isPerKey: boolean } {
  const random = createPrng(seed).fork('topology')
  const builder = new StreamsBuilder()
  const isPerKey = random.below(6) === 0
  const isVersioned = random.below(2) === 0
  const streams: Stream[] = [builder.stream('left', text), builder.stream('right', text)]
  const table = isPerKey
    ? (undefined as never)
    : builder.table('table', { ...text, store: 'table', ...(isVersioned && { historyMs: 30_000 }) })
  streams.push(isPerKey ? builder.stream('table', text) : changes(table))
  for (let at = 0, count = 2 + random.below(6); at < count; at++) {
    const id = `n${at}`
    const through: Parts['through'] = (compute) => (key, value) => call(id, key, value, () => compute(key, value))
    const operator = random.pick(isPerKey || random.below(2) === 0 ? stateless : stateful)
    const [input, other] = [random.pick(streams.slice(-3)), random.pick(streams)]
    const parts = { id, random, builder, table, isVersioned, call, through }
    streams.push(operator(input, { ...parts, other: other === input ? other.peek(() => {}) : other }))
  }
  for (const [at, stream] of streams.entries())
    if (at === streams.length - 1 || random.below(3) === 0) stream.to(`out-${at % 2}`, text)
  return {
    topology: builder.build({ topologyOptimization: seed % 2 === 0 ? 'single.store.self.join' : 'none' }),
    isPerKey
  }
}
