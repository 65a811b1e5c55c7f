// `@odradek/client/world`: the `World` and other client internals, for packages that build on the client
// (`@odradek/streams`).
import type { World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import type { KafkaOptions } from '../kafka.ts'
import { guardLogger, toLogger } from '../logging.ts'
import { invalidConfig } from '../options.ts'

export type { NamesOf } from '../call-checks.ts'
export { guardLogger, toLogger } from '../logging.ts'
export { type ClientMetric, MetricsSnapshot } from '../metrics/client-metrics.ts'
export { Sensor } from '../metrics/sensor.ts'
export { type CallPart, measureRecord, PLAN_CALL, type RawRecord, singleBatchBytes } from '../producer/call-plan.ts'
export { toHeaders } from '../producer/prepared-record.ts'
export { createSeparation, isAfterRetry } from '../producer/separation.ts'
export { SHARING } from '../producer/sharing.ts'
export { jsonDetails, serializeValue } from '../serdes/json.ts'
export { builtInKind, contents, isFields, isPlainJson, isSameValue, parseBuffer } from '../serdes/json-values.ts'
export { readBack, UNREADABLE } from '../serdes/schema-reader.ts'

/** Returns the given `world`, or creates one with the real clock, timers, random source, disk and network. */
export function worldOf({ world, logger }: Pick<KafkaOptions, 'world' | 'logger'>): World {
  if (world !== undefined && logger !== undefined)
    throw invalidConfig('Give world or logger, not both: a world has a logger')
  return world ?? createNodeWorld({ logger: guardLogger(toLogger(logger)), onHalt: () => {} })
}
