// kafka-json-schema-console-consumer: Confluent's console consumer for JSON Schema.
import { withSchemaClass } from '../console/schema-classes.ts'
import { main as run } from './kafka-console-consumer.ts'

export const main: typeof run = (argv, io) => run(withSchemaClass(argv, 'JSON', 'Formatter'), io)
