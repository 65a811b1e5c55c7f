// Matches declared fields to columns by name, Protobuf field number or Avro alias.

import { DataError, type Field, type Schema } from '@odradek/connect'
import { ONEOF } from '@odradek/connectors/shared'
import type { NestedField } from '../../data/types.ts'
import { fieldNames, NameIndex, takesField } from '../bindings.ts'
import { fieldTag } from '../identify.ts'
import { type ColumnOptions, childPath } from '../options.ts'
import type { DeclaredStruct } from '../parts.ts'
import { adviseSettings, RENAME_SETTING } from '../rules.ts'
import { findRename, isWithinSpan, renamedIn } from './field-history.ts'

/** The field of a oneof is named after it and after its position among the oneofs, as in `payment_0`. */
export const isOneof = ({ name }: Schema): boolean => name?.startsWith(ONEOF) === true
const withoutPlace = (name: string): string => name.replace(/_\d+$/, '')

/** The positions of the columns that some evidence names for a field, the best first. */
type Evidence = (field: Field) => readonly (number | undefined)[]

export class ColumnMatcher extends NameIndex {
  readonly #options: ColumnOptions

  constructor(options: ColumnOptions) {
    super(options)
    this.#options = options
  }

  /** Whether the column has this name, or has had it. */
  knows(column: NestedField, name: string): boolean {
    const names = this.knownNames(column)
    return names.some((each) => this.normalize(each) === this.normalize(name))
  }

  /** The position of the column for each field that the struct declares. Stronger evidence takes precedence. */
  match(columns: readonly NestedField[], struct: DeclaredStruct): (number | undefined)[] {
    const { fields = [] } = struct.schema
    const names = this.#names(columns)
    const numbers = this.#numberEvidence(columns, struct, names)
    const aliases = this.#aliasEvidence(columns, struct, names)

    const found: (number | undefined)[] = fields.map(() => undefined)
    const choose = (evidence: Evidence): void => {
      const taken = new Set(found)
      for (const [at, field] of fields.entries()) {
        found[at] ??= evidence(field).find((position) => position !== undefined && !taken.has(position))
        taken.add(found[at])
      }
    }
    /** A setting that renames a field to its own name says that it has had no other. */
    const unlessNew =
      (evidence: Evidence): Evidence =>
      (field) =>
        this.givenFormerName(struct, field.name) === field.name ? [] : evidence(field)

    choose(numbers.withName)
    choose(unlessNew(numbers.withNamePassedOn))
    choose(unlessNew(aliases.beforeRename))
    choose(unlessNew(aliases.ofPresentName))
    choose(({ name }) => [names.present(name)])
    choose(unlessNew(numbers.alone))
    choose(unlessNew(aliases.ofAnyName))
    choose(unlessNew((field) => names.all(field.name).filter((at) => !isOtherField(columns[at], field, struct))))
    choose(({ name, schema }) => (isOneof(schema) ? names.oneofs(name) : []))

    this.#refuseAmbiguous(columns, struct, found)
    return found
  }

  #names(columns: readonly NestedField[]): Names {
    const present = this.positions(columns, { withFormer: false })
    const all = new Map<string, number[]>()
    for (const [position, column] of columns.entries()) {
      const known = takesField(column) ? this.knownNames(column) : []
      for (const name of known.map((each) => this.normalize(each))) all.getOrInsert(name, []).push(position)
    }

