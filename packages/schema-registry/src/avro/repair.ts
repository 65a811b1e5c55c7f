// For programs that use avsc themselves: a schema that a registry accepts, as one with the same bytes that avsc
// accepts.
import { LibrarySchema, type SchemaRole } from './library-schema.ts'
import { AvroModel } from './model.ts'

export type { SchemaRole }

export const repairSchema = (schema: unknown, role: SchemaRole): unknown =>
  new LibrarySchema(new AvroModel({ schema: JSON.stringify(schema), imports: [] }, { isLenient: true }).root, role).json

export const repairWithNames = (schema: unknown): unknown => repairSchema(schema, 'written')
