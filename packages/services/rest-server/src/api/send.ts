// Stores records. Status 200 means that the brokers have acknowledged all of them. The whole request is validated
// before the first record is produced. After that, an error response reports for each record whether it was stored.
import { createHash } from 'node:crypto'
import { KafkaError, type RecordMetadata } from '@odradek/client'
import { HttpError, readHeader } from '@odradek/http'
import type { Clock, ServedRequest, ServedResponse } from '@odradek/world'
import { type Call, jsonResponse } from '../call.ts'
import { describeFailure, ServiceError } from '../failure.ts'
import { SendWindows } from '../limits/send-windows.ts'
import { isCommandHeader, SEND_ID_HEADER } from '../record-headers.ts'
import type { RestSettings } from '../settings.ts'
import type { Grant } from '../tokens.ts'
import { allowsKey, findKeyLimits, readTopic } from './grants.ts'
import { type NewRecord, parseRecords } from './record-json.ts'
import { type Outcome, type SendIdentity, SendIds } from './send-ids.ts'

const ID_CHARS_MAX = 255
const DIGEST_CHARS = 16
const RECORD_OVERHEAD_BYTES = 16
/** The errors that prove that an attempt has stored nothing. After any other failure it may have. */
const NOT_STORED = /AUTHORIZATION_FAILED$|TOO_LARGE$|^INVALID_(RECORD|TIMESTAMP|TOPIC_EXCEPTION|CONFIG)$/

export class Sender {
  readonly #ids: SendIds
  readonly #windows = new SendWindows()

  constructor(settings: RestSettings, clock: Clock) {
    this.#ids = new SendIds(clock, settings['send.ids.max.bytes'])
  }

  async send(call: Call): Promise<ServedResponse> {
    const topic = readTopic(call)
    const limits = findKeyLimits(call, topic, 'send')
    if (!/^application\/json\s*(;|$)/i.test(readHeader(call.request, 'content-type') ?? ''))
      throw new HttpError(415, 'Send the header Content-Type: application/json')

    const body = await call.readText()
    const identity = identifySend(call, { topic, body })
    const { records: given, isList } = await parseRecords(body, call.work)
    const records = await call.work.map(given, (record, index) => {
      if (limits !== undefined) requireGranted(record, limits)
      return addServiceHeaders(call, record, identity && `${identity.id}:${identity.digest}:${index}`)
    })

    const attempt = (previous: readonly Outcome[]) => this.#produce(call, topic, records, previous)
    const outcomes = await (identity === undefined ? attempt([]) : this.#ids.run(identity, attempt))
    const failed = outcomes.find((outcome) => outcome.stored !== 'yes')
    if (failed === undefined) return jsonResponse(200, isList ? { records: outcomes } : outcomes[0])

    const { status, code, message } = failed
    const { keyName } = call.caller
    const hint =
      status === 403 && keyName !== undefined
        ? ` The user of token.key.${keyName} needs the ACL Write for ${topic}.`
        : ''
    const results = outcomes.map((outcome) => ({ ...outcome, status: undefined }))
    return jsonResponse(status, { code, message: message + hint, records: results })
  }

  /** Produces, in order, the records that the previous attempt is not known to have stored. */
  async #produce(call: Call, topic: string, records: NewRecord[], previous: readonly Outcome[]): Promise<Outcome[]> {
    const { caller, principal, settings, world } = call
    const deadlineMs = world.clock.monotonicMs() + settings['send.timeout.ms']
    try {
      await requirePartitions(call, topic, records)
    } catch (error) {
      if (previous.length === 0) throw error
      return previous.map((each) => (each.stored === 'yes' ? each : { ...each, ...describeFailure(error, caller) }))
    }

    const producer = principal.producerOfExisting
    const sends = await call.work.map(
      records,
      async (record, index): Promise<{ outcome: Outcome | Promise<Outcome> }> => {
        const known = previous.at(index)
        if (known?.stored === 'yes') return { outcome: known }

        const storedBefore = known?.stored ?? 'no'
        const isShared = caller.subject !== undefined
        const release = isShared ? await this.#windows.acquire(caller.name, estimateBytes(record)) : undefined
        if (isShared && world.clock.monotonicMs() >= deadlineMs) {
          release?.()
          const message = "The subject's earlier records were not acknowledged within send.timeout.ms"
          return { outcome: { stored: storedBefore, status: 504, code: 'REQUEST_TIMED_OUT', message } }
        }
        const outcome = producer
          .send(topic, record)
          .then(describeStored, (error) => describeFailed(call, error, storedBefore))
        return { outcome: outcome.finally(release) }
      }
    )
    return Promise.all(sends.map(({ outcome }) => outcome))
  }
}

