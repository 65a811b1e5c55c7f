// The metadata of a table in the JSON form of Iceberg's specification, and the changes that the sink makes to it. A
// REST catalog gets the changes as they are; for a folder `applyUpdates` makes the next version. Unknown fields are
// kept.

import { isDeepStrictEqual } from 'node:util'
import { assert, isJsonObject, parseExactJson, rawJson } from '@odradek/base'
import type { Settings } from '@odradek/connect'
import { children, highestFieldId, typeText } from '../data/schema.ts'
import type { PartitionSpec, TableSchema, Type } from '../data/types.ts'

/** A bigint only where a number would not be exact, so that `===` compares ids. */
export type SnapshotId = number | bigint

export interface Snapshot {
  readonly 'snapshot-id': SnapshotId
  readonly 'parent-snapshot-id'?: SnapshotId | undefined
  readonly 'sequence-number'?: number
  readonly 'timestamp-ms': number
  readonly 'manifest-list': string
  readonly 'schema-id'?: number
  readonly summary?: Settings
}

interface Ref {
  readonly 'snapshot-id': SnapshotId
  readonly type: 'branch' | 'tag'
  readonly 'min-snapshots-to-keep'?: number
  readonly 'max-snapshot-age-ms'?: number
  readonly 'max-ref-age-ms'?: number
}

interface SortOrder {
  readonly 'order-id': number
  readonly fields: readonly { readonly 'source-id': number }[]
}

type BySnapshot = readonly { readonly 'snapshot-id': SnapshotId; readonly 'timestamp-ms'?: number }[]

export interface TableMetadata {
  readonly 'format-version': number
  readonly 'table-uuid': string
  readonly location: string
  readonly 'last-sequence-number': number
  readonly 'last-updated-ms': number
  readonly 'last-column-id': number
  readonly 'current-schema-id': number
  readonly schemas: readonly TableSchema[]
  readonly 'default-spec-id': number
  readonly 'partition-specs': readonly PartitionSpec[]
  readonly 'last-partition-id': number
  readonly 'default-sort-order-id': number
  readonly 'sort-orders': readonly SortOrder[]
  readonly properties: Settings
  readonly 'current-snapshot-id'?: SnapshotId | null
  readonly refs: Readonly<Record<string, Ref>>
  readonly snapshots: readonly Snapshot[]
  readonly statistics?: BySnapshot | undefined
  readonly 'partition-statistics'?: BySnapshot | undefined
  readonly 'snapshot-log'?: BySnapshot
  readonly 'metadata-log'?: readonly { readonly 'metadata-file': string; readonly 'timestamp-ms': number }[]
}

export interface NewTable {
  readonly schema: TableSchema
  readonly 'partition-spec': PartitionSpec
  readonly properties: Settings
}

export type Update =
  | { readonly action: 'add-schema'; readonly schema: TableSchema; readonly 'last-column-id': number }
  /** -1 stands for the schema that was added last. */
  | { readonly action: 'set-current-schema'; readonly 'schema-id': number }
  | { readonly action: 'add-spec'; readonly spec: PartitionSpec }
  | { readonly action: 'set-default-spec'; readonly 'spec-id': number }
  | { readonly action: 'add-sort-order'; readonly 'sort-order': SortOrder }
  | { readonly action: 'set-default-sort-order'; readonly 'sort-order-id': number }
  | { readonly action: 'remove-snapshot-ref'; readonly 'ref-name': string }
  | { readonly action: 'remove-properties'; readonly removals: readonly string[] }
  | { readonly action: 'add-snapshot'; readonly snapshot: Snapshot }
  | ({ readonly action: 'set-snapshot-ref'; readonly 'ref-name': string } & Ref)
  | { readonly action: 'remove-snapshots'; readonly 'snapshot-ids': readonly SnapshotId[] }
  | { readonly action: 'remove-schemas'; readonly 'schema-ids': readonly number[] }
  | { readonly action: 'set-properties'; readonly updates: Settings }

export function parseJson<T>(bytes: Buffer | string): T {
  return parseExactJson(bytes.toString(), (digits, value) =>
    Number.isSafeInteger(value) || !/^-?\d+$/.test(digits) ? value : BigInt(digits)
  ) as T
}

export function formatJson(value: unknown): string {
  return JSON.stringify(value, (_, each) => (typeof each === 'bigint' ? rawJson(String(each)) : each))
}

