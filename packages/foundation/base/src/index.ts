export * from './addresses.ts'
export * from './assert.ts'
export * from './budgets.ts'
export { BufferPool, UNUSED_MEMORY_MS } from './buffer-pool.ts'
export {
  type CommandArguments,
  type CommandHelp,
  type CommandHost,
  type CommandSpec,
  type OptionSpec,
  usageError
} from './command.ts'
export * from './crc32c.ts'
export { DAY_MINUTES, DaySeries, MINUTE_MS, type MinuteMetrics } from './day-series.ts'
export * from './declaring.ts'
export * from './deletion-rule.ts'
export { closest, editDistance } from './edit-distance.ts'
export * from './errors.ts'
export {
  isExactNumber,
  isJsonObject,
  type JsonObject,
  numberDigits,
  parseExactJson,
  parseExactly,
  rawJson
} from './exact-json.ts'
export { FieldReader, FieldWriter } from './fields.ts'
export * from './flow/fair-share.ts'
export * from './flow/linked-list.ts'
export * from './flow/lru.ts'
export * from './flow/queue.ts'
export * from './flow/semaphore.ts'
export * from './flow/serial-queue.ts'
export { Shares } from './flow/shares.ts'
export * from './hashing.ts'
export { Heap } from './heap.ts'
export * from './input/file-text.ts'
export { JsonSplitter } from './input/json-splitter.ts'
export * from './input/lenient-json.ts'
export { findLongIntegers, parseWithBigints } from './input/long-integers.ts'
export * from './input/time-input.ts'
export { readTopicDurationMs } from './input/topic-duration.ts'
export * from './input/typed-time.ts'
export * from './int64.ts'
export * from './internal-topics.ts'
export { isIterable, listItems, ownEntries, pushed, toPlainObject } from './lists.ts'
export * from './lossless-json.ts'
export * from './ordering.ts'
export * from './prng.ts'
export { shorten } from './shorten.ts'
export { SnapshotRegistry } from './timeline/snapshot-registry.ts'
export { TimelineCell } from './timeline/timeline-cell.ts'
export { TimelineMap } from './timeline/timeline-map.ts'
export { TimelineSet } from './timeline/timeline-set.ts'
export * from './topic-partition.ts'
export * from './uuid.ts'
export * from './varint.ts'
export { KAFKA_VERSION, VERSION } from './version.ts'
export { counted, samplePartitions, shellWord, withoutLogin } from './wording.ts'
