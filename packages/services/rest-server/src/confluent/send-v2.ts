// POST /topics/T and /topics/T/partitions/P. All records are encoded before the first is sent, so a request with an
// invalid one stores nothing. Broker errors are reported for each record, with the status 200.
import type { ServedResponse } from '@odradek/world'
import { type ProxyCall, readFields, readPartition, respondV2 } from './call.ts'
import { ProxyCode, ProxyError, toProxyError } from './errors.ts'
import { Fields, unprocessable } from './fields.ts'
import { encodePlain, hasSchema, mediaType, namedFormats, type Part, V2_FORMATS, type V2Format } from './formats.ts'

interface Encoder {
  readonly id?: number
  readonly nullBytes?: Buffer | null
  encode(data: unknown): Buffer | Promise<Buffer>
}

const REQUEST_FIELDS = ['records', 'key_schema', 'key_schema_id', 'value_schema', 'value_schema_id']
const RECORD_FIELDS = ['key', 'value', 'partition', 'headers']
const RECORDS_MAX = { own: 10_000, matched: 100_000 }
const REFUSALS: readonly number[] = [ProxyCode.NOT_AUTHENTICATED, ProxyCode.NOT_AUTHORIZED]

export async function sendV2(call: ProxyCall): Promise<ServedResponse> {
  const [format] = namedFormats(call.request.headers['content-type'] ?? mediaType('binary'))
  if (format === undefined) {
    const types = V2_FORMATS.map(mediaType).join(', ')
    throw new ProxyError(ProxyCode.UNSUPPORTED_MEDIA_TYPE, `Content-Type must be one of ${types}`)
  }

  const partition = call.params.partition === undefined ? undefined : readPartition(call)
  const request = await readFields(call, REQUEST_FIELDS)
  const given = request.list('records') ?? []
  if (given.length === 0) throw unprocessable('records must not be empty')
  const recordsMax = call.traits.limitsBatches ? RECORDS_MAX.matched : RECORDS_MAX.own
  if (given.length > recordsMax) throw new ProxyError(413, `A request may have at most ${recordsMax} records`)

  const fields = await call.work.map(given, (each) => new Fields(each, 'A record', RECORD_FIELDS))
  const keys = await findEncoder(call, { request, format, part: 'key' })
  const values = await findEncoder(call, { request, format, part: 'value' })
  const encode = (encoder: Encoder, data: unknown) =>
    data === undefined ? (encoder.nullBytes ?? null) : encoder.encode(data)
  const records = await call.work.map(fields, async (record) => ({
    partition: record.integer('partition') ?? partition,
    key: await encode(keys, record.get('key')),
    value: await encode(values, record.get('value')),
    headers: await record.headers(call.work)
  }))

  const sends = await call.work.map(records, (record) => ({
    result: call.principal.producer
      .send(call.params.topic, record)
      .then((sent) => ({ partition: sent.partition, offset: sent.offset, error_code: null, error: null }), failure)
  }))
  const offsets = await Promise.all(sends.map(({ result }) => result))
  const refusal = offsets.map(({ error_code }) => error_code ?? 0).find((code) => REFUSALS.includes(code))
  const body = { offsets, key_schema_id: keys.id ?? null, value_schema_id: values.id ?? null }
  return { ...respondV2(body), status: refusal === undefined ? 200 : Math.floor(refusal / 100) }
}

/** v2 reports one of only four error codes for a record. */
function failure(error: unknown) {
  const { errorCode, message } = toProxyError(error)
  const isRetriable =
    errorCode === ProxyCode.KAFKA_RETRIABLE_ERROR || errorCode === ProxyCode.UNKNOWN_TOPIC_OR_PARTITION
  const other = isRetriable ? ProxyCode.KAFKA_RETRIABLE_ERROR : ProxyCode.KAFKA_ERROR
  return { partition: null, offset: null, error_code: REFUSALS.includes(errorCode) ? errorCode : other, error: message }
}

async function findEncoder(
  call: ProxyCall,
  { request, format, part }: { request: Fields; format: V2Format; part: Part }
): Promise<Encoder> {
  if (!hasSchema(format)) return { encode: (data) => encodePlain(format, data, part, call) }

  const id = request.integer(`${part}_schema_id`)
  const text = request.text(`${part}_schema`)
  if (id !== undefined && text !== undefined)
    throw new ProxyError(ProxyCode.BAD_REQUEST, `Give ${part}_schema or ${part}_schema_id, not both`)
  if (id === undefined && text === undefined) {
    return {
      encode() {
        const code = part === 'key' ? ProxyCode.KEY_SCHEMA_MISSING : ProxyCode.VALUE_SCHEMA_MISSING
        throw new ProxyError(code, `The request has ${part}s, but neither ${part}_schema nor ${part}_schema_id`)
      }
    }
  }

  const given = text === undefined ? undefined : { format, text }
  const writer = await (await call.schemas()).findWriter({ topic: call.params.topic, part, id, given })
  if (writer.format === format) return writer
  throw new ProxyError(ProxyCode.INVALID_SCHEMA, `The schema ${writer.id} is for ${writer.format}, not for ${format}`)
}
