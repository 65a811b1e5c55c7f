// Reads JSON files for commands. Unexpected content causes the error messages of Kafka's tools.
import { LONG_MAX } from '@odradek/base'
import { messageOf, readInput, ToolError, type ToolIo } from './tool.ts'

const mappingException = 'com.fasterxml.jackson.databind.JsonMappingException'
const parseException = 'com.fasterxml.jackson.core.JsonParseException'

export function readFile(path: string, io: ToolIo): string {
  try {
    return readInput(path, io)
  } catch (error) {
    throw new ToolError(`Unable to read file ${path}`, 'java.io.IOException', error)
  }
}

/** A value of a file. */
export class JsonInput {
  readonly #value: unknown
  /** The position in the file, such as `partitions[0].topic`. */
  readonly #path: string

  constructor(value: unknown, place = '') {
    this.#value = value
    this.#path = place
  }

  /** Throws a ToolError for invalid JSON, with the text of `malformed` if given. */
  static parse(text: string, malformed?: string): JsonInput {
    try {
      return new JsonInput(JSON.parse(text))
    } catch (error) {
      const reason = new ToolError(messageOf(error), parseException)
      throw malformed === undefined
        ? reason
        : new ToolError(malformed, 'org.apache.kafka.server.common.AdminOperationException', reason)
    }
  }

  #unexpected(message: string): ToolError {
    const place = this.#path === '' ? undefined : new ToolError(`It is at ${this.#path}`, mappingException)
    return new ToolError(message, mappingException, place)
  }

  #notA(expected: string): ToolError {
    return this.#unexpected(
      `Expected ${expected}, received ${this.#value === undefined ? '' : JSON.stringify(this.#value)}`
    )
  }

  /** undefined: there is no such field. */
  optional(name: string): JsonInput | undefined {
    const value = this.#value
    if (typeof value !== 'object' || value === null || Array.isArray(value)) throw this.#notA('JSON object')
    const place = this.#path === '' ? name : `${this.#path}.${name}`
    return Object.hasOwn(value, name) ? new JsonInput((value as Record<string, unknown>)[name], place) : undefined
  }

  field(name: string): JsonInput {
    const found = this.optional(name)
    if (found === undefined) throw this.#unexpected(`No such field exists: \`${name}\``)
    return found
  }

  items(): readonly JsonInput[] {
    if (!Array.isArray(this.#value)) throw this.#notA('JSON array')
    return this.#value.map((item, index) => new JsonInput(item, `${this.#path}[${index}]`))
  }

  /** Kafka has another message for a missing list of simple values. */
  list<T>(read: (item: JsonInput) => T): T[] {
    if (!Array.isArray(this.#value)) throw this.#notA('`JSON array` value')
    return this.items().map(read)
  }

  string(): string {
    if (typeof this.#value !== 'string') throw this.#notA('`String` value')
    return this.#value
  }

  /** A number of 32 bits. */
  integer(): number {
    const value = this.#value
    if (typeof value !== 'number' || value !== (value | 0)) throw this.#notA('`Integer` value')
    return value
  }

  long(): number {
    const value = this.#value
    if (typeof value !== 'number' || !Number.isInteger(value) || Math.abs(value) > LONG_MAX)
      throw this.#notA('`Long` value')
    return value
  }
}