/** The client's parameter takes precedence, because a gateway may add its own Idempotency-Key to each request. */
function readSendId(request: ServedRequest): string | undefined {
  const encoded = /;\s*send-id="?([^\s";]*)/i.exec(readHeader(request, 'content-type') ?? '')?.[1]
  if (encoded === undefined) return readHeader(request, 'idempotency-key')
  try {
    return decodeURIComponent(encoded)
  } catch {
    throw new HttpError(400, 'The send-id parameter of Content-Type has invalid percent-encoding')
  }
}

/** The digest covers the caller and the body, so only true repeats have the same record header. */
function identifySend(
  { request, caller }: Call,
  { topic, body }: { topic: string; body: string }
): SendIdentity | undefined {
  const id = readSendId(request)
  if (id === undefined) return undefined
  if (id === '' || id.length > ID_CHARS_MAX)
    throw new HttpError(400, `A send id must have 1 to ${ID_CHARS_MAX} characters`)
  const hash = createHash('sha256')
    .update(JSON.stringify([caller.name, topic, id]))
    .update(body)
  return { caller: caller.name, topic, id, digest: hash.digest('base64url').slice(0, DIGEST_CHARS) }
}

/** The holder of a signed token cannot forge these headers: its own headers with their names are dropped. */
function addServiceHeaders({ caller, settings }: Call, record: NewRecord, sendId: string | undefined): NewRecord {
  const subjectHeader = settings['token.subject.header'] || undefined
  const { subject } = caller
  if (sendId === undefined && subject === undefined) return record

  const isReserved = (key: string) => key === SEND_ID_HEADER || (subject !== undefined && key === subjectHeader)
  const headers = record.headers?.filter(({ key }) => !isReserved(key)) ?? []
  if (subject !== undefined && subjectHeader !== undefined) headers.push({ key: subjectHeader, value: subject })
  if (sendId !== undefined && settings['send.id.header.enable']) headers.push({ key: SEND_ID_HEADER, value: sendId })
  return { ...record, headers }
}

function estimateBytes({ key, value, headers = [] }: NewRecord): number {
  const headerBytes = headers.reduce((sum, header) => sum + 2 + header.key.length + (header.value?.length ?? 0), 0)
  return RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0) + headerBytes
}

async function requirePartitions({ principal }: Call, topic: string, records: readonly NewRecord[]): Promise<void> {
  const highest = records.reduce((max, { partition = 0 }) => Math.max(max, partition), 0)
  const count = await principal.countPartitions(topic, highest + 1)
  if (highest < count) return
  const message = `${topic} has no partition ${highest}: its last one is ${count - 1}`
  throw new ServiceError({ status: 404, code: 'UNKNOWN_TOPIC_OR_PARTITION', message })
}

function requireGranted({ key, partition, timestamp, headers }: NewRecord, limits: readonly Grant[]): void {
  if (key === null || !allowsKey(limits, Buffer.from(key)))
    throw new HttpError(403, `The token does not allow ${key === null ? 'a record without a key' : 'this key'}`)
  // Another partition would break the order of the key, and a timestamp decides when a segment is deleted.
  if (partition !== undefined || timestamp !== undefined)
    throw new HttpError(403, 'A token that is limited to keys does not allow a partition or a timestamp')

  const command = headers?.find((header) => isCommandHeader(header.key))
  if (command === undefined) return
  throw new HttpError(
    403,
    `A token that is limited to keys does not allow the header ${command.key.slice(0, 100)}, which can affect other keys`
  )
}

function describeStored({ partition, offset, timestamp }: RecordMetadata): Outcome {
  return { stored: 'yes', partition, offset, timestamp }
}

function describeFailed({ caller }: Call, error: unknown, storedBefore: 'no' | 'unknown'): Outcome {
  const failure = describeFailure(error, caller)
  const mayBeStored = error instanceof KafkaError && error.outcome === 'unknown'
  return { stored: NOT_STORED.test(failure.code) && !mayBeStored ? storedBefore : 'unknown', ...failure }
}
