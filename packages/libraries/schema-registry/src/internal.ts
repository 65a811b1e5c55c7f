// `@odradek/schema-registry/internal`: what the other packages of this repository need beyond the public interface.
// It is not published.
export { type CompiledSchema, compileSchema } from './compiled-schema.ts'
export { type ProtobufFile, parseProtobufFile } from './protobuf/serde.ts'
export { refuseWriteRules } from './rules.ts'
export { SchemaRegistry } from './schema-registry.ts'
export { type SchemaId, unframe, withSchemaIdHeader } from './wire-format.ts'
