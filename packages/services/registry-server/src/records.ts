// The records of the topic, in the format of Confluent's registry: keys and values are JSON. The fields of a key are in
// Confluent's order, because compaction compares bytes. Empty fields are left out.
import { hash } from 'node:crypto'
import { isSameJson, type JsonObject, sortKeys } from './json.ts'

export const LEVELS = [
  'NONE',
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE'
] as const
export type Level = (typeof LEVELS)[number]
export const MODES = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT'] as const
export const SCHEMA_TYPES = ['JSON', 'PROTOBUF', 'AVRO'] as const
export const RULE_LISTS = ['migrationRules', 'domainRules', 'encodingRules'] as const

export interface Reference {
  readonly name: string
  readonly subject: string
  readonly version: number
}

export interface Metadata {
  readonly tags?: Readonly<Record<string, readonly string[]>>
  readonly properties?: Readonly<Record<string, string>>
  readonly sensitive?: readonly string[]
}

export type RuleSet = { readonly [List in (typeof RULE_LISTS)[number]]?: readonly JsonObject[] } & {
  readonly enableAt?: string
}

/** The content that a schema id identifies. */
export interface Content {
  /** Absent for Avro. */
  readonly schemaType?: string
  readonly references?: readonly Reference[]
  readonly metadata?: Metadata
  readonly ruleSet?: RuleSet
  readonly schema: string
}

export interface Version extends Content {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly deleted: boolean
  /** The GUID in base64. Confluent stores it when it encrypts sensitive properties. */
  readonly md5?: string
}

export interface Config {
  readonly alias?: string
  readonly normalize?: boolean
  /** If false, any Avro namespace and default is accepted. */
  readonly validateNewSchemas?: boolean
  readonly compatibilityLevel?: Level
  readonly compatibilityGroup?: string
  readonly defaultMetadata?: Metadata
  readonly overrideMetadata?: Metadata
  readonly defaultRuleSet?: RuleSet
  readonly overrideRuleSet?: RuleSet
}

export interface Key {
  readonly keytype: string
  readonly subject?: string | null
  readonly version?: number
  readonly tenant?: string
  readonly context?: string
  readonly magic: number
  /** Written by Redpanda: the offset at which the writer expected the record. */
  readonly seq?: number
}

export interface RegistryRecord {
  readonly key: Key
  readonly value: object | null
}

export const schemaKey = ({ subject, version }: Pick<Version, 'subject' | 'version'>): Key => ({
  keytype: 'SCHEMA',
  subject,
  version,
  magic: 1
})

/** The empty subject stands for the default context. */
export const scopeKey = (keytype: 'CONFIG' | 'MODE', subject: string): Key => ({
  keytype,
  subject: subject || undefined,
  magic: 0
})

export const contextKey = (context: string): Key => ({ keytype: 'CONTEXT', tenant: 'default', context, magic: 0 })

/**
 * Other registries ignore this key's value. This registry stores the highest ids in it, which compaction would
 * otherwise lose after a deletion.
 */
export const NOOP_KEY: Key = { keytype: 'NOOP', magic: 0 }

/** The form of a key that this registry writes. Redpanda and Karapace format keys differently. */
export function canonicalKey(key: Key): Key {
  if (key.keytype === 'SCHEMA') return schemaKey(key as Key & Version)
  return key.keytype === 'CONFIG' || key.keytype === 'MODE' ? scopeKey(key.keytype, key.subject ?? '') : key
}

export const schemaTypeName = ({ schemaType }: Pick<Content, 'schemaType'>): string => schemaType ?? 'AVRO'

export function pickContent({ schemaType, references, metadata, ruleSet, schema }: Content): Content {
  return {
    schemaType: schemaType === 'AVRO' ? undefined : (schemaType ?? undefined),
    references: references?.length ? references : undefined,
    metadata: metadata ?? undefined,
    ruleSet: ruleSet ?? undefined,
    schema
  }
}

export const isSameContent = (a: Content, b: Content): boolean =>
  a.schema === b.schema && isSameJson(pickContent(a), pickContent(b))

const RULE_FIELDS = ['name', 'doc', 'kind', 'mode', 'type', 'tags', 'params', 'expr', 'onSuccess', 'onFailure']

/** Confluent's GUID: the MD5 of the schema's concatenated strings. */
export function computeGuid({ schema, references, metadata, ruleSet, md5 }: Content & Pick<Version, 'md5'>): string {
  if (md5) return formatGuid(Buffer.from(md5, 'base64').toString('hex'))
  const parts: Buffer[] = []
  const add = (value: unknown): void => {
    if (typeof value === 'string') {
      parts.push(Buffer.from(value))
    } else if (Array.isArray(value)) {
      for (const child of value) add(child)
    } else if (typeof value === 'object' && value !== null) {
      add(Object.entries(sortKeys(value)))
    }
  }
  add(schema)
  for (const { name, subject, version } of references ?? []) {
    add([name, subject])
    parts.push(Buffer.of(version >> 24, version >> 16, version >> 8, version))
  }
  if (metadata) add(['\x01', metadata.tags, metadata.properties, metadata.sensitive])
  if (ruleSet) {
    const rules = RULE_LISTS.flatMap((list) => ruleSet[list] ?? [])
    const texts = rules.map((rule) => [RULE_FIELDS.map((field) => rule[field]), rule.disabled ? '\x01' : ''])
    add(['\x01', texts, ruleSet.enableAt])
  }
  return formatGuid(hash('md5', parts.length === 1 ? parts[0] : Buffer.concat(parts)))
}

function formatGuid(hex: string): string {
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join('-')
}
