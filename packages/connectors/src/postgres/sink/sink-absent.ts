// Finds the columns that an upsert clears because its record lacks their fields, as JSON often does for null. A column that others
// maintain must keep its value, so only those count that the topic has written. The sink notes that in the comment of a column.

import { type Database, quoteName, SqlError } from '../database.ts'
import { commentStatement, notedTopics, withTopic } from './sink-comments.ts'
import type { Row } from './sink-rows.ts'
import type { SinkSettings } from './sink-settings.ts'

const NO_PRIVILEGE = '42501'
const TABLES_MAX = 1000

export interface NotedColumn {
  readonly name: string
  readonly isGenerated: boolean
  readonly hasDefault?: boolean
  readonly comment?: string | null
}

interface Write {
  readonly topic: string
  readonly hasSchema: boolean
  readonly row: Row
  /** The quoted name. */
  readonly table: string
  readonly columns: ReadonlyMap<string, NotedColumn>
}

export class AbsentFields {
  readonly #settings: SinkSettings
  readonly #warn: (message: string) => void
  /** By table and topic: the columns that this task has had fields for. */
  readonly #written = new Map<string, Set<string>>()

  constructor(settings: SinkSettings, warn: (message: string) => void) {
    this.#settings = settings
    this.#warn = warn
  }

  /** The columns of the existing row that get their defaults. */
  async findCleared(database: Database, write: Write): Promise<string[]> {
    const { topic, hasSchema, row, table, columns } = write
    if (!this.#replacesRow(write)) return []
    const written = await this.#noteWritten(database, write)
    if (row.key.length + row.others.length === columns.size && row.others.every(({ name }) => columns.has(name)))
      return []

    const present = new Set([...row.key, ...row.others].map(({ name }) => name))
    const cleared: string[] = []
    for (const column of columns.values()) {
      const { name, isGenerated, hasDefault } = column
      if (present.has(name) || isGenerated || !this.#settings.hasField(topic, name)) continue

      const isOfTopic = written.has(name) || notedTopics(column.comment).includes(topic)
      if (isOfTopic || (this.#settings.absentFields === 'clear' && !hasDefault)) cleared.push(name)
      else if (!hasDefault && !hasSchema && notedTopics(column.comment).length === 0)
        this.#warn(
          `the column ${quoteName(name)} of ${table} keeps its values, since no record of ${topic} has had such a field. If they leave it out for null, set absent.fields=clear`
        )
    }
    return cleared
  }

  /** The Java sinks keep the other columns for a record with a schema. An omitted value may be in a column of its former name. */
  #replacesRow({ row, hasSchema }: Write): boolean {
    const { absentFields, dialect, keyMode } = this.#settings
    if (row.action !== 'upsert' || row.isChange || keyMode === 'kafka') return false
    return absentFields === 'auto' ? dialect === 'odradek' || !hasSchema : absentFields === 'clear'
  }

  async #noteWritten(database: Database, { topic, row, table, columns }: Write): Promise<ReadonlySet<string>> {
    const id = `${table} ${topic}`
    if (!this.#written.has(id) && this.#written.size === TABLES_MAX) this.#written.clear()
    const written = this.#written.get(id) ?? new Set<string>()
    this.#written.set(id, written)

    for (const { name } of row.others) {
      const column = written.has(name) ? undefined : columns.get(name)
      if (column === undefined) continue

      const comment = this.#settings.choosesTypes ? withTopic(column.comment, topic) : undefined
      if (comment !== undefined) await writeComment(database, commentStatement({ table, name }, comment))
      written.add(name)
    }
    return written
  }
}

/** Only the owner of a table may comment on it. */
async function writeComment(database: Database, statement: string): Promise<void> {
  await database.query(statement).catch((error) => {
    if (!(error instanceof SqlError && error.state === NO_PRIVILEGE)) throw error
  })
}
