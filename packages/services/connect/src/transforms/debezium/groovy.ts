// Compiles the subset of Groovy that conditions and routes need: fields, literals, comparisons, logical operators and
// some string methods. There is no script engine, so permission to create a connector does not allow running code in
// the worker.

import { Decimal } from '../../data/decimal.ts'
import { integer, objectFromEntries } from '../../data/value.ts'
import type { ConnectRecord } from '../../record.ts'
import { ConfigError } from '../../settings.ts'
import { type Content, type Defaulted, recordContent } from '../transform.ts'
import {
  compare,
  concatenate,
  contains,
  isEqual,
  isTrue,
  METHODS,
  plain,
  readField,
  schemaObject
} from './groovy-values.ts'

export type Expression = (record: ConnectRecord) => Content
type Operator = (left: Expression, right: Expression) => Expression

/** Also limits the depth of the parser. */
const LENGTH_MAX = 2000
const TOKEN = /'(?:[^'\\]|\\['"\\])*'|"(?:[^"\\$]|\\['"\\$])*"|-?\d+(?:\.\d+)?(?!\w)|\w+|\?[.:]|[=!<>]=|&&|\|\||\S/g
/** For these property names, Groovy reads the private fields of Java's Struct instead of the record's fields. */
const SHADOWED = ['schema', 'values', 'class']

const test =
  (holds: (left: Content, right: Content) => boolean): Operator =>
  (left, right) =>
  (record) =>
    plain(holds(left(record), right(record)))

/** Binary operators, from lowest to highest precedence. */
const LEVELS: readonly Readonly<Record<string, Operator>>[] = [
  { '||': (left, right) => (record) => plain(isTrue(left(record)) || isTrue(right(record))) },
  { '&&': (left, right) => (record) => plain(isTrue(left(record)) && isTrue(right(record))) },
  { '==': test(isEqual), '!=': test((a, b) => !isEqual(a, b)) },
  {
    '<': test((a, b) => compare(a, b) < 0),
    '<=': test((a, b) => compare(a, b) <= 0),
    '>': test((a, b) => compare(a, b) > 0),
    '>=': test((a, b) => compare(a, b) >= 0),
    in: test((item, list) => contains(list, item))
  },
  { '+': (left, right) => (record) => concatenate(left(record), right(record)) }
]

const NAMES: Readonly<Record<string, Expression>> = {
  true: () => plain(true),
  false: () => plain(false),
  null: () => plain(null),
  key: (record) => recordContent(record, 'key'),
  value: (record) => recordContent(record, 'value'),
  keySchema: ({ keySchema }) => schemaObject(keySchema),
  valueSchema: ({ valueSchema }) => schemaObject(valueSchema),
  topic: ({ topic }) => plain(topic),
  header: ({ headers }) => plain(objectFromEntries(headers.map(({ name, value }) => [name, { value }])))
}

/** Throws a ConfigError for `setting` if the expression is not supported. */
export function compileGroovy(text: string, setting: string, defaulted: Defaulted = 'all'): Expression {
  const refuse = (why: string): never => {
    throw ConfigError.forSetting({ setting, value: text.slice(0, 200), problem: why })
  }
  if (text.length > LENGTH_MAX) refuse(`An expression has at most ${LENGTH_MAX} characters`)
  return new Parser(text.match(TOKEN) ?? [], refuse, defaulted).whole()
}

class Parser {
  readonly #tokens: string[]
  readonly #refuse: (why: string) => never
  /** For the record's value. */
  readonly #defaulted: Defaulted

  constructor(tokens: string[], refuse: (why: string) => never, defaulted: Defaulted) {
    this.#defaulted = defaulted
    this.#tokens = tokens
    this.#refuse = refuse
  }

  whole(): Expression {
    const expression = this.#conditional()
    this.#accept(';')
    return this.#tokens.length === 0 ? expression : this.#unsupported(this.#tokens[0])
  }

  #unsupported(token = 'the end'): never {
    return this.#refuse(`Only simple expressions of Groovy are supported, and not ${token} at this position`)
  }

  #accept(token: string): boolean {
    return this.#tokens[0] === token && this.#tokens.shift() !== undefined
  }

  #until(end: string): Expression {
    const expression = this.#conditional()
    return this.#accept(end) ? expression : this.#unsupported(this.#tokens[0])
  }

  #items(end: string): Expression[] {
    if (this.#accept(end)) return []
    const items = [this.#conditional()]
    while (this.#accept(',')) items.push(this.#conditional())
    return this.#accept(end) ? items : this.#unsupported(this.#tokens[0])
  }

  #conditional(): Expression {
    const condition = this.#binary(0)
    const whenTrue = this.#accept('?:') ? condition : this.#accept('?') ? this.#until(':') : undefined
    if (whenTrue === undefined) return condition
    const whenFalse = this.#conditional()
    return (record) => {
      const result = condition(record)
      if (!isTrue(result)) return whenFalse(record)
      return whenTrue === condition ? result : whenTrue(record)
    }
  }

  #binary(level: number): Expression {
    if (level === LEVELS.length) return this.#unary()
    let left = this.#binary(level + 1)
    while (Object.hasOwn(LEVELS[level], this.#tokens[0])) {
      const [operator] = this.#tokens.splice(0, 1)
      left = LEVELS[level][operator](left, this.#binary(level + 1))
    }
    return left
  }

  #unary(): Expression {
    if (this.#accept('!')) {
      const operand = this.#unary()
      return (record) => plain(!isTrue(operand(record)))
    }
    let expression = this.#primary()
    // After `?.`, a null short-circuits the rest of the chain.
    for (let isSafe = false; this.#tokens[0] === '.' || this.#tokens[0] === '?.';) {
      isSafe = this.#tokens.shift() === '?.' || isSafe
      expression = this.#member(expression, isSafe)
    }
    return expression
  }

  #member(target: Expression, isSafe: boolean): Expression {
    const name = this.#tokens.shift() ?? ''
    if (!/^[A-Za-z_]/.test(name)) this.#unsupported(name)
    const args = this.#accept('(') ? this.#items(')') : undefined
    if (args === undefined && SHADOWED.includes(name))
      this.#refuse(`Groovy does not read the field ${name} of a struct by its name; write get('${name}')`)
    const method = args === undefined ? (content: Content) => readField(content, name) : METHODS.get(name)
    if (method === undefined || method.length !== (args?.length ?? 0) + 1) return this.#unsupported(`${name}()`)
    return (record) => {
      const content = target(record)
      return isSafe && content.value === null ? content : method(content, ...(args ?? []).map((arg) => arg(record)))
    }
  }

  #primary(): Expression {
    if (this.#accept('(')) return this.#until(')')
    if (this.#accept('[')) {
      const items = this.#items(']')
      return (record) => plain(items.map((item) => item(record).value))
    }
    const token = this.#tokens.shift() ?? this.#unsupported()
    if (token === 'value') return (record) => ({ ...NAMES.value(record), defaulted: this.#defaulted })
    if (Object.hasOwn(NAMES, token)) return NAMES[token]
    // A number with a leading zero is octal.
    const number = /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/.test(token) ? Decimal.parse(token) : undefined
    if (number === undefined && !/^['"]./s.test(token)) this.#unsupported(token)
    const literal = plain(
      number === undefined
        ? token.slice(1, -1).replace(/\\(.)/g, '$1')
        : number.scale === 0
          ? integer(number.unscaled)
          : number
    )
    return () => literal
  }
}
