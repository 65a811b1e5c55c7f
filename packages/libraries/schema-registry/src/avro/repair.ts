// For programs that use avsc directly: rewrites a schema that a registry accepts to one that avsc accepts, with the
// same binary encoding.
import { LibrarySchema, type SchemaRole } from './library-schema.ts'
import { AvroModel } from './model.ts'

export type { SchemaRole }

export const repairSchema = (schema: unknown, role: SchemaRole): unknown =>
  new LibrarySchema(new AvroModel({ schema: JSON.stringify(schema), imports: [] }, { isLenient: true }).root, role).json

export const repairWithNames = (schema: unknown): unknown => repairSchema(schema, 'written')
