// The reasons of the controller's own decisions, which Kafka's records have no field for. A note is a NoOpRecord with a
// tagged field: Apache Kafka skips the field, and no state depends on it.
import { ExtensionTag, type NoOpRecord } from '@odradek/protocol'
import { type MetadataRecord, metadataRecord } from '../records.ts'
import { type ClusterEvent, info } from './cluster-event.ts'

export function noteRecord({ level, type, message }: ClusterEvent): MetadataRecord {
  const data = Buffer.from(`${level} ${type} ${message}`)
  return metadataRecord('NoOpRecord', 0, { unknownTaggedFields: [{ tag: ExtensionTag.CONTROLLER_NOTE, data }] })
}

/** Marks the election of a partition as one that has lost no record. It is not an event of its own. */
export const LOSSLESS_RECOVERY = 'lossless-recovery'

/** Returns the names of the partitions, such as `orders-0`. */
export function listLosslessRecoveries(notes: readonly ClusterEvent[]): Set<string> {
  return new Set(notes.filter(({ type }) => type === LOSSLESS_RECOVERY).map(({ message }) => message))
}

/** Explains the fencing of a broker whose new process is already waiting to register. */
export const restartNote = (brokerId: number): ClusterEvent =>
  info('broker-restarted', `Broker ${brokerId} has restarted, and the session of its previous process has expired`)

/** Explains the fencing of a broker that needs no controlled shutdown, because it leads no partition. */
export const stopNote = (brokerId: number): ClusterEvent =>
  info('broker-stopping', `Broker ${brokerId} is shutting down`)

/** Whether the notes show that the broker is not fenced because of a failure. */
export function isFencingExpected(notes: readonly ClusterEvent[], brokerId: number): boolean {
  const messages = [restartNote(brokerId).message, stopNote(brokerId).message]
  return notes.some(({ message }) => messages.includes(message))
}

export function readNotes({ unknownTaggedFields = [] }: NoOpRecord): ClusterEvent[] {
  return unknownTaggedFields.flatMap(({ tag, data }) => {
    const parts = tag === ExtensionTag.CONTROLLER_NOTE ? /^(INFO|WARN) (\S+) (.*)$/s.exec(data.toString()) : null
    return parts === null ? [] : [{ type: parts[2], level: parts[1] === 'WARN' ? 'WARN' : 'INFO', message: parts[3] }]
  })
}
