// The settings of Kafka's clients, as the Java clients define them. Only generators read their descriptions
// (docs/client.ts).
import { toDefinitions } from './definition.ts'
import { clientRows } from './generated/client-rows.ts'

export const producerConfigDefinitions = toDefinitions(clientRows.producer, {})
export const consumerConfigDefinitions = toDefinitions(clientRows.consumer, {})
export const shareConsumerConfigDefinitions = toDefinitions(clientRows.shareConsumer, {})
export const adminConfigDefinitions = toDefinitions(clientRows.admin, {})
