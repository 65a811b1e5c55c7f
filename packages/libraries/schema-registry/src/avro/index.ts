// Avro for the registry and for Connect.
export { AvroInput, AvroOutput, encodeFloat, encodeItems, encodeLong, encodeSized } from './binary.ts'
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
export { isAvroName, validateAvro } from './validation.ts'
