// JSON Schemas of the drafts 04 to 2020-12. Ajv checks a schema against its draft; no schema is compiled, and no `$ref` is fetched.
import { Ajv } from 'ajv'
import { Ajv2019 } from 'ajv/dist/2019.js'
import { Ajv2020 } from 'ajv/dist/2020.js'
import Ajv04 from 'ajv-draft-04'
import { isObject, type JsonObject, parseExact, sortKeys } from '../json.ts'
import type { Import, Parsed, Reason } from './format.ts'
import { compareSchemas, subschemas } from './json-schema-rules.ts'

const BASE = 'https://schema.invalid/root/main'
const OPTIONS = { strict: false, logger: false, validateFormats: false } as const
const lazily = (create: () => Ajv): (() => Ajv) => {
  let ajv: Ajv | undefined
  return () => {
    ajv ??= create()
    return ajv
  }
}
const DRAFTS: readonly [RegExp, () => Ajv][] = [
  [/draft-04/, lazily(() => new Ajv04.default(OPTIONS) as Ajv)],
  [/2019-09/, lazily(() => new Ajv2019(OPTIONS))],
  [/2020-12/, lazily(() => new Ajv2020(OPTIONS))],
  [/draft-0[67]|json-schema\.org\/schema#?$/, lazily(() => new Ajv(OPTIONS))]
]

export const parse = (schema: string, imports: readonly Import[]): Parsed => new JsonSchema(schema, imports)

class JsonSchema implements Parsed {
  readonly #exact: unknown
  readonly #root: unknown
  /** Documents and anchors by their absolute names. */
  readonly #named = new Map<string, unknown>()
  readonly #imported = new Map<string, unknown>()
  /** The base of each schema with a `$ref`. */
  readonly #bases = new Map<JsonObject, string>()
  readonly #reached = new Set<JsonObject>()

  constructor(schema: string, imports: readonly Import[]) {
    this.#exact = parseExact(schema)
    this.#root = JSON.parse(schema)
    if (!isObject(this.#root) && typeof this.#root !== 'boolean')
      throw new Error('it is neither an object nor a boolean')
    for (const { name, schema } of imports) {
      this.#imported.set(name, JSON.parse(schema))
      this.#index(this.#imported.get(name), absolute(name, { base: BASE }), true)
    }
    this.#index(this.#root, BASE, true)
  }

  canonical({ normalize }: { normalize: boolean }): string {
    return JSON.stringify(normalize ? sortKeys(this.#exact) : this.#exact)
  }

  formatted(): undefined {
    return undefined
  }

  validate(): void {
    if (!isObject(this.#root)) return
    const { $schema: draft = 'draft-07', ...rest } = this.#root
    const ajv = DRAFTS.find(([pattern]) => pattern.test(String(draft)))?.[1]()
    if (ajv === undefined) throw new Error(`${draft} is not supported: draft-04, 06, 07, 2019-09 and 2020-12 are`)
    // Draft-04 forbids an empty list, but generators write it and Confluent's registry accepts it.
    const tolerated = JSON.parse(JSON.stringify(rest), (key, value) =>
      key === 'required' && Array.isArray(value) && value.length === 0 ? undefined : value
    )
    if (!ajv.validateSchema(tolerated)) throw new Error(ajv.errorsText(ajv.errors?.slice(0, 3), { dataVar: '#' }))
    for (const schema of this.#bases.keys()) this.#resolve(schema)
  }

  reasonsNotToRead(writer: this): Reason[] {
    const resolve = (schema: JsonObject) => (this.#bases.has(schema) ? this : writer).#resolve(schema)
    return compareSchemas({ reader: this.#root, writer: writer.#root }, resolve)
  }

  #index(schema: unknown, outer: string, isDocument = false): void {
    if (isDocument) this.#named.set(outer, schema)
    if (!isObject(schema)) return
    const id = schema.$id ?? schema.id
    const name = typeof id === 'string' ? absolute(id, { base: outer }).replace(/#$/, '') : undefined
    // Generators write a pointer as the id of each property.
    if (name !== undefined && !name.includes('#/')) this.#named.set(name, schema)
    const [base] = (name ?? outer).split('#')
    if (typeof schema.$anchor === 'string') this.#named.set(`${base}#${schema.$anchor}`, schema)
    if (typeof schema.$ref === 'string') this.#bases.set(schema, base)
    for (const child of subschemas(schema)) this.#index(child, base)
  }

  #resolve(schema: JsonObject): unknown {
    const reference = String(schema.$ref)
    const base = this.#bases.get(schema) ?? BASE
    const name = absolute(reference, { base })
    const [document, fragment = ''] = name.split('#')
    let target = this.#named.get(name)
    if (target === undefined && /^(\/|$)/.test(fragment)) {
      target = this.#imported.get(reference.split('#')[0]) ?? this.#named.get(document)
      for (const step of decodeURIComponent(fragment).split('/').slice(1)) {
        const key = step.replaceAll('~1', '/').replaceAll('~0', '~')
        target = target instanceof Object && Object.hasOwn(target, key) ? (target as JsonObject)[key] : undefined
      }
    }
    if (target === undefined) throw new Error(`its $ref ${reference} is neither in it nor among its references`)
    // A pointer may lead to a place that is no keyword, such as `components`.
    if (isObject(target) && !this.#reached.has(target)) {
      this.#reached.add(target)
      if (fragment.startsWith('/') && !/^\/(definitions|\$defs|properties)\//.test(fragment))
        this.#index(target, document)
    }
    return target
  }
}

function absolute(name: string, { base }: { base: string }): string {
  if (name.startsWith('#')) return base + name
  return URL.canParse(name, base) ? new URL(name, base).href : name
}
