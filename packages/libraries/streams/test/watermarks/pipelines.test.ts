import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { KStream } from '../../src/dsl/k-stream.ts'
import { StreamsBuilder } from '../../src/dsl/streams-builder.ts'
import { JoinWindows, SessionWindows, TimeWindows } from '../../src/dsl/windows.ts'
import { findDelayingSubtopologies } from '../../src/watermarks/pipelines.ts'

type Query = (stream: KStream<Buffer, Buffer>, builder: StreamsBuilder) => unknown

const windowed = (stream: KStream<Buffer, Buffer>) =>
  stream.groupByKey().windowedBy(new TimeWindows(1000, { graceMs: 0 }))
const versioned = (builder: StreamsBuilder) => builder.table('other', { historyMs: 1000 })
const first = (left: Buffer): Buffer => left

const delaying: Record<string, Query> = {
  'final windows': (stream) => windowed(stream).emitStrategy('onWindowClose').count(),
  'final sessions': (stream) =>
    stream
      .groupByKey()
      .windowedBy(new SessionWindows(1000, { graceMs: 0 }))
      .emitStrategy('onWindowClose')
      .count(),
  'suppressed windows': (stream) => windowed(stream).count().suppress({ untilWindowCloses: true }),
  'left stream joins': (stream, builder) =>
    stream.leftJoin(builder.stream('other'), first, new JoinWindows(1000, { graceMs: 0 })),
  'table joins with a grace': (stream, builder) => stream.join(versioned(builder), first, { graceMs: 0 })
}
const immediate: Record<string, Query> = {
  'window updates': (stream) => windowed(stream).count(),
  'inner stream joins': (stream, builder) =>
    stream.join(builder.stream('other'), first, new JoinWindows(1000, { graceMs: 0 })),
  'table joins without a grace': (stream, builder) => stream.join(versioned(builder), first)
}

for (const [name, query] of Object.entries({ ...delaying, ...immediate }))
  test(`${name} ${name in delaying ? 'wait' : 'do not wait'} for the watermark`, () => {
    const builder = new StreamsBuilder()
    query(builder.stream('in').repartition(), builder)
    assert.deepEqual([...findDelayingSubtopologies(builder.build().builder)], name in delaying ? [1] : [])
  })
