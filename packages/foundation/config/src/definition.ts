// The definition of a setting, like a ConfigDef entry in Kafka, as data. `valid` is the description of Kafka's
// validator.
export type ConfigType = 'BOOLEAN' | 'STRING' | 'INT' | 'SHORT' | 'LONG' | 'DOUBLE' | 'LIST' | 'CLASS' | 'PASSWORD'
export type ConfigValue = string | number | boolean | readonly string[] | null
/** `dynamic-only` settings exist as dynamic ones only; Kafka's static definition does not know them. */
export type DynamicMode = 'read-only' | 'per-broker' | 'cluster-wide' | 'dynamic-only'
export type Importance = 'HIGH' | 'MEDIUM' | 'LOW'

export { LONG_MAX } from '@odradek/base'

/** A row of a generated table. No `default` means that the setting is required; `null` means unset. */
export interface ConfigRow {
  readonly name: string
  readonly type: ConfigType
  readonly default?: ConfigValue
  readonly valid?: string
  readonly importance: Importance
  readonly dynamic?: DynamicMode
  /** Broker settings that a setting is taken from, most specific first. */
  readonly synonyms?: readonly string[]
  readonly internal?: boolean
  readonly sinceLevel?: number
  readonly doc?: string
}

export interface ConfigDefinition {
  readonly name: string
  readonly type: ConfigType
  /** undefined: required. null: unset. */
  readonly default: ConfigValue | undefined
  readonly validator: string | undefined
  readonly importance: Importance
  readonly dynamicMode: DynamicMode
  readonly synonyms: readonly string[]
  /** Hidden in listings unless it is set. */
  readonly internal: boolean
  /** The first metadata.version of the release that added the setting; 0 up to Kafka 4.3. */
  readonly sinceLevel: number
  readonly sensitive: boolean
  readonly doc: string
}

export function toDefinitions(
  rows: readonly ConfigRow[],
  docs: Readonly<Record<string, string>>
): ReadonlyMap<string, ConfigDefinition> {
  return new Map(
    rows.map((row) => [
      row.name,
      {
        name: row.name,
        type: row.type,
        default: row.default,
        validator: row.valid,
        importance: row.importance,
        dynamicMode: row.dynamic ?? 'read-only',
        synonyms: row.synonyms ?? [],
        internal: row.internal ?? false,
        sinceLevel: row.sinceLevel ?? 0,
        sensitive: row.type === 'PASSWORD',
        doc: row.doc ?? docs[row.name] ?? ''
      }
    ])
  )
}
