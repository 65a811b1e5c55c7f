// kafka-protobuf-console-consumer: Confluent's console consumer for Protobuf.
import { withSchemaClass } from '../console/schema-classes.ts'
import { main as run } from './kafka-console-consumer.ts'

export const main: typeof run = (argv, io) => run(withSchemaClass(argv, 'PROTOBUF', 'Formatter'), io)
