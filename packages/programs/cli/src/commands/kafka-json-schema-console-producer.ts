// kafka-json-schema-console-producer: Confluent's console producer for JSON Schema.
import { withSchemaClass } from '../console/schema-classes.ts'
import { main as run } from './kafka-console-producer.ts'

export const main: typeof run = (argv, io) => run(withSchemaClass(argv, 'JSON', 'Reader'), io)
