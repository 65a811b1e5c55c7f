// The diff for records without column numbers. It infers renames from Avro aliases, Protobuf numbers and the rename
// settings. Add no rules here: a source that knows what has changed should send the columns header.

import { hasAnyId } from '../../data/schema.ts'
import type { NestedField, Origin } from '../../data/types.ts'
import type { Change } from '../apply.ts'
import { fieldNames } from '../bindings.ts'
import type { SourceField } from '../identify.ts'
import type { ColumnOptions } from '../options.ts'
import type { Part } from '../parts.ts'
import { describeMovedKey } from '../remediation.ts'
import { withEndedName } from './earlier-changes.ts'
import { isNewestName, withAliases, withNewName, withNumber } from './field-history.ts'
import { findDueRenames } from './given-renames.ts'
import { ColumnMatcher, isOneof } from './matching.ts'

type Positions = (number | undefined)[]

export class HeuristicResolver extends ColumnMatcher {
  readonly #options: ColumnOptions

  constructor(options: ColumnOptions) {
    super(options)
    this.#options = options
  }

  diff(
    given: readonly NestedField[],
    fields: readonly SourceField[],
    struct: Part
  ): { changes: Change[]; positions: Positions } {
    if (!this.#options.evolves) return { changes: [], positions: this.#findPositions(given, fields, struct) }

    const columns = this.#releaseFormerNames(given, fields, struct)
    const positions = this.#findPositions(columns, fields, struct)
    const changes = columns.flatMap((column, position): Change[] =>
      column === given[position] ? [] : [{ kind: 'rebind', position, origin: { ...column.origin } }]
    )

    for (const [at, field] of fields.entries()) {
      const position = positions[at]
      if (position === undefined) continue

      const column = columns[position]
      const names = fieldNames(column)
      const verdict = this.#classifyName(column, field, struct)
      if (verdict === 'older')
        changes.push({ kind: 'rebind', position, origin: { ...column.origin, names: [...names, field.name] } })
      if (verdict !== 'newer') continue

      const isNameReused = fields.some(({ name }, other) => name === names[0] && positions[other] !== position)
      if (isNameReused && this.#isKey(column) && !struct.keyFields.includes(field.name))
        throw describeMovedKey(names[0], field.name)
      changes.push({ kind: 'rename', position, name: field.name, origin: this.#renamedOrigin(column, field, struct) })
    }
    return { changes, positions }
  }

  remember(
    given: NestedField,
    field: SourceField | undefined,
    { schema: struct, version, hasStableTags }: Part
  ): NestedField {
    const column = field?.declared && this.#options.evolves ? withAliases(given, field.declared, version) : given
    if (struct === null || !hasStableTags) return column

    const origin = withNumber(column.origin, { struct, number: field?.tag, version })
    return origin === column.origin ? column : { ...column, origin }
  }

  /** Renaming a schemaless field to its own name declares it distinct from the column that once had that name. */
  #releaseFormerNames(given: readonly NestedField[], fields: readonly SourceField[], struct: Part): NestedField[] {
    const columns = [...given]
    for (const { name, declared } of fields) {
      if (declared !== undefined || this.givenFormerName(struct, name) !== name) continue

      const position = columns.findIndex((column) => fieldNames(column).indexOf(name) > 0)
      if (position < 0) continue
      const column = columns[position]
      const names = fieldNames(column).filter((each) => each !== name)
      columns[position] = { ...column, origin: { ...column.origin, names } }
    }
    return columns
  }

  #findPositions(columns: readonly NestedField[], fields: readonly SourceField[], struct: Part): Positions {
    const { schema, path, version } = struct
    const byName = this.positions(columns)
    const find = (name: string | undefined) => (name === undefined ? name : byName.get(this.normalize(name)))
    const matched = schema?.fields ? this.match(columns, { schema, path, version }) : []
    const byField = new Map(schema?.fields?.map((field, at) => [field, matched[at]]))
    const positions = fields.map(({ name, declared }) => (declared ? byField.get(declared) : find(name)))

    // One migration can rename a column and reuse its name. Only a rename setting reveals that.
    const isRow = struct.isChange && path === ''
    const due = findDueRenames(columns, isRow ? fields.map(({ name }) => name) : [], this.#options.formerNames)
    const reassigned = new Set<number | undefined>(due.values())

    return fields.map(({ name, declared }, at) => {
      if (due.has(name) || reassigned.has(positions[at])) return due.get(name)

      // If a database row or a declared struct has the former name too, that is a different field.
      const renamed = find(this.givenFormerName(struct, name))
      const isFree = (declared === undefined && !isRow) || !positions.includes(renamed)
      return positions[at] ?? (isFree ? renamed : undefined)
    })
  }

  /** Only a newer name renames the column, because old and new producers may alternate. */
  #classifyName(column: NestedField, { name, declared, tag }: SourceField, struct: Part): 'known' | 'older' | 'newer' {
    const [current] = fieldNames(column)
    if (this.normalize(name) === this.normalize(current) || (declared && isOneof(declared.schema))) return 'known'

    const isKnown = this.knows(column, name)
    const number = struct.hasStableTags ? tag : undefined
    const isNewest = isNewestName(column, { name, number, version: struct.version }) ?? !isKnown
    const isMapped = isKnown && !fieldNames(column).includes(name)
    if (!isMapped && (isNewest || this.givenFormerName(struct, name) === current)) return 'newer'
    return isKnown ? 'known' : 'older'
  }

  /** A database has one schema at a time, so a later column with the former name is a different column. */
  #renamedOrigin(column: NestedField, { name }: SourceField, { changedAtMs }: Part): Origin {
    if (changedAtMs === undefined) return withNewName(column, name)

    // A record key has no change time, so it finds its columns by their former names.
    const origin = withEndedName(column, changedAtMs)
    return this.#isKey(column) ? withNewName({ ...column, origin }, name) : { ...origin, names: [name] }
  }

  #isKey(column: NestedField): boolean {
    return hasAnyId(column, this.#options.keyIds ?? [])
  }
}
