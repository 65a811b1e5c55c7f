// Compiles a writer's and a reader's schema to a function that decodes the serde's values, by the resolution rules of
// Apache Avro: an unknown symbol, union branch or item is an error only for the values that contain it.
//
// A record's function is generated source, as in writer.ts.
import type { JsonObject } from '@odradek/base'
import { AvroInput } from './binary.ts'
import { findDecimalConversion, findTimeConversion, Irreconcilable, type Pair } from './conversions.ts'
import { type AvroField, type AvroType, aliases, shortName, strings } from './model.ts'
import { branchKey, isWrapped, type Longs, valueType } from './value-types.ts'
import { encodeDefault } from './writer.ts'

type Read = (input: AvroInput) => unknown

/** Each type is promoted to the later ones. */
const NUMBERS = ['int', 'long', 'float', 'double']

const PRIMITIVES: Readonly<Record<string, Read>> = {
  null: () => null,
  boolean: (input) => input.boolean(),
  float: (input) => input.float(),
  double: (input) => input.double(),
  string: (input) => input.string(),
  // A view would keep the whole fetch response in memory.
  bytes: (input) => Buffer.from(input.take())
}

/** Throws if no value of `written` can be read as `wanted`. */
export function compileReader(pair: Pair, longs: Longs): (payload: Buffer) => unknown {
  const read = new ReaderCompiler(longs).compile(pair)
  return (payload) => {
    const input = new AvroInput(payload)
    const value = read(input)
    if (!input.isAtEnd) throw new Error('trailing data')
    return value
  }
}

const describe = ({ kind, fullName }: AvroType): string => (fullName === undefined ? kind : `${kind} ${fullName}`)

function refuse({ written, wanted }: Pair): never {
  throw new Irreconcilable(`${describe(written)} cannot be read as ${describe(wanted)}`)
}

/** As in Java, namespaces do not matter. */
function hasName({ written, wanted }: Pair): boolean {
  const name = shortName(written.fullName ?? '')
  return [wanted.fullName ?? '', ...aliases(wanted)].some((each) => shortName(each) === name)
}

function isPromoted({ written: { kind: from }, wanted: { kind: to } }: Pair): boolean {
  if (NUMBERS.includes(from)) return NUMBERS.indexOf(from) < NUMBERS.indexOf(to)
  return (from === 'string' && to === 'bytes') || (from === 'bytes' && to === 'string')
}

function failing(error: unknown): Read {
  return () => {
    throw error
  }
}

function requireNumber(value: number | bigint): number {
  if (typeof value === 'number') return value
  throw new Error(`potential precision loss: the long ${value} needs longs: 'bigint'`)
}

function rescaling(pair: Pair, read: Read): Read {
  const convert = findDecimalConversion(pair)
  return convert ? (input) => convert(read(input) as Buffer) : read
}

class ReaderCompiler {
  readonly #longs: Longs
  readonly #records = new Map<AvroType, Map<AvroType, Read>>()
  readonly #skippers = new Map<AvroType, Read>()

  constructor(longs: Longs) {
    this.#longs = longs
  }

