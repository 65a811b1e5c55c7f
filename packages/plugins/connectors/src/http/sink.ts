// Posts record values to an HTTP server, individually or in batches. A record is rejected only if the status blames its
// content, or if it keeps getting 500 while other records do not. Any other permanent error fails the task, without
// skipping the record.

import { isDeepStrictEqual } from 'node:util'
import { tryParseJson } from '@odradek/base'
import type { Settings, Sink, SinkConnector, SinkContext, SinkRecord } from '@odradek/connect'
import { RetriableError, withPrefix } from '@odradek/connect'
import type { HttpResponse, TlsOptions, World } from '@odradek/world'
import { exchange, loadHttpsOptions, StatusError } from '../http-client.ts'
import { Retries } from '../retries.ts'
import { defineSink } from '../sink-class.ts'
import { confluentDialect } from './confluent.ts'
import { confluentClass, readConfluentOptions } from './confluent-settings.ts'
import { type Dialect, type Item, plainDialect, type Target } from './dialect.ts'
import { createTokenSource } from './oauth.ts'
import { aivenClass, httpSettings, JSON_LIST, type Options, ownClass, readOptions } from './settings.ts'

/** Bad Request, Conflict, Content Too Large and Unprocessable Content. */
const RECORD_STATUSES = [400, 409, 413, 422]
const NOT_FOUND = 404
const TOO_LARGE = 413
const SERVER_ERROR = 500
/** The number of retries after a 500, if errors are tolerated and no setting limits the retries. */
const SERVER_ERROR_RETRIES = 5
/** If this many consecutive records get 500, the server is at fault. */
const SERVER_ERRORS_MAX = 10

export function httpSinks(world: World, version: string): SinkConnector[] {
  const plain = [ownClass, aivenClass].map((sinkClass) =>
    defineSink(sinkClass, version, {
      writesText: true,
      appending: () => ({}),
      check: (settings) => [readOptions(settings), new Retries(world.clock, settings)],
      open: async (context) => {
        const { settings } = context
        const options = readOptions(settings)
        const { 'ssl.trust.all.certs': _, ...http } = withPrefix(settings, 'http.')
        const trustsAll = httpSettings.get(settings, 'http.ssl.trust.all.certs')
        const tls = await loadHttpsOptions(world, sslSettings(http), { trustsAll })
        const target = { url: options.url, method: 'POST', headers: options.headers } as const
        const dialect = plainDialect(context, target, { isAiven: sinkClass === aivenClass })
        const sink = new HttpSink(world, context, { ...options, tls, dialect })
        return Object.assign(sink, { takesMicroseconds: sinkClass === ownClass })
      }
    })
  )
  const confluent = defineSink(confluentClass, version, {
    writesText: true,
    // PUT and PATCH change the resource at their URL, so a repeated row adds nothing.
    appending: (settings) => (readConfluentOptions(settings).method === 'POST' ? {} : undefined),
    check: (settings) => [readConfluentOptions(settings), new Retries(world.clock, settings)],
    open: async (context) => {
      const options = readConfluentOptions(context.settings)
      const tls = await loadHttpsOptions(world, sslSettings(withPrefix(context.settings, 'https.')), {
        trustsAll: false
      })
      return new HttpSink(world, context, { ...options, tls, dialect: await confluentDialect(world, context, options) })
    }
  })
  return [...plain, confluent]
}

function sslSettings(settings: Settings): Settings {
  return Object.fromEntries(Object.entries(settings).filter(([name]) => name.startsWith('ssl.')))
}

interface SinkOptions extends Options {
  readonly tls: TlsOptions
  readonly dialect: Dialect
}

class HttpSink implements Sink {
  readonly #world: World
  readonly #context: SinkContext
  readonly #options: SinkOptions
  readonly #dialect: Dialect
  readonly #retries: Retries
  /** Records that were already delivered or rejected, because a retry by the worker redelivers all records. */
  readonly #finished = new WeakSet<SinkRecord>()
  /** The records of a rejected batch, which are resent individually to find the invalid ones. */
  readonly #isolated = new WeakSet<SinkRecord>()
  /**
   * Records that kept getting 500. Their rejection is deferred, because the next records may show that the server is
   * failing for all records.
   */
  readonly #suspects = new Map<SinkRecord, Error>()
  #serverErrors = 0
  readonly #requestToken: (() => Promise<string>) | undefined
  #token: string | undefined

  constructor(world: World, context: SinkContext, options: SinkOptions) {
    this.#world = world
    this.#context = context
    this.#options = options
    this.#dialect = options.dialect
    const { oauth, timeoutMs, tls, proxy } = options
    this.#requestToken = oauth && createTokenSource(world, oauth, { timeoutMs, tls, proxy })
    this.#retries = new Retries(world.clock, context.settings, { isConstant: options.dialect.hasConstantBackoff })
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    const batch: Item[] = []
    for (const record of records) {
      const item = this.#finished.has(record) || this.#suspects.has(record) ? undefined : await this.#encode(record)
      if (item === undefined) continue
      if (batch.length > 0 && !isDeepStrictEqual(item.target, batch[0].target)) await this.#deliver(batch.splice(0))
      batch.push(item)
      if (batch.length >= this.#options.batchSize || this.#isolated.has(record)) await this.#deliver(batch.splice(0))
    }
    if (batch.length > 0) await this.#deliver(batch)
    await this.#rejectSuspects()
  }

  async flush(): Promise<void> {
    await this.#dialect.flush?.()
  }

  async close(): Promise<void> {
    await this.#dialect.close?.()
  }

  /** The suspect records are redelivered to the partition's next owner. */
  release(): void {
    this.#suspects.clear()
  }

  /** Undefined for a record that is not sent. */
  async #encode(record: SinkRecord): Promise<Item | undefined> {
    try {
      return this.#dialect.encode(record)
    } catch (error) {
      await this.#reject(record, error as Error)
      return undefined
    }
  }

