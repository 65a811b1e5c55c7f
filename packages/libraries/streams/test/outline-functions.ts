// The functions of the programs in the goldens, by the names in the goldens.
import { LONG_MAX } from '@odradek/base'
import type { Windowed } from '../src/dsl/windows.ts'
import { StreamRecord } from '../src/processor/record.ts'
import type { ProcessorContext } from '../src/processor/types.ts'
import type { KeyValueStore } from '../src/state/key-value-store.ts'

type Text = string | null

const firstOf = (value: Text): string => (value === null || value === '' ? 'none' : value[0])

function words(value: Text): string[] {
  const parts = value === null ? [] : value.split(' ')
  while (parts.length > 1 && parts.at(-1) === '') parts.pop()
  return parts
}

export const functions: Readonly<Record<string, (...args: never[]) => unknown>> = {
  valueLongerThan3: (_: Text, value: Text) => value !== null && value.length > 3,
  valueStartsWithA: (_: Text, value: Text) => value?.startsWith('a') ?? false,
  valueStartsWithB: (_: Text, value: Text) => value?.startsWith('b') ?? false,
  keyNotNull: (key: Text) => key !== null,
  always: () => true,
  longGt1: (_: Text, value: number | null) => value !== null && value > 1,
  keyIsA: (key: Text) => key === 'a',
  swap: (key: Text, value: Text) => [value, key],
  firstCharKey: (_: Text, value: Text) => [firstOf(value), value],
  upperBoth: (key: Text, value: Text) => [key?.toUpperCase() ?? null, value?.toUpperCase() ?? null],
  words: (key: Text, value: Text) => words(value).map((word) => [word, key]),
  twice: (key: Text, value: Text) => [
    [key, value],
    [key, value === null ? null : `${value}'`]
  ],
  valueAsKey: (_: Text, value: Text) => value,
  firstChar: (_: Text, value: Text) => firstOf(value),
  key: (key: Text) => key,
  keyPlusX: (key: Text) => `${key}x`,
  windowedKeyToString: ({ key, window }: Windowed<string>) =>
    `${key}@${window.start}/${window.end === LONG_MAX ? 2n ** 63n - 1n : window.end}`,
  upper: (_: Text, value: Text) => value?.toUpperCase() ?? null,
  exclaim: (_: Text, value: Text) => (value === null ? null : `${value}!`),
  splitSpace: (_: Text, value: Text) => words(value),
  keyEqualsValue: (key: Text, value: Text) => (value === null ? null : `${key}=${value}`),
  groupByFirstChar: (_: Text, value: Text) => [firstOf(value), value],
  groupByValue: (key: Text, value: Text) => [value, key],
  concat: (left: unknown, right: unknown) => `${left}|${right}`,
  empty: () => '',
  zero: () => 0,
  append: (_: Text, value: Text, aggregate: string) => `${aggregate}+${value}`,
  remove: (_: Text, value: Text, aggregate: string) => `${aggregate}-${value}`,
  sumLength: (_: Text, value: string, sum: number) => sum + value.length,
  subLength: (_: Text, value: string, sum: number) => sum - value.length,
  join: (a: string, b: string) => `${a},${b}`,
  strike: (a: string, b: string) => `${a}~${b}`,
  longest: (a: string, b: string) => (b.length > a.length ? b : a),
  mergeSessions: (_: Text, a: string, b: string) => `${a}&${b}`,
  beforeColon: (_: Text, value: Text) => (value?.includes(':') ? value.slice(0, value.indexOf(':')) : null)
}

type Context = ProcessorContext<unknown, unknown>
type Process = (record: StreamRecord<string | null, string | null>, context: Context) => void

const simple = (process: Process) => () => {
  let context: Context
  return {
    init(given: Context) {
      context = given
    },
    process: (record: StreamRecord<string | null, string | null>) => process(record, context)
  }
}

export const processors: Readonly<Record<string, () => unknown>> = {
  duplicate: simple((record, context) => {
    context.forward(record)
    context.forward(record.withValue(`${record.value}#2`))
  }),
  countInStore: simple((record, context) => {
    const store = context.getStateStore<KeyValueStore<string, number>>('counter')
    if (record.key === null) return
    const count = (store.get(record.key) ?? 0) + 1
    store.put(record.key, count)
    context.forward(record.withValue(`${record.value}#${count}`))
  }),
  headers: simple((record, context) => {
    context.forward(
      record.withHeaders([...record.headers, { key: 'seen', value: Buffer.from(String(record.timestamp)) }])
    )
  }),
  suffix: simple((record, context) => context.forward(record.withValue(`${record.value}$`))),
  rememberLast: simple((record, context) => {
    const store = context.getStateStore<KeyValueStore<string, string>>('last')
    if (record.key === null) return
    const last = store.get(record.key) ?? null
    store.put(record.key, record.value)
    context.forward(record.withValue(`${last}>${record.value}`))
  }),
  punctuate: () => {
    let count = 0
    return {
      init(context: Context) {
        const tell = (key: string, value: string, timestamp: number): void =>
          context.forward(new StreamRecord(key, value, timestamp))
        context.schedule(1000, 'STREAM_TIME', (time) => tell('stream-time', String(time), time))
        context.schedule(500, 'WALL_CLOCK_TIME', (time) => tell('wall-clock', String(count), time))
      },
      process() {
        count++
      }
    }
  }
}
