// kafka-protobuf-console-producer: Confluent's console producer for Protobuf.
import { withSchemaClass } from '../console/schema-classes.ts'
import { main as run } from './kafka-console-producer.ts'

export const main: typeof run = (argv, io) => run(withSchemaClass(argv, 'PROTOBUF', 'Reader'), io)
