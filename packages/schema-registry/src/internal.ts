// `@odradek/schema-registry/internal`: the public interface, and what the other packages of this repository need beyond
// it. Only the main entry point is published.
export { type CompiledSchema, compileSchema } from './compiled-schema.ts'
export * from './index.ts'
export { type ProtobufFile, parseProtobufFile } from './protobuf/serde.ts'
export { type SchemaId, unframe, withSchemaIdHeader } from './wire-format.ts'
