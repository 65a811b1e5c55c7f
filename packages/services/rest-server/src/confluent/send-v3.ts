// POST /v3/clusters/ID/topics/T/records. The body is one record or a stream of records. The response has status 200 and
// streams one report per record, in order, while the request is still arriving.
import { isUtf8 } from 'node:buffer'
import type { FairShare } from '@odradek/base'
import type { ServedResponse } from '@odradek/world'
import { SMALL_BODY_BYTES } from '../limits/body.ts'
import { type ProxyCall, requireJson } from './call.ts'
import { ProxyCode, ProxyError, toProxyError } from './errors.ts'
import { Fields } from './fields.ts'
import { encodePlain, hasSchema, type Part } from './formats.ts'
import { splitObjects } from './json-objects.ts'

interface Encoded {
  readonly bytes: Buffer | null
  readonly report?: object
}

/** A record in flight. The report never rejects. */
interface Sending {
  readonly report: Promise<object>
  readonly bytes: number
}

const RECORD_FIELDS = ['partition_id', 'headers', 'key', 'value', 'timestamp']
const SCHEMA_FIELDS = ['subject', 'subject_name_strategy', 'schema_id', 'schema_version', 'schema']
const STRATEGIES = ['TOPIC_NAME', 'RECORD_NAME', 'TOPIC_RECORD_NAME']
const LATEST_VERSION = -1
/** Reading the stream pauses while this much of it awaits acknowledgement from the brokers. */
const SENDING_MAX = { records: 1000, bytes: 256 * 1024 }

const badRequest = (message: string): ProxyError => new ProxyError(ProxyCode.BAD_REQUEST, message)

export async function sendV3(call: ProxyCall, memory: FairShare): Promise<ServedResponse> {
  requireJson(call)
  const records = sendEach(call, memory)
  const first = await records.next()
  if (first.done && !call.traits.acceptsEmptyStream)
    throw new ProxyError(ProxyCode.INVALID_PAYLOAD, 'The request has no record')
  const body = first.done ? '' : report(first.value, records)
  return { status: 200, headers: { 'content-type': 'application/json' }, body }
}

/** Yields each report as soon as it is known, whether or not another record has arrived. */
async function* report(first: Sending, rest: AsyncGenerator<Sending>): AsyncGenerator<string> {
  const sending = [first]
  let bytes = first.bytes
  let next: Promise<IteratorResult<Sending>> | undefined
  let hasEnded = false
  try {
    while (!hasEnded || sending.length > 0) {
      const hasRoom = sending.length < SENDING_MAX.records && bytes < SENDING_MAX.bytes
      if (!hasEnded && hasRoom) next ??= rest.next()

      const oldest = sending.at(0)?.report.then((known) => `${JSON.stringify(known)}\r\n`)
      const event = await Promise.race([oldest, next].filter((each) => each !== undefined))
      if (typeof event === 'string') {
        bytes -= sending.shift()?.bytes ?? 0
        yield event
        continue
      }

      next = undefined
      hasEnded = event.done === true
      if (!event.done) {
        sending.push(event.value)
        bytes += event.value.bytes
      }
    }
  } finally {
    // Not awaited, because the generator finishes only when the connection closes.
    void rest.return(undefined)
  }
}

/** An invalid record gets a report, and reading continues. A syntax error between records or a limit ends the stream. */
async function* sendEach(call: ProxyCall, memory: FairShare): AsyncGenerator<Sending> {
  const failed = (error: unknown): Sending => ({ report: Promise.resolve(reportError(call, error)), bytes: 0 })
  const owner = call.caller.name
  let reserved = 0
  let isFirst = true
  const reserve = (bytes: number): void => {
    if (reserved === 0 && !isFirst) call.chargeRequest()
    isFirst = false
    call.chargeBytes(bytes)
    if (reserved + bytes > SMALL_BODY_BYTES && !memory.hasRoom(owner, bytes))
      throw new ProxyError(503, 'The memory for requests is full: try again')
    memory.add(owner, bytes)
    reserved += bytes
  }
  // Once sent, a record counts against the producer's memory instead.
  const release = (): void => {
    if (reserved > 0) memory.add(owner, -reserved)
    reserved = 0
  }

  try {
    for await (const json of splitObjects(call.request.body, call.settings.proxyRequestBytesMax, reserve)) {
      await call.work.pause()
      await call.checkAgain()
      const sending = await send(call, json).catch(failed)
      release()
      yield sending
    }
  } catch (error) {
    release()
    yield failed(error)
  }
}

