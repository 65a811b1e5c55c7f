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
