// The reasons of the controller's own decisions, which Kafka's records have no field for. A note is a NoOpRecord with a
// tagged field: Apache Kafka skips the field, and no state depends on it.
import { ExtensionTag, type NoOpRecord } from '@odradek/protocol'
import { type MetadataRecord, metadataRecord } from '../records.ts'
import type { ClusterEvent } from './cluster-event.ts'

export function noteRecord({ level, type, message }: ClusterEvent): MetadataRecord {
  const data = Buffer.from(`${level} ${type} ${message}`)
  return metadataRecord('NoOpRecord', 0, { unknownTaggedFields: [{ tag: ExtensionTag.CONTROLLER_NOTE, data }] })
}

export function readNotes({ unknownTaggedFields = [] }: NoOpRecord): ClusterEvent[] {
  return unknownTaggedFields.flatMap(({ tag, data }) => {
    const parts = tag === ExtensionTag.CONTROLLER_NOTE ? /^(INFO|WARN) (\S+) (.*)$/s.exec(data.toString()) : null
    return parts === null ? [] : [{ type: parts[2], level: parts[1] === 'WARN' ? 'WARN' : 'INFO', message: parts[3] }]
  })
}
