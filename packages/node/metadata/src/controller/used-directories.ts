// The log directories that a registering broker has used before. The controller knows only the directories from the
// last registration, and would mistake a returning directory for the replacement of a missing one. Apache Kafka
// controllers ignore the tagged field.
import { readUuid, type Uuid, writeUuid } from '@odradek/base'
import { type BrokerRegistrationRequest, ExtensionTag, type UnknownTaggedField } from '@odradek/protocol'

const UUID_BYTES = 16

export function encodeUsedDirectories(ids: readonly Uuid[]): UnknownTaggedField[] | undefined {
  if (ids.length === 0) return undefined
  const data = Buffer.alloc(ids.length * UUID_BYTES)
  for (const [index, id] of ids.entries()) writeUuid(data, index * UUID_BYTES, id)
  return [{ tag: ExtensionTag.USED_DIRECTORIES, data }]
}

export function decodeUsedDirectories({ unknownTaggedFields }: BrokerRegistrationRequest): Uuid[] {
  const data = unknownTaggedFields?.find(({ tag }) => tag === ExtensionTag.USED_DIRECTORIES)?.data
  if (data === undefined || data.length % UUID_BYTES !== 0) return []
  return Array.from({ length: data.length / UUID_BYTES }, (_, index) => readUuid(data, index * UUID_BYTES))
}