/** Confluent reports an invalid record as 400, and a failed request to the registry by its status alone. */
function reportError({ traits }: ProxyCall, error: unknown): ProxyError {
  if (!traits.hasConfluentErrors) return toProxyError(error)
  const known = toProxyError(error).asConfluent()
  if (known.errorCode === ProxyCode.UNPROCESSABLE) return badRequest(known.message)
  return known.status === ProxyCode.UNPROCESSABLE ? new ProxyError(known.status, known.message) : known
}

async function send(call: ProxyCall, json: Buffer): Promise<Sending> {
  if (!isUtf8(json)) throw badRequest('The record is not UTF-8')
  const record = new Fields(await call.work.parse(json.toString(), ['data'], call.style), 'A record', RECORD_FIELDS)
  const partition = record.integer('partition_id')
  const headers = await record.headers(call.work)
  const timestamp = record.instant('timestamp')
  const key = await encode(call, record.get('key'), 'key')
  const value = await encode(call, record.get('value'), 'value')

  const { cluster, topic } = call.params
  const sent = call.principal.producer.send(topic, {
    partition,
    headers,
    timestamp,
    key: key.bytes,
    value: value.bytes
  })
  const report = sent.then(
    (stored) => ({
      error_code: 200,
      cluster_id: cluster,
      topic_name: topic,
      partition_id: stored.partition,
      offset: stored.offset,
      timestamp: new Date(stored.timestamp).toJSON()?.replace('.000Z', 'Z'),
      key: key.report,
      value: value.report
    }),
    toProxyError
  )
  return { report, bytes: json.length }
}

async function encode(call: ProxyCall, given: unknown, part: Part): Promise<Encoded> {
  if (given === undefined) return { bytes: null }
  const fields = new Fields(given, `The ${part}`, ['type', 'data', ...SCHEMA_FIELDS])
  const type = fields.text('type')?.toLowerCase()
  const data = fields.get('data')
  const nullSize = call.traits.hasConfluentFields ? -1 : 0

  if (type === 'binary' || type === 'json' || type === 'string') {
    const needless = SCHEMA_FIELDS.find((name) => fields.get(name) !== undefined)
    if (needless !== undefined) throw badRequest(`The type ${type.toUpperCase()} takes no ${needless}`)
    const bytes = data === undefined ? null : encodePlain(type, data, part, call)
    return { bytes, report: { type: type.toUpperCase(), size: bytes?.length ?? nullSize } }
  }

  const choice = { topic: call.params.topic, part, ...readChoice(fields, type) }
  const { format, subject, id, version, nullBytes, encode: write } = await (await call.schemas()).findWriter(choice)
  const bytes = data === undefined ? nullBytes : await write(data)
  const size = bytes?.length ?? nullSize
  return { bytes, report: { type: format.toUpperCase(), subject, schema_id: id, schema_version: version, size } }
}

function readChoice(fields: Fields, format: string | undefined) {
  const [subject, strategy, text] = ['subject', 'subject_name_strategy', 'schema'].map((name) => fields.text(name))
  const [id, version] = [fields.integer('schema_id'), fields.integer('schema_version', { min: LATEST_VERSION })]
  if (format !== undefined && !hasSchema(format))
    throw badRequest('type must be BINARY, JSON, STRING, AVRO, JSONSCHEMA or PROTOBUF')
  if (strategy !== undefined && !STRATEGIES.includes(strategy))
    throw badRequest(`subject_name_strategy must be one of ${STRATEGIES.join(', ')}`)
  if (subject !== undefined && strategy !== undefined) throw badRequest('Give subject or subject_name_strategy')
  if ([id, version, text].filter((each) => each !== undefined).length > 1)
    throw badRequest('Give only one of schema_id, schema_version and schema')
  if ((format === undefined) !== (text === undefined))
    throw badRequest('schema needs a type; a registered schema is chosen without one')

  const given = format === undefined || text === undefined ? undefined : { format, text }
  return { subject, strategy, id, version: version === LATEST_VERSION ? undefined : version, given }
}
