// Finds the committed offsets that will soon expire. Only Odradek's coordinators report when that happens.
import { topicPartitionKey } from '@odradek/base'
import type { Admin, GroupListing } from '@odradek/client'

const HOUR_MS = 3_600_000

/**
 * Returns the time that is left for each offset that has used half of its retention period, by group and partition.
 * A group whose coordinator does not respond is omitted.
 */
export async function findExpiringOffsets(
  admin: Admin,
  groups: readonly GroupListing[]
): Promise<Map<string, Map<string, number>>> {
  const groupIds = groups.filter(({ type }) => type !== 'share').map(({ groupId }) => groupId)
  const { values } = await admin.listConsumerGroupOffsets(groupIds, { includeExpiry: true }).outcomes()

  const expiring = new Map<string, Map<string, number>>()
  for (const { groupId, offsets } of values.values()) {
    const left = [...offsets.values()].flatMap((one) =>
      one?.expiry && one.expiry.leftMs < one.expiry.periodMs / 2
        ? [[topicPartitionKey(one), one.expiry.leftMs] as const]
        : []
    )
    if (left.length > 0) expiring.set(groupId, new Map(left))
  }
  return expiring
}

export function formatTimeLeft(leftMs: number): string {
  return leftMs < HOUR_MS ? 'within an hour' : `in ${Math.floor(leftMs / HOUR_MS)} h`
}
