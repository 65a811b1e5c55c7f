// Files for the tests of a start with declarations, and what a client sees of their topics.
import type { Admin } from '@odradek/client'

export const topicFile = (name: string, spec: string): string => `---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata: { name: ${name} }
spec:
  ${spec}
`

/** A user who may do everything with the topic `orders`. */
export const userFile = (name: string, password: string): string => `---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata: { name: ${name} }
spec:
  authentication: { type: scram-sha-512, password: "${password}" }
  authorization:
    type: simple
    acls: [{ resource: { type: topic, name: orders }, operations: [All] }]
`

export const subjectFile = (name: string, schema: string): string => `---
apiVersion: schemaregistry.jikkou.io/v1beta2
kind: SchemaRegistrySubject
metadata: { name: ${name} }
spec: { schemaType: AVRO, schema: '${schema}' }
`

/** `leaders` is the number of brokers that are the first replica of a partition. */
export async function shapeOf(admin: Admin, name: string) {
  const [{ partitions }] = (await admin.describeTopics([name])).values()
  const [{ entries }] = (await admin.describeConfigs([{ type: 'TOPIC', name }])).values()
  const own = [...entries.values()].filter(({ source }) => source === 'DYNAMIC_TOPIC_CONFIG')
  return {
    partitions: partitions.length,
    replicas: partitions[0].replicas.length,
    leaders: new Set(partitions.map(({ replicas }) => replicas[0].id)).size,
    configs: Object.fromEntries(own.map(({ name, value }) => [name, value]))
  }
}
