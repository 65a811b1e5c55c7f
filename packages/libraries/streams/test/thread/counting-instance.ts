// An application that counts the keys of the topic with its id, in the store `counts`.
import { string } from '@odradek/client'
import { KafkaStreams, StreamsBuilder, type StreamsOptions } from '@odradek/streams'

export type Instance = StreamsOptions & { readonly applicationId: string }

export function countingInstance(options: Instance): KafkaStreams {
  const builder = new StreamsBuilder()
  builder.stream(options.applicationId, { key: string(), value: string() }).groupByKey().count({ store: 'counts' })
  return new KafkaStreams(builder.build(), {
    groupProtocol: 'classic',
    commitIntervalMs: 500,
    consumer: { sessionTimeoutMs: 3000, heartbeatIntervalMs: 100 },
    ...options
  })
}
