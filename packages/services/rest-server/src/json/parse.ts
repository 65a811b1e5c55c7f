// Parses request bodies in time slices. `JSON.parse` cannot be interrupted, and needs seconds for a few megabytes if
// it has to keep the digits of numbers. This parser accepts the same grammar, in one pass and without recursion.
// The value of an embedded field, such as a record's JSON value, is never built as a tree: it becomes compact JSON. By
// default that is what `JSON.stringify(JSON.parse(source))` would give, except that numbers keep their digits.
import { HttpError } from '@odradek/http'
import type { Pause } from '@odradek/world'
import { rewriteShort, SHORT_VALUE_CHARS } from './short-values.ts'
import { EmbeddedJson, EXACT_STYLE, type JsonMembers, type JsonStyle, JsonText } from './values.ts'

const DEPTH_MAX = 10_000
/** Reading the clock costs more than a step. */
const STEPS_PER_CHECK = 512
const PARTS_MAX = 1024
const SHORT_CHARS = 256
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y
/** Numbers are the densest values, and a compact run of them needs no rewriting. */
const NUMBER_RUN = new RegExp(`(?:${NUMBER.source},){1,64}`, 'y')
const UNESCAPED = /[ !#-[\]-\uffff]*/y
const LITERALS = [true, false, null]

/** An open array or object. */
interface Frame {
  readonly items: unknown[] | CommaList | Map<string, unknown>
  readonly isEmbedded: boolean
  /** The name of the member that is being read. */
  name: string
}

/** Rejects with status 400. `embedded` lists the member names whose arrays and objects become a `JsonText`. */
export async function parseJson(
  text: string,
  embedded: readonly string[],
  pause: Pause,
  style = EXACT_STYLE
): Promise<unknown> {
  const input = new Scanner(text)
  const value = await readValue(input, embedded, pause, style)
  input.expect('')
  return value
}

/** The first JSON value of a string, without whatever follows it. Rejects if there is none. */
export async function takeFirstJson(text: string, pause: Pause): Promise<string> {
  const input = new Scanner(text)
  await readValue(input, [], pause, EXACT_STYLE)
  const first = text.slice(0, input.position)
  // `123abc` is not a number with something after it.
  if (!/["}\]]/.test(first.slice(-1)) && /\S/.test(text.charAt(first.length))) input.expect('')
  return first
}

async function readValue(
  input: Scanner,
  embedded: readonly string[],
  pause: Pause,
  style: JsonStyle
): Promise<unknown> {
  const stack: Frame[] = []
  // Undefined while a value is expected.
  let value: unknown
  let checkedAt = 0

  for (let steps = 1; value === undefined || stack.length > 0; steps++) {
    if (steps % STEPS_PER_CHECK === 0 || input.position - checkedAt > SHORT_VALUE_CHARS) {
      checkedAt = input.position
      await pause()
    }
    if (value === undefined) {
      value = startValue(input, stack, embedded, style)
      continue
    }

    const frame = stack[stack.length - 1]
    const { items } = frame
    if (items instanceof Map) items.set(frame.name, value)
    else if (items instanceof CommaList) items.add(style.print(value))
    else items.push(value)

    if (input.skip(',')) {
      if (items instanceof Map) frame.name = input.readName()
      else if (items instanceof CommaList && style.keepsDigits) input.copyNumbers(items)
      value = undefined
      continue
    }

    input.expect(items instanceof Map ? '}' : ']')
    stack.pop()
    if (items instanceof CommaList) value = new EmbeddedJson(`[${items.join()}]`)
    else value = items instanceof Map && frame.isEmbedded ? await printMembers(items, pause, style) : items
  }
  return value
}

const NO_MEMBERS: JsonMembers = new Map()
const NO_ITEMS: readonly unknown[] = []

/** Returns a complete value, or undefined after opening a frame. */
function startValue(input: Scanner, stack: Frame[], embedded: readonly string[], style: JsonStyle): unknown {
  const first = input.peek()
  if (first !== '[' && first !== '{') return input.readScalar()
  if (stack.length >= DEPTH_MAX) throw new HttpError(400, `The JSON is nested more than ${DEPTH_MAX} levels deep`)

  const parent = stack.at(-1)
  const isEmbedded = parent !== undefined && (parent.isEmbedded || embedded.includes(parent.name))
  // Inner values are not tried, so that no text is searched twice.
  const short = isEmbedded && !parent.isEmbedded && style === EXACT_STYLE ? input.readShort(stack.length) : undefined
  if (short !== undefined) return short

  input.expect(first)
  if (first === '[') {
    if (input.skip(']')) return isEmbedded ? new EmbeddedJson('[]') : NO_ITEMS
    stack.push({ items: isEmbedded ? new CommaList() : [], isEmbedded, name: '' })
  } else {
    if (input.skip('}')) return isEmbedded ? new EmbeddedJson('{}') : NO_MEMBERS
    stack.push({ items: new Map(), isEmbedded, name: input.readName() })
  }
  return undefined
}

async function printMembers(members: JsonMembers, pause: Pause, style: JsonStyle): Promise<JsonText> {
  const list = new CommaList()
  let steps = 0
  for (const name of style.orderNames(members)) {
    if (++steps % STEPS_PER_CHECK === 0) await pause()
    list.add(`${style.print(name)}:${style.print(members.get(name))}`)
  }
  return new EmbeddedJson(`{${list.join()}}`)
}

/** Joins short parts in groups to save memory. Long parts are concatenated, so nesting does not copy them again. */
class CommaList {
  #text = ''
  #parts: string[] = []

  add(part: string): void {
    if (part.length > SHORT_CHARS) {
      this.join()
      this.#append(part)
    } else if (this.#parts.push(part) >= PARTS_MAX) this.join()
  }

  join(): string {
    if (this.#parts.length > 0) this.#append(this.#parts.join())
    this.#parts = []
    return this.#text
  }

  #append(part: string): void {
    this.#text = this.#text === '' ? part : `${this.#text},${part}`
  }
}

class Scanner {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  get position(): number {
    return this.#at
  }

  /** The next character after white space, or '' at the end. */
  peek(): string {
    let next = this.#text.charAt(this.#at)
    while (next === ' ' || next === '\n' || next === '\r' || next === '\t') next = this.#text.charAt(++this.#at)
    return next
  }

  skip(character: string): boolean {
    if (this.peek() !== character) return false
    this.#at++
    return true
  }

  expect(character: string): void {
    if (!this.skip(character)) this.#fail(character || 'the end of the body')
  }

  copyNumbers(list: CommaList): void {
    NUMBER_RUN.lastIndex = this.#at
    if (!NUMBER_RUN.test(this.#text)) return
    list.add(this.#text.slice(this.#at, NUMBER_RUN.lastIndex - 1))
    this.#at = NUMBER_RUN.lastIndex
  }

  readShort(depth: number): EmbeddedJson | undefined {
    const short = rewriteShort(this.#text, this.#at, depth)
    if (short === undefined) return undefined
    this.#at = short.end
    return new EmbeddedJson(short.json)
  }

  readName(): string {
    const name = this.peek() === '"' ? this.#readString() : this.#fail('a name in double quotes')
    this.expect(':')
    return name
  }

  readScalar(): unknown {
    if (this.peek() === '"') return this.#readString()
    const start = this.#at
    NUMBER.lastIndex = start
    if (NUMBER.test(this.#text)) {
      this.#at = NUMBER.lastIndex
      return new JsonText(this.#text.slice(start, this.#at))
    }

    const literal = LITERALS.find((each) => this.#text.startsWith(String(each), start))
    if (literal === undefined) this.#fail('a value')
    this.#at += String(literal).length
    return literal
  }

  #readString(): string {
    const text = this.#text
    const start = this.#at
    UNESCAPED.lastIndex = start + 1
    UNESCAPED.test(text)
    let end = UNESCAPED.lastIndex
    const isPlain = text[end] === '"'
    while (end < text.length && text[end] !== '"') end += text[end] === '\\' ? 2 : 1

    try {
      const value: string = isPlain ? text.slice(start + 1, end) : JSON.parse(text.slice(start, end + 1))
      this.#at = end + 1
      return value
    } catch {
      return this.#fail('a valid string')
    }
  }

  #fail(expected: string): never {
    throw new HttpError(400, `The body is not JSON: expected ${expected} at position ${this.#at}`)
  }
}
