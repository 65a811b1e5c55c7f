// Keeps the values of a left-out field out of the table when the field gets another path that nothing links to the
// first, as by a move into a oneof or a rename in a database.
//
// A table remembers the most left-out fields that one record has declared. A record that declares fewer brings no new
// column until its user has decided. A rename whose rule is carried along keeps the number. Plain JSON declares nothing.

import { ConfigError, type Field, type Schema, type Settings } from '@odradek/connect'
import { TAG } from '../../converters/protobuf-schema.ts'
import { children, isStruct } from '../data/schema.ts'
import type { StructType, Type } from '../data/types.ts'
import { fieldNames } from './field-history.ts'
import { takesField } from './matching.ts'
import { hasField } from './members.ts'
import { childPath, type SourceRow } from './options.ts'
import { type Advise, COLUMN_SETTING, NO_RULE } from './rules.ts'

const NAMED_MAX = 10

interface Change {
  readonly before: StructType | undefined
  readonly after: StructType
  /** Whether the records must have a left-out field even if no earlier one had. */
  readonly expectsOne: boolean
}

export class OmittedFields {
  /** The paths of the most fields that one record has declared. */
  known: readonly string[]
  hasChanged = false
  readonly #rules: Settings
  readonly #advise: Advise
  #lastSchema: Schema | undefined

  /** `rules` may grow. */
  constructor(known: readonly string[], rules: Settings, advise: Advise) {
    this.known = known.filter((path) => rules[path] === 'omit')
    this.#rules = rules
    this.#advise = advise
  }

  see(row: SourceRow): void {
    if (!isDeclared(row) || row.schema === this.#lastSchema) return
    this.#lastSchema = row.schema ?? undefined

    const declared = this.#paths().filter((path) => declaresField(row, path))
    if (declared.length > this.known.length) this.#remember(declared)
  }

  /** Throws if a new column for these rows may get the values of a left-out field. */
  checkNewColumns(rows: readonly SourceRow[], { before, after, expectsOne }: Change): void {
    const paths = this.#paths()
    const isUnmet = expectsOne && !rows.some((row) => paths.some((path) => has(row, path)))
    const expected = isUnmet ? paths.slice(0, 1) : this.known
    if (expected.length === 0) return

    const present = (row: SourceRow): string[] => paths.filter((path) => has(row, path))
    const oneOfEachSchema = [...new Map(rows.filter(isDeclared).map((row) => [row.schema, row])).values()]
    const { lacking = [], whole = [] } = Object.groupBy(oneOfEachSchema, (row) =>
      present(row).length < expected.length ? 'lacking' : 'whole'
    )

    const isSuspect = (path: string): boolean =>
      lacking.some(
        (row) => has(row, path) && !whole.some((other) => hasSameField(other, { row, path, omitted: paths }))
      )
    const suspects = findNewFields(before, after).filter(isSuspect)
    if (suspects.length === 0) return

    const isDecided = suspects.some((path) => this.#rules[path] === NO_RULE)
    if (!isDecided)
      throw this.#refuse(
        expected.filter((path) => !has(lacking[0], path)),
        suspects
      )
    if (present(rows[0]).length < this.known.length) this.#remember(present(rows[0]))
  }

  #paths(): string[] {
    return Object.keys(this.#rules).filter((path) => this.#rules[path] === 'omit')
  }

  #remember(paths: readonly string[]): void {
    this.known = paths
    this.hasChanged = true
  }

  #refuse(gone: readonly string[], suspects: readonly string[]): Error {
    const lastName = (path: string) => path.slice(path.lastIndexOf('.') + 1)
    const likeliest = suspects.find((path) => gone.map(lastName).includes(lastName(path))) ?? suspects[0]
    const setting = (rule: string) => this.#advise([COLUMN_SETTING + likeliest, rule])
    const named = suspects.slice(0, NAMED_MAX).join(', ') + (suspects.length > NAMED_MAX ? ' and more' : '')

    return new ConfigError(
      `Records lack the left-out field ${gone.join(', ')}, and bring new columns that may have its values: ${named}. ` +
        `Leave out the one that has them; for ${likeliest}, ${setting('omit')}. If none has them, ${setting(NO_RULE)}`
    )
  }
}

/** The row of a database has all its columns, also without a schema. */
const isDeclared = ({ schema, isChange }: SourceRow): boolean => schema?.fields !== undefined || isChange === true

const has = (row: SourceRow, path: string): boolean => declaresField(row, path) || hasField(row, path)

function declaresField({ schema, value }: SourceRow, path: string): boolean {
  return schema?.fields === undefined ? Object.hasOwn(Object(value), path) : findField(schema, path) !== undefined
}

/** Whether a record has a row's field beside the left-out ones. Its name alone may have been passed on by one of them. */
function hasSameField(
  whole: SourceRow,
  { row, path, omitted }: { row: SourceRow; path: string; omitted: readonly string[] }
): boolean {
  const number = ({ schema }: SourceRow) => findField(schema, path)?.schema.parameters?.[TAG]
  const aliases = omitted.flatMap((each) => findField(whole.schema, each)?.aliases ?? [])
  const isFormerName = path.split('.').some((name) => aliases.includes(name))
  return has(whole, path) && number(whole) === number(row) && !isFormerName
}

function findField(struct: Schema | null, path: string): Field | undefined {
  if (struct?.values) return findField(struct.values, path)

  for (const field of struct?.fields ?? []) {
    if (field.name === path) return field
    const inner = path.startsWith(`${field.name}.`) && findField(field.schema, path.slice(field.name.length + 1))
    if (inner) return inner
  }
  return undefined
}

/** The paths of the fields that have got their first column. */
function findNewFields(before: StructType | undefined, after: StructType): string[] {
  const earlier = before === undefined ? [] : listLeaves(before, '')
  const [ids, paths] = [new Set(earlier.map(({ id }) => id)), new Set(earlier.map(({ path }) => path))]
  const added = listLeaves(after, '').filter(({ id, path }) => !ids.has(id) && !paths.has(path))
  return [...new Set(added.map(({ path }) => path))]
}

function listLeaves(parent: Type, prefix: string): { id: number; path: string }[] {
  return children(parent)
    .filter(takesField)
    .flatMap((column) => {
      const path = isStruct(parent) ? childPath(prefix, fieldNames(column)[0]) : prefix
      return typeof column.type === 'string' ? [{ id: column.id, path }] : listLeaves(column.type, path)
    })
}
