// Estimates the memory used by the state of each record. OffsetStore accounts for committed offsets itself.
import type { GroupState } from './group-state.ts'
import type { GroupRecord } from './records.ts'

const RECORD_BYTES = 200
const OBJECT_BYTES = 64
/** A number in a record is usually a partition, which has an entry in several maps. */
const PARTITION_BYTES = 64
/** A partition of a share group also has its state in the share coordinator, under the group's id. */
const SHARE_PARTITION_BYTES = 256

/** Called after the replay of the record. */
export function countRecord({ groups, offsets, memory }: GroupState, record: GroupRecord): void {
  const groupId = record.kind === 'offsetCommit' ? record.key.group : record.groupId
  // The offsets of a group stay when it changes its type.
  const isGone =
    record.value === null &&
    !groups.has(groupId) &&
    offsets.ofGroup(groupId) === undefined &&
    !offsets.hasOpenTransactions(groupId)
  if (isGone) memory.remove(groupId)
  else if (record.kind === 'groupMetadata') memory.setPart(groupId, '', valueBytes(record.value, 0))
  else if (record.kind !== 'offsetCommit') {
    const numberBytes = record.kind === 'shareGroup' ? SHARE_PARTITION_BYTES + groupId.length : PARTITION_BYTES
    const keyBytes = RECORD_BYTES + groupId.length + 2 * record.of.length
    const bytes = record.value === null ? 0 : keyBytes + valueBytes(record.value, numberBytes)
    memory.setPart(groupId, `${record.part} ${record.of}`, bytes)
  }
}

function valueBytes(value: unknown, numberBytes: number): number {
  if (typeof value === 'number') return numberBytes
  if (typeof value === 'string' || value instanceof Uint8Array) return OBJECT_BYTES + value.length
  if (typeof value !== 'object' || value === null) return 0
  if (Array.isArray(value) && typeof value[0] === 'number') return OBJECT_BYTES + value.length * numberBytes
  let sum = OBJECT_BYTES
  for (const each of Array.isArray(value) ? value : Object.values(value)) sum += valueBytes(each, numberBytes)
  return sum
}
