// Avro for the registry and for Connect. It loads no library.
export { AvroInput, encodeFloat, encodeItems, encodeLong, encodeSized } from './binary.ts'
export { LibrarySchema } from './library-schema.ts'
export {
  AvroModel,
  type AvroType,
  aliases,
  avroIdentity,
  isDefault,
  printAvro,
  printConfluentAvro,
  shortName,
  strings
} from './model.ts'
export { isAvroName } from './names.ts'
