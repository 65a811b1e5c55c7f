// Avro records as JSON. A union is written as its plain value, or as `{"branch": value}` if the value alone does not
// identify the branch.

import { isJsonObject, type JsonObject, parseExactJson } from '@odradek/base'
import {
  type FoundValue,
  type JsonForm,
  type JsonMapping,
  type MappingOptions,
  parseCell,
  readFloat,
  showFloat,
  showJavaFloat,
  showScalar
} from '../json-values.ts'
import { type MappingTraits, mappingTraits } from '../mapping-traits.ts'
import { parseOrderedJson } from '../ordered-json.ts'
import type { SchemaTexts } from '../types.ts'
import { AvroInput, encodeFloat, encodeItems, encodeLong, encodeSized } from './binary.ts'
import { coerceScalar, orderMapEntries } from './confluent-json.ts'
import { bytesMeaning, integerMeaning } from './logical-types.ts'
import { AvroModel, type AvroType, strings } from './model.ts'

/** Empty records, defaults and nested unions cost work that the size of their input does not limit. */
const STEPS = { least: 200_000, perByte: 10 }
const FAMILIES = [/int|long|float|double/, /string|enum/, /bytes|fixed/, /record|map/]

const branchName = ({ fullName, kind }: AvroType): string => fullName ?? kind
const nonNull = (type: AvroType): AvroType[] =>
  type.kind === 'union' ? type.inner.filter(({ kind }) => kind !== 'null') : [type]

export function avroMapping(schema: SchemaTexts, options: MappingOptions = {}): JsonMapping {
  const { form = 'logical' } = options
  const traits = mappingTraits(options.matchConfluent ?? false)
  const parse = traits.keepsInputOrder ? parseOrderedJson : parseExactJson
  const { root } = new AvroModel(schema, { isLenient: true })
  // Java's serializer writes bare bytes without their length.
  const isBare = root.kind === 'bytes'
  const columns = new Map(nonNull(root)[0]?.fields.map(({ name, type }) => [name, nonNull(type)]))
  return {
    print(payload) {
      const input = new AvroInput(isBare ? encodeSized(payload) : payload)
      // Confluent's proxy does not name the branch of a union at the top level.
      const type = traits.namesUnionBranches && root.kind === 'union' ? input.choice(root.inner) : root
      const value = new Conversion(payload.length, form, traits).show(type, input)
      if (!input.isAtEnd) throw new Error('trailing data')
      return JSON.stringify(value)
    },
    find(payload, path) {
      const input = new AvroInput(isBare ? encodeSized(payload) : payload)
      return new Conversion(payload.length, form, traits).find(root, input, path)
    },
    encode(text) {
      const bytes = new Conversion(text.length, form, traits).encode(root, parse(text), { path: '' })
      return [isBare ? new AvroInput(bytes).take() : bytes]
    },
    readCell(field, cell) {
      const types = columns.get(field)
      if (types?.some(({ kind }) => kind === 'string') ?? true) return cell
      if (form === 'logical' && types?.some(({ properties }) => properties.logicalType === 'decimal'))
        return parseCell(cell)
      const isWord = types?.every(({ kind, properties }) => /enum|bytes|fixed/.test(kind) || properties.logicalType)
      return isWord && cell !== '' ? cell.trim() : parseCell(cell)
    }
  }
}

interface Origin {
  readonly path: string
  /** A default has bytes as Latin-1, and belongs to the first branch that fits. */
  readonly isDefault?: boolean
  /** The value is in a union whose branch is not named. Only the fields' own names select a branch. */
  readonly isGuess?: boolean
}

class Misfit extends Error {}

/** One instance for each record. */
class Conversion {
  readonly #form: JsonForm
  readonly #traits: MappingTraits
  #stepsLeft: number

  constructor(size: number, form: JsonForm, traits: MappingTraits) {
    this.#form = form
    this.#traits = traits
    this.#stepsLeft = STEPS.least + STEPS.perByte * size
  }

