// Stops the sink if an excluded field may have reappeared under an unrelated path, for example after a move into a
// oneof or a database rename.
//
// The table stores the largest set of excluded fields that one record has declared. A record that lacks one of them
// cannot add a column until the user decides. Producers of several versions may alternate, so for them only the size of
// that set matters, which a rename preserves. For a database, each missing name needs a decision. Plain JSON declares
// no fields.

import { ConfigError, type Field, type Schema, type Settings } from '@odradek/connect'
import { TAG } from '@odradek/connectors/shared'
import { children, isStruct } from '../../data/schema.ts'
import type { StructType, Type } from '../../data/types.ts'
import { fieldNames, takesField } from '../bindings.ts'
import { hasField } from '../members.ts'
import { childPath, type SourceRow } from '../options.ts'
import { type Advise, COLUMN_SETTING, NO_RULE } from '../rules.ts'

const NAMED_MAX = 10

interface Change {
  readonly before: StructType | undefined
  readonly after: StructType
  /** Of a new table. They cannot be excluded. */
  readonly keyPaths: readonly string[]
  /** Whether the records must have an excluded field even if no earlier one had. */
  readonly expectsOne: boolean
}

export class OmittedFields {
  /** The paths of the most fields that one record has declared. */
  known: readonly string[]
  /** Whether the table must be planned before the next row is written. */
  needsPlan = false
  readonly #rules: Settings
  readonly #advise: Advise
  #lastSchema: Schema | undefined
  #isBound: (path: string) => boolean

  /** `rules` may grow. An exclusion that is bound to a column number needs no guard. */
  constructor(known: readonly string[], rules: Settings, advise: Advise, isBound: (path: string) => boolean) {
    this.known = known.filter((path) => rules[path] === 'omit' && !isBound(path))
    this.#isBound = isBound
    this.#rules = rules
    this.#advise = advise
  }

