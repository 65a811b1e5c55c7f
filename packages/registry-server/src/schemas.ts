// Parses schemas with their references, and compares them. A format's library is loaded at its first schema. A reference is always a
// version in the registry: nothing is read from the network or the disk.

import { hash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { type Import, type Parse, type Parsed, REASONS_MAX, type Reason } from './formats/format.ts'
import { type Content, type Level, schemaTypeName, type Version } from './records.ts'
import { Code, errorText, Refusal, refuse } from './refusal.ts'
import type { State } from './state.ts'
import { qualify } from './subjects.ts'

const LOADERS: Readonly<Record<string, () => Promise<{ parse: Parse }>>> = {
  AVRO: () => import('./formats/avro.ts'),
  JSON: () => import('./formats/json-schema.ts'),
  PROTOBUF: () => import('./formats/protobuf.ts')
}
const RECENT_MAX = 3
const IMPORTS_MAX = 1000
const IMPORT_DEPTH_MAX = 100
const IMPORTED_CHARACTERS_MAX = 8_000_000

export type Located = Content & { readonly subject: string; readonly version?: number }

export class Schemas {
  readonly #parsers = new Map<string, Parse>()
  readonly #identities = { plain: new WeakMap<Located, string>(), normal: new WeakMap<Located, string>() }
  /** The steps of a registration follow each other, and need the same few schemas. */
  #recent: { readonly texts: unknown; readonly parsed: Parsed }[] = []

  async load(schemaType: string): Promise<void> {
    if (this.#parsers.has(schemaType)) return
    if (!Object.hasOwn(LOADERS, schemaType)) refuse(Code.INVALID_SCHEMA, `Invalid schema type ${schemaType}`)
    this.#parsers.set(schemaType, (await LOADERS[schemaType]()).parse)
  }

  /** Calls `use` with the parsed schema, and refuses the schema if either fails. */
  withParsed<T>(state: State, schema: Located, use: (parsed: Parsed) => T): T {
    try {
      return use(this.#parse(state, schema))
    } catch (error) {
      if (error instanceof Refusal) throw error
      return refuse(Code.INVALID_SCHEMA, `Invalid schema of type ${schemaTypeName(schema)}: ${errorText(error)}`)
    }
  }

  /** The same for all spellings of a schema. One that another registry stored may have only its text. */
  identity(state: State, schema: Located, { normalize }: { normalize: boolean }): string {
    const known = this.#identities[normalize ? 'normal' : 'plain']
    try {
      const identity = known.get(schema) ?? hash('sha256', this.#parse(state, schema).identity({ normalize }))
      known.set(schema, identity)
      return identity
    } catch {
      return schema.schema
    }
  }

  /** The reasons against the newest of `previous` that has any. */
  incompatibilities(state: State, schema: Located, level: Level, previous: readonly Version[]): string[] {
    if (level === 'NONE' || previous.length === 0) return []
    const parsed = this.withParsed(state, schema, (each) => each)
    for (const old of level.endsWith('TRANSITIVE') ? previous.toReversed() : previous.slice(-1)) {
      const reasons: Reason[] = []
      const add = (found: Reason[], roles: string) =>
        reasons.push(...found.map((each) => ({ ...each, description: `${each.description} (${roles})` })))
      try {
        if (schemaTypeName(old) !== schemaTypeName(schema)) throw new Error(`the old schema is ${schemaTypeName(old)}`)
        const oldParsed = this.#parse(state, old)
        if (!level.startsWith('FORWARD')) add(parsed.reasonsNotToRead(oldParsed), 'the new schema reads the old')
        if (!level.startsWith('BACKWARD')) add(oldParsed.reasonsNotToRead(parsed), 'the old schema reads the new')
      } catch (error) {
        reasons.push({ errorType: 'NOT_COMPARABLE', description: errorText(error) })
      }
      if (reasons.length === 0) continue
      const texts = reasons
        .slice(0, REASONS_MAX)
        .map((each) => `{errorType:'${each.errorType}', description:'${each.description}'}`)
      return [...texts, `{oldSchemaVersion: ${old.version}}`, `{compatibility: '${level}'}`]
    }
    return []
  }

  #parse(state: State, schema: Located): Parsed {
    const parse = this.#parsers.get(schemaTypeName(schema))
    if (parse === undefined) throw new Error('its format is not loaded: try again')
    const imports = collectImports(state, schema)
    const texts = [schemaTypeName(schema), schema.schema, imports]
    const known = this.#recent.find((each) => isDeepStrictEqual(each.texts, texts))
    if (known === undefined)
      this.#recent = [{ texts, parsed: parse(schema.schema, imports) }, ...this.#recent].slice(0, RECENT_MAX)
    return (known ?? this.#recent[0]).parsed
  }
}

function collectImports(state: State, root: Located): Import[] {
  const imports = new Map<string, Import>()
  let characters = 0
  const visit = (parent: Located, path: readonly Located[]): void => {
    for (const { name, subject, version } of parent.references ?? []) {
      const found = state.version(qualify(subject, { parent: parent.subject }), version)
      if (found === undefined) throw new Error(`its reference to version ${version} of ${subject} does not exist`)
      if (path.includes(found)) throw new Error(`its references are circular at ${subject}`)
      if (schemaTypeName(found) !== schemaTypeName(root)) throw new Error(`${subject} is ${schemaTypeName(found)}`)
      const key = `${found.version} ${found.subject}\n${name}`
      if (imports.has(key)) continue
      characters += found.schema.length
      if (path.length >= IMPORT_DEPTH_MAX || imports.size >= IMPORTS_MAX || characters > IMPORTED_CHARACTERS_MAX)
        throw new Error('its references are too many, too deep or too large')
      visit(found, [...path, found])
      imports.set(key, { name, schema: found.schema })
    }
  }
  visit(root, [])
  return [...imports.values()]
}
