/** A partition in Kafka's format, `orders-0`, for messages and the keys of maps. `topic` is a name or an id. */
export function partitionKey(topic: string, partition: number): string {
  return `${topic}-${partition}`
}

export function topicPartitionKey(id: { readonly topic: string; readonly partition: number }): string {
  return partitionKey(id.topic, id.partition)
}

export function topicIdPartitionKey(id: { readonly topicId: string; readonly partition: number }): string {
  return partitionKey(id.topicId, id.partition)
}

interface RecordLocation {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/**
 * Identifies the failed record in a Connect task's error. Kafka's task status has only a stack trace, with no field for
 * a reason, so this suffix is a wire format between workers and consoles of any release. It must not be reworded.
 */
export function formatRecordSuffix({ topic, partition, offset }: RecordLocation): string {
  return `, at the record ${topic}-${partition}@${offset}`
}

export function parseRecordSuffix(message: string): RecordLocation | undefined {
  const match = /, at the record ([\w.-]+)-(\d+)@(\d+)$/.exec(message)
  return match === null ? undefined : { topic: match[1], partition: Number(match[2]), offset: Number(match[3]) }
}
