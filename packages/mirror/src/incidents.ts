// The last gap and the last rejected record of each partition. They are stored as source offsets, under the position's
// key plus an `incident` field, so that `odradek mirror status` can read them. Java's MirrorMaker never looks up such
// keys.

import type { ConnectObject, SourceRecord } from '@odradek/connect'

export type Incident =
  /** The offsets from `from` to `offset` were deleted. `atMs` is the time at which the gap was detected. */
  | { readonly kind: 'gap'; readonly from: number; readonly offset: number; readonly atMs: number }
  | { readonly kind: 'refusal'; readonly offset: number; readonly reason: string; readonly topicId: string | null }

/** A changelog was deleted and recreated with this id, so its copy starts with old state. Earlier releases ignore it. */
export type Recreation = { readonly kind: 'recreation'; readonly offset: 0; readonly topicId: string | null }

export function incidentRecord(partition: ConnectObject, incident: Incident | Recreation): SourceRecord {
  return { partition: { ...partition, incident: incident.kind }, offset: incident, value: null, isOffsetOnly: true }
}

export function describeIncident(name: string, incident: Incident): string {
  return incident.kind === 'gap'
    ? `the offsets ${incident.from} to ${incident.offset} of ${name} were deleted before they were copied`
    : `${name} waits at offset ${incident.offset}, because the target refuses a record: ${incident.reason}`
}
