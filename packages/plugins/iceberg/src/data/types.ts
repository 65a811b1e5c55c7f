// Schemas and partition specs in the JSON form of Iceberg's specification (format 2), rows, and written files.

export type PrimitiveType =
  | 'boolean'
  | 'int'
  | 'long'
  | 'float'
  | 'double'
  | 'date'
  | 'time'
  | 'timestamp'
  | 'timestamptz'
  | 'string'
  | 'uuid'
  | 'binary'
  | `fixed[${string}]`
  | `decimal(${string})`

export type Type = PrimitiveType | StructType | ListType | MapType

export interface NestedField {
  readonly id: number
  readonly name: string
  readonly required: boolean
  readonly type: Type
  readonly doc?: string
  /** No part of Iceberg's schema. The table has it in a property; see table-columns.ts. */
  readonly origin?: Origin | undefined
}

/** The versions of a schema in which a number of Protobuf means one field. */
export interface NumberSpan {
  /** The newest known version with the field. */
  readonly newest: number
  /** The nearest known versions without it, before and after that. */
  readonly gaps?: readonly number[]
}

/** What the sink remembers about the field of the records that a column is for. */
export interface Origin {
  /** The first declared type of the field, or of the items in it, such as `time in microseconds`. */
  readonly source?: string | undefined
  /** Its names, the latest first, if they are not just the name of the column. */
  readonly names?: readonly string[]
  /** The names that its database has given up, with the time of the first change under the next name. */
  readonly endedNames?: readonly { readonly name: string; readonly untilMs: number }[]
  /** By each of its aliases in Avro, the first known version of the schema with that alias. */
  readonly renamedIn?: Readonly<Record<string, number>>
  /** By its numbers in Protobuf, such as `Order#3`. */
  readonly numbers?: Readonly<Record<string, NumberSpan>>
  /**
   * `placeholder`: it has had only values that tell no type. `json`: it has each value as JSON, also a string.
   * `overflow`: it has the further fields of its struct, as one object of JSON.
   */
  readonly role?: 'placeholder' | 'json' | 'overflow' | undefined
  /**
   * Whether its first values have made it a double, and a decimal would have been possible. It then rounds no fraction.
   */
  readonly keepsDigits?: boolean
  /** The columns that the field has had before, the latest first. They are retired. */
  readonly earlierIds?: readonly number[]
  readonly isRetired?: boolean
  /** The source no longer has a column of this name. */
  readonly isDropped?: boolean
}

export interface StructType {
  readonly type: 'struct'
  readonly fields: readonly NestedField[]
}

export interface ListType {
  readonly type: 'list'
  readonly 'element-id': number
  readonly element: Type
  readonly 'element-required': boolean
}

export interface MapType {
  readonly type: 'map'
  readonly 'key-id': number
  readonly key: Type
  readonly 'value-id': number
  readonly value: Type
  readonly 'value-required': boolean
}

export interface TableSchema extends StructType {
  readonly 'schema-id': number
  readonly 'identifier-field-ids'?: readonly number[]
}

export interface PartitionField {
  readonly 'source-id': number
  readonly 'field-id': number
  readonly name: string
  /** `identity`, `bucket[N]`, `truncate[W]`, `year`, `month`, `day`, `hour` or `void`. */
  readonly transform: string
}

export interface PartitionSpec {
  readonly 'spec-id': number
  readonly fields: readonly PartitionField[]
}

/**
 * - int, float, double, date (days): number
 * - long, time and timestamps (microseconds): number, and bigint only where a number would not be exact
 * - decimal: the unscaled bigint
 * - uuid, fixed, binary: Buffer
 */
export type Primitive = boolean | number | bigint | string | Buffer

/** A struct is an array in the order of its fields, a list is an array, and a map is an array of [key, value]. */
export type Value = null | Primitive | readonly Value[]

export type Row = readonly Value[]

/** In the order of the fields of a partition spec. */
export type PartitionTuple = readonly (Primitive | null)[]

export const FileContent = { DATA: 0, POSITION_DELETES: 1, EQUALITY_DELETES: 2 } as const
export type FileContent = (typeof FileContent)[keyof typeof FileContent]

/** What a manifest says of a Parquet file. The keys of the maps are field ids. */
export interface FileDescription {
  readonly content: FileContent
  readonly path: string
  readonly specId: number
  readonly partition: PartitionTuple
  readonly recordCount: number
  readonly fileSizeBytes: number
  readonly columnSizes: ReadonlyMap<number, number>
  readonly valueCounts: ReadonlyMap<number, number>
  readonly nullValueCounts: ReadonlyMap<number, number>
  readonly nanValueCounts: ReadonlyMap<number, number>
  readonly lowerBounds: ReadonlyMap<number, Buffer>
  readonly upperBounds: ReadonlyMap<number, Buffer>
  readonly splitOffsets: readonly number[]
  readonly equalityIds?: readonly number[]
  /** The data file of position deletes. */
  readonly referencedPath?: string
}

export interface WrittenFile {
  readonly description: FileDescription
  readonly bytes: Buffer
}
