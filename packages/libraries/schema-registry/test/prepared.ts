// The serdes for tests that call `serialize` themselves. Each registers its schema, as its first send would.
import * as serdes from '../src/index.ts'

export { SchemaRegistry } from '../src/index.ts'

async function prepare<T, In>(creating: Promise<serdes.SchemaSerde<T, In>>): Promise<serdes.SchemaSerde<T, In>> {
  const serde = await creating
  await serde.prepareWriting()
  return serde
}

export const avro: typeof serdes.avro = (options) => prepare(serdes.avro(options))
export const protobuf: typeof serdes.protobuf = (options) => prepare(serdes.protobuf(options))
export const jsonSchema: typeof serdes.jsonSchema = (options) => prepare(serdes.jsonSchema(options))
