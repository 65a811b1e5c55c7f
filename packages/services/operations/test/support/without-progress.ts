import type { Clients } from '@odradek/operations'

/** From now on, the brokers seem to report no progress and no waiting times, like Apache Kafka. */
export function hideProgress({ admin }: Clients): void {
  const listOffsets = admin.listOffsets.bind(admin)
  const listConsumerGroupOffsets = admin.listConsumerGroupOffsets.bind(admin)
  admin.listOffsets = (queries, options) =>
    listOffsets(
      queries.map(({ readers, ...query }) => query),
      options
    )
  admin.listConsumerGroupOffsets = (groups, options) =>
    listConsumerGroupOffsets(groups, { ...options, includeProgress: false })
}
