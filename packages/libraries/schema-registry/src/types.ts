export type SchemaType = 'AVRO' | 'PROTOBUF' | 'JSON'

/**
 * `name` is the name in the referring schema: a full name (Avro), an import path (Protobuf), a `$ref` (JSON Schema).
 */
export interface SchemaReference {
  readonly name: string
  readonly subject: string
  readonly version: number
}

/** A rule of a data contract. Odradek executes none, and refuses to write with a schema that needs one. */
export interface Rule {
  readonly name?: string
  readonly type?: string
  /** Default: WRITEREAD. */
  readonly mode?: string
  readonly disabled?: boolean
  readonly enableAt?: string
}

export interface RuleSet {
  readonly domainRules?: readonly Rule[]
  readonly encodingRules?: readonly Rule[]
  readonly migrationRules?: readonly Rule[]
  /** Who executes the rules, such as CLIENT or GATEWAY. Default: ALL. */
  readonly enableAt?: string
}

export interface Schema {
  readonly schemaType: SchemaType
  readonly schema: string
  readonly references: readonly SchemaReference[]
  /** A subject that has the schema. Its references are in the context of this subject. */
  readonly subject?: string
  readonly ruleSet?: RuleSet
}

export interface RegisteredSchema extends Schema {
  readonly id: number
  readonly subject: string
  readonly version: number
}

/**
 * A schema with the texts of all its direct and indirect references, in the order in which they depend on each other.
 */
export interface ResolvedSchema {
  readonly schemaType: SchemaType
  readonly schema: string
  readonly imports: readonly { readonly name: string; readonly schema: string }[]
}

export type SchemaTexts = Pick<ResolvedSchema, 'schema' | 'imports'>

export interface RequestOptions {
  readonly signal?: AbortSignal
}