    return {
      present: (name) => present.get(this.normalize(name)),
      all: (name) => all.get(this.normalize(name)) ?? [],
      oneofs: (name) => [...present].flatMap(([other, at]) => (withoutPlace(other) === withoutPlace(name) ? [at] : []))
    }
  }

  #numberEvidence(columns: readonly NestedField[], { schema, version }: DeclaredStruct, names: Names) {
    const byNumber = new Map<string | undefined, { position: number; isSameField: boolean }[]>()
    for (const [position, column] of columns.entries()) {
      for (const [number, span] of Object.entries(takesField(column) ? (column.origin?.numbers ?? {}) : {}))
        byNumber.getOrInsert(number, []).push({ position, isSameField: isWithinSpan(span, version) })
    }

    const holders = (field: Field) => byNumber.get(fieldTag(schema, field)) ?? []
    const alone = (field: Field): number[] => holders(field).flatMap((one) => (one.isSameField ? [one.position] : []))
    const withName: Evidence = (field) =>
      [...alone(field), ...holders(field).map(({ position }) => position)].filter((position) =>
        this.knows(columns[position], field.name)
      )

    /** The field has a new name and its old number, while a field with a new number has taken its old name. */
    const withNamePassedOn: Evidence = (field) =>
      alone(field).filter(
        (position) =>
          names.all(field.name).length === 0 &&
          schema.fields?.some((other) => alone(other).length === 0 && this.knows(columns[position], other.name))
      )
    return { withName, withNamePassedOn, alone }
  }

  #aliasEvidence(columns: readonly NestedField[], struct: DeclaredStruct, names: Names) {
    const { fields = [] } = struct.schema
    const declared = new Map(fields.map((field) => [field.name, field]))
    const aliased = Map.groupBy(
      fields.flatMap((field) => (field.aliases ?? []).map((alias) => ({ alias, field }))),
      ({ alias }) => alias
    )

    /** The columns that have given up the name after this version, the next one first. */
    const laterRenamed = (name: string): number[] =>
      names
        .all(name)
        .filter((position) => this.#isRenamedLater(columns[position], name, struct))
        .sort((a, b) => Number(renamedIn(columns[a], name)) - Number(renamedIn(columns[b], name)))

    /** The record is older than a rename. It is not if it has the renamed field too, or the name as an alias. */
    const beforeRename: Evidence = ({ name }) => {
      const hasRenamedField = (position: number): boolean =>
        fieldNames(columns[position]).some(
          (other) => other !== name && declared.has(other) && laterRenamed(other).every((each) => each === position)
        )
      return aliased.has(name) ? [] : laterRenamed(name).filter((position) => !hasRenamedField(position))
    }

    /** Of several columns the best has had most of the aliases, and a name that no field of the record has. */
    const ofAnyName = ({ aliases = [] }: Field): number[] => {
      const rank = (position: number): number => {
        const [name] = fieldNames(columns[position])
        const known = aliases.filter((alias) => this.knows(columns[position], alias))
        return 4 * Number(aliases.includes(name)) + known.length + (declared.has(name) ? 0 : 0.5)
      }
      return aliases.flatMap(names.all).sort((a, b) => rank(b) - rank(a))
    }

    const isNewAlias = (field: Field, alias: string): boolean =>
      names.all(field.name).every((position) => !this.knows(columns[position], alias))

    /** As in Avro's resolution, a new alias takes its column even from a field that has the column's name. */
    const ofPresentName: Evidence = (field) => {
      const [best] = ofAnyName(field)
      if (best === undefined || !this.#options.evolves) return []

      const [name] = fieldNames(columns[best])
      const passesOnItsName = aliased.get(field.name)?.some((other) => isNewAlias(other.field, other.alias))
      const needsColumn = names.all(field.name).length === 0 || passesOnItsName
      return needsColumn && field.aliases?.includes(name) && isNewAlias(field, name) ? [best] : []
    }
    return { beforeRename, ofPresentName, ofAnyName }
  }

  /** A setting decides where the versions are unordered. */
  #isRenamedLater(column: NestedField, name: string, struct: DeclaredStruct): boolean {
    const rename = findRename(column, name, struct.version)
    return (
      rename === 'later' || (rename === 'unordered' && this.givenFormerName(struct, fieldNames(column)[0]) === name)
    )
  }

  givenFormerName({ path }: { path: string }, name: string): string | undefined {
    return this.#options.formerNames?.get(childPath(path, name))
  }

  /**
   * Throws for a name that two fields have had, in a record that has only one of them and no version that identifies it.
   */
  #refuseAmbiguous(
    columns: readonly NestedField[],
    struct: DeclaredStruct,
    found: readonly (number | undefined)[]
  ): void {
    const taken = new Set(found)
    const renamed = columns.filter((column, position) => column.origin?.renamedIn && !taken.has(position))

    for (const [at, { name, aliases = [] }] of (struct.schema.fields ?? []).entries()) {
      const other = renamed.find((column) => findRename(column, name, struct.version) === 'unordered')
      const isDecided = aliases.length > 0 || this.givenFormerName(struct, name) === name
      if (other === undefined || found[at] === undefined || isDecided) continue

      const { advise = adviseSettings } = this.#options
      const [path, newName] = [childPath(struct.path, name), fieldNames(other)[0]]
      const rename = (to: string): string => advise([RENAME_SETTING + path, to])
      throw new DataError(
        `Field ${path} may be the field that is now ${newName}, or the new field with the same name, and its schema version does not identify which. For the first, ${rename(newName)}; for the second, ${rename(name)}`
      )
    }
  }
}

/** Finds the positions of columns by the names of their fields. */
interface Names {
  present(name: string): number | undefined
  /** Also by former names. */
  all(name: string): readonly number[]
  /** Also by the name for another position among the oneofs. */
  oneofs(name: string): readonly number[]
}

/** Whether a field that has a former name of the column is known to be another one. */
function isOtherField(column: NestedField, field: Field, { schema, version }: DeclaredStruct): boolean {
  const hasOtherNumber = fieldTag(schema, field) !== undefined && column.origin?.numbers !== undefined
  return hasOtherNumber || findRename(column, field.name, version) === 'earlier'
}
