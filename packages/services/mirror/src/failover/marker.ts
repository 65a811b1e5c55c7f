// The failover marker: one record in the flow's offsets topic in the target cluster. Every worker can already read that
// topic, MirrorMaker does not replicate it, and Java's and earlier workers treat the record as an unused source offset.
// The key alone means that the flow is taken over, so a marker of a later version stops this release too.

import { tryParseJson } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'
import type { ClusterPair } from '../pair.ts'

export const MARKER_PARTITION = 0
const VERSION = 1

type Aliases = Pick<ClusterPair, 'source' | 'target'>

export interface Takeover {
  /** In ISO 8601. */
  readonly time: string
}

export const markerKey = ({ source, target }: Aliases): string =>
  JSON.stringify(['odradek-failover', { source, target }])

export function formatMarker(flow: Aliases, { time }: Takeover) {
  return { partition: MARKER_PARTITION, key: markerKey(flow), value: JSON.stringify({ version: VERSION, time }) }
}

export function toTakeover(value: unknown): Takeover {
  const hasTime = typeof value === 'object' && value !== null && 'time' in value
  return { time: hasTime ? String(value.time) : 'an unknown time' }
}

export async function findMarker(flow: Aliases, records: AsyncIterable<ConsumerRecord>): Promise<Takeover | undefined> {
  const key = markerKey(flow)
  let found: Takeover | undefined
  for await (const { rawKey, rawValue } of records) {
    if (String(rawKey) === key) found = rawValue === null ? undefined : toTakeover(tryParseJson(String(rawValue)))
  }
  return found
}

export const describeTakeover = ({ time }: Takeover): [message: string, fix: string] => [
  `The target cluster took over in a failover at ${time}, so this flow is stopped to protect its newer records.`,
  'Run odradek mirror uncopied, and follow "Fail back" in the MirrorMaker guide.'
]