/** A branch without its snapshot would look empty, and the next commit would drop all its rows. */
function findInvalidField(metadata: TableMetadata): string | undefined {
  const { schemas, 'partition-specs': specs, snapshots, refs } = metadata
  const hasFields = (list: unknown) => Array.isArray(list) && list.every((each) => Array.isArray(each?.fields))
  for (const name of ['table-uuid', 'location'] as const) {
    if (typeof metadata[name] !== 'string') return name
  }
  for (const name of ['last-sequence-number', 'last-updated-ms', 'last-column-id'] as const) {
    if (!Number.isInteger(metadata[name])) return name
  }
  if (!hasFields(schemas)) return 'schemas'
  if (!schemas.some((each) => each['schema-id'] === metadata['current-schema-id'])) return 'current-schema-id'
  if (!hasFields(specs)) return 'partition-specs'
  if (!specs.some((each) => each['spec-id'] === metadata['default-spec-id'])) return 'default-spec-id'
  if (!Array.isArray(snapshots) || !snapshots.every(isJsonObject)) return 'snapshots'
  const ids = new Set(metadata.snapshots.map((each) => each['snapshot-id']))
  const lost = Object.keys(refs).find((name) => !ids.has(refs[name]?.['snapshot-id']))
  return lost && `the snapshot of ${lost}`
}

/** Refuses what the sink cannot write, and adds the parts that other writers may omit. */
export function checkMetadata(name: string, given: TableMetadata): TableMetadata {
  const invalid = (field: string) =>
    new Error(`the metadata of the table ${name} is invalid: ${field} is missing or wrong`)
  if (typeof given?.['format-version'] !== 'number') throw invalid('format-version')
  const { 'format-version': version, 'current-snapshot-id': current } = given
  if (version !== 2) throw new Error(`the table ${name} has format version ${version}, and only version 2 is supported`)
  if (given.properties?.['encryption.key-id']) throw new Error(`the table ${name} is encrypted, which is not supported`)
  const id = current ?? -1
  const refs = { ...(id !== -1 && { main: { 'snapshot-id': id, type: 'branch' as const } }), ...given.refs }
  const metadata = { ...given, refs, properties: given.properties ?? {}, snapshots: given.snapshots ?? [] }
  const field = findInvalidField(metadata)
  if (field !== undefined) throw invalid(field)
  return metadata
}

export function currentSchema(metadata: TableMetadata): TableSchema {
  const schema = metadata.schemas.find((each) => each['schema-id'] === metadata['current-schema-id'])
  assert(schema !== undefined, 'a table has its current schema')
  return schema
}

export const nextSchemaId = ({ schemas }: TableMetadata): number =>
  Math.max(...schemas.map((schema) => schema['schema-id'])) + 1

/** A catalog reuses the id of an equal schema instead of adding another. It may also reformat the schema. */
export function findEqualSchema(metadata: TableMetadata, wanted: TableSchema): TableSchema | undefined {
  const describeFields = (parent: Type): unknown[] =>
    children(parent).map(({ id, name, required, doc, type }) => [
      id,
      name,
      required,
      doc ?? '',
      typeText(type),
      describeFields(type)
    ])
  const describe = (schema: TableSchema) => [describeFields(schema), new Set(schema['identifier-field-ids'])]

  const description = describe(wanted)
  return [currentSchema(metadata), ...metadata.schemas].find((each) => isDeepStrictEqual(describe(each), description))
}

/** The updates that make `schema` the current schema. */
export function setSchema(metadata: TableMetadata, schema: TableSchema): Update[] {
  const known = findEqualSchema(metadata, schema)
  if (known !== undefined) return [{ action: 'set-current-schema', 'schema-id': known['schema-id'] }]

  const lastColumnId = Math.max(metadata['last-column-id'], highestFieldId(schema))
  return [
    {
      action: 'add-schema',
      schema: { ...schema, 'schema-id': nextSchemaId(metadata) },
      'last-column-id': lastColumnId
    },
    { action: 'set-current-schema', 'schema-id': -1 }
  ]
}

export const unpartitionedSpecId = (metadata: TableMetadata): number | undefined =>
  metadata['partition-specs'].find(({ fields }) => fields.length === 0)?.['spec-id']

export function findSpec(metadata: TableMetadata, id = metadata['default-spec-id']): PartitionSpec {
  const spec = metadata['partition-specs'].find((each) => each['spec-id'] === id)
  assert(spec !== undefined, 'a table has the partition specs of its files')
  return spec
}

/** A branch that does not exist yet starts at the head of main. */
export function branchHead({ refs, snapshots }: TableMetadata, branch: string): Snapshot | undefined {
  const id = refs[branch]?.['snapshot-id'] ?? refs.main?.['snapshot-id']
  return snapshots.findLast((snapshot) => snapshot['snapshot-id'] === id)
}