  show(type: AvroType, input: AvroInput): unknown {
    this.#step()
    const { kind, inner, properties } = type
    switch (kind) {
      case 'null':
        return null
      case 'boolean':
        return input.take(1)[0] !== 0
      case 'int':
      case 'long':
        return integerMeaning(type, this.#form).show(BigInt(input.long()))
      case 'float':
      case 'double': {
        const number = kind === 'float' ? input.take(4).readFloatLE() : input.take(8).readDoubleLE()
        if (this.#form === 'java') return showJavaFloat(number, this.#traits.printsFloatsAsDoubles ? 'double' : kind)
        return kind === 'float' ? showFloat(number) : showScalar(number)
      }
      case 'string':
        return input.take().toString()
      case 'enum':
        return input.choice(properties.symbols as string[])
      case 'record':
        return Object.fromEntries(type.fields.map((field) => [field.name, this.show(field.type, input)]))
      case 'map':
        return Object.fromEntries(input.items(() => [input.take().toString(), this.show(inner[0], input)]))
      case 'array':
        return input.items(() => this.show(inner[0], input))
      case 'union': {
        const branch = input.choice(inner)
        const value = this.show(branch, input)
        const isNamed = this.#form === 'java' ? value !== null : needsName(type, branch, value)
        return isNamed ? { [branchName(branch)]: value } : value
      }
      default:
        return bytesMeaning(type, this.#form).show(input.take(kind === 'fixed' ? Number(properties.size) : undefined))
    }
  }

  /** Reads one value, as `show` does. The name of a union's branch may be left out of the path. */
  find(type: AvroType, input: AvroInput, path: readonly string[]): FoundValue[] {
    this.#step()
    const { kind, inner, fields, properties } = type
    const [step, ...rest] = path
    const findIf = (isNamed: boolean, child: AvroType): FoundValue[] => {
      if (isNamed || step === '*') return this.find(child, input, rest)
      this.show(child, input)
      return []
    }

    if (kind === 'union') {
      const branch = input.choice(inner)
      const isField = branch.fields.some(({ name }) => name === step)
      const namesBranch = step === branchName(branch) && !isField && nonNull(type).length > 1
      return this.find(branch, input, namesBranch ? rest : path)
    }
    if (step !== undefined && kind === 'record') {
      const named =
        fields.find(({ name }) => name === step) ??
        fields.find((field) => strings(field.properties.aliases).includes(step))
      return fields.flatMap((field) => findIf(field === named, field.type))
    }
    if (step !== undefined && (kind === 'array' || kind === 'map')) {
      let index = 0
      return input.items(() => findIf(step === String(kind === 'map' ? input.take() : index++), inner[0])).flat()
    }
    if (step === undefined && (kind === 'int' || kind === 'long')) {
      const number = BigInt(input.long())
      return [{ shown: integerMeaning(type, this.#form).show(number), number: String(number) }]
    }
    const shown = this.show(type, input)
    const isDecimal = /decimal$/.test(String(properties.logicalType)) && typeof shown === 'string'
    return [{ shown, rest: path, isFloat: kind === 'float', ...(isDecimal && { number: shown }) }]
  }

  encode(type: AvroType, value: unknown, origin: Origin): Buffer {
    this.#step()
    const { kind, inner } = type
    const path = origin.path || 'the value'
    const item = (each: unknown, step: string) => this.encode(inner[0], each, { ...origin, path: path + step })
    if (kind === 'union')
      return this.#traits.namesUnionBranches ? this.#namedUnion(type, value, origin) : this.#union(type, value, origin)
    if (kind === 'record' && isJsonObject(value)) return this.#record(type, value, origin)
    if (kind === 'array' && Array.isArray(value)) return encodeItems(value.map((each, at) => item(each, `[${at}]`)))
    if (kind === 'map' && isJsonObject(value)) {
      const entries = this.#traits.keepsInputOrder ? orderMapEntries(type, value) : Object.entries(value)
      return encodeItems(
        entries.map(([key, each]) => Buffer.concat([encodeSized(Buffer.from(key)), item(each, `.${key}`)]))
      )
    }
    const scalar = this.#traits.coercesScalars ? coerceScalar(type, value) : value
    const bytes = encodeScalar(type, scalar, this.#form, origin.isDefault)
    if (bytes !== undefined) return bytes
    throw new Misfit(
      `${path} is not a valid ${(/int|long/.test(kind) ? integerMeaning : bytesMeaning)(type, this.#form).name}`
    )
  }

  #record({ fields, fullName }: AvroType, value: JsonObject, origin: Origin): Buffer {
    const prefix = origin.path && `${origin.path}.`
    const readsAliases = this.#form === 'java' && !origin.isGuess && !origin.isDefault
    const givenNames = fields.map(({ name, properties }) => {
      if (Object.hasOwn(value, name)) return name
      const isFree = (alias: string) => Object.hasOwn(value, alias) && !fields.some((each) => each.name === alias)
      return readsAliases ? strings(properties.aliases).find(isFree) : undefined
    })
    const names = new Set(givenNames)
    const unknown = Object.keys(value).find((key) => !names.has(key))
    if (unknown !== undefined && !origin.isDefault && !this.#traits.dropsUnknownFields)
      throw new Misfit(`${prefix}${unknown} is not a field of ${fullName ?? 'its record'}`)

    return Buffer.concat(
      fields.map(({ name, type, properties }, index) => {
        const path = prefix + name
        const givenName = givenNames[index]
        if (givenName !== undefined) return this.encode(type, value[givenName], { ...origin, path })
        if (!('default' in properties) || this.#traits.ignoresFieldDefaults) throw new Misfit(`${path} is missing`)
        return this.encode(type, properties.default, { path, isDefault: true })
      })
    )
  }

  /** Confluent's proxy requires the name of any branch but null, and ignores further properties. */
  #namedUnion({ inner }: AvroType, value: unknown, origin: Origin): Buffer {
    const [name, given] = (isJsonObject(value) && Object.entries(value).at(0)) || [value === null && 'null', null]
    const index = inner.findIndex((each) => branchName(each) === name)
    if (index >= 0) return Buffer.concat([encodeLong(index), this.encode(inner[index], given, origin)])
    const forms = inner.map((each) => (each.kind === 'null' ? 'null' : `{"${branchName(each)}": …}`))
    throw new Misfit(`${origin.path || 'the value'} must be ${forms.join(' or ')}`)
  }

  #union(union: AvroType, value: unknown, origin: Origin): Buffer {
    let failure: unknown
    const attempt = (branch: AvroType | undefined, given: unknown, from = origin): Buffer | undefined => {
      try {
        return branch && Buffer.concat([encodeLong(union.inner.indexOf(branch)), this.encode(branch, given, from)])
      } catch (error) {
        if (!(error instanceof Misfit)) throw error
        failure ??= error
        return undefined
      }
    }
    const others = nonNull(union)
    const asNamed = () => attempt(namedBranch(union, value), Object.values(isJsonObject(value) ? value : {})[0])
    const asPlain = () => {
      if (!(value instanceof Object))
        return attempt(scalarBranch(union, value, this.#form, origin.isDefault) ?? others[0], value)
      const kinds = Array.isArray(value) ? /array/ : /record|map/
      const guess = { ...origin, isGuess: true }
      const fitting = others.flatMap((each) => (kinds.test(each.kind) && attempt(each, value, guess)) || [])
      if (fitting.length < 2 || origin.isDefault) return fitting.at(0)
      const forms = fitting.map((bytes) => `{"${branchName(new AvroInput(bytes).choice(union.inner))}": …}`)
      throw new Error(`${origin.path || 'the value'} fits several types: write ${forms.join(' or ')}`)
    }
    const isNamedFirst = this.#form === 'java' || (this.#form === 'raw' ? hasSimilarBranches(union) : others.length > 1)
    const bytes = isNamedFirst && !origin.isDefault ? (asNamed() ?? asPlain()) : (asPlain() ?? asNamed())
    if (bytes !== undefined) return bytes
    throw (
      failure ?? new Misfit(`${origin.path || 'the value'} is not a valid ${union.inner.map(branchName).join(' or ')}`)
    )
  }

  #step(): void {
    if (--this.#stepsLeft < 0) throw new Error('its schema makes it too complex')
  }
}

const hasSimilarBranches = ({ inner }: AvroType): boolean =>
  FAMILIES.some((family) => inner.filter(({ kind }) => family.test(kind)).length > 1)

function needsName(union: AvroType, branch: AvroType, value: unknown): boolean {
  if (value === null || nonNull(union).length === 1) return false
  if (hasSimilarBranches(union)) return true
  return value instanceof Object
    ? namedBranch(union, value) !== undefined
    : scalarBranch(union, value, 'logical') !== branch
}

function namedBranch({ inner }: AvroType, value: unknown): AvroType | undefined {
  const keys = isJsonObject(value) ? Object.keys(value) : []
  return keys.length === 1 ? inner.find((each) => branchName(each) === keys[0]) : undefined
}

/** Finds the union branch for a scalar. A JSON string prefers the `string` branch. */
function scalarBranch({ inner }: AvroType, value: unknown, form: JsonForm, isDefault = false): AvroType | undefined {
  const fitting = inner.filter((each) => encodeScalar(each, value, form, isDefault) !== undefined)
  return fitting.find(({ kind }) => kind === 'string' && !isDefault) ?? fitting[0]
}

function encodeScalar(type: AvroType, value: unknown, form: JsonForm, isDefault = false): Buffer | undefined {
  const { kind, properties } = type
  switch (kind) {
    case 'null':
      return value === null ? Buffer.of() : undefined
    case 'boolean':
      return typeof value === 'boolean' ? Buffer.of(Number(value)) : undefined
    case 'string':
      return typeof value === 'string' && value.isWellFormed() ? encodeSized(Buffer.from(value)) : undefined
    case 'enum': {
      const index = (properties.symbols as unknown[]).indexOf(value)
      return index < 0 ? undefined : encodeLong(index)
    }
    case 'float':
    case 'double': {
      // In the raw form, digits in quotes are bytes or a long.
      const isText = form === 'raw' && typeof value === 'string' && /\d/.test(value)
      const number = isText ? undefined : readFloat(value, kind)
      return number === undefined ? undefined : encodeFloat(number, kind)
    }
    case 'int':
    case 'long': {
      const whole = integerMeaning(type, form).read(value)
      return whole !== undefined && BigInt.asIntN(kind === 'int' ? 32 : 64, whole) === whole
        ? encodeLong(whole)
        : undefined
    }
    case 'bytes':
    case 'fixed': {
      const bytes =
        isDefault && typeof value === 'string' ? Buffer.from(value, 'latin1') : bytesMeaning(type, form).read(value)
      if (kind === 'bytes') return bytes && encodeSized(bytes)
      return bytes?.length === properties.size ? bytes : undefined
    }
    default:
      return undefined
  }
}
