// Small tables for the tests of rows and files.
import type { PrimitiveType, TableSchema } from '../../src/data/types.ts'

/** Optional columns with the ids 1, 2 and so on. */
export const table = (columns: Record<string, PrimitiveType>): TableSchema => ({
  type: 'struct',
  'schema-id': 0,
  fields: Object.entries(columns).map(([name, type], at) => ({ id: at + 1, name, required: false, type }))
})
