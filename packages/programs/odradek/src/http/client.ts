// Sends, reads and follows. Each call stays with one user (credentials.ts).
// A send is repeated only after its token was rejected, and keeps its id. A follower reconnects at the cursor of the last
// event that it yielded, so it neither skips nor repeats an event.
import { type DurationInput, readDuration, readTime, type TimeInput } from '@odradek/base/time-input'
import { type CallLogin, type CredentialOptions, Credentials } from './credentials.ts'
import { KafkaHttpError, noResponse } from './error.ts'
import { requireNames, typeError } from './names.ts'
import {
  decodeEvent,
  encodeRecord,
  type FollowEvent,
  type GapEvent,
  type NewRecord,
  type RecordEvent,
  type Stored,
  type WireEvent
} from './records.ts'
import { readEvents, readFailure, readJson } from './responses.ts'
import { onPageWake, realTimers, retryDelayMs, sleep, type Timers, untilAborted } from './waiting.ts'

export interface KafkaHttpOptions extends CredentialOptions {
  /** The address of the service, such as `https://kafka.example.com`. In a page it may be a path. */
  readonly url: string
  readonly fetch?: (url: string, init: RequestInit) => Promise<Response>
  /** For tests in virtual time. Default: the real ones. */
  readonly timers?: Timers
}

interface CallOptions {
  readonly signal?: AbortSignal | undefined
}

export interface SendOptions extends CallOptions {
  /** Identifies this send, so that the service recognises a retry. Default: a random id. */
  readonly id?: string | undefined
}

interface Selection extends CallOptions {
  /** Where to resume. It takes precedence over `from`. */
  readonly cursor?: string | null | undefined
  /** Default `latest`. */
  readonly from?: 'earliest' | 'latest' | TimeInput | undefined
  readonly key?: string | undefined
  readonly keyPrefix?: string | undefined
  /** Default `read_committed`. */
  readonly isolation?: 'read_committed' | 'read_uncommitted' | undefined
  /** With `key`, `maxReplay` counts only the partition that the default partitioner assigns to the key. Default `all`. */
  readonly partitions?: 'all' | 'key' | undefined
  /** The most offsets to replay, counting all keys. With this option, reading resumes at the end after any gap. */
  readonly maxReplay?: number | undefined
}

export interface ReadOptions extends Selection {
  /** How long to wait for a first record. Default 0. */
  readonly waitMs?: DurationInput | undefined
  /** Default 500. */
  readonly limit?: number | undefined
}

export interface FollowOptions extends Selection {
  /** Called after each failure that will be retried. If it throws, `follow` throws that error. */
  readonly onRetry?: ((error: KafkaHttpError) => void) | undefined
}

export interface Page {
  readonly events: readonly (RecordEvent | GapEvent)[]
  readonly cursor: string
  /** False while the topic has more. */
  readonly isAtEnd: boolean
  /** The partitions whose leader is not responding. */
  readonly unavailable?: readonly number[]
}

interface ServiceRequest extends CallOptions {
  readonly topic: string
  /** Relative to the topic's URL. */
  readonly path: string
  readonly login: CallLogin
  /** The service itself has ended the previous stream, so the time until this request must not cause a gap. */
  readonly isContinued?: boolean
  readonly send?: { readonly id: string; readonly body: string }
}

const SELECTION = 'cursor, from, key, keyPrefix, isolation, partitions, maxReplay, signal'
/** Three times the service's heartbeat interval. */
const SILENCE_MS = 45_000
/** A topic that was followed may be missing for this many attempts, because it may be recreated. */
const MISSING_ATTEMPTS_MAX = 6

export class KafkaHttp {
  readonly #timers: Timers
  readonly #options: KafkaHttpOptions
  readonly #credentials: Credentials

  constructor(options: KafkaHttpOptions) {
    requireNames('KafkaHttp', options, 'url, token, username, password, fetch, timers, cacheToken')
    const { url } = options
    if (typeof url !== 'string' || !/^(https?:\/\/|\/)/.test(url))
      throw new TypeError(`url must begin with http:// or https://, and is ${url}`)
    this.#credentials = new Credentials(options)
    this.#options = options
    this.#timers = options.timers ?? realTimers
  }

