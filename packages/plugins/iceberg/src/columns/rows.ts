// Converts records to rows of one table schema. A value that does not fit its column throws a DataError with the
// field's path. A field without a column is skipped, and sets `wantsChange`.

import {
  type ConnectObject,
  type ConnectValue,
  DataError,
  describeKind,
  isObject,
  markAt,
  type Schema,
  type SchemaAndValue,
  withoutMark
} from '@odradek/connect'
import { checkTextKey } from '@odradek/connectors/shared'
import { tupleText } from '../data/primitives.ts'
import { children, hasAnyId, requireColumn } from '../data/schema.ts'
import type { MapType, NestedField, Primitive, Row, StructType, TableSchema, Type, Value } from '../data/types.ts'
import { fieldNames } from './bindings.ts'
import { createCast } from './casts.ts'
import { findConversion } from './conversions.ts'
import { NO_VERSION } from './identify.ts'
import { chosenBranch, entriesOf, isBlank, type Member, membersOf, undeclaredMembers } from './members.ts'
import { type ColumnOptions, childPath } from './options.ts'
import { combineMisfits, describeMisfit, describeSecondValue, Misfit } from './remediation.ts'
import { createResolver, type FieldResolver } from './resolver.ts'
import { satisfiesRule } from './rules.ts'
import { leafSchema, sourceName, sourceType } from './source-types.ts'
import { toJson } from './text.ts'

/** Undefined when the value does not fit. */
type Convert = (value: ConnectValue, schema: Schema | null) => Value | undefined
type ConvertField = (value: ConnectValue, schema: Schema | null) => Value
type SetField = (row: Value[], value: ConnectValue, schema: Schema | null) => void

/** A column of a struct. The items of its lists and maps have the same place. */
interface Place {
  readonly column: NestedField
  readonly path: string
  /** Set for the row of a key, in which only these columns have values. */
  readonly keyIds: readonly number[] | undefined
}

const MISFITS_MAX = 100
const REFUSED: Convert = () => undefined

export class RowConverter {
  readonly #schema: TableSchema
  readonly #options: ColumnOptions
  readonly #resolver: FieldResolver
  readonly #convertRow: Convert
  readonly #keyConverters = new Map<string, Convert>()
  #wantedChanges = 0
  /** Set while a rejected row is converted again to find all its misfits. */
  #misfits: Misfit[] | undefined
  /** The version of the schema of the record that is being converted. */
  #version = NO_VERSION

  constructor(schema: TableSchema, options: ColumnOptions = {}) {
    this.#schema = schema
    this.#options = options
    this.#resolver = createResolver(options)
    this.#convertRow = this.#struct(schema, '', undefined)
  }

  /** Whether the last row has had a value without a column, or one whose column is to be replaced. */
  get wantsChange(): boolean {
    return this.#wantedChanges > 0
  }

  convert({ schema, value }: SchemaAndValue): Row {
    this.#wantedChanges = 0
    this.#version = schema?.version ?? NO_VERSION
    let row: Value | undefined
    try {
      row = this.#convertRow(value, schema)
    } catch (error) {
      if (!(error instanceof Misfit) || error.replaceableId !== undefined) throw error
      throw combineMisfits(error, this.#findMisfits({ schema, value }), this.#options)
    }
    if (row === undefined) throw new DataError(`A row needs a value with fields, not ${describeKind(value)}`)
    return row as Row
  }

  #findMisfits({ schema, value }: SchemaAndValue): Misfit[] {
    const found: Misfit[] = []
    this.#misfits = found
    try {
      this.#convertRow(value, schema)
    } catch (error) {
      // A different kind of error ends the search, and is reported once the misfits are resolved.
      if (!(error instanceof DataError)) throw error
    } finally {
      this.#misfits = undefined
    }
    return found
  }

