// The JSON that Confluent's REST proxy stores for a valid value. Up to draft 7, it fills in the defaults of missing
// properties, lists properties in the order of a Java HashMap, and prints the numbers in objects and arrays as decimals.
import { isJsonObject, type JsonObject, numberDigits, parseExactly } from '@odradek/base'
import { stringsInHashOrder, withJacksonEscapes } from '@odradek/java'
import { parseOrderedJson } from '../ordered-json.ts'
import type { SchemaTexts } from '../types.ts'
import type { JsonSchemaModel } from './model.ts'
import { compilePattern, compileValidator } from './validator.ts'

/** The defaults that each object of a value gets. */
type Additions = Map<unknown, Map<string, unknown>>

/** The state of the search in one value. Without `visited`, branches that lead to the same schema would multiply. */
interface Search {
  readonly additions: Additions
  readonly visited: Map<unknown, Set<unknown>>
}

const asObject = (value: unknown): JsonObject => (isJsonObject(value) ? value : {})
const asList = (value: unknown): unknown[] => (Array.isArray(value) ? value : [])

export function createConfluentRewriter(model: JsonSchemaModel, texts: SchemaTexts): (json: string) => string {
  if (isJsonObject(model.root) && model.draft(model.root) > 7) return (json) => json
  const defaults = new Defaults(model, texts)
  return (json) => {
    if (!/^[[{]/.test(json)) return json
    const value = parseOrderedJson(json)
    return withJacksonEscapes(print(value, defaults.find(value)))
  }
}

function print(value: unknown, additions: Additions): string {
  if (Array.isArray(value)) return `[${value.map((item) => print(item, additions))}]`
  if (!isJsonObject(value)) {
    const digits = numberDigits(value)
    return digits === undefined ? JSON.stringify(value) : printDecimal(digits)
  }
  const members = new Map([...Object.entries(value), ...(additions.get(value) ?? [])])
  const names = stringsInHashOrder(members.keys())
  return `{${names.map((name) => `${JSON.stringify(name)}:${print(members.get(name), additions)}`)}}`
}

/** As Java's BigDecimal: `1.0E8` is `1.0E+8`, `1.0E-5` is `0.000010`, and `-0.0` is `0.0`. */
function printDecimal(json: string): string {
  const [, minus, whole, fraction = '', exponent = '0'] = /^(-?)(\d+)(?:\.(\d+))?(?:e(.+))?$/i.exec(json) ?? []
  const digits = (whole + fraction).replace(/^0+(?=.)/, '')
  const sign = digits === '0' ? '' : minus
  const scale = fraction.length - Number(exponent)
  const magnitude = digits.length - 1 - scale
  if (scale === 0) return sign + digits
  if (scale < 0 || magnitude < -6)
    return `${sign}${digits.replace(/^.(?=.)/, '$&.')}E${magnitude < 0 ? '' : '+'}${magnitude}`
  const padded = digits.padStart(scale + 1, '0')
  return `${sign}${padded.slice(0, -scale)}.${padded.slice(-scale)}`
}

class Defaults {
  readonly #model: JsonSchemaModel
  /** Maps each object of the schema to its copy with the digits of numbers. */
  readonly #exact = new Map<unknown, JsonObject>()
  readonly #validators = new Map<unknown, (value: unknown) => void>()
  readonly #patterns = new Map<string, RegExp>()
  readonly #hasDefaults: boolean

  constructor(model: JsonSchemaModel, { schema, imports }: SchemaTexts) {
    this.#model = model
    const texts = [schema, ...imports.map((each) => each.schema)]
    this.#hasDefaults = texts.some((text) => text.includes('"default"'))
    this.#pair(model.root, parseExactly(schema))
  }

  find(value: unknown): Additions {
    const search = { additions: new Map(), visited: new Map() }
    if (this.#hasDefaults) this.#visit(this.#model.root, value, search, false)
    return search.additions
  }

  #pair(rounded: unknown, exact: unknown): void {
    if (typeof rounded !== 'object' || rounded === null) return
    this.#exact.set(rounded, exact as JsonObject)
    for (const [name, child] of Object.entries(rounded)) this.#pair(child, (exact as JsonObject)[name])
  }

  /** `isBranch`: the value need not fit this schema, and gets its defaults only if it does. */
  #visit(schema: unknown, value: unknown, search: Search, isBranch: boolean): void {
    if (!isJsonObject(schema) || !(isJsonObject(value) || Array.isArray(value))) return
    const visited = search.visited.get(schema) ?? new Set()
    if (visited.has(value)) return
    search.visited.set(schema, visited.add(value))

    const visit = (child: unknown, part: unknown) => this.#visit(child, part, search, isBranch)
    // The keywords beside a reference are ignored.
    if (typeof schema.$ref === 'string') {
      visit(this.#model.resolve(schema), value)
      return
    }

    if (Array.isArray(value)) this.#visitItems(schema, value, search, isBranch)
    else {
      for (const [name, part] of Object.entries(value)) {
        for (const child of this.#findPropertySchemas(schema, name)) visit(child, part)
      }
      for (const [name, child] of Object.entries(asObject(schema.dependencies))) {
        if (Object.hasOwn(value, name)) visit(child, value)
      }
    }

    for (const child of asList(schema.allOf)) visit(child, value)
    for (const child of [...asList(schema.anyOf), ...asList(schema.oneOf), schema.not])
      this.#visit(child, value, search, true)
    if (schema.if !== undefined && (schema.then ?? schema.else) !== undefined && this.#model.draft(schema) >= 7) {
      this.#visit(schema.if, value, search, true)
      visit(this.#fits(schema.if, value) ? schema.then : schema.else, value)
    }
    if (isJsonObject(value)) this.#add(schema, value, search.additions, isBranch)
  }

  #visitItems({ items, additionalItems, contains }: JsonObject, list: unknown[], search: Search, isBranch: boolean) {
    for (const [index, item] of list.entries())
      this.#visit(Array.isArray(items) ? (items[index] ?? additionalItems) : items, item, search, isBranch)
    if (contains === undefined) return
    const first = list.find((item) => this.#fits(contains, item))
    this.#visit(contains, first, search, isBranch)
  }

  #findPropertySchemas({ properties, patternProperties, additionalProperties }: JsonObject, name: string): unknown[] {
    const found = Object.hasOwn(asObject(properties), name) ? [asObject(properties)[name]] : []
    for (const [text, child] of Object.entries(asObject(patternProperties))) {
      const pattern = this.#patterns.get(text) ?? compilePattern(text)
      this.#patterns.set(text, pattern)
      if (pattern.test(name)) found.push(child)
    }
    return found.length > 0 ? found : [additionalProperties]
  }

  #add(schema: JsonObject, value: JsonObject, additions: Additions, isBranch: boolean): void {
    const properties = asObject(schema.properties)
    const added = additions.get(value) ?? new Map<string, unknown>()
    const missing = stringsInHashOrder(Object.keys(properties)).filter((name) => {
      const property = asObject(properties[name])
      return 'default' in property && !('$ref' in property) && !Object.hasOwn(value, name) && !added.has(name)
    })
    if (missing.length === 0 || (isBranch && !this.#fits(schema, value))) return

    for (const name of missing)
      added.set(name, (this.#exact.get(properties[name]) ?? asObject(properties[name])).default)
    additions.set(value, added)
  }

  #fits(schema: unknown, value: unknown): boolean {
    const check = this.#validators.get(schema) ?? compileValidator(this.#model, { followsNullable: true, root: schema })
    this.#validators.set(schema, check)
    try {
      check(JSON.parse(JSON.stringify(value)))
      return true
    } catch {
      return false
    }
  }
}
