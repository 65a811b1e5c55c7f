// The JavaScript types of the serde's values, on which its writer, its reader and the generated TypeScript agree.
import type { AvroType } from './model.ts'
import { isAvroName } from './validation.ts'

export type Longs = 'number' | 'bigint'

const VALUE_TYPES: Readonly<Record<string, string>> = {
  int: 'number',
  long: 'number',
  float: 'number',
  double: 'number',
  enum: 'string',
  fixed: 'bytes',
  map: 'object',
  record: 'object'
}

/** A long that is declared as an object, such as a timestamp, is a bigint only beyond 2^53. */
export function valueType({ kind, properties }: AvroType, longs: Longs): string {
  return kind === 'long' && longs === 'bigint' && !('type' in properties) ? 'bigint' : (VALUE_TYPES[kind] ?? kind)
}

/** True if a value does not determine its branch, and is therefore `{ BRANCH: value }` unless it is null. */
export function isWrapped({ inner }: AvroType, longs: Longs): boolean {
  return new Set(inner.map((branch) => valueType(branch, longs))).size < inner.length
}

/** The property of a wrapped value. The invalid characters of a name, such as a dash, are underscores. */
export function branchKey({ kind, fullName }: AvroType): string {
  const parts = fullName?.split('.').map((part) => (isAvroName(part) ? part : part.replace(/\W|^(?=\d)/g, '_')))
  return parts?.join('.') ?? kind
}
