// The model of records with a schema: shapes, their random evolution, and what a target must have for a value of a shape.
import type { Dice } from './dice.ts'
import { columnsFor, isRow, isSame, isSameAsHex, parsedJson, type Row, show, type Value } from './meaning.ts'

export interface Field {
  /** All names that the field has had, the newest last. The versions of a field share this list. */
  readonly names: string[]
  readonly name: string
  readonly number: number
  readonly shape: Shape
}

export type Shape =
  | { readonly kind: 'scalar'; readonly type: string }
  | { readonly kind: 'list'; readonly item: Shape }
  | { readonly kind: 'record'; readonly fields: readonly Field[] }
  /** A union or a oneof. A member may be a record without fields. */
  | { readonly kind: 'choice'; readonly fields: readonly Field[] }

/** A value of a shape. `given` is what the format writes for a scalar, and `meaning` what a target must have. */
export type Datum =
  | null
  | { readonly kind: 'scalar'; readonly type: string; readonly given: string; readonly meaning: string }
  | { readonly kind: 'list'; readonly items: readonly Datum[] }
  | { readonly kind: 'record' | 'choice'; readonly members: readonly Member[] }

export interface Member {
  readonly field: Field
  readonly datum: Datum
}

export interface Scalar {
  /** Meanings, or pairs of what is written and its meaning. */
  readonly values: readonly (string | readonly [given: string, meaning: string])[]
  /** The types that a user might give such a field. The registry decides which it accepts. */
  readonly changes?: readonly string[]
}

export interface Language {
  readonly scalars: Readonly<Record<string, Scalar>>
  /** The scalars that a choice may have together. */
  readonly branches: readonly string[]
  readonly hasEmptyBranches: boolean
  readonly hasRenames: boolean
  /** Whether the bytes of a record have the numbers of its fields. */
  readonly hasNumbers?: boolean
  /** Whether a scalar may become a choice of its type and another. */
  readonly hasUnions: boolean
  /** Whether a field of this shape can be null. */
  isNullable(shape: Shape): boolean
}

const scalar = (type: string): Shape => ({ kind: 'scalar', type })

function rememberNames(fields: readonly Field[]): void {
  for (const { name, names, shape } of fields) {
    if (!names.includes(name)) names.push(name)
    if (shape.kind === 'record') rememberNames(shape.fields)
  }
}

export class Shapes {
  readonly #dice: Dice
  readonly #language: Language
  readonly #types: readonly string[]
  #count = 1
  /**
   * The numbers of the record's own fields in the last accepted version, and those that an accepted version has
   * removed.
   */
  #usedNumbers: readonly number[] = []
  #freeNumbers: number[] = []
  /** The former names of fields that a new field has got. */
  readonly #reusedNames = new Set<string>()

  constructor(dice: Dice, language: Language, types: readonly string[]) {
    this.#dice = dice
    this.#language = language
    this.#types = types
  }

