// Tracks the record key and the source columns of an upsert table. A database logs no rows for ALTER TABLE, so without
// the columns header the sink cannot update unchanged rows, and logs a warning instead.
//
// The last state of each topic is a property of the table, and is committed with its rows:
//
//   odradek.sources = {"version":1,"topics":{"shop.users":{"key":["id"],"columns":[["id","int"],["name","string"]]}}}

import { type ReasonOptions, topicPartitionKey } from '@odradek/base'
import { type ConnectValue, isObject, type Schema, type Settings, type SinkRecord } from '@odradek/connect'
import type { RowChange } from '../changes.ts'
import { fieldNames, takesField } from '../columns/bindings.ts'
import { newTableReason } from '../columns/rules.ts'
import { leafSchema, sourceName, sourceType } from '../columns/source-types.ts'
import type { TableMetadata } from '../table/metadata.ts'
import { recordKeyNames, type TableColumns } from '../table-columns.ts'

const PROPERTY = 'odradek.sources'
const VERSION = 1
const NEW_SNAPSHOT = 'A new snapshot of the source brings them up to date'
/** A snapshot has no deletes for the former keys. */
const NEW_TABLE =
  'This column is in the key. If its values have changed and no truncate follows, rows stay under their old keys too; then write a new table from a new snapshot in a new topic'

/** The type is empty for JSON without a schema. */
type SourceColumn = readonly [name: string, type: string]

export interface KeyChange {
  readonly record: SinkRecord
  /** The fields of the keys of the earlier records; undefined before the first one with fields. */
  readonly before: readonly string[] | undefined
  /** Whether this task has seen the records lose that key. */
  readonly followsLoss: boolean
}

interface TopicState {
  /** The fields of the records' keys. */
  key?: readonly string[]
  /** The generation for which that key was accepted. */
  generation?: number | undefined
  /** The previous key fields, while the records have no key. */
  lostKey?: readonly string[] | undefined
  /** Only for Debezium's envelopes. */
  columns?: readonly SourceColumn[]
  /** The time of the first record with these columns. */
  sinceMs?: number | undefined
  /** Whether the last record's key differed from its row's key, so that a tombstone would match no row. */
  hasOtherKeys?: boolean
}

function readTopics(name: string, { properties }: TableMetadata): Record<string, TopicState> {
  const { version, topics } = JSON.parse(properties[PROPERTY] ?? `{"version":${VERSION},"topics":{}}`)
  if (version !== VERSION) throw new Error(`${PROPERTY} of ${name} has version ${version}: upgrade Odradek`)
  return topics
}

/** The fields of the keys of each topic's last records. */
export function readRecordKeys(name: string, metadata: TableMetadata): (readonly string[])[] {
  return Object.values(readTopics(name, metadata)).map(({ key, lostKey }) => lostKey ?? key ?? [])
}

export const sameNames = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((name) => b.includes(name))

const sourceTopic = (record: SinkRecord): string => record.originalTopic ?? record.topic

/** One per table and task. It survives commits and schema changes. */
export class SourceWatch {
  readonly #table: string
  readonly #warn: (message: string, reason: ReasonOptions) => void
  readonly #topics: Map<string, TopicState>
  /** For a table that has rows but no state: the fields that it had at the start. */
  readonly #firstColumns: readonly SourceColumn[] | undefined
  readonly #changed = new Set<string>()
  /** The notices since the last change. */
  readonly #reported = new Set<string>()
  readonly #lastDeletes = new Map<string, string>()
  /** The topics whose records have lost their keys while this task ran. */
  readonly #losingKeys = new Set<string>()
  #lastSchema: Schema | null = null
  #lastTopic = ''

  constructor(
    table: string,
    metadata: TableMetadata,
    columns: TableColumns,
    warn: (message: string, reason: ReasonOptions) => void
  ) {
    this.#table = table
    this.#warn = warn
    this.#topics = new Map(Object.entries(readTopics(table, metadata)))

    const isFromEarlierRelease = this.#topics.size === 0 && metadata.snapshots.length > 0
    const fields = columns.schema?.fields.filter(takesField).map((column) => [fieldNames(column)[0], ''] as const)
    this.#firstColumns = isFromEarlierRelease ? fields : undefined
  }

