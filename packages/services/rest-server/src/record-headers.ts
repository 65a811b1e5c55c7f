// The record headers that mean something to the service: the id of a send, and commands to other components.

export const SEND_ID_HEADER = 'odradek.send.id'

/** Separates the send id from the sender's own headers, so that HTTP readers get exactly the headers that were sent. */
export function splitSendId<H extends { readonly key: string; readonly value: Buffer | null }>(
  all: readonly H[]
): { sendId: string | undefined; headers: readonly H[] } {
  const header = all.findLast(({ key }) => key === SEND_ID_HEADER)
  if (header === undefined) return { sendId: undefined, headers: all }
  return { sendId: header.value?.toString(), headers: all.filter((each) => each !== header) }
}

/**
 * The headers through which a record affects records with other keys. A name that ends in a separator is a prefix.
 * `deliverAt` and the schema ids are not listed, because they affect only their own record.
 */
const COMMAND_HEADERS = [
  // A queue's leader adds, replaces and cancels the job or schedule that these name. Ids are not tied to keys.
  'odradek.job.',
  // A worker takes the identity of another job from a retry, and a resolution record hides a failed job.
  'queue.retry',
  'queue.retry.',
  'queue.resolved',
  'aside.state',
  'aside.key',
  // A run takes the topic for a retry topic and skips its other records, or holds the partition until the due time.
  'retry.original.',
  'retry.topic',
  'retry.group.id',
  'retry.due.ms',
  // A replay writes to the topic that a dead letter names, and may copy the record at the offset that it names.
  'dlq.original.',
  'dlq.group.id',
  'dlq.report.only',
  '__dlq.errors.',
  '__connect.errors.',
  '__streams.errors.',
  'kafka_dlt-',
  // An upsert sink deletes the rows of older generations, and alters the columns of its table.
  'odradek.generation',
  'odradek.columns',
  'odradek.abandoned',
  'odradek.requested'
]
const COMMAND_PREFIXES = COMMAND_HEADERS.filter((name) => /[.-]$/.test(name))

export function isCommandHeader(key: string): boolean {
  return COMMAND_HEADERS.includes(key) || COMMAND_PREFIXES.some((prefix) => key.startsWith(prefix))
}
