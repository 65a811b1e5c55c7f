// A value in a YAML document, with its line number. Scalars keep their source text, so that 007 and 9223372036854775807
// are preserved. An invalid value adds a problem and reads as absent, so that one run reports all errors.
import { closest } from '@odradek/base'
import { type Document, isAlias, isMap, isNode, isScalar, isSeq, type LineCounter, visit } from 'yaml'
import type { Place, Problem } from '../declarations.ts'
import { countExpanded, resolveAlias } from './anchors.ts'
import { exactInteger, keepsDigits } from './values.ts'

export interface Origin {
  readonly file: string
  readonly document: Document
  readonly lineCounter: LineCounter
  readonly problems: Problem[]
}

interface Position {
  readonly path: string
  readonly offset: number
}

/** An anchor may be merged into itself. */
const MERGES_MAX = 100
/** A schema with more values does not fit into the registry. */
const JSON_VALUES_MAX = 500_000
const COUNT_MAX = 2 ** 31 - 1
/** The tags that do not transform a value, unlike `!!binary` and `!!set`. */
const PLAIN_TAG = /^(!|tag:yaml\.org,2002:(str|int|float|bool|null|map|seq|merge))$/

export class Field {
  readonly #origin: Origin
  readonly #node: unknown
  readonly #position: Position