  state(record: SinkRecord): Readonly<TopicState> {
    return this.#topics.get(sourceTopic(record)) ?? {}
  }

  /** Whether the record's key has other fields than the last one. A database that loses its primary key sends none. */
  hasNewKey(record: SinkRecord, change: RowChange): boolean {
    const names = recordKeyNames(record)
    const { key } = this.state(record)
    if (names.length === 0) return key !== undefined && key.length > 0 && change.isChange === true
    return key === undefined || !sameNames(key, names)
  }

  /** A database may be without a primary key for a while, and then get another. */
  keyChange(record: SinkRecord): KeyChange {
    const { key, lostKey } = this.state(record)
    return { record, before: lostKey ?? key, followsLoss: this.#losingKeys.has(sourceTopic(record)) }
  }

  acceptKey(record: SinkRecord): void {
    const key = recordKeyNames(record)
    const lostKey = key.length === 0 ? this.keyChange(record).before : undefined
    this.#set(record, { key, lostKey })
    if (lostKey === undefined) this.#losingKeys.delete(sourceTopic(record))
    else this.#losingKeys.add(sourceTopic(record))
  }

  /** For a row with the columns header. A shape without a generation has the generation 0, and guarantees no key. */
  setDescribed(record: SinkRecord, row: RowChange, { key, generation }: Pick<TopicState, 'key' | 'generation'>): void {
    const columns = sourceColumns(row.schema, row.value)
    this.#set(record, { columns, ...(key?.length ? { key, generation: generation || undefined } : {}) })
  }

  setHasOtherKeys(record: SinkRecord, hasOtherKeys: boolean): void {
    if ((this.state(record).hasOtherKeys ?? false) !== hasOtherKeys) this.#set(record, { hasOtherKeys })
  }

  /** Remembers the key of a delete, for its tombstone. */
  setLastDelete(record: SinkRecord, key: string): void {
    this.#lastDeletes.set(topicPartitionKey(record), key)
  }

  /**
   * Whether a tombstone follows the delete of its key. After a restart only its offset shows that compaction has left
   * both.
   */
  isRepeatedDelete(record: SinkRecord, key: string, { followsLast }: { followsLast: boolean }): boolean {
    const lastDelete = this.#lastDeletes.get(topicPartitionKey(record))
    return lastDelete === key || (followsLast && this.state(record).columns !== undefined)
  }

  /** Warns if the columns of a database's row differ from those of the last one. */
  seeRow(record: SinkRecord, { schema, value }: RowChange, columns: TableColumns): void {
    const isAsLast = schema !== null && schema === this.#lastSchema && sourceTopic(record) === this.#lastTopic
    if (isAsLast) return
    this.#lastSchema = schema
    this.#lastTopic = sourceTopic(record)

    const after = sourceColumns(schema, value)
    const { columns: stored, sinceMs = 0 } = this.state(record)
    const isSame = ([name, type]: SourceColumn, at: number) => after[at][0] === name && after[at][1] === type
    if (stored?.length === after.length && stored.every(isSame)) return

    // Another partition may still have records from before the change.
    const timeMs = record.timestamp ?? undefined
    const isEarlier = timeMs !== undefined && timeMs < sinceMs
    if (!isEarlier) this.#set(record, { columns: after, sinceMs: timeMs })

    const { rules, formerNames = new Map<string, string>() } = columns.options
    const isCopied = ([name]: SourceColumn) => !['omit', 'record'].includes(rules?.get(name)?.kind ?? '')
    // A rename was not applied if the table still has a column whose name the source no longer uses.
    const tableNames = columns.schema?.fields.map((column) => fieldNames(column)[0]) ?? []
    const isFollowed = (former: string) => !tableNames.includes(former) || after.some(([name]) => name === former)
    const followed = [...formerNames].filter(([, former]) => isFollowed(former))
    const newNames = new Map(followed.map(([name, former]) => [former, name]))
    const renamed = (list: readonly SourceColumn[]) =>
      list.map(([name, type]): SourceColumn => [newNames.get(name) ?? name, type]).filter(isCopied)

    const before = stored ?? this.#firstColumns
    if (before === undefined) return
    const [from, to] = (isEarlier ? [after, before] : [before, after]).map(renamed)
    if (!isEarlier) this.#reported.clear()
    const keyNames = columns.keyNames(record)
    for (const [notice, reason] of describeChanges(from, to, { isOrdered: stored !== undefined, keyNames })) {
      if (!this.#reported.has(notice)) this.#warn(`${this.#table}: ${notice}`, reason)
      this.#reported.add(notice)
    }
  }

  /** The property for the next snapshot. Other tasks may have stored the states of other topics. */
  properties(metadata: TableMetadata): Settings {
    if (this.#changed.size === 0) return {}
    const own = Array.from(this.#changed, (topic) => [topic, this.#topics.get(topic)])
    const text = JSON.stringify({
      version: VERSION,
      topics: { ...readTopics(this.#table, metadata), ...Object.fromEntries(own) }
    })
    return text === metadata.properties[PROPERTY] ? {} : { [PROPERTY]: text }
  }

  #set(record: SinkRecord, change: TopicState): void {
    this.#topics.set(sourceTopic(record), { ...this.state(record), ...change })
    this.#changed.add(sourceTopic(record))
  }
}

function sourceColumns(schema: Schema | null, value: ConnectValue): SourceColumn[] {
  if (schema?.fields !== undefined) return schema.fields.map((field) => [field.name, describeType(field.schema)])
  return isObject(value) ? Object.keys(value).map((name) => [name, '']) : []
}

function describeType(schema: Schema): string {
  const leaf = leafSchema(schema) ?? schema
  const scale = leaf.parameters?.scale
  const kind =
    leaf.name?.startsWith('io.debezium.data.') && sourceType(leaf) === 'string'
      ? leaf.name.split('.').at(-1)
      : undefined
  const type = kind?.toLowerCase() ?? (scale === undefined ? sourceName(leaf) : `decimal with the scale ${scale}`)
  return leaf === schema ? type : `${sourceName(schema)} of ${type}`
}

function describeChanges(
  before: readonly SourceColumn[],
  after: readonly SourceColumn[],
  { isOrdered, keyNames }: { isOrdered: boolean; keyNames: readonly string[] }
): Map<string, ReasonOptions> {
  const [oldTypes, newTypes] = [new Map(before), new Map(after)]
  const gone = [...oldTypes.keys()].filter((name) => !newTypes.has(name))
  const untouched = 'Rows that have not changed since'
  const notices = new Map<string, ReasonOptions>()
  const say = (notice: string, isKey = false) =>
    notices.set(`${notice}. ${isKey ? NEW_TABLE : NEW_SNAPSHOT}`, isKey ? newTableReason() : {})
  for (const name of gone)
    say(`the source has dropped or renamed its column ${name}. ${untouched} keep their values there`)

  // PostgreSQL appends new columns, so a column that has moved was dropped and added again.
  const oldPositions = new Map(before.map(([name], at) => [name, at]))
  let lastPosition = -1

  for (const [name, type] of after) {
    const [oldType, place] = [oldTypes.get(name), oldPositions.get(name) ?? Number.POSITIVE_INFINITY]
    if (oldType === undefined) {
      const source = gone.length > 0 ? `a default, or the values of ${gone.join(' or ')}` : 'a default'
      say(`the source has the new column ${name}. ${untouched} lack its values, even if the source gave them ${source}`)
      continue
    }

    const isKey = keyNames.includes(name)
    if (oldType !== type && oldType !== '' && type !== '')
      say(
        `the source has changed its column ${name} from ${oldType} to ${type}. ${untouched} keep their old values`,
        isKey
      )
    else if (isOrdered && place < lastPosition)
      say(`the source has moved its column ${name}, or recreated it. ${untouched} keep their old values`, isKey)
    lastPosition = Math.max(lastPosition, place)
  }
  return notices
}
