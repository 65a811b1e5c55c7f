// The settings and table metadata that control how records become columns and rows.

import type { ConnectValue, SchemaAndValue } from '@odradek/connect'
import type { Advise, ColumnRules } from './rules.ts'

/** The value of a record that becomes a row. */
export interface SourceRow extends SchemaAndValue {
  /** Whether it is the row of a database, from Debezium's envelope. */
  readonly isChange?: boolean
  /** The time of that change in the database, if the envelope has it. */
  readonly changedAtMs?: number | undefined
  /** The key of the record, for upserts. */
  readonly key?: ConnectValue
  /** The row before an update. */
  readonly before?: SchemaAndValue | undefined
  /** Whether the fields were identified by column number, and have the table's current names. */
  readonly isNumbered?: boolean
}

export interface ColumnOptions {
  /** Whether columns are added, widened and renamed. Otherwise fields without a column are ignored. */
  readonly evolves?: boolean
  /** Whether neither the settings nor the table decide `evolves`. A field without a column then stops the sink. */
  readonly needsEvolutionChoice?: boolean
  /** Whether a column is dropped when the source drops it. If undefined, a drop stops the sink. */
  readonly dropsColumns?: boolean
  /** Whether the rows are numbered, so that no rename heuristic applies. */
  readonly isNumbered?: boolean
  readonly forceOptional?: boolean
  readonly caseInsensitive?: boolean
  /** Whether null becomes the default of the field's schema even where null is allowed. */
  readonly usesDefaults?: boolean
  /** Whether the types of Debezium and Avro get their own columns, where Apache's sink makes numbers and strings. */
  readonly hasLogicalTypes?: boolean
  /** Whether a new column is text when no other type holds all its first values. Otherwise the first value decides. */
  readonly fallsBackToText?: boolean

  readonly rules?: ColumnRules
  /** The paths that have any rule, including `auto`. */
  readonly decidedPaths?: ReadonlySet<string>
  /** The former name of a field, by its path. */
  readonly formerNames?: ReadonlyMap<string, string>
  /** The paths of the fields that may get a new column when a value does not fit. `*` stands for all. */
  readonly retypes?: ReadonlySet<string>
  readonly advise?: Advise

  /** The table's property `schema.name-mapping.default`. */
  readonly nameMapping?: string | undefined
  /** Whether a user created the table, and so has chosen its types. */
  readonly isHandMade?: boolean
  /** The columns of the key and of the partitions, which cannot be replaced. */
  readonly fixedIds?: readonly number[]
  /** Those of the key alone. */
  readonly keyIds?: readonly number[]
  /** By the name of each partition field, the id of its column. */
  readonly partitionNames?: ReadonlyMap<string, number>

  /** For a new table, the paths of its key, and of the fields by whose times it is partitioned. */
  readonly keyPaths?: readonly string[]
  readonly timePaths?: readonly string[]
}

export const childPath = (path: string, name: string): string => (path === '' ? name : `${path}.${name}`)

export function mayRetype({ evolves, retypes }: ColumnOptions, path: string): boolean {
  return evolves === true && retypes !== undefined && (retypes.has(path) || retypes.has('*'))
}