  newFields(depth = 0): Field[] {
    return Array.from({ length: 1 + this.#dice.below(depth === 0 ? 5 : 2) }, () => this.#field(this.#newShape(depth)))
  }

  /** The next version. `accept` tells the earlier versions of a renamed field its new name. */
  evolve(fields: readonly Field[], depth = 0): Field[] {
    const dice = this.#dice
    const at = dice.below(fields.length)
    const field = fields[at]
    const choice = dice.below(10)
    const withNew = (others: readonly Field[], given: Partial<Field> = {}): Field[] => {
      const added = { ...this.#field(this.#newShape(depth)), ...given }
      return others.toSpliced(dice.below(others.length + 1), 0, { ...added, names: [added.name] })
    }

    const mayReuseNumber = this.#language.hasNumbers && depth === 0 && this.#freeNumbers.length > 0
    if (mayReuseNumber && dice.oneIn(2)) return withNew(fields, { number: dice.pick(this.#freeNumbers) })
    const freeName = field.names.find((name) => !this.#reusedNames.has(name) && name !== field.name)
    if (freeName !== undefined && dice.oneIn(2)) {
      this.#reusedNames.add(freeName)
      return withNew(fields, { name: freeName, shape: this.#sameScalar(field.shape) })
    }

    if (choice < 2) return withNew(fields)
    if (choice === 2 && fields.length > 1) return fields.toSpliced(at, 1)

    const canRename = this.#language.hasRenames && field.shape.kind !== 'choice'
    if (choice < 5 && canRename) {
      const renamed = fields.with(at, { ...field, name: `f${++this.#count}` })
      if (!dice.oneIn(4)) return renamed

      this.#reusedNames.add(field.name)
      return withNew(renamed, { name: field.name, shape: this.#sameScalar(field.shape) })
    }
    return fields.with(at, { ...field, shape: this.#evolveShape(field.shape, depth) })
  }

  accept(fields: readonly Field[]): void {
    const numbers = fields.map(({ number }) => number)
    this.#freeNumbers = [...this.#freeNumbers, ...this.#usedNumbers].filter((number) => !numbers.includes(number))
    this.#usedNumbers = numbers
    rememberNames(fields)
  }

  drawMembers(fields: readonly Field[]): Member[] {
    const isNull = (shape: Shape): boolean => this.#language.isNullable(shape) && this.#dice.oneIn(6)
    return fields.map((field) => ({ field, datum: isNull(field.shape) ? null : this.#draw(field.shape) }))
  }

  #draw(shape: Shape): Datum {
    const dice = this.#dice
    if (shape.kind === 'scalar') {
      const value = dice.pick(this.#language.scalars[shape.type].values)
      const [given, meaning] = typeof value === 'string' ? [value.slice(value.indexOf(' ') + 1), value] : value
      return { ...shape, given, meaning }
    }
    if (shape.kind === 'list')
      return { kind: 'list', items: Array.from({ length: dice.below(3) }, () => this.#draw(shape.item)) }

    if (shape.kind === 'record') return { kind: 'record', members: this.drawMembers(shape.fields) }

    const field = dice.pick(shape.fields)
    return { kind: 'choice', members: [{ field, datum: this.#draw(field.shape) }] }
  }

  #field(shape: Shape): Field {
    const name = `f${++this.#count}`
    return { name, names: [name], number: this.#count, shape }
  }

  /** The registry compares the types of two fields with one name. */
  #sameScalar(shape: Shape): Shape {
    return shape.kind === 'scalar' ? shape : scalar(this.#dice.pick(this.#types))
  }

  #newShape(depth: number): Shape {
    const dice = this.#dice
    const choice = depth > 1 ? 9 : dice.below(10)
    if (choice === 0) return { kind: 'record', fields: this.newFields(depth + 1) }
    if (choice === 1) return { kind: 'list', item: scalar(dice.pick(this.#types)) }
    if (choice === 2 && this.#language.branches.length > 0)
      return this.#withBranch(this.#withBranch({ kind: 'choice', fields: [] }))
    return scalar(dice.pick(this.#types))
  }

  #withBranch({ fields }: Shape & { kind: 'choice' }): Shape & { kind: 'choice' } {
    const { branches, hasEmptyBranches } = this.#language
    const unused = branches.filter(
      (type) => !fields.some(({ shape }) => shape.kind === 'scalar' && shape.type === type)
    )
    const isEmpty = hasEmptyBranches && (unused.length === 0 || this.#dice.oneIn(2))
    if (!isEmpty && unused.length === 0) return { kind: 'choice', fields }
    const shape: Shape = isEmpty ? { kind: 'record', fields: [] } : scalar(this.#dice.pick(unused))
    return { kind: 'choice', fields: [...fields, this.#field(shape)] }
  }

  #evolveShape(shape: Shape, depth: number): Shape {
    const { scalars, branches, hasUnions } = this.#language
    if (shape.kind === 'record') return { kind: 'record', fields: this.evolve(shape.fields, depth + 1) }
    if (shape.kind === 'choice') return this.#withBranch(shape)

    const changed = (type: string): Shape => scalar(this.#dice.pick(scalars[type].changes ?? [type]))
    if (shape.kind === 'list')
      return shape.item.kind === 'scalar' ? { kind: 'list', item: changed(shape.item.type) } : shape
    const becomesUnion = hasUnions && branches.includes(shape.type) && this.#dice.oneIn(3)
    return becomesUnion ? this.#withBranch({ kind: 'choice', fields: [this.#field(shape)] }) : changed(shape.type)
  }
}

const isEmptyRecord = (datum: Datum): boolean => datum?.kind === 'record' && datum.members.length === 0

/** Without a schema, a value has no column until it has a scalar somewhere. */
function hasScalar(datum: Datum): boolean {
  if (datum === null || datum.kind === 'scalar') return datum !== null
  return datum.kind === 'list' ? datum.items.some(hasScalar) : datum.members.some((member) => hasScalar(member.datum))
}

export interface Rules {
  /** Whether the value is a part of a column of JSON, where bytes are Base64. */
  readonly isInJson?: boolean
  readonly followsRenames: boolean
  readonly hasSchema: boolean
  mayBeLeftOut(field: Field): boolean
}

/** Also those within others. */
export function allFields(fields: readonly Field[]): Field[] {
  return fields.flatMap((field) => [field, ...('fields' in field.shape ? allFields(field.shape.fields) : [])])
}

/** Whether a version of this field is among the fields, or within them. */
export function hasField(fields: readonly Field[], wanted: Field): boolean {
  return allFields(fields).some(({ names }) => names === wanted.names)
}

/** Describes the first place where `stored` is not the datum. */
export function findDifference(datum: Datum, stored: Value, outer: Rules): string | undefined {
  const rules = { ...outer, isInJson: outer.isInJson || String(stored).startsWith('json ') }
  const difference = (): string => ` is ${show(stored)}, not ${show(plainDatum(datum))}`
  if (stored === null) return datum === null || (!rules.hasSchema && !hasScalar(datum)) ? undefined : difference()
  if (datum === null) return difference()
  if (datum.kind === 'scalar') {
    if (outer.isInJson && isSameAsHex(datum.meaning, stored)) return undefined
    const isBytesInJson = outer.isInJson && datum.meaning.startsWith('bytes ') && String(stored).startsWith('text ')
    const found = isBytesInJson ? `json ${JSON.stringify(String(stored).slice('text '.length))}` : stored
    return isSame(datum.meaning, stored) || isSame(datum.meaning, found) ? undefined : difference()
  }

  const found = parsedJson(stored) ?? stored
  if (datum.kind === 'list') {
    if (!Array.isArray(found) || found.length !== datum.items.length) return difference()
    return datum.items.map((item, i) => findDifference(item, found[i], rules)).find(Boolean)
  }
  if (datum.kind === 'record') return isRow(found) ? findInRecord(datum.members, found, rules) : difference()

  // A choice is its value, or a record with that one member. Only a column of JSON or of records may have the record.
  const [{ field, datum: chosen }] = datum.members
  if (!isEmptyRecord(chosen) && findDifference(chosen, stored, rules) === undefined) return undefined
  const isRecord = isRow(found) && !String(stored).startsWith('text ')
  const members = isRecord ? Object.entries(found).filter(([, value]) => value !== null) : []
  if (members.length !== 1) return difference()
  const [[name, value]] = members
  if (!isEmptyRecord(chosen)) return findDifference(chosen, value, rules)
  return name.toLowerCase().endsWith(field.name) && ['"boolean true"', '{}'].includes(show(value))
    ? undefined
    : difference()
}

function findInRecord(members: readonly Member[], row: Row, rules: Rules): string | undefined {
  const others = new Set(Object.keys(row))
  for (const { field, datum } of members) {
    // Confluent's converter numbers the oneofs of a message.
    const numbered = Object.keys(row).filter((column) => new RegExp(`^${field.name}_\\d+$`).test(column))
    if (rules.followsRenames && numbered.length > 1) return `.${field.name} has the columns ${numbered}`

    // A former name may be that of another field now. Only the columns that `--retype` has retired keep it.
    const isOutdated = (column: string): boolean => rules.followsRenames && field.names.slice(0, -1).includes(column)
    const columns = [...field.names.toReversed(), ...numbered].flatMap((name) => columnsFor(row, name))
    const filled = columns.filter((column) => others.has(column) && row[column] !== null && !isOutdated(column))
    const found = filled.find((column) => findDifference(datum, row[column], rules) === undefined)
    others.delete(found ?? '')
    if (found !== undefined || findDifference(datum, null, rules) === undefined || rules.mayBeLeftOut(field)) continue
    return `.${field.name}${findDifference(datum, row[filled[0]] ?? null, rules)}`
  }

  const invented = [...others].find((column) => row[column] !== null)
  return invented && `.${invented} is ${show(row[invented])}, but the record has no such field`
}

export function plainDatum(datum: Datum): Value {
  if (datum === null || datum.kind === 'scalar') return datum?.meaning ?? null
  if (datum.kind === 'list') return datum.items.map(plainDatum)
  return Object.fromEntries(datum.members.map((member) => [member.field.name, plainDatum(member.datum)]))
}

/** A language with its schemas and bytes. The test writes both itself. */
export interface RecordFormat extends Language {
  readonly name: string
  readonly converter: string
  /** The scalar for the field `n`, which numbers the records. */
  readonly counter: string
  /** The scalars that take any JSON, which Connect's converters refuse. */
  readonly freeForm: readonly string[]
  readonly registry?: {
    readonly schemaType: 'AVRO' | 'PROTOBUF' | 'JSON'
    schema(fields: readonly Field[]): string
  }
  encode(datum: Datum): Buffer
}
