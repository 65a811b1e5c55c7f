// JSON Schemas of the drafts 04 to 2020-12. Ajv checks a schema against its draft; no schema is compiled, and no `$ref`
// is fetched.
import { withJavaDecimals } from '@odradek/schema-registry/confluent-form'
import { JsonSchemaModel, mapSubschemas } from '@odradek/schema-registry/json-schema-model'
import { Ajv } from 'ajv'
import { Ajv2019 } from 'ajv/dist/2019.js'
import { Ajv2020 } from 'ajv/dist/2020.js'
import Ajv04 from 'ajv-draft-04'
import { isObject, type JsonObject, sortKeys } from '../json.ts'
import type { FormatOptions, Import, Parsed, Reason, TextOptions } from './format.ts'
import { compareSchemas } from './json-schema-rules.ts'

const OPTIONS = { strict: false, logger: false, validateFormats: false } as const
const lazily = (create: () => Ajv): (() => Ajv) => {
  let ajv: Ajv | undefined
  return () => {
    ajv ??= create()
    return ajv
  }
}
const DRAFTS: Readonly<Record<number, () => Ajv>> = {
  4: lazily(() => new Ajv04.default(OPTIONS) as Ajv),
  7: lazily(() => new Ajv(OPTIONS)),
  2019: lazily(() => new Ajv2019(OPTIONS)),
  2020: lazily(() => new Ajv2020(OPTIONS))
}

export const parse = (schema: string, imports: readonly Import[]): Parsed => new JsonSchema(schema, imports)

class JsonSchema extends JsonSchemaModel implements Parsed {
  readonly #text: string

  constructor(schema: string, imports: readonly Import[]) {
    super({ schema, imports })
    this.#text = schema
  }

  canonical({ normalize, form = 'own' }: TextOptions): string {
    const own = JSON.stringify(normalize ? sortKeys(this.exact) : this.exact)
    // Only the source has the order of keys that are integers.
    return form === 'own' ? own : withJavaDecimals(normalize ? own : this.#text)
  }

  identity({ normalize }: { normalize: boolean }): string {
    const schema = this.comparable({ sortsSets: normalize })
    return JSON.stringify(normalize ? sortKeys(schema) : schema)
  }

  formatted(): undefined {
    return undefined
  }

  validate(): void {
    if (!isObject(this.root)) return
    const { $schema: _, ...rest } = this.root
    const ajv = (DRAFTS[this.draft(this.root)] ?? DRAFTS[7])()
    if (!ajv.validateSchema(withoutHarmlessFaults(rest) as JsonObject))
      throw new Error(ajv.errorsText(ajv.errors?.slice(0, 3), { dataVar: '#' }))
    for (const schema of this.origins.keys()) {
      if (typeof schema.$ref === 'string') this.resolve(schema)
    }
  }

  reasonsNotToRead(writer: this, { hasConfluentJsonRules }: FormatOptions = {}): Reason[] {
    const model = (schema: JsonObject) => (this.origins.has(schema) ? this : writer)
    return compareSchemas(
      { reader: this.root, writer: writer.root },
      {
        resolve: (schema) => model(schema).resolve(schema),
        draft: (schema) => model(schema).draft(schema),
        hasConfluentJsonRules
      }
    )
  }
}

/** Removes what the drafts forbid, but generators write and Confluent's registry accepts. The meaning is the same. */
function withoutHarmlessFaults(schema: unknown): unknown {
  if (!isObject(schema)) return schema
  const { examples: _, $comment: __, ...node } = mapSubschemas(schema, withoutHarmlessFaults)
  for (const keyword of ['enum', 'required', 'type']) {
    const list = node[keyword]
    if (Array.isArray(list))
      node[keyword] = [...new Map(list.map((each) => [JSON.stringify(sortKeys(each)), each])).values()]
  }
  for (const keyword of ['required', 'items']) {
    if (Array.isArray(node[keyword]) && node[keyword].length === 0) delete node[keyword]
  }
  if (typeof node.$id === 'string' && node.$id.includes('#/')) delete node.$id
  return node
}
