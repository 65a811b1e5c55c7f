// kafka-avro-console-consumer: Confluent's console consumer for Avro.
import { withSchemaClass } from '../console/schema-classes.ts'
import { main as run } from './kafka-console-consumer.ts'

export const main: typeof run = (argv, io) => run(withSchemaClass(argv, 'AVRO', 'Formatter'), io)
