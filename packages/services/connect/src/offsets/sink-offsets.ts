// The offsets of a sink are those of its consumer group.

import { topicPartitionKey } from '@odradek/base'
import type { Admin, OffsetAndMetadata, TopicPartition } from '@odradek/client'
import { RestError } from '../plugins.ts'
import type { Settings } from '../settings.ts'
import { createAdmin, createAdminLike, type TaskHost } from '../worker/task.ts'
import { parseGap, toFormatsMetadata } from './committed-formats.ts'
import type { ConnectorOffset } from './offset-store.ts'

type Host = Pick<TaskHost, 'world' | 'kafka' | 'worker'>

const sinkGroupId = ({ worker }: Host, settings: Settings): string =>
  settings['consumer.override.group.id'] ?? worker['consumer.group.id'] ?? `connect-${settings.name}`

/** `Number` alone would convert null and an empty string to 0, and the sink would reprocess its whole topic. */
const isWholeNumber = (value: unknown): boolean =>
  !Array.isArray(value) && /^\+?\d+$/.test(String(value)) && Number.isSafeInteger(Number(value))

export async function listSinkOffsets(host: Host, settings: Settings): Promise<ConnectorOffset[]> {
  const committed = await listAndClose(createAdmin(host, settings), sinkGroupId(host, settings))
  return committed.map(({ topic, partition, offset }) => ({
    partition: { kafka_partition: partition, kafka_topic: topic },
    offset: { kafka_offset: offset }
  }))
}

/** Needs only the credentials and permissions of the sink's consumer. */
export async function listSinkCommits(host: Host, settings: Settings): Promise<OffsetAndMetadata[]> {
  return await listAndClose(createAdminLike(host, settings, 'consumer'), sinkGroupId(host, settings))
}

async function listAndClose(admin: Admin, group: string): Promise<(TopicPartition & OffsetAndMetadata)[]> {
  try {
    const found = await admin.listConsumerGroupOffsets([group])
    return [...(found.get(group)?.offsets.values() ?? [])].filter((position) => position !== null)
  } finally {
    await admin.close()
  }
}

export async function alterSinkOffsets(
  host: Host,
  settings: Settings,
  changes: readonly ConnectorOffset[]
): Promise<void> {
  const group = sinkGroupId(host, settings)
  const positions = changes.map(({ partition, offset }) => {
    const { kafka_topic: topic, kafka_partition: number } = partition
    const to = offset?.kafka_offset
    if (typeof topic !== 'string' || !isWholeNumber(number))
      throw new RestError(
        400,
        "The partition for a sink connector offset must contain the keys 'kafka_topic' and 'kafka_partition'"
      )
    if (offset !== null && !isWholeNumber(to))
      throw new RestError(
        400,
        "The offset for a sink connector should either be null or contain the key 'kafka_offset' with a number that is not negative"
      )
    return { topic, partition: Number(number), offset: offset === null ? undefined : Number(to) }
  })

  await using admin = createAdmin(host, settings)
  const setsOffsets = positions.some(({ offset }) => offset !== undefined)
  const committed = setsOffsets ? (await admin.listConsumerGroupOffsets([group])).get(group)?.offsets : undefined
  const set = positions.flatMap(({ topic, partition, offset }) => {
    if (offset === undefined) return []

    // Only a later offset skips records.
    const before = committed?.get(topicPartitionKey({ topic, partition }))
    const gapMs = before && offset <= before.offset ? (parseGap(before.metadata) ?? 0) : host.world.clock.now()
    return [{ topic, partition, offset, metadata: toFormatsMetadata({ gapMs }) }]
  })
  const dropped = positions.filter(({ offset }) => offset === undefined)
  if (set.length > 0) await admin.alterConsumerGroupOffsets(group, set)
  if (dropped.length > 0) await admin.deleteConsumerGroupOffsets(group, dropped)
}
