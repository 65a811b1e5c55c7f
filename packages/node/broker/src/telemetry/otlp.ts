// Reads metrics in the form of OpenTelemetry (opentelemetry.proto.metrics.v1.MetricsData), as clients push them
// (KIP-714): gauges and sums, the only types that Kafka's clients send. Other fields are skipped. The bytes come from
// clients: each length is checked.
import { DecodeError } from '@odradek/base'
import { DecodeLimitError } from '@odradek/protocol'

export interface MetricPoint {
  readonly name: string
  readonly value: number
  /** A sum; `isDelta` when it is the difference to the previous point. */
  readonly isSum: boolean
  readonly isDelta: boolean
  readonly labels: Readonly<Record<string, string>>
}

const VARINT = 0
const FIXED64 = 1
const BYTES = 2
const FIXED32 = 5
const DELTA = 1

interface Field {
  readonly number: number
  /** The value of a varint field. */
  readonly value: number
  /** The content of a field with a length, or the eight bytes of a fixed number. */
  readonly bytes: Buffer
}

const NONE = Buffer.alloc(0)

/**
 * A point has about twenty fields. The limit bounds the time of one push, whose bytes may be compressed a thousandfold.
 */
const FIELDS_MAX = 50_000

/** The fields that may still be read in one pass over the metrics. */
interface Budget {
  fields: number
}

function* readFields(bytes: Buffer, budget: Budget): Generator<Field> {
  let at = 0
  const varint = (): number => {
    let value = 0
    for (let scale = 1; ; scale *= 128) {
      if (at >= bytes.length || scale > 2 ** 63) throw new DecodeError('a metric is cut off')
      const byte = bytes[at++]
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return value
    }
  }
  const take = (length: number): Buffer => {
    if (length > bytes.length - at) throw new DecodeError('a metric is cut off')
    at += length
    return bytes.subarray(at - length, at)
  }
  while (at < bytes.length) {
    if (budget.fields-- === 0) throw new DecodeLimitError(`the metrics have more than ${FIELDS_MAX} fields`)
    const tag = varint()
    const [number, type] = [Math.floor(tag / 8), tag % 8]
    if (type === VARINT) yield { number, value: varint(), bytes: NONE }
    else if (type === FIXED64) yield { number, value: 0, bytes: take(8) }
    else if (type === BYTES) yield { number, value: 0, bytes: take(varint()) }
    else if (type === FIXED32) take(4)
    else throw new DecodeError(`a metric has a field of the unknown type ${type}`)
  }
}

/** The points of all metrics. Throws a DecodeError for bytes that are not valid metrics. */
export function* readMetrics(data: Buffer): Generator<MetricPoint> {
  const budget = { fields: FIELDS_MAX }
  for (const resource of readFields(data, budget)) {
    if (resource.number !== 1) continue
    for (const scope of readFields(resource.bytes, budget)) {
      if (scope.number !== 2) continue
      for (const metric of readFields(scope.bytes, budget)) {
        if (metric.number === 2) yield* readPoints(metric.bytes, budget)
      }
    }
  }
}

const GAUGE = 5
const SUM = 7

function* readPoints(metric: Buffer, budget: Budget): Generator<MetricPoint> {
  let name = ''
  for (const { number, bytes } of readFields(metric, budget)) {
    if (number === 1) name = bytes.toString('utf8')
    if (number !== GAUGE && number !== SUM) continue
    const parts = [...readFields(bytes, budget)]
    const isDelta = parts.some((part) => part.number === 2 && part.value === DELTA)
    for (const part of parts) {
      if (part.number === 1) yield { name, isSum: number === SUM, isDelta, ...readPoint(part.bytes, budget) }
    }
  }
}

function readPoint(point: Buffer, budget: Budget): Pick<MetricPoint, 'value' | 'labels'> {
  let value = Number.NaN
  const labels: Record<string, string> = {}
  for (const { number, bytes } of readFields(point, budget)) {
    if (number === 4 && bytes.length === 8) value = bytes.readDoubleLE()
    else if (number === 6 && bytes.length === 8) value = Number(bytes.readBigInt64LE())
    else if (number === 7) {
      const [key, text] = readLabel(bytes, budget)
      labels[key] = text
    }
  }
  return { value, labels }
}

/** KeyValue { key = 1, value = 2 { string_value = 1, bool_value = 2, int_value = 3 } } */
function readLabel(label: Buffer, budget: Budget): [key: string, text: string] {
  let [key, text] = ['', '']
  for (const { number, bytes } of readFields(label, budget)) {
    if (number === 1) key = bytes.toString('utf8')
    if (number !== 2) continue
    for (const value of readFields(bytes, budget))
      text = value.number === 1 ? value.bytes.toString('utf8') : String(value.value)
  }
  return [key, text]
}

/** Limits the growth of a push, whose many small resources each get the attributes. */
const ATTRIBUTE_BYTES_MAX = 4 * 1024 * 1024

/** Sets attributes of each resource, in place of those that the client has sent under the same names. */
export function withAttributes(data: Buffer, attributes: Readonly<Record<string, string>>): Buffer {
  const added = Buffer.concat(
    Object.entries(attributes).map(([key, text]) =>
      field(1, [field(1, [Buffer.from(key)]), field(2, [field(1, [Buffer.from(text)])])])
    )
  )
  const resources: Buffer[] = []
  const budget = { fields: FIELDS_MAX }
  for (const { number, bytes } of readFields(data, budget)) {
    if (number !== 1) continue
    if (resources.length * added.length > ATTRIBUTE_BYTES_MAX)
      throw new DecodeError('the metrics have too many resources')
    const [own, scopes]: Buffer[][] = [[], []]
    for (const part of readFields(bytes, budget)) {
      if (part.number === 2) scopes.push(field(2, [part.bytes]))
      if (part.number !== 1) continue
      for (const one of readFields(part.bytes, budget)) {
        if (one.number === 1 && !Object.hasOwn(attributes, readLabel(one.bytes, budget)[0])) {
          own.push(field(1, [one.bytes]))
        }
      }
    }
    resources.push(field(1, [field(1, [...own, added]), ...scopes]))
  }
  return Buffer.concat(resources)
}

function field(number: number, parts: readonly Buffer[]): Buffer {
  const head = [number * 8 + BYTES]
  let length = parts.reduce((sum, part) => sum + part.length, 0)
  for (; length >= 0x80; length >>>= 7) head.push((length & 0x7f) | 0x80)
  return Buffer.concat([Buffer.from([...head, length]), ...parts])
}
