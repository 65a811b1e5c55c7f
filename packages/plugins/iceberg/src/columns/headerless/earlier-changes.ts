// After a crash, a source may redeliver records from before a column rename. A newer column may have reused the name,
// so only the change's timestamp identifies the column.

import { copyFloatMarks, isObject, objectFromEntries, type Schema } from '@odradek/connect'
import type { NestedField, Origin, TableSchema } from '../../data/types.ts'
import { fieldNames } from '../bindings.ts'
import type { SourceRow } from '../options.ts'
import { renamedIn } from './field-history.ts'

/** A source repeats only a short time, so older names are forgotten. */
const ENDED_NAMES_MAX = 10

/** The origin of a column whose database has given it another name, by the change at `untilMs`. */
export function withEndedName(column: NestedField, untilMs: number): Origin {
  const ended = [...(column.origin?.endedNames ?? []), { name: fieldNames(column)[0], untilMs }]
  return { ...column.origin, endedNames: ended.slice(-ENDED_NAMES_MAX) }
}

/**
 * The column that a record means by a name. A database's former name counts only for a change from before the rename.
 * Other producers may alternate, so theirs counts unless another column has it. A tombstone has no row that would show
 * such a column, so for it the former name must be an alias or share a number in Protobuf.
 */
export function findColumnAt(
  { fields }: TableSchema,
  name: string,
  { changedAtMs = Number.POSITIVE_INFINITY, hasRow }: { changedAtMs: number | undefined; hasRow: boolean }
): NestedField | undefined {
  const hadNameThen = ({ origin }: NestedField) =>
    origin?.endedNames?.some((each) => each.name === name && changedAtMs <= each.untilMs)
  const hasName = (column: NestedField) => fieldNames(column)[0] === name
  const keepsName = (column: NestedField) => {
    const { endedNames, numbers } = column.origin ?? {}
    const isDeclared = renamedIn(column, name) !== undefined || numbers !== undefined
    return endedNames === undefined && fieldNames(column).includes(name) && (hasRow || isDeclared)
  }

  const columns = fields.filter(({ origin }) => !origin?.isRetired)
  return columns.find(hadNameThen) ?? columns.find(hasName) ?? columns.find(keepsName)
}

export class EarlierChanges {
  /** The oldest last, so that the name of its time wins. */
  readonly #renames: readonly { name: string; untilMs: number; present: string }[]
  #last: { readonly base: Schema; readonly names: string; readonly schema: Schema } | undefined

  constructor(table: TableSchema | undefined) {
    this.#renames = (table?.fields ?? [])
      .filter(({ origin }) => !origin?.isRetired)
      .flatMap((column) =>
        (column.origin?.endedNames ?? []).map((each) => ({ ...each, present: fieldNames(column)[0] }))
      )
      .sort((a, b) => b.untilMs - a.untilMs)
  }

  /** The row with the names that its columns have now. */
  withPresentNames(row: SourceRow): SourceRow {
    const { changedAtMs = Number.POSITIVE_INFINITY, schema, value } = row
    const isEarlier = this.#renames.length > 0 && changedAtMs <= this.#renames[0].untilMs
    if (!isEarlier || !isObject(value)) return row

    const later = this.#renames.filter(({ untilMs }) => changedAtMs <= untilMs)
    const presentNames = new Map(later.map(({ name, present }) => [name, present]))
    const rename = (name: string): string => presentNames.get(name) ?? name

    // The changes of the rename's own transaction all have its time. Those after it have the new name already.
    const names = Object.keys(value).map(rename)
    if (new Set(names).size < names.length) return row

    const renamed = objectFromEntries(Object.values(value).map((each, at) => [names[at], each]))
    copyFloatMarks(value, renamed)
    return { ...row, schema: schema && this.#renameFields(schema, rename), value: renamed }
  }

  /** Rows of one schema get one object, since a table plans for each new one. */
  #renameFields(base: Schema, rename: (name: string) => string): Schema {
    const fields = (base.fields ?? []).map((field) => ({ ...field, name: rename(field.name) }))
    const names = JSON.stringify(fields.map(({ name }) => name))
    if (this.#last?.base !== base || this.#last.names !== names)
      this.#last = { base, names, schema: { ...base, fields } }
    return this.#last.schema
  }
}