  compile(pair: Pair): Read {
    const { written, wanted } = pair
    if (written.kind === 'union') {
      const branches = written.inner.map((branch) => this.#deferred({ written: branch, wanted }))
      return (input) => input.choice(branches)(input)
    }
    if (wanted.kind === 'union') return this.#branch(pair)
    if (written.kind !== wanted.kind && !isPromoted(pair)) refuse(pair)

    switch (written.kind) {
      case 'int':
      case 'long':
        return this.#integer(pair)
      case 'float':
        return PRIMITIVES.float
      case 'record':
        return this.#record(pair)
      case 'array':
        return arrayReader(this.#deferred({ written: written.inner[0], wanted: wanted.inner[0] }))
      case 'map':
        return mapReader(this.#deferred({ written: written.inner[0], wanted: wanted.inner[0] }))
      case 'enum':
        return hasName(pair) ? enumReader(pair) : refuse(pair)
      case 'fixed': {
        const size = Number(written.properties.size)
        return hasName(pair) && size === wanted.properties.size
          ? rescaling(pair, (input) => Buffer.from(input.take(size)))
          : refuse(pair)
      }
      default:
        return rescaling(pair, PRIMITIVES[wanted.kind])
    }
  }

  #deferred(pair: Pair): Read {
    try {
      return this.compile(pair)
    } catch (error) {
      if (error instanceof Irreconcilable) return failing(error)
      throw error
    }
  }

  #integer(pair: Pair): Read {
    const { wanted } = pair
    if (wanted.kind === 'float' || wanted.kind === 'double') return (input) => Number(input.long())
    if (valueType(wanted, this.#longs) === 'bigint') return (input) => BigInt(input.long())

    const convert = findTimeConversion(pair)
    if (this.#longs === 'bigint') return convert ? (input) => convert(input.long()) : (input) => input.long()
    return convert ? (input) => requireNumber(convert(input.long())) : (input) => requireNumber(input.long())
  }

  /** Prefers the writer's own type to a promotion. A union's only record reads a record of any name. */
  #branch(pair: Pair): Read {
    const { written, wanted: union } = pair
    const alike = union.inner.filter(({ kind }) => kind === written.kind)
    const branch =
      alike.find(({ fullName }) => fullName === written.fullName) ??
      alike.find((wanted) => hasName({ written, wanted })) ??
      (alike.length === 1 ? alike[0] : union.inner.find((wanted) => isPromoted({ written, wanted }))) ??
      refuse(pair)
    const read = this.compile({ written, wanted: branch })
    if (branch.kind === 'null' || !isWrapped(union, this.#longs)) return read
    return new Function('read', `return (input) => ({ ${literalKey(branchKey(branch))}: read(input) })`)(read)
  }

  #record(pair: Pair): Read {
    const known = this.#records.getOrInsert(pair.written, new Map())
    const found = known.get(pair.wanted)
    if (found !== undefined) return found

    // A recursive type refers to its reader before that exists, and even if it cannot be compiled.
    let read: Read
    known.set(pair.wanted, (input) => read(input))
    try {
      read = this.#fields(pair)
    } catch (error) {
      read = failing(error)
      throw error
    }
    known.set(pair.wanted, read)
    return read
  }

  #fields({ written, wanted }: Pair): Read {
    const readers: Read[] = []
    const call = (read: Read): string => `read${readers.push(read) - 1}(input)`
    const byName = new Map(written.fields.map((field) => [field.name, field]))
    const targets = Map.groupBy(wanted.fields.keys(), (at) => {
      const { name, properties } = wanted.fields[at]
      return [name, ...strings(properties.aliases)].map((each) => byName.get(each)).find((field) => field !== undefined)
    })

    const steps = written.fields.map((source) => {
      const reads = (targets.get(source) ?? []).map(
        (at) => `const field${at} = ${call(this.compile({ written: source.type, wanted: wanted.fields[at].type }))}`
      )
      if (reads.length <= 1) return reads[0] ?? call(this.#skipper(source.type))
      // Through aliases, several fields read the same bytes.
      return `start = input.position\n${reads.join('\ninput.position = start\n')}`
    })
    for (const at of targets.get(undefined) ?? [])
      steps.push(`const field${at} = ${call(this.#default(wanted.fields[at], wanted))}`)

    const source = `
      const [${readers.map((_, at) => `read${at}`)}] = readers
      return (input) => {
        let start
        ${steps.join('\n')}
        return { ${wanted.fields.map(({ name }, at) => `${literalKey(name)}: field${at}`)} }
      }`
    return new Function('readers', source)(readers)
  }

  #default(field: AvroField, record: AvroType): Read {
    const bytes = encodeDefault(field)
    if (bytes === undefined)
      throw new Irreconcilable(`the field ${field.name} of ${describe(record)} has no default and was not written`)

    // Each record gets its own copy of an object.
    const read = this.compile({ written: field.type, wanted: field.type })
    let value: unknown
    return () => {
      if (value === undefined || (typeof value === 'object' && value !== null)) value = read(new AvroInput(bytes))
      return value
    }
  }

  /** Passes over a field that the reader does not have. */
  #skipper(type: AvroType): Read {
    const { kind, inner, fields, properties } = type
    if (kind === 'int' || kind === 'long' || kind === 'enum') return (input) => input.long()
    if (kind === 'string' || kind === 'bytes' || kind === 'fixed') {
      const size = kind === 'fixed' ? Number(properties.size) : undefined
      return (input) => input.skip(size)
    }
    if (kind === 'record') {
      const known = this.#skippers.get(type)
      if (known !== undefined) return known
      const skipRecord: Read = (input) => {
        for (const skip of skippers) skip(input)
      }
      this.#skippers.set(type, skipRecord)
      const skippers = fields.map((field) => this.#skipper(field.type))
      return skipRecord
    }

    const parts = inner.map((each) => this.#skipper(each))
    if (kind === 'union') return (input) => input.choice(parts)(input)
    if (kind !== 'array' && kind !== 'map') return PRIMITIVES[kind]
    return (input) => {
      for (let count = input.blockCount(); count !== 0; count = input.blockCount()) {
        for (; count > 0; count--) {
          if (kind === 'map') input.skip()
          parts[0](input)
        }
      }
    }
  }
}

/** In an object literal, only a computed `__proto__` defines a property. */
const literalKey = (name: string): string => (name === '__proto__' ? '["__proto__"]' : JSON.stringify(name))

function enumReader({ written, wanted }: Pair): Read {
  const known = new Set<unknown>(strings(wanted.properties.symbols))
  const fallback = known.has(wanted.properties.default) ? wanted.properties.default : undefined
  const symbols = strings(written.properties.symbols).map((name) => ({ name, read: known.has(name) ? name : fallback }))
  return (input) => {
    const { name, read } = input.choice(symbols)
    if (read === undefined) throw new Error(`${describe(wanted)} has no symbol ${name}`)
    return read
  }
}

function arrayReader(readItem: Read): Read {
  return (input) => {
    let count = input.blockCount()
    const items = new Array(count)
    for (let at = 0; count !== 0; count = input.blockCount()) {
      for (const end = at + count; at < end; at++) items[at] = readItem(input)
    }
    return items
  }
}

function mapReader(readItem: Read): Read {
  return (input) => {
    const entries: JsonObject = {}
    for (let count = input.blockCount(); count !== 0; count = input.blockCount()) {
      for (; count > 0; count--) {
        const key = input.string()
        const value = readItem(input)
        if (key !== '__proto__') entries[key] = value
        else Object.defineProperty(entries, key, { value, enumerable: true, writable: true, configurable: true })
      }
    }
    return entries
  }
}
