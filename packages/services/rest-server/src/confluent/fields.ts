// Reads the fields of JSON requests. Like Confluent's proxy, it accepts quoted numbers, treats null as a missing field,
// and rejects unknown fields.
import type { Header, TopicPartition } from '@odradek/client'
import { isMembers, type JsonMembers, readDigits } from '../json/values.ts'
import type { Work } from '../limits/work.ts'
import { ProxyCode, ProxyError } from './errors.ts'

export const INT_MAX = 2 ** 31 - 1
const strictUtf8 = new TextDecoder('utf-8', { fatal: true })

export const unprocessable = (message: string): ProxyError => new ProxyError(ProxyCode.UNPROCESSABLE, message)

/** For a value of the wrong JSON type. */
const mistyped = (message: string): ProxyError =>
  new ProxyError(ProxyCode.UNPROCESSABLE, message, { confluent: ProxyCode.BAD_REQUEST })

/** Throws for bytes that a lenient decoder would replace. */
export const decodeUtf8 = (bytes: Buffer): string => strictUtf8.decode(bytes)

export class Fields {
  readonly #object: JsonMembers

  constructor(value: unknown, what: string, names: readonly string[]) {
    if (!isMembers(value))
      throw (value === undefined ? unprocessable : mistyped)(`${what} must be an object with ${names.join(', ')}`)
    const unknown = value.keys().find((name) => !names.includes(name))
    if (unknown !== undefined) throw unprocessable(`Unrecognized field: ${unknown}. ${what} has ${names.join(', ')}`)
    this.#object = value
  }

  get(name: string): unknown {
    return this.#object.get(name) ?? undefined
  }

  text(name: string): string | undefined {
    const value = this.get(name)
    if (typeof value === 'string' && !value.isWellFormed())
      this.refuse(name, 'a string without half of a surrogate pair')
    if (value === undefined || typeof value === 'string') return value
    if (typeof value === 'boolean') return String(value)
    const digits = readDigits(value)
    if (digits === undefined) throw mistyped(`${name} must be a string`)
    return digits
  }

  integer(name: string, { min = 0, max = INT_MAX } = {}): number | undefined {
    const text = this.text(name)?.trim()
    if (!text) return undefined
    // Languages without integers write 1.0 for 1.
    const isWhole = typeof this.get(name) === 'string' ? /^[+-]?\d+$/.test(text) : Number.isInteger(Number(text))
    if (isWhole && Number(text) >= min && Number(text) <= max) return Number(text) || 0
    throw (isWhole ? unprocessable : mistyped)(`${name} must be a whole number from ${min} to ${max}`)
  }

  list(name: string): readonly unknown[] | undefined {
    const value = this.get(name)
    if (value === undefined || Array.isArray(value)) return value
    throw mistyped(`${name} must be a list`)
  }

  /** In ms. A number is seconds since 1970, as Java reads an Instant. */
  instant(name: string): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    const isDate = /^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$/.test(text) && isDay(text.slice(0, 10))
    const [, seconds, fraction = ''] = /^(\d{1,11})(?:\.(\d+))?$/.exec(text) ?? []
    const ms = isDate ? Date.parse(text) : Number(seconds + fraction.padEnd(3, '0').slice(0, 3))
    return ms >= 0 ? ms : this.refuse(name, 'a time since 1970, such as 2030-01-31T12:00:00Z')
  }

  topicPartition(): TopicPartition {
    return {
      topic: this.text('topic') || this.refuse('topic', 'given'),
      partition: this.integer('partition') ?? this.refuse('partition', 'given')
    }
  }

  /** Also accepts `key` for a header's name, as other HTTP bridges do. */
  headers(work: Work): Promise<Header[]> {
    return work.map(this.list('headers') ?? [], (each) => {
      const header = new Fields(each, 'A header', ['name', 'key', 'value'])
      const key = header.text('name') ?? header.text('key') ?? header.refuse('name', 'given')
      const value = header.get('value')
      return { key, value: value === undefined ? null : decodeBase64(value, `The header ${key}`) }
    })
  }

  refuse(name: string, expected: string): never {
    throw unprocessable(`${name} must be ${expected}`)
  }
}

/** `Date.parse` would accept 30 February as a day in March. */
const isDay = (day: string): boolean => new Date(day).toJSON()?.startsWith(day) === true

/** Node's decoder would ignore invalid characters. Padding is optional. */
export function decodeBase64(data: unknown, what: string): Buffer {
  const isValid = typeof data === 'string' && /^[A-Za-z0-9+/]*=*$/.test(data)
  if (isValid && data.replace(/=+$/, '').length % 4 !== 1) return Buffer.from(data, 'base64')
  throw new ProxyError(ProxyCode.BAD_REQUEST, `${what} is not a valid base64 string`)
}