/** From the head to the oldest snapshot that has not expired. */
export function ancestry(metadata: TableMetadata, branch: string): Snapshot[] {
  const byId = new Map(metadata.snapshots.map((snapshot) => [snapshot['snapshot-id'], snapshot]))
  const found: Snapshot[] = []
  let next = branchHead(metadata, branch)
  for (; next && byId.delete(next['snapshot-id']); next = byId.get(next['parent-snapshot-id'] ?? -1)) found.push(next)
  return found
}

export function firstMetadata(
  { schema, 'partition-spec': spec, properties: { 'format-version': _, ...properties } }: NewTable,
  { uuid, location, nowMs }: { uuid: string; location: string; nowMs: number }
): TableMetadata {
  return {
    'format-version': 2,
    'table-uuid': uuid,
    location,
    'last-sequence-number': 0,
    'last-updated-ms': nowMs,
    'last-column-id': highestFieldId(schema),
    'current-schema-id': schema['schema-id'],
    schemas: [schema],
    'default-spec-id': spec['spec-id'],
    'partition-specs': [spec],
    'last-partition-id': Math.max(999, ...spec.fields.map((field) => field['field-id'])),
    'default-sort-order-id': 0,
    'sort-orders': [{ 'order-id': 0, fields: [] }],
    properties,
    'current-snapshot-id': -1,
    refs: {},
    snapshots: []
  }
}

export function applyUpdates(base: TableMetadata, updates: readonly Update[], nowMs: number): TableMetadata {
  let metadata = { ...base, 'last-updated-ms': Math.max(nowMs, base['last-updated-ms']) }
  for (const update of updates) metadata = { ...metadata, ...changedFields(metadata, update) }
  return metadata
}

const without = <T>(object: Readonly<Record<string, T>>, keys: readonly string[]): Record<string, T> =>
  Object.fromEntries(Object.entries(object).filter(([key]) => !keys.includes(key)))

function changedFields(metadata: TableMetadata, update: Update): Partial<TableMetadata> {
  const { schemas, snapshots, 'snapshot-log': log = [] } = metadata
  switch (update.action) {
    case 'add-schema':
      return { schemas: [...schemas, update.schema], 'last-column-id': update['last-column-id'] }
    case 'set-current-schema':
      return { 'current-schema-id': (update['schema-id'] === -1 ? schemas[schemas.length - 1] : update)['schema-id'] }
    case 'remove-schemas':
      return { schemas: schemas.filter((schema) => !update['schema-ids'].includes(schema['schema-id'])) }
    case 'add-spec':
      return {
        'partition-specs': [...metadata['partition-specs'], update.spec],
        'last-partition-id': Math.max(
          metadata['last-partition-id'],
          ...update.spec.fields.map((field) => field['field-id'])
        )
      }
    case 'set-default-spec':
      return { 'default-spec-id': update['spec-id'] }
    case 'add-sort-order':
      return { 'sort-orders': [...metadata['sort-orders'], update['sort-order']] }
    case 'set-default-sort-order':
      return { 'default-sort-order-id': update['sort-order-id'] }
    case 'remove-snapshot-ref':
      return { refs: without(metadata.refs, [update['ref-name']]) }
    case 'remove-properties':
      return { properties: without(metadata.properties, update.removals) }
    case 'set-properties':
      return { properties: { ...metadata.properties, ...update.updates } }
    case 'add-snapshot':
      return {
        snapshots: [...snapshots, update.snapshot],
        'last-sequence-number': update.snapshot['sequence-number'],
        'last-updated-ms': update.snapshot['timestamp-ms']
      }
    case 'set-snapshot-ref': {
      const { action: _, 'ref-name': name, ...ref } = update
      const entry = { 'snapshot-id': ref['snapshot-id'], 'timestamp-ms': metadata['last-updated-ms'] }
      const main = { 'current-snapshot-id': ref['snapshot-id'], 'snapshot-log': [...log, entry] }
      return { refs: { ...metadata.refs, [name]: ref }, ...(name === 'main' && main) }
    }
    case 'remove-snapshots': {
      const isKept = (each: BySnapshot[number]): boolean => !update['snapshot-ids'].includes(each['snapshot-id'])
      return {
        snapshots: snapshots.filter(isKept),
        statistics: metadata.statistics?.filter(isKept),
        'partition-statistics': metadata['partition-statistics']?.filter(isKept),
        // A log with a gap would give a query by time the wrong snapshot.
        'snapshot-log': log.slice(log.findLastIndex((entry) => !isKept(entry)) + 1)
      }
    }
  }
}