  /** Call this after the login has ended or changed. It forgets a cached token, and open streams check the login. */
  logout(): void {
    this.#credentials.logout()
  }

  /** Resolves when the record is stored. */
  async send(topic: string, record: NewRecord, options: SendOptions = {}): Promise<Stored> {
    if (Array.isArray(record)) throw new TypeError('send() takes one record, and sendBatch() a list')
    return (await this.sendBatch(topic, [record], options))[0]
  }

  /** Resolves when all records are stored. Otherwise `records` of the error says which are. */
  async sendBatch(topic: string, records: Iterable<NewRecord>, options: SendOptions = {}): Promise<Stored[]> {
    const { signal, id = createSendId() } = requireNames('A send', options, 'signal, id')
    if (typeof id !== 'string' || !/^[!-~]{1,255}$/.test(id))
      throw new TypeError('id must be a string of 1 to 255 printable ASCII characters without spaces')
    const list = [...records]
    const send = { id, body: JSON.stringify({ records: list.map(encodeRecord) }) }

    try {
      const response = await this.#request({
        topic,
        path: 'records',
        login: this.#credentials.forCall('send'),
        signal,
        send
      })
      return (await readJson<{ records: Stored[] }>(response, 'records', signal)).records
    } catch (error) {
      if (!(error instanceof KafkaHttpError)) throw error
      const { status, code, message, retryAfterMs } = error
      const stored = code === 'NO_RESPONSE' || status === 500 ? 'unknown' : 'no'
      throw new KafkaHttpError(
        {
          status,
          code,
          message,
          retryAfterMs,
          sendId: id,
          records: error.records ?? list.map(() => ({ stored, code, message }))
        },
        error.cause
      )
    }
  }

  /** One page of records. Nothing is lost when it fails: call it again with the same cursor. */
  async read(topic: string, options: ReadOptions = {}): Promise<Page> {
    const { signal, ...query } = requireNames('read()', options, `${SELECTION}, waitMs, limit`)
    const path = `records?${encodeQuery(query)}`
    const response = await this.#request({ topic, path, login: this.#credentials.forCall('read'), signal })
    const page = await readJson<Omit<Page, 'events'> & { events: WireEvent[] }>(response, 'events', signal)
    return { ...page, events: page.events.map(decodeEvent) as Page['events'] }
  }

  /** Yields each record once, in partition order, until the signal aborts. Throws errors that a retry cannot fix. */
  async *follow(topic: string, options: FollowOptions = {}): AsyncGenerator<FollowEvent, void, undefined> {
    const { signal, onRetry, ...query } = requireNames('follow()', options, `${SELECTION}, onRetry`)
    const login = this.#credentials.forCall('read')
    let hasFollowed = false
    let isContinued = false
    let missing = 0

    for (let failures = 0; !signal?.aborted; failures++) {
      const attempt = this.#beginAttempt(login, signal)
      let count = 0
      try {
        const path = `events?${encodeQuery(query)}`
        for await (const event of this.#connect({ topic, path, login, isContinued, signal: attempt.signal })) {
          if (attempt.signal.aborted) break
          query.cursor = event.cursor
          hasFollowed = true
          isContinued = false
          missing = 0
          // Every connection starts with a position, so only a second event shows that it is healthy.
          if (count++ > 0) failures = 0
          yield event
        }
      } catch (error) {
        if (attempt.signal.aborted) continue
        if (!(error instanceof KafkaHttpError)) throw error
        if (error.status === 401) login.discardToken()
        isContinued ||= count > 0 && error.code !== 'NO_RESPONSE' && query.maxReplay !== undefined
        const isRenewal = count > 0 && error.status === 401 && this.#credentials.canRenew
        const mayBeRecreated = hasFollowed && error.status === 404 && missing++ < MISSING_ATTEMPTS_MAX
        if (!isRenewal && !mayBeRecreated && !error.retriable) throw error
        if (isRenewal) failures = 0
        else onRetry?.(error)

        const delayMs = retryDelayMs({ failures, retryAfterMs: error.retryAfterMs, random: this.#timers.random() })
        // Waking up does not lift a rate limit.
        await sleep(this.#timers, delayMs, error.status === 429 ? signal : attempt.signal)
      } finally {
        if (attempt.signal.aborted) failures = -1
        attempt.end()
      }
    }
  }

  /** A connection and its backoff are interrupted by the caller's signal, a waking page, or a change of login. */
  #beginAttempt(login: CallLogin, signal: AbortSignal | undefined): { signal: AbortSignal; end(): void } {
    const attempt = new AbortController()
    const interrupt = (): void => attempt.abort()
    signal?.addEventListener('abort', interrupt)
    const subscriptions = [onPageWake(interrupt), login.onOutdated(interrupt)]

    const end = (): void => {
      signal?.removeEventListener('abort', interrupt)
      for (const unsubscribe of subscriptions) unsubscribe()
    }
    return { signal: attempt.signal, end }
  }

  /** The events of one connection. It always ends with an error. */
  async *#connect(request: ServiceRequest): AsyncGenerator<FollowEvent> {
    const connection = new AbortController()
    const abort = (): void => connection.abort()
    const withTimeout = async <T>(waiting: Promise<T>): Promise<T> => {
      const cancel = this.#timers.schedule(SILENCE_MS, abort)
      try {
        return await untilAborted(waiting, connection.signal)
      } catch (error) {
        if (error instanceof KafkaHttpError || !connection.signal.aborted) throw error
        throw noResponse('The service is silent')
      } finally {
        cancel()
      }
    }
    request.signal?.addEventListener('abort', abort)

    try {
      yield* readEvents(await withTimeout(this.#request({ ...request, signal: connection.signal })), withTimeout)
    } finally {
      abort()
    }
  }

  async #request({ topic, path, login, signal, send, isContinued }: ServiceRequest): Promise<Response> {
    const { url, fetch: fetchResponse = fetch } = this.#options
    if (typeof topic !== 'string' || !/^(?!\.\.?$)[\w.-]+$/.test(topic))
      throw new TypeError(`${topic} is not a valid topic name`)
    const address = `${url.replace(/\/+$/, '')}/api/topics/${topic}/${path}`

    for (let mayRenew = this.#credentials.canRenew; ; mayRenew = false) {
      const headers: Record<string, string> = send ? { 'content-type': contentTypeWithId(send.id) } : {}
      // Older services ignore this parameter, and the Accept header needs no CORS permission.
      if (isContinued) headers.accept = 'text/event-stream; continued=true, */*'
      const authorization = await login.authorize(signal)
      if (authorization !== undefined) headers.authorization = authorization

      const init = { method: send ? 'POST' : 'GET', headers, body: send?.body, signal }
      const response = await fetchResponse(address, init).catch((cause) => {
        signal?.throwIfAborted()
        throw noResponse(`${url} is unreachable, or does not allow this page's origin`, cause)
      })
      if (response.ok) return response

      const error = await readFailure(response, { isSend: send !== undefined })
      if (error.status === 401) login.discardToken()
      if (!mayRenew || error.status !== 401 || error.records !== undefined) throw error
    }
  }
}

/** `crypto.randomUUID` is missing on pages that are served without TLS. */
const createSendId = (): string =>
  Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, '0')).join('')

/** A gateway's CORS header list may reject another header, and a 0.5 service rejects unknown query and body fields. */
const contentTypeWithId = (id: string): string => `application/json; ${new URLSearchParams({ 'send-id': id })}`

function encodeQuery({ cursor, from, waitMs, ...rest }: Omit<ReadOptions, 'signal'>): string {
  if (![rest.key, rest.keyPrefix].every((key) => key === undefined || typeof key === 'string'))
    throw new TypeError(
      'key and keyPrefix must be strings. To read records with binary or null keys, omit both options.'
    )
  const all = {
    ...rest,
    cursor: cursor ?? undefined,
    from:
      from === undefined || (typeof from === 'string' && !/^\d+$/.test(from))
        ? from
        : `@${readTime('from', from as TimeInput, typeError)}`,
    waitMs: waitMs === undefined ? undefined : readDuration('waitMs', waitMs, typeError)
  }
  const given = Object.entries(all).filter(([, value]) => value !== undefined)
  return String(new URLSearchParams(given.map(([name, value]): [string, string] => [name, String(value)])))
}
