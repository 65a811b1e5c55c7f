// The formatters of the topics in which coordinators keep their state (__consumer_offsets, __transaction_state): one
// JSON object for each record, without an end of line, like Kafka's formatters. Records of other types are skipped.
import { exactCodec, messageToJson } from '@odradek/protocol'
import { exactNumbers } from '../tool/json-lines.ts'
import { ToolError } from '../tool/tool.ts'
import type { Formatter } from './printable-record.ts'

const recordsByTopic = {
  OffsetsMessageFormatter: ['LegacyOffsetCommit', 'OffsetCommit'],
  GroupMetadataMessageFormatter: ['GroupMetadata'],
  TransactionLogMessageFormatter: ['TransactionLog'],
  ShareGroupMessageFormatter: [
    'ShareGroupMemberMetadata',
    'ShareGroupMetadata',
    'ShareGroupTargetAssignmentMetadata',
    'ShareGroupTargetAssignmentMember',
    'ShareGroupCurrentMemberAssignment',
    'ShareGroupStatePartitionMetadata'
  ]
} as const satisfies Record<string, readonly string[]>

/** All keys have only version 0. */
const KEY_VERSION = 0
const TYPE_BYTES = 2
/** By their numbers in the log. */
const TRANSACTION_STATUSES = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
  'Dead',
  'PrepareEpochFence'
]

export function coordinatorFormatter(name: keyof typeof recordsByTopic): Formatter {
  const kinds = new Map(
    recordsByTopic[name].map((record) => {
      const key = exactCodec(`${record}Key`)
      return [key.apiKey, { key, value: exactCodec(`${record}Value`) }]
    })
  )
  return ({ rawKey, rawValue, offset }, output) => {
    if (rawKey === null) return
    try {
      if (rawKey.length < TYPE_BYTES) throw new ToolError("Could not read version from key's buffer.")
      const type = rawKey.readInt16BE()
      const kind = kinds.get(type)
      if (kind === undefined) return
      const key = messageToJson(kind.key.name, kind.key.decodeAt(rawKey, TYPE_BYTES, KEY_VERSION).value, KEY_VERSION)
      const value = rawValue === null ? null : versioned(kind.value, rawValue, type)
      output.text(JSON.stringify({ key: { type, data: key }, value }, exactNumbers))
    } catch (error) {
      throw new ToolError(
        `Could not read record at offset ${offset} due to: ${(error as Error).message}`,
        'java.lang.RuntimeException'
      )
    }
  }
}

function versioned(codec: ReturnType<typeof exactCodec>, bytes: Buffer, type: number): object {
  if (bytes.length < TYPE_BYTES) throw new ToolError("Could not read version from value's buffer.")
  const version = bytes.readInt16BE()
  if (version < codec.minVersion || version > codec.maxVersion)
    throw new ToolError(`Found an unknown record version ${version} for ${type} type`)
  const data = messageToJson(codec.name, codec.decodeAt(bytes, TYPE_BYTES, version).value, version)
  if (codec.name !== 'TransactionLogValue') return { version, data }
  const fields = data as { transactionStatus: number }
  const status = TRANSACTION_STATUSES[fields.transactionStatus] ?? String(fields.transactionStatus)
  return { version, data: { ...fields, transactionStatus: status } }
}