  async #deliver(items: readonly Item[]): Promise<void> {
    this.#context.signal.throwIfAborted()
    const response = await this.#attempt(items)
    const { status } = response
    this.#retries.reset()
    const isSplit = items.length > 1 && this.#mayBlameRecord(status)
    if (!isSplit) {
      for (const item of items) await this.#dialect.report?.(item, response)
    }
    if (status < 300) {
      for (const { record } of items) this.#finished.add(record)
      this.#serverErrors = 0
      return await this.#rejectSuspects()
    }
    const { urlSetting, isTolerant } = this.#dialect
    if (status < 400) throw new Error(`the server redirects (HTTP ${status}): set ${urlSetting} to the new address`)
    if (!this.#mayBlameRecord(status))
      throw new Error(`the server refuses the request (HTTP ${status}): check ${urlSetting}, the headers and the login`)
    if (isSplit) {
      for (const { record } of items) this.#isolated.add(record)
      for (const item of items) await this.#deliver([item])
      return
    }
    const error = new Error(`the server refuses the record (HTTP ${status})`)
    if (status !== SERVER_ERROR || !isTolerant) return await this.#reject(items[0].record, error)
    if (++this.#serverErrors >= SERVER_ERRORS_MAX)
      throw new Error(`the server responds with HTTP 500 to ${SERVER_ERRORS_MAX} records in a row`)
    this.#suspects.set(items[0].record, error)
  }

  #mayBlameRecord(status: number): boolean {
    if (status === NOT_FOUND) return this.#dialect.hasRecordUrls === true
    return status === SERVER_ERROR || RECORD_STATUSES.includes(status)
  }

  /** Returns the final response, or throws a RetriableError if the request should be retried. */
  async #attempt(items: readonly Item[]): Promise<HttpResponse> {
    const { target } = items[0]
    try {
      const response = await this.#send(target, target.method === 'DELETE' ? undefined : this.#frame(items))
      if (response.status >= 300) throw new StatusError(target.url, response, this.#world.clock.now())
      return response
    } catch (error) {
      if (!(error instanceof RetriableError)) throw error
      if (!(error instanceof StatusError)) throw this.#retries.afterFailure(error)
      const { response } = error
      const hasExhaustedRetries =
        this.#dialect.isTolerant && !this.#retries.isLimited && this.#retries.failures >= SERVER_ERROR_RETRIES
      // Retry-After makes a 413 temporary. Its retries are limited, so that one large record cannot block the sink.
      const isPostponed =
        response.status === TOO_LARGE &&
        'retry-after' in (response.headers ?? {}) &&
        this.#retries.failures < SERVER_ERROR_RETRIES
      const isRetried = isPostponed || this.#dialect.isRetried(response.status)
      if (!isRetried || (response.status === SERVER_ERROR && hasExhaustedRetries)) return response
      const next = this.#retries.afterFailure(error)
      if (next instanceof RetriableError) throw next
      if (this.#mayBlameRecord(response.status)) return response
      for (const item of items) await this.#dialect.report?.(item, response)
      throw next
    }
  }

  async #send(target: Target, body: string | Buffer | undefined): Promise<HttpResponse> {
    const { timeoutMs, tls, proxy, expiredStatuses } = this.#options
    const request = { ...target, body, timeoutMs, tls, proxy }
    if (this.#requestToken === undefined) return await exchange(this.#world, request)
    const isFresh = this.#token === undefined
    this.#token ??= await this.#requestToken()
    const headers = { ...target.headers, authorization: this.#token }
    const response = await exchange(this.#world, { ...request, headers })
    if (!expiredStatuses.includes(response.status)) return response
    this.#token = undefined
    return isFresh ? response : await this.#send(target, body)
  }

  #frame(items: readonly Item[]): string | Buffer {
    const { framing } = this.#options
    if (framing === undefined) return items[0].body
    const parts = items.flatMap(({ body }, at) => [
      at === 0 ? framing.prefix : framing.separator,
      framing === JSON_LIST ? toListItem(String(body)) : body
    ])
    return Buffer.concat(
      [...parts, framing.suffix].map((part) => (typeof part === 'string' ? Buffer.from(part) : part))
    )
  }

  async #rejectSuspects(): Promise<void> {
    for (const [record, error] of this.#suspects) await this.#reject(record, error)
    this.#suspects.clear()
  }

  async #reject(record: SinkRecord, error: Error): Promise<void> {
    await this.#dialect.reject(record, error)
    this.#finished.add(record)
  }
}

/** Quotes a string that is not valid JSON, because it could break the list or become several items. */
function toListItem(text: string): string {
  return tryParseJson(text) === undefined ? JSON.stringify(text) : text
}
