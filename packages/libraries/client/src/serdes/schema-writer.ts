// Chooses the JSON to write for a value that its schema changes. Consumers apply the schema again, so the JSON must be
// the schema's input, never its output. By default, it omits the fields that the schema strips, and includes the
// schema's defaults, so that a generated id or timestamp is the same for every consumer.
//
// A Standard Schema can be run but not inspected, so each candidate is read back and must produce the same output.
import { warnProcess } from '@odradek/world'
import { type Fields, isCollection, isFields, isPlainJson, isSameValue } from './json-values.ts'
import { readBack, UNREADABLE } from './schema-reader.ts'
import type { StandardSchema } from './standard-schema.ts'

export interface JsonOptions {
  /**
   * Whether to omit the fields that the schema strips. If this is not set they are omitted, with one warning for each
   * field name.
   */
  readonly strip?: boolean
  /** Whether to write the schema's defaults for missing fields. Default true. */
  readonly defaults?: boolean
}

/** A value as plain JSON, and the schema's output for it. */
interface Reading {
  readonly input: unknown
  readonly output: unknown
}

interface Changes {
  /** Whether to omit the fields that are missing from the output. */
  readonly strips: boolean
  /** Collects the names of the stripped fields. */
  readonly strippedNames?: string[]
  /** Returns the value to write for a field that only the output has, or undefined to omit the field. */
  readonly fill: (name: string, value: unknown) => unknown
}

const NAMES_MAX = 1000
const WARNINGS_MAX = 100

export class SchemaWriter {
  readonly #schema: StandardSchema
  /** For each name of a field that the schema has added: whether it is written. */
  readonly #defaults = new Map<string, boolean>()
  readonly #options: JsonOptions
  readonly #warnedNames = new Set<string>()

  constructor(schema: StandardSchema, options: JsonOptions) {
    this.#options = options
    this.#schema = schema
  }

  /** Returns the value to write. */
  choose(reading: Reading): unknown {
    const { strip = true, defaults = true } = this.#options
    const fill = (name: string, value: unknown): unknown =>
      defaults && this.#isDefault(name, reading) ? value : undefined

    // A transformation that renames fields needs input fields that are missing from its output, so also try without
    // stripping.
    for (const strips of strip ? [true, false] : [false]) {
      const strippedNames: string[] = []
      const candidate = reshape(reading, { strips, fill, strippedNames })
      if (isSameValue(candidate, reading.input)) break
      if (!isSameValue(readBack(this.#schema, candidate), reading.output)) continue

      if (this.#options.strip === undefined) this.#warnOfStripped(strippedNames)
      return candidate
    }
    return reading.input
  }

  #warnOfStripped(names: readonly string[]): void {
    for (const name of names) {
      if (this.#warnedNames.has(name) || this.#warnedNames.size >= WARNINGS_MAX) continue
      this.#warnedNames.add(name)
      warnProcess(
        `json(schema) does not send the field ${JSON.stringify(name)}, because the schema strips it. Use json(schema, { strip: false }) to send such fields, or { strip: true } to omit them without this warning`
      )
    }
  }

  #isDefault(name: string, reading: Reading): boolean {
    if (!this.#defaults.has(name) && this.#defaults.size < NAMES_MAX) {
      this.#defaults.set(name, this.#probe(name, reading))
    }
    return this.#defaults.get(name) ?? false
  }

  /** True when the schema takes this field as input, and returns it unchanged. */
  #probe(name: string, { input, output }: Reading): boolean {
    const withField = (from: unknown, replacement?: unknown): unknown => {
      const fill = (each: string, value: unknown): unknown => (each === name ? (replacement ?? value) : undefined)
      return reshape({ input, output: from }, { strips: false, fill })
    }

    // A field that a transformation computes is not an input, so the schema accepts any value for it.
    const isComputed = ['text', [[{}]]].every((wrong) => {
      const read = readBack(this.#schema, withField(output, wrong))
      return read !== UNREADABLE && !isSameValue(withField(read), withField(output, wrong))
    })
    if (isComputed) return false

    const filled = withField(output)
    if (isSameValue(withField(readBack(this.#schema, filled)), filled)) return true

    const mayVary = !isPlainJson(filled) || !isSameValue(withField(readBack(this.#schema, input)), filled)
    if (mayVary) {
      warnProcess(
        `json(schema) cannot write the default of "${name}", so each reader computes its own default: send the field`
      )
    }
    return false
  }
}

/** A copy of the input, with its own values but with the fields of the output. */
function reshape({ input, output }: Reading, changes: Changes): unknown {
  if (Array.isArray(input) && isCollection(output)) return reshape({ input, output: [...output] }, changes)
  if (Array.isArray(input) && Array.isArray(output) && input.length === output.length) {
    return input.map((each, at) => reshape({ input: each, output: output[at] }, changes))
  }
  if (!isFields(input) || !isFields(output) || Object.hasOwn(input, '__proto__')) return input

  const fields: Fields = {}
  for (const name in input) {
    const isStripped = changes.strips && !Object.hasOwn(output, name)
    if (!isStripped) fields[name] = reshape({ input: input[name], output: output[name] }, changes)
    else if (input[name] !== undefined) changes.strippedNames?.push(name)
  }
  for (const name in output) {
    if (input[name] === undefined && output[name] !== undefined) fields[name] = changes.fill(name, output[name])
  }
  return fields
}
