// The largest requests of an API, generated from its schema: each array, string and bytes field of a valid request is
// blown up in turn.
import { encodeRequestFrame, type FieldPlan, type MessageCodec, planMessage, type StructPlan } from '@odradek/protocol'
import { administratorFactor } from '../../src/request/request-limits.ts'
import type { RequestBody } from '../support/requests.ts'

export interface HostileInput {
  readonly name: string
  /** The number of connections that send it at once, and how often each does. */
  readonly connections: number
  readonly repeats: number
  /** It is within the limits of a user who may describe the cluster, or of anybody without an authorizer. */
  readonly isForOperator?: boolean
  /** A frame with its size. Names differ with `serial`. */
  frame(serial: number): Buffer
}

export interface Template {
  readonly codec: MessageCodec<unknown>
  readonly version: number
  readonly body: RequestBody
  readonly topicId: string
}

type Path = readonly FieldPlan[]

/** Sizes near the limits of docs/operate/monitor/limits.md, and far beyond them. */
const MANY = 24_000
const SOME = 1_900
const TOO_MANY = 300_000
const LONG = 32_760
/** Becomes a byte that is not UTF-8 after the encoding. */
const NOT_UTF8 = '~'

export function hostileInputs(template: Template): HostileInput[] {
  const plan = planMessage(template.codec.name, template.version, false)
  const most = MANY * administratorFactor(template.codec.apiKey as number)
  const input = (name: string, body: (serial: number) => RequestBody, connections = 1, repeats = 1): HostileInput => ({
    name,
    connections,
    repeats,
    frame: (serial) => encode(template, body(serial), 'hostile')
  })
  const inputs: HostileInput[] = [
    {
      name: 'long client ids',
      connections: 8,
      repeats: 40,
      frame: (serial) => encode(template, template.body, `${serial}`.padEnd(LONG - (serial % 500), '\n'))
    }
  ]
  for (const path of pathsIn(plan)) {
    const field = path[path.length - 1]
    const name = path.map((each) => each.name).join('.')
    const changed = (change: (value: unknown) => unknown) => replace(template, template.body, path, change)
    if (field.isArray) {
      const filled = (count: number, element: (first: unknown, index: number) => unknown) =>
        changed((list) => {
          const first = firstElement(template, field, list)
          return Array.from({ length: count }, (_, index) => element(first, index))
        })
      const count = (elements: number) => Math.floor(elements / elementsIn(template, field, path))
      const same = (first: unknown) => first
      const distinct = (length: number, serial: number) => (first: unknown, index: number) =>
        vary(field, first, serial * 1_000 + index, length)
      inputs.push(
        input(`${name} repeated`, () => filled(count(MANY), same)),
        input(`${name} distinct`, () => filled(count(MANY), distinct(0, 0))),
        { ...input(`${name} most repeated`, () => filled(count(most), same)), isForOperator: true },
        { ...input(`${name} most distinct`, () => filled(count(most), distinct(0, 0))), isForOperator: true },
        input(`${name} too many`, () => filled(count(TOO_MANY), same)),
        input(`${name} on many connections`, (serial) => filled(count(SOME), distinct(0, serial)), 40),
        input(`${name} large on many connections`, () => filled(count(MANY), distinct(0, 0)), 6)
      )
      if (hasText(field))
        inputs.push(input(`${name} with long names`, (serial) => filled(30, distinct(LONG, serial)), 4, 4))
    } else if (field.type === 'string') {
      inputs.push(
        input(`${name} long`, (serial) => changed((text) => vary(field, text ?? 'x', serial, LONG)), 8, 40),
        input(`${name} not UTF-8`, () => changed((text) => `${text ?? ''}`.padEnd(LONG, NOT_UTF8)))
      )
    } else if (field.type === 'bytes' || field.type === 'records')
      inputs.push(input(`${name} large`, () => changed(() => Buffer.alloc(1_000_000, 8)), 4))
  }
  return inputs
}

export function encode(
  { codec, version }: Pick<Template, 'codec' | 'version'>,
  body: object,
  clientId: string
): Buffer {
  const frame = Buffer.concat(encodeRequestFrame(codec, { apiVersion: version, correlationId: 1, clientId }, body))
  const start = frame.indexOf(NOT_UTF8.repeat(LONG / 2))
  return start < 0 ? frame : frame.fill(0xff, start, start + LONG / 2)
}

function* pathsIn(plan: StructPlan, before: Path = []): Generator<Path> {
  for (const field of plan.fields) {
    if (!field.isPresent) continue
    yield [...before, field]
    if (field.struct !== undefined) yield* pathsIn(field.struct, [...before, field])
  }
}

/** Changes the value at the path, in the first element of each array on the way. */
function replace(template: Template, body: RequestBody, path: Path, change: (value: unknown) => unknown): RequestBody {
  const [field, ...rest] = path
  const value = body[field.name]
  if (rest.length === 0) return { ...body, [field.name]: change(value) }
  const inner = field.isArray ? firstElement(template, field, value) : (value ?? {})
  const changed = replace(template, inner as RequestBody, rest, change)
  return { ...body, [field.name]: field.isArray ? [changed] : changed }
}

function firstElement(template: Template, field: FieldPlan, list: unknown): unknown {
  if (Array.isArray(list) && list.length > 0) return list[0]
  if (field.type === 'struct') return {}
  if (field.type === 'uuid') return template.topicId
  return field.type === 'string' ? 'topic' : 0
}

/** The number of array elements that one element of the array brings along, itself included. */
function elementsIn(template: Template, field: FieldPlan, path: Path): number {
  const count = (value: unknown): number => {
    if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return 0
    const nested = Object.values(value).reduce((sum: number, each) => sum + count(each), 0)
    return nested + (Array.isArray(value) ? value.length : 0)
  }
  let elements = 1
  replace(template, template.body, path, (list) => {
    elements += count(firstElement(template, field, list))
  })
  return elements
}

function hasText({ type, struct }: FieldPlan): boolean {
  return type === 'string' || struct?.fields.some((field) => field.isPresent && field.type === 'string') === true
}

/** Another value of the same kind. Names keep their beginning, so that prefixed ACLs still apply. */
function vary(field: FieldPlan, value: unknown, serial: number, length: number): unknown {
  if (field.type === 'string') return `${value}-${serial}`.padEnd(length - (serial % 100), 'x')
  if (field.type === 'uuid') return Buffer.from(`${serial}`.padStart(16)).toString('base64url')
  if (field.struct === undefined) return field.type === 'int8' ? serial % 100 : serial % 30_000
  const struct = value as RequestBody
  const keys = field.struct.fields.filter(({ isPresent, isArray }) => isPresent && !isArray)
  const key = keys.find(({ type }) => (length > 0 ? type === 'string' : ['string', 'uuid', 'int32'].includes(type)))
  return key === undefined ? struct : { ...struct, [key.name]: vary(key, struct[key.name] ?? 'topic', serial, length) }
}
