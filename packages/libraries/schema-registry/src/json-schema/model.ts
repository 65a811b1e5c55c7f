// A JSON Schema of the drafts 04 to 2020-12 with its references. No `$ref` is fetched. The registry, the serdes, the
// commands and Connect all read schemas through this file.
import { isJsonObject, type JsonObject } from '@odradek/base'
import metaSchema from 'ajv/dist/refs/json-schema-draft-07.json' with { type: 'json' }
import { parseSchemaJson, withCanonicalNumbers } from '../schema-json.ts'
import type { SchemaTexts } from '../types.ts'

const BASE = 'https://schema.invalid/root/main'
/** The keywords whose value is a schema or a list of schemas, and the keywords whose value maps names to schemas. */
const NESTING =
  /^((additional|unevaluated)(Properties|Items)|items|prefixItems|contains|not|if|then|else|propertyNames|(all|any|one)Of)$/
const NAMING = /^(properties|patternProperties|definitions|\$defs|dependencies|dependentSchemas)$/
const DRAFT = /draft-0([467])|(2019)-09|(2020)-12|json-schema\.org\/schema#?$/
const DRAFT_URL = /^https?:\/\/json-schema\.org\/[^#]*schema#?$/

export function mapSubschemas(schema: JsonObject, change: (child: unknown) => unknown): JsonObject {
  const entries = Object.entries(schema).map(([keyword, value]) => {
    if (NESTING.test(keyword))
      return [keyword, Array.isArray(value) ? value.map((each) => change(each)) : change(value)]
    if (!NAMING.test(keyword) || !isJsonObject(value)) return [keyword, value]
    return [keyword, Object.fromEntries(Object.entries(value).map(([name, each]) => [name, change(each)]))]
  })
  return Object.fromEntries(entries)
}

export class JsonSchemaModel {
  readonly root: unknown
  /** The same, with the digits of its numbers. */
  readonly exact: unknown
  /** Maps each subschema to the base URI for its `$ref`, and to its containing document. */
  readonly origins = new Map<JsonObject, { readonly base: string; readonly document: unknown }>()
  /** Documents and anchors by their absolute names. */
  readonly #named = new Map<string, unknown>()
  readonly #imported = new Map<string, unknown>()

  constructor({ schema, imports }: SchemaTexts) {
    this.exact = parseSchemaJson(schema)
    this.root = JSON.parse(schema)
    if (!isJsonObject(this.root) && typeof this.root !== 'boolean')
      throw new Error('it is neither an object nor a boolean')
    const id = isJsonObject(this.root) ? (this.root.$id ?? this.root.id) : undefined
    for (const { name, schema } of imports) {
      const document = JSON.parse(schema)
      this.#imported.set(name, document)
      if (typeof id === 'string') this.#named.set(absolute(name, { base: id }), document)
      this.#index(document, absolute(name, { base: BASE }), document)
    }
    this.#index(this.root, BASE, this.root)
  }

  /** The schema with normalized numbers. With `sortsSets`, the names in `required` are also sorted. */
  comparable({ sortsSets }: { sortsSets: boolean }): unknown {
    const sort = (schema: unknown): unknown => {
      if (!isJsonObject(schema)) return schema
      const mapped = mapSubschemas(schema, sort)
      return Array.isArray(mapped.required) ? { ...mapped, required: mapped.required.toSorted() } : mapped
    }
    return withCanonicalNumbers(sortsSets ? sort(this.exact) : this.exact)
  }

  /**
   * 4, 6, 7, 2019 or 2020. A referenced schema without a known draft uses the root's draft. Any other `$schema`, such
   * as draft-03, is read as draft-07, as in Confluent's registry.
   */
  draft(schema: JsonObject): number {
    const [own, outer] = [this.origins.get(schema)?.document, this.root].map((each) =>
      isJsonObject(each) ? each.$schema : undefined
    )
    const found = DRAFT.exec(String(own)) ?? DRAFT.exec(String(outer))
    return Number(found?.[1] ?? found?.[2] ?? found?.[3] ?? 7)
  }

  /** The target of the `$ref` of a part. */
  resolve(schema: JsonObject): unknown {
    const reference = String(schema.$ref)
    const name = absolute(reference, { base: this.origins.get(schema)?.base ?? BASE })
    const [base, fragment = ''] = name.split('#')
    const document = this.#imported.get(reference.split('#')[0]) ?? this.#named.get(base)
    const ownBase = this.origins.get(document as JsonObject)?.base ?? base
    let target = this.#named.get(name) ?? this.#named.get(`${ownBase}#${fragment}`)
    if (/^(\/|$)/.test(fragment)) target ??= followPointer(document, fragment)
    // Since draft-06 an `id` around the pointer means nothing.
    if (reference.startsWith('#/')) target ??= followPointer(this.origins.get(schema)?.document, fragment)
    if (target === undefined && DRAFT_URL.test(reference)) return { type: ['object', 'boolean'] }
    // Ajv treats this pointer as the whole document.
    if (fragment === '/') target ??= document
    if (target === undefined && DRAFT_URL.test(base.replace(/meta\/[\w-]+$/, 'schema')))
      target = this.#metaSchemaPart(fragment)
    if (target === undefined) throw new Error(`its $ref ${reference} is neither in it nor among its references`)
    // A pointer may lead under a property that is not a keyword, such as `components`.
    if (isJsonObject(target) && !this.origins.has(target)) this.#index(target, ownBase, document)
    return target
  }

  /** Returns the schema and everything that it reaches through `$ref`, `allOf`, `anyOf` and `oneOf`. */
  parts(schema: unknown): JsonObject[] {
    const found = new Set([schema].filter(isJsonObject))
    // The loop also visits the parts that it adds.
    for (const part of found) {
      for (const each of [part.$ref && this.resolve(part), part.allOf, part.anyOf, part.oneOf].flat()) {
        if (isJsonObject(each)) found.add(each)
      }
    }
    return [...found]
  }

  /** Uses the draft-07 meta-schema for all drafts, which have almost the same definitions under other names. */
  #metaSchemaPart(pointer: string): unknown {
    if (!pointer.startsWith('/')) return undefined
    if (!this.origins.has(metaSchema)) this.#index(metaSchema, metaSchema.$id, metaSchema)
    return followPointer(metaSchema, pointer.replace('$defs', 'definitions').replace('positive', 'nonNegative'))
  }

  #index(schema: unknown, outer: string, document: unknown): void {
    if (schema === document) this.#named.set(outer, schema)
    if (!isJsonObject(schema)) return
    const id = schema.$id ?? schema.id
    const name = typeof id === 'string' ? absolute(id, { base: outer }).replace(/#$/, '') : undefined
    // Generators write a pointer as the id of each property.
    if (name !== undefined && !name.includes('#/')) this.#named.set(name, schema)
    const [base] = (name ?? outer).split('#')
    const anchor = schema.$anchor ?? schema.$dynamicAnchor
    if (typeof anchor === 'string') this.#named.set(`${base}#${anchor}`, schema)
    this.origins.set(schema, { base, document })
    mapSubschemas(schema, (child) => this.#index(child, base, document))
  }
}

function followPointer(document: unknown, pointer: string): unknown {
  let target = document
  for (const step of decodeURIComponent(pointer).split('/').slice(1)) {
    const key = step.replaceAll('~1', '/').replaceAll('~0', '~')
    target = target instanceof Object && Object.hasOwn(target, key) ? (target as JsonObject)[key] : undefined
  }
  return target
}

function absolute(name: string, { base }: { base: string }): string {
  if (name.startsWith('#')) return base + name
  return URL.canParse(name, base) ? new URL(name, base).href : name
}