  /** For new rules whose fields have columns, since no record may come before their rename. */
  expect(paths: readonly string[]): void {
    const added = paths.filter((path) => this.#paths().includes(path) && !this.known.includes(path))
    if (added.length > 0) this.#remember([...this.known, ...added])
  }

  /** Guards these paths by name again, because their column numbers no longer apply. */
  unbind(paths: readonly string[]): void {
    this.#isBound = () => false
    this.expect(paths)
  }

  see(row: SourceRow): void {
    if (!isDeclared(row) || row.schema === this.#lastSchema) return
    this.#lastSchema = row.schema ?? undefined

    const declared = this.#paths().filter((path) => declaresField(row, path))
    const isLacking = this.#lacks(row, this.known)
    if (declared.length > this.known.length && !isLacking) this.#remember(declared)
    if (isLacking && row.isChange) this.needsPlan = true
  }

  /** Throws if a new column for these rows may get the values of an excluded field. */
  checkNewColumns(rows: readonly SourceRow[], { before, after, keyPaths, expectsOne }: Change): void {
    const paths = this.#paths()
    const isUnmet = expectsOne && !rows.some((row) => paths.some((path) => has(row, path) || isKeyOfMap(row, path)))
    const expected = isUnmet ? paths.slice(0, 1) : this.known
    if (expected.length === 0) return

    const oneOfEachSchema = [...new Map(rows.filter(isDeclared).map((row) => [row.schema, row])).values()]
    const lacking = oneOfEachSchema.filter((row) => this.#lacks(row, expected))
    const whole = oneOfEachSchema.filter((row) => !lacking.includes(row))
    const [first] = rows

    const mayHaveValues = (row: SourceRow, path: string): boolean =>
      has(row, path) && !whole.some((other) => hasSameField(other, { row, path, omitted: paths }))
    const overtaken = (path: string): string[] => (before === undefined ? [] : columnsAfter(first, path, expected))
    const suspects = findNewFields(before, after)
      .filter((path) => !keyPaths.includes(path))
      .filter((path) => lacking.some((row) => mayHaveValues(row, path)) || overtaken(path).length > 0)

    const isDecided = suspects.some((path) => this.#rules[path] === NO_RULE)
    if (suspects.length > 0 && !isDecided) {
      const gone = expected.filter((path) => lacking.some((row) => !has(row, path)))
      throw this.#refuse(gone.length > 0 ? gone : overtaken(suspects[0]), suspects)
    }

    if (!isDeclared(first) || !this.#lacks(first, this.known)) return
    const present = this.#present(first)
    const isSettled = isDecided || present.length >= expected.length
    if (isSettled) this.#remember(present)
    else if (first.isChange) throw this.#refuseDropped(this.known.filter((path) => !present.includes(path)))
  }

  #lacks(row: SourceRow, expected: readonly string[]): boolean {
    if (!row.isChange) return this.#present(row).length < expected.length

    // Without a schema, a row declares only its columns.
    return expected.some((path) => !has(row, path) && (row.schema !== null || !path.includes('.')))
  }

  #present(row: SourceRow): string[] {
    return this.#paths().filter((path) => has(row, path))
  }

  #paths(): string[] {
    return Object.keys(this.#rules).filter((path) => this.#rules[path] === 'omit' && !this.#isBound(path))
  }

  #remember(paths: readonly string[]): void {
    this.known = paths
    this.needsPlan = true
  }

  /** A database may have given the values to a column that the table has already. */
  #refuseDropped(gone: readonly string[]): Error {
    const consent = this.#advise(...gone.map((path) => [COLUMN_SETTING + path, NO_RULE] as const))
    return new ConfigError(
      `The source no longer has the excluded field ${gone.join(', ')}. If another column has its values, exclude that column. Then remove the setting that excludes ${gone.join(', ')}, and ${consent}`
    )
  }

  #refuse(gone: readonly string[], suspects: readonly string[]): Error {
    const lastName = (path: string) => path.slice(path.lastIndexOf('.') + 1)
    const namesakes = suspects.filter((path) => gone.map(lastName).includes(lastName(path)))
    const likeliest = namesakes.length > 0 ? namesakes : suspects.slice(0, 1)
    const omitting = this.#advise(...likeliest.map((path) => [COLUMN_SETTING + path, 'omit'] as const))
    const consent = this.#advise([COLUMN_SETTING + likeliest[0], NO_RULE])
    const named = suspects.slice(0, NAMED_MAX).join(', ') + (suspects.length > NAMED_MAX ? ' and more' : '')

    return new ConfigError(
      `The excluded field ${gone.join(', ')} may have another name in some records. These new columns may have its values: ${named}. ` +
        `Exclude each column that has them; for ${likeliest.join(' and ')}, ${omitting}. If none has them, ${consent}`
    )
  }
}

/** The row of a database has all its columns, even without a schema. */
const isDeclared = ({ schema, isChange }: SourceRow): boolean => schema?.fields !== undefined || isChange === true

const has = (row: SourceRow, path: string): boolean => declaresField(row, path) || hasField(row, path)

/** No schema declares the keys of a map. */
const isKeyOfMap = ({ schema }: SourceRow, path: string): boolean =>
  path.includes('.') && findField(schema, path.slice(0, path.lastIndexOf('.')))?.schema.type === 'MAP'

/** PostgreSQL puts a new column last. One that stands before others was renamed, and they may have been recreated. */
function columnsAfter({ schema, value, isChange }: SourceRow, name: string, among: readonly string[]): string[] {
  const names = schema?.fields?.map((field) => field.name) ?? Object.keys(Object(value))
  const later = isChange && names.includes(name) ? names.slice(names.indexOf(name)) : []
  return among.filter((each) => later.includes(each))
}

function declaresField({ schema, value }: SourceRow, path: string): boolean {
  return schema?.fields === undefined ? Object.hasOwn(Object(value), path) : findField(schema, path) !== undefined
}

/** Whether a record has a row's field beside the excluded ones. Its name alone may have been passed on by one of them. */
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
