// Protobuf for the registry.
export { printConfluentFile } from './confluent-printer.ts'
export { encodeFile, isDescriptor } from './descriptor.ts'
export {
  type Enum,
  FIELD_NUMBER_MAX,
  type Field,
  hasFlag,
  isMessage,
  listSymbols,
  type Message,
  packagePrefix
} from './file.ts'
export { protobufIdentity } from './identity.ts'
export { ProtobufModel } from './model.ts'
export { parseFile } from './parser.ts'
export { printFile } from './printer.ts'