  constructor(origin: Origin, node: unknown, position: Position) {
    this.#origin = origin
    this.#position = position
    this.#node = isAlias(node) ? resolveAlias(node, origin.document) : node
    if (isAlias(node) && this.#node === undefined) this.refuse('begins with * and has no anchor: put it in quotes')

    const tag = isNode(this.#node) ? this.#node.tag : undefined
    if (tag !== undefined && !PLAIN_TAG.test(tag)) {
      this.#node = undefined
      this.refuse(`has the tag ${tag.replace('tag:yaml.org,2002:', '!!')}, which is not supported`)
    }
  }

  get place(): Required<Place> & { readonly line: number } {
    return { file: this.#origin.file, line: this.#origin.lineCounter.linePos(this.#position.offset).line }
  }

  /** Also true for null, and for a key without a value. */
  get isAbsent(): boolean {
    return this.#node === undefined || this.#node === null || (isScalar(this.#node) && this.#node.value === null)
  }

  /** True only for an explicit null. */
  get isNull(): boolean {
    return this.isAbsent && this.#node !== undefined && !this.#isBlank
  }

  get isMap(): boolean {
    return isMap(this.#node)
  }

  get isList(): boolean {
    return isSeq(this.#node)
  }

  /** True for a number without quotes. */
  get isNumber(): boolean {
    return isScalar(this.#node) && typeof this.#node.value === 'number'
  }

  /** Adds a problem whose message is the field's path followed by `cause`. */
  refuse(cause: string): undefined {
    this.#origin.problems.push({ place: this.place, text: `${this.#position.path || 'the document'} ${cause}` })
    return undefined
  }

  required(): this {
    if (this.isAbsent && !this.#isBlank) this.refuse('is missing')
    return this
  }

  /** Rejects a blank value, for a map or list where an empty value removes something. */
  filled(empty: '[]' | '{}'): this {
    if (this.#isBlank) this.refuse(`has no value: write ${empty} to make it empty`)
    return this
  }

  /** A template renders a missing value as blank, so a blank is not treated as null. */
  get #isBlank(): boolean {
    return this.#node === null || (isScalar(this.#node) && this.#node.value === null && !this.#node.source)
  }

  text(): string | undefined {
    if (this.#isBlank) return this.refuse('has no value')
    if (this.isAbsent) return undefined
    if (!isScalar(this.#node)) return this.refuse(`must be a single value, not a ${this.isList ? 'list' : 'map'}`)
    return this.#node.source ?? String(this.#node.value)
  }

  name(): string | undefined {
    const text = this.text()
    return text?.trim() === '' ? this.refuse('is empty') : text
  }

  count(): number | undefined {
    const text = this.text()
    if (text === undefined) return undefined

    const count = Number(exactInteger(text))
    return count >= 1 && count <= COUNT_MAX ? count : this.refuse(`must be a positive integer, not ${text}`)
  }

  /** Case-insensitive. */
  choice<T extends string>(choices: readonly T[]): T | undefined {
    const text = this.text()
    if (text === undefined) return undefined

    const found = choices.find((choice) => choice.toLowerCase() === text.toLowerCase())
    return found ?? this.refuse(`must be one of ${choices.join(', ')}, not ${text}`)
  }

  isTrue(): boolean {
    return this.choice(['true', 'false']) === 'true'
  }

  items(): Field[] {
    if (this.isAbsent) return []
    if (!isSeq(this.#node)) return this.refuse('must be a list, with - before each item') ?? []

    const { path } = this.#position
    return this.#node.items.map((item, index) => this.#child(item, item, `${path}[${index}]`))
  }

  entries(): Map<string, Field> {
    const entries = new Map<string, Field>()
    const waiting: Field[] = this.isAbsent ? [] : [this]

    // A map's own keys override merged keys. An earlier merged map, including its own merges, overrides a later one.
    for (let count = 0; waiting.length > 0; count++) {
      const [map] = waiting.splice(0, 1)
      if (count > MERGES_MAX) {
        map.refuse('merges too many maps')
        break
      }

      const { own, merged } = map.#readMap(this)
      for (const [name, field] of own) {
        if (!entries.has(name)) entries.set(name, field)
      }
      waiting.unshift(...merged)
    }
    return entries
  }

  /** The entries get the path of `parent`, into which this map may be merged. */
  #readMap(parent: Field): { own: Map<string, Field>; merged: Field[] } {
    const own = new Map<string, Field>()
    let merged: Field[] | undefined
    if (!isMap(this.#node)) {
      const hasSpecialSpace = isScalar(this.#node) && /:[^\S \t\n]/.test(String(this.#node.value))
      this.refuse(
        hasSpecialSpace
          ? 'has a no-break space after a colon: replace it with an ordinary space'
          : 'must be a map, with lines such as name: value'
      )
    }

    for (const { key, value } of isMap(this.#node) ? this.#node.items : []) {
      const keyField = this.#child(key, key, parent.#position.path)
      const scalar = keyField.#node
      if (!isScalar(scalar)) {
        keyField.refuse('has a key that is not a string')
        continue
      }

      const name = scalar.source ?? String(scalar.value)
      const field = this.#child(key, value, parent.#pathOf(name))
      const isMerge = name === '<<' && scalar.type === 'PLAIN'

      // The parser misses these duplicates: `1` and `"1"`, an alias as a key, and a second `<<`. Readers disagree on
      // them.
      if (isMerge && merged !== undefined) field.refuse('is given twice: write <<: [*first, *second]')
      else if (isMerge) merged = field.isList ? field.items() : [field]
      else if (own.has(name)) field.refuse('is given twice')
      else own.set(name, field)
    }
    return { own, merged: merged ?? [] }
  }

  get(name: string): Field {
    const found = this.isMap ? this.entries().get(name) : undefined
    return found ?? this.#child(undefined, undefined, this.#pathOf(name))
  }

  /** Rejects unknown fields. `hints` maps the field names of other tools to the correct names. */
  fields<N extends string>(names: readonly N[], hints: Readonly<Record<string, string>> = {}): Record<N, Field> {
    const entries = this.entries()

    for (const [name, field] of entries) {
      if (names.includes(name as N)) continue

      const meant = Object.hasOwn(hints, name) ? hints[name] : closest(name, names)
      const advice = meant === undefined ? `the fields here are ${names.join(', ')}` : `did you mean ${meant}?`
      field.refuse(/^\s/.test(name) ? 'is indented with whitespace other than spaces' : `is unknown: ${advice}`)
    }

    const fields = names.map((name) => [
      name,
      entries.get(name) ?? this.#child(undefined, undefined, this.#pathOf(name))
    ])
    return Object.fromEntries(fields)
  }

  /** Every string in this value, at any depth, including those behind aliases. */
  strings(): { value: string; place: Place }[] {
    const found: { value: string; place: Place }[] = []
    const { file, document, lineCounter } = this.#origin
    const roots = new Set([this.#node])

    // The loop also visits the anchors that it adds, each of them once.
    for (const root of roots) {
      if (!isNode(root)) continue
      visit(root, {
        Alias: (_, alias) => void roots.add(resolveAlias(alias, document)),
        Scalar(_, { value, range }) {
          if (typeof value === 'string')
            found.push({ value, place: { file, line: lineCounter.linePos(range?.[0] ?? 0).line } })
        }
      })
    }
    return found
  }

  /** For a schema that is written as YAML. */
  json(): string | undefined {
    if (!isMap(this.#node) && !isSeq(this.#node)) return this.text()

    try {
      if (countExpanded(this.#node, this.#origin.document) <= JSON_VALUES_MAX) return JSON.stringify(this.#toJson())
    } catch (error) {
      // A long chain of aliases overflows the stack.
      if (!(error instanceof RangeError)) throw error
    }
    return this.refuse('must be given as text, after a |: it contains itself, or its aliases make it too large')
  }

  #toJson(): unknown {
    if (this.isList) return this.items().map((item) => item.#toJson())
    if (this.isMap) return Object.fromEntries(Array.from(this.entries(), ([name, field]) => [name, field.#toJson()]))

    const text = this.text()
    const value = isScalar(this.#node) ? this.#node.value : null
    if (typeof value === 'number' && !keepsDigits(text ?? '', value)) {
      return this.refuse(`would not stay ${text} in JSON: put it in quotes, or give the schema as text, after a |`)
    }
    return typeof value === 'number' || typeof value === 'boolean' ? value : (text ?? null)
  }

  #pathOf(name: string): string {
    return this.#position.path === '' ? name : `${this.#position.path}.${name}`
  }

  /** The child gets the line of `start`, falling back to this field's line. */
  #child(start: unknown, node: unknown, path: string): Field {
    const offset = (start as { range?: readonly number[] } | null | undefined)?.range?.[0] ?? this.#position.offset
    return new Field(this.#origin, node, { path, offset })
  }
}
