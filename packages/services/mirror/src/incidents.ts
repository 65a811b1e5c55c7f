// The last gap and the last rejected record of each partition. They are stored as source offsets, under the position's
// key plus an `incident` field, so that `odradek mirror status` can read them. Java's MirrorMaker never looks up such
// keys.

import type { ConnectObject, SourceRecord } from '@odradek/connect'

export type Incident =
  /** The offsets from `from` to `offset` were deleted, or only compacted. `atMs` is the time of the detection. */
  | {
      readonly kind: 'gap'
      readonly from: number
      readonly offset: number
      readonly atMs: number
      readonly isCompacted?: true
    }
  | { readonly kind: 'refusal'; readonly offset: number; readonly reason: string; readonly topicId: string | null }

/** A changelog was deleted and recreated with this id, so its copy starts with old state. Earlier releases ignore it. */
export type Recreation = { readonly kind: 'recreation'; readonly offset: 0; readonly topicId: string | null }

/** Earlier releases ignore these too. `offset` is there because every offset of the connector needs one. */
export type Note =
  /** The copied ACLs of a topic, as a JSON list of their keys. */
  | { readonly kind: 'acls'; readonly offset: 0; readonly keys: string }
  /** The time at which the copy of a compacted partition was last up to date. */
  | { readonly kind: 'freshness'; readonly offset: 0; readonly safeMs: number }

export function incidentRecord(partition: ConnectObject, incident: Incident | Recreation | Note): SourceRecord {
  return { partition: { ...partition, incident: incident.kind }, offset: incident, value: null, isOffsetOnly: true }
}

export function describeIncident(name: string, incident: Incident): string {
  if (incident.kind === 'gap' && incident.isCompacted)
    return `compaction may have removed tombstones between the offsets ${incident.from} and ${incident.offset} of ${name} before they were copied, so the copy may keep deleted keys`
  return incident.kind === 'gap'
    ? `the offsets ${incident.from} to ${incident.offset} of ${name} were deleted before they were copied`
    : `${name} waits at offset ${incident.offset}, because the target refuses a record: ${incident.reason}`
}