  /** A null fits any column, but its declared type shows whether the next value will. */
  #checkDeclaredType(place: Place, schema: Schema | null): void {
    const { type, origin } = place.column
    const hasOwnRules = this.#options.rules?.has(place.path) || origin?.role || origin?.earlierIds
    if (schema === null || typeof type !== 'string' || hasOwnRules || sourceType(schema) === 'union') return
    if (findConversion(schema, type, { firstSource: origin?.source, isDeclared: false }) === 'refused')
      throw describeMisfit({ ...place, type }, { schema, value: null }, this.#options)
  }

  /** A row in which only the key columns have values. A key of one column may be a primitive. */
  convertKey({ schema, value }: SchemaAndValue, keyIds: readonly number[]): Row {
    const convert = this.#keyConverters.get(keyIds.join()) ?? this.#struct(this.#schema, '', keyIds)
    this.#keyConverters.set(keyIds.join(), convert)

    // Key schemas are versioned under a different subject.
    this.#version = NO_VERSION
    let row = convert(value, schema)
    if (row === undefined && keyIds.length === 1) {
      checkTextKey(value)
      const [name] = fieldNames(requireColumn(this.#schema, keyIds[0]).field)
      // Keys have their own converter, so a string key may represent any type.
      const isText = schema === null || sourceName(schema) === 'string'
      row = convert({ [name]: value }, isText ? null : { type: 'STRUCT', fields: [{ name, schema }] })
    }
    if (row === undefined) throw new DataError(`A key of several columns needs fields, but is ${describeKind(value)}`)
    return row as Row
  }

  // ---- structs

  #struct({ fields: columns }: StructType, path: string, keyIds: Place['keyIds']): Convert {
    const places = columns.map((column) => ({ column, path: childPath(path, fieldNames(column)[0]), keyIds }))
    const converters = places.map((place): ConvertField => {
      const isOutsideKey = keyIds !== undefined && !hasAnyId(place.column, keyIds)
      return isOutsideKey ? () => null : this.#field(place.column, place)
    })
    const setters = places.map((_, position) => this.#setter(places, converters, position))
    const positions = this.#resolver.positions(columns)
    const matches = new WeakMap<object, (number | undefined)[]>()
    const overflow = keyIds ? -1 : columns.findIndex(({ origin }) => origin?.role === 'overflow')

    const setDeclared = (
      row: Value[],
      object: ConnectObject,
      struct: Schema,
      fields: NonNullable<Schema['fields']>
    ) => {
      const matched =
        matches.get(fields) ?? this.#resolver.match(columns, { schema: struct, path, version: this.#version })
      matches.set(fields, matched)
      for (let at = 0; at < fields.length; at++) {
        const { name, schema } = fields[at]
        const value = Object.hasOwn(object, name) ? object[name] : null
        const position = matched[at]
        if (position !== undefined) setters[position](row, value, schema)
        else if (value !== null && (this.#options.evolves || this.#options.needsEvolutionChoice)) this.#wantedChanges++
      }
    }

    const setByName = (row: Value[], others: Member[], name: string, value: ConnectValue, schema: Schema | null) => {
      const position = positions.get(this.#resolver.normalize(name))
      if (position !== undefined) setters[position](row, value, schema)
      else if (value !== null) others.push({ name, schema, value })
    }

    return (given, schema) => {
      const object: ConnectObject = given instanceof Map ? Object.fromEntries(given) : given
      if (!isObject(object)) return undefined
      const row = new Array<Value>(columns.length)
      const others: Member[] = []

      if (schema?.fields === undefined) {
        for (const name in object)
          setByName(row, others, name, object[name], schema?.values ?? markAt(object, name, object[name]))
      } else {
        setDeclared(row, object, schema, schema.fields)
        for (const member of schema.isOpen ? undeclaredMembers(schema, object) : [])
          setByName(row, others, member.name, member.value, member.schema)
      }

      if (others.length > 0) this.#setOthers(row, others, { path, overflow })
      for (let at = 0; at < row.length; at++) {
        if (row[at] === undefined) row[at] = converters[at](null, null)
      }
      return row
    }
  }

  /** The fields without a column go into the overflow column, if the struct has it. */
  #setOthers(row: Value[], others: readonly Member[], { path, overflow }: { path: string; overflow: number }): void {
    const { rules, fallsBackToText, evolves, needsEvolutionChoice } = this.#options
    if (overflow >= 0)
      row[overflow] = `{${others.map((other) => `${JSON.stringify(other.name)}:${toJson(other)}`).join()}}`

    const needsColumn = ({ name, value }: Member): boolean =>
      rules?.has(childPath(path, name)) === true || (overflow < 0 && (fallsBackToText || !isBlank(value)))
    if (needsEvolutionChoice ? overflow < 0 : evolves && others.some(needsColumn)) this.#wantedChanges++
  }

  #setter(places: readonly Place[], converters: readonly ConvertField[], position: number): SetField {
    const { column } = places[position]
    const convert = converters[position]
    const earlier = (column.origin?.earlierIds ?? [])
      .map((id) => places.findIndex((place) => place.column.id === id))
      .filter((at) => at >= 0)

    /** A value of the field's earlier type goes into the column that it had then. */
    const setEarlier = (row: Value[], at: number, value: ConnectValue, schema: Schema | null): boolean => {
      const wantedChanges = this.#wantedChanges
      try {
        const converted = converters[at](value, schema)
        const isWhole = this.#wantedChanges === wantedChanges
        if (isWhole) row[at] = converted
        return isWhole
      } catch (error) {
        if (error instanceof DataError) return false
        throw error
      } finally {
        this.#wantedChanges = wantedChanges
      }
    }

    return (row, value, schema) => {
      if (row[position] !== undefined && row[position] !== null) {
        if (value === null) return
        throw describeSecondValue(places[position], this.#options)
      }
      // A nested misfit must reach this column if an earlier column may take the value.
      const misfits = this.#misfits
      if (earlier.length > 0) this.#misfits = undefined
      try {
        if (misfits !== undefined && value === null) this.#checkDeclaredType(places[position], schema)
        row[position] = convert(value, schema)
      } catch (error) {
        if (!(error instanceof Misfit)) throw error
        if (earlier.some((at) => setEarlier(row, at, value, schema))) return
        if (misfits === undefined || misfits.length === MISFITS_MAX) throw error
        misfits.push(error)
        row[position] = null
      } finally {
        this.#misfits = misfits
      }
    }
  }

  // ---- values

  /** `field` is the column of the place, or one of the items in it. */
  #field(field: NestedField, place: Place): ConvertField {
    const { type, required } = field
    const convert = field === place.column ? this.#column(place) : this.#byDeclaredType(type, place)
    const keepsNull = !required && !this.#options.usesDefaults
    // A record may still have an omitted field under its former name.
    const isOmitted = this.#options.rules?.get(place.path)?.kind === 'omit'

    return (given, schema) => {
      const takesDefault = !(schema?.optional && keepsNull)
      const value = isOmitted ? null : (given ?? (takesDefault ? (schema?.default ?? null) : null))
      if (value === null) {
        if (required || place.keyIds) throw new DataError(`Field ${place.path} is required, and has no value`)
        return null
      }

      const converted = convert(value, schema)
      if (converted === undefined) throw describeMisfit({ ...place, type }, { schema, value }, this.#options)
      return converted
    }
  }

  /** A column that is to be replaced gets null, since its row is made again after the change. */
  #column(place: Place): Convert {
    const { column, path } = place
    const { rules, evolves } = this.#options
    const rule = column.origin?.isRetired ? undefined : rules?.get(path)
    const wantChange = (): null => {
      this.#wantedChanges++
      return null
    }

    const breaksRule = rule !== undefined && !satisfiesRule(column, rule, this.#options)
    if (breaksRule && place.keyIds === undefined) return wantChange
    if (rule?.kind === 'json' || column.origin?.role === 'json') return (value, schema) => toJson({ schema, value })

    const convert = this.#byDeclaredType(column.type, place)
    if (column.origin?.role !== 'placeholder' || !evolves) return convert

    return (value, schema) => {
      const leaf = leafSchema(schema)
      const isEmpty = leaf?.fields?.length ? false : isBlank(value) || (leaf !== null && sourceType(leaf) === 'empty')
      return isEmpty ? convert(value, schema) : wantChange()
    }
  }

  /** Consults the conversion matrix once for each run of records with the same schema. */
  #byDeclaredType(type: Type, place: Place): Convert {
    const { origin } = place.column
    const rule = origin?.isRetired ? undefined : this.#options.rules?.get(place.path)
    const isDeclared = rule?.kind === 'type'
    const choice = { firstSource: place.keyIds ? undefined : origin?.source, isDeclared }
    const isChosen = isDeclared || this.#options.isHandMade === true

    const isPrimitive = typeof type === 'string'
    const strict = isPrimitive ? createCast(type, { keepsDigits: origin?.keepsDigits }) : this.#nested(type, place)
    const lenient =
      isPrimitive && isChosen
        ? createCast(type, { isChosen, isDeclared, units: isDeclared ? rule.units : undefined })
        : strict

    const choose = (schema: Schema | null): Convert => {
      if (schema === null) return lenient
      // The items of a list or a map are judged one by one.
      if (!isPrimitive && schema.type === { list: 'ARRAY', map: 'MAP', struct: '' }[type.type]) return strict

      const conversion = findConversion(schema, type, choice)
      if (conversion === 'refused') return sourceType(schema) === 'union' && isPrimitive ? convertBranch : REFUSED
      if (sourceType(schema) === 'empty' && type === 'boolean') return () => true
      const isFirstSource = choice.firstSource === undefined || choice.firstSource === sourceName(schema)
      return isFirstSource || isDeclared ? lenient : strict
    }

    /** A union that was a plain field. In a column of text, the number 5 would be indistinguishable from the string "5". */
    const convertBranch: Convert = (union, schema) => {
      const branch = chosenBranch(schema as Schema, union)
      const becomesText = type === 'string' && typeof branch.value !== 'string' && !isChosen
      return becomesText ? undefined : choose(branch.schema)(branch.value, branch.schema)
    }

    let [lastSchema, convert]: [Schema | null, Convert] = [null, lenient]
    return (value, schema) => {
      if (schema !== lastSchema) [lastSchema, convert] = [schema, choose(withoutMark(schema))]
      return convert(value, schema)
    }
  }

  #nested(type: Exclude<Type, string>, place: Place): Convert {
    if (type.type === 'struct') return this.#struct(type, place.path, place.keyIds)
    if (type.type === 'map') return this.#map(type, place)

    const element = this.#field(children(type)[0], place)
    return (list, schema) =>
      Array.isArray(list) ? list.map((item, at) => element(item, schema?.values ?? markAt(list, at, item))) : undefined
  }

  #map(type: MapType, place: Place): Convert {
    const [keyField, valueField] = children(type)
    // The origin and the rule of a map are about its values.
    const keyPlace = { ...place, column: { ...place.column, origin: undefined }, path: `${place.path} (keys)` }
    const convertKey = this.#field(keyField, keyPlace)
    const convertValue = this.#field(valueField, place)

    return (map, schema) => {
      if (!isObject(map) && !(map instanceof Map)) return undefined
      const keys = isObject(map) ? undefined : entriesOf(map).map(([key]) => key)
      const pairs = membersOf(schema, map).map((member, at) => [
        convertKey(keys === undefined ? member.name : keys[at], schema?.keys ?? null),
        convertValue(member.value, member.schema)
      ])
      if (typeof type.key !== 'string' || (type.key === 'string' && isObject(map))) return pairs

      // Different keys, such as "1" and "01", can become equal.
      return new Set(pairs.map(([key]) => tupleText([key as Primitive]))).size === pairs.length ? pairs : undefined
    }
  }
}
