// A program with every kind of store. released-state.json.gz has its state and its results from release 8ee7d4b, so it
// must not change.
import type { string } from '@odradek/client'
import type * as Streams from '../../src/index.ts'

export function releasedProgram(streams: typeof Streams, serde: ReturnType<typeof string>): Streams.Topology {
  const { StreamsBuilder, TimeWindows, SlidingWindows, SessionWindows, JoinWindows } = streams
  const text = { key: serde, value: serde }
  const add = (a: string | null, b: string | null): string => `${a}+${b}`
  const builder = new StreamsBuilder()
  const all = builder.stream('in', text)
  const [left, right] = ['l', 'r'].map((side) => all.filter((_, value) => value.startsWith(side)))
  const grouped = all.groupByKey()
  const minutes = () => grouped.windowedBy(new TimeWindows(60_000, { graceMs: 5000 }))
  const windowed = {
    final: minutes().emitStrategy('onWindowClose').reduce(add),
    suppressed: minutes().reduce(add).suppress({ untilWindowCloses: true }),
    sliding: grouped.windowedBy(new SlidingWindows(20_000, { graceMs: 0 })).reduce(add),
    sessions: grouped
      .windowedBy(new SessionWindows(30_000, { graceMs: 0 }))
      .emitStrategy('onWindowClose')
      .reduce(add)
  }
  for (const [name, table] of Object.entries(windowed))
    table.toStream(({ key, window }) => `${name} ${key} ${window.start}`).to('out', text)
  const versions = right.toTable({ ...text, store: 'versions', historyMs: 50_000 })
  const plain = {
    reduced: grouped.reduce(add).toStream(),
    delayed: left.leftJoin(versions, add, { ...text, graceMs: 30_000 }),
    outer: left.outerJoin(right, add, new JoinWindows(12_000, { graceMs: 0 }), { ...text, otherValue: serde })
  }
  for (const [name, stream] of Object.entries(plain)) stream.selectKey((key) => `${name} ${key}`).to('out', text)
  return builder.build()
}
