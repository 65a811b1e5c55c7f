// Random topologies whose operators change keys and the types of values. Each operator gets the serdes of its input.
import { createPrng } from '@odradek/base'
import { json, number, type Serde, string } from 'odradek'
import { JoinWindows, type KStream, StreamsBuilder, TopologyTestDriver } from 'odradek/streams'

interface ValueType {
  readonly serde: Serde<unknown>
  readonly create: (digest: number) => unknown
}

interface Typed {
  readonly stream: KStream<string, unknown>
  readonly type: ValueType
}

const key = string()
const types = [
  { serde: string(), create: (digest: number) => `v${digest}` },
  { serde: json(), create: (digest: number) => `v${digest}` },
  { serde: json(), create: (digest: number) => ({ digest }) },
  { serde: number('int'), create: (digest: number) => digest },
  { serde: number('double'), create: (digest: number) => digest + 0.5 }
] as ValueType[]

function hash(...parts: unknown[]): number {
  return [...JSON.stringify(parts)].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 100_003, 7)
}

/** One key in five is null. */
function pickKey(_: string, value: unknown): string {
  return ['a', 'b', 'c', 'a', null][hash(value) % 5] as string
}

/** From this seed on, a topology begins by merging a grouped stream with another one. */
export const FIRST_MERGE_SEED = 300

export function buildRandomTopology(seed: number, topologyOptimization: string) {
  const random = createPrng(seed).fork('topology')
  const builder = new StreamsBuilder()
  const global = builder.globalTable('global', { key, value: string() })
  const table = builder.table('table', { key, value: string() })
  const inputType = random.pick(types)
  const open: Typed[] = [{ stream: builder.stream('in', { key, value: inputType.serde }), type: inputType }]
  const outputs: string[] = []
  const output = (stream: KStream<string, unknown>, { serde }: ValueType): void => {
    outputs.push(`out-${outputs.length}`)
    stream.to(`out-${outputs.length - 1}`, { key, value: serde })
  }

  if (seed >= FIRST_MERGE_SEED) {
    const serdes = { key, value: inputType.serde }
    const count = (stream: Typed['stream']) =>
      output(stream.groupByKey(serdes).count({ caching: false }).toStream() as Typed['stream'], types[3])
    const first = open[0].stream.selectKey(pickKey)
    const other = builder.stream('other', serdes)
    const second = random.below(4) > 0 ? other.selectKey(pickKey) : other
    const merged = random.below(4) > 0 ? first.merge(second) : second.merge(first)
    const uses = random.pick([[first, merged], [merged, first], [first, second, merged], [first]])
    for (const stream of uses) count(stream)
    open.push({ stream: merged, type: inputType })
  }

  for (let steps = 3 + random.below(7); steps > 0; steps--) {
    const { stream, type } = random.pick(open.slice(-2))
    const next = random.pick(types)
    const other = random.pick(open.filter((each) => each.type === type)).stream
    const serdes = { key, value: type.serde }
    const convert = (...parts: unknown[]) => next.create(hash(...parts))
    const same = (result: Typed['stream']) => open.push({ stream: result, type })
    const changed = (result: Typed['stream']) => open.push({ stream: result, type: next })
    const processor = () => {
      let context: { forward(record: never): void }
      return {
        init(given: typeof context) {
          context = given
        },
        process: (record: { value: unknown; withValue(value: unknown): unknown }) =>
          context.forward(record.withValue(convert(record.value)) as never)
      }
    }
    const rekey = () => same(stream.selectKey(pickKey))
    const lookUp = () => changed(stream[random.pick(['join', 'leftJoin']) as 'join'](global, () => 'a', convert))
    // Two branches may interleave differently, so the aggregations do not depend on the order.
    const count = () =>
      output(stream.groupByKey(serdes).count({ caching: false }).toStream() as Typed['stream'], types[3])
    const operators = [
      ...[rekey, rekey, rekey, lookUp, lookUp, lookUp, count, count],
      () => changed(stream.map((each, value) => [pickKey(each, value), convert(value)])),
      () => changed(stream.mapValues(convert)),
      () => changed(stream.flatMapValues((_, value) => [convert(value), convert(value, 2)])),
      () => changed(stream.processValues(processor as never)),
      () => changed(stream.join(table, convert, serdes)),
      () =>
        changed(
          stream.join(
            other.peek(() => {}),
            convert,
            new JoinWindows(0, { graceMs: 0 }),
            { ...serdes, otherValue: type.serde }
          )
        ),
      () => same(stream.filter((_, value) => hash(value) % 7 > 0)),
      () => same(stream.merge(other.peek(() => {}))),
      () => same(stream.toTable({ ...serdes, caching: false }).toStream()),
      () => same(stream.repartition(serdes)),
      () => output(stream, type)
    ]
    random.pick(operators)()
  }
  const last = open[open.length - 1]
  output(
    last.stream.join(table, (value) => value, { key, value: last.type.serde }),
    last.type
  )
  return { topology: builder.build({ topologyOptimization }), inputType, outputs }
}

/** The records of each input topic, tables first. They have one timestamp, so that no order makes a record late. */
export function listInputs(seed: number, { serde, create }: ValueType) {
  const streams = seed >= FIRST_MERGE_SEED ? ['in', 'other'] : ['in']
  const rows = (topic: string) => [...'abc'].map((each) => ({ key: each, value: topic as unknown, timestamp: 0 }))
  const records = Array.from({ length: 8 }, (_, at) => ({ key: 'abc'[at % 3], value: create(at + 1), timestamp: 10 }))
  return [
    ...['global', 'table'].map((name) => ({ name, key, value: types[0].serde, records: rows(name) })),
    ...streams.map((name) => ({ name, key, value: serde, records }))
  ]
}

/** The sorted records of each output topic. */
export function runRandomTopology(seed: number, topologyOptimization: string): string[][] {
  const { topology, inputType, outputs } = buildRandomTopology(seed, topologyOptimization)
  const driver = new TopologyTestDriver(topology)
  for (const { name, records, ...serdes } of listInputs(seed, inputType)) {
    const input = driver.createInputTopic(name, serdes)
    for (const record of records) input.pipeInput(record.key, record.value, record.timestamp)
  }

  const value = { serialize: String, deserialize: (bytes: Buffer) => bytes.toString('hex') }
  return outputs.map((topic) =>
    driver
      .createOutputTopic(topic, { key, value })
      .readKeyValuesToList()
      .map((each) => JSON.stringify(each))
      .sort()
  )
}
