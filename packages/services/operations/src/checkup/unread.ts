// Asks the leaders what is left to read for many readers at once, with one request to each leader.
import { topicPartitionKey } from '@odradek/base'
import type { Admin, ListedOffset, TopicPartition } from '@odradek/client'

export interface Reader extends TopicPartition {
  /** Without it, only the partition's end is read. */
  readonly offset?: number | undefined
  readonly shareGroupId?: string | undefined
  /** A lag that is already known needs no count. */
  readonly lag?: number | undefined
}

type Report = NonNullable<ListedOffset['unread']>
export type Unread = Report['readers'][number] & Pick<Report, 'transactionOpenMs'>

const readerKey = ({ offset, shareGroupId = '' }: Pick<Reader, 'offset' | 'shareGroupId'>): string =>
  `${offset} ${shareGroupId}`

/** `find` is undefined if the leader has not responded, or is Apache Kafka or an earlier release. */
export async function readUnread(
  admin: Admin,
  readers: readonly Reader[],
  options: Parameters<Admin['listOffsets']>[1] = {}
): Promise<{ ends: Map<string, number>; find: (reader: Reader) => Unread | undefined }> {
  const queries = Array.from(Map.groupBy(readers, topicPartitionKey).values(), (own) => {
    const asked = own.flatMap(({ offset, shareGroupId, lag }) =>
      offset !== undefined && (options.includeWaits || lag === undefined) ? [{ offset, shareGroupId }] : []
    )
    const distinct = [...new Map(asked.map((one) => [readerKey(one), one])).values()]
    return { topic: own[0].topic, partition: own[0].partition, spec: 'latest' as const, readers: distinct }
  })
  const { values } = await admin.listOffsets(queries, options).outcomes()

  const found = new Map<string, Unread>()
  for (const query of queries) {
    const key = topicPartitionKey(query)
    const { readers: reported = [], transactionOpenMs = 0 } = values.get(key)?.unread ?? {}
    for (const [index, unread] of reported.entries())
      found.set(`${key} ${readerKey(query.readers[index])}`, { ...unread, transactionOpenMs })
  }
  return {
    ends: new Map(Array.from(values, ([key, { offset }]) => [key, offset])),
    find: (reader) => found.get(`${topicPartitionKey(reader)} ${readerKey(reader)}`)
  }
}
