// kafka-avro-console-producer: Confluent's console producer for Avro.
import { withSchemaClass } from '../console/schema-classes.ts'
import { main as run } from './kafka-console-producer.ts'

export const main: typeof run = (argv, io) => run(withSchemaClass(argv, 'AVRO', 'Reader'), io)
