/** A partition in Kafka's format, `orders-0`, for messages and the keys of maps. */
export const topicPartitionKey = ({
  topic,
  partition
}: {
  readonly topic: string
  readonly partition: number
}): string => `${topic}-${partition}`
