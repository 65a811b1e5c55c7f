// The sink's HTTP client for the servers of one Elasticsearch or OpenSearch cluster.

import { tryParseJson } from '@odradek/base'
import { RetriableError, type Schema } from '@odradek/connect'
import type { HttpResponse, TlsOptions, World } from '@odradek/world'
import { exchange, type Request } from '../http-client.ts'
import { toMapping } from './mapping.ts'
import { formatOperation, type Operation, TIMESTAMP_FIELD } from './operations.ts'
import { type BulkItem, classify, describeError, type ServerError, UNPARSABLE } from './outcomes.ts'
import type { Options } from './settings.ts'

const BAD_REQUEST = 400
const FORBIDDEN = 403
const NOT_FOUND = 404
const TOO_LARGE = 413
/** Bounds the cache, which would otherwise grow forever with daily indices. */
const INDICES_MAX = 1000
/** Higher than the server's built-in templates, whose priority is 100. */
const TEMPLATE_PRIORITY = 200

interface Body {
  readonly error?: ServerError
  readonly count?: number
  readonly failures?: readonly unknown[]
  readonly timed_out?: boolean
  readonly items?: readonly Readonly<Record<string, BulkItem>>[]
  readonly docs?: readonly { readonly _source?: Readonly<Record<string, unknown>> }[]
}

class ForbiddenError extends Error {}

export class Servers {
  readonly #world: World
  readonly #options: Options
  readonly #tls: TlsOptions
  readonly #streams = new Set<string>()
  readonly #mapped = new Set<string>()
  #server = 0

  constructor(world: World, options: Options, tls: TlsOptions) {
    this.#world = world
    this.#options = options
    this.#tls = tls
  }

  /** Resolves to the result of each operation, or to the reason why one document may have spoiled the whole request. */
  async bulk(operations: readonly Operation[]): Promise<BulkItem[] | string> {
    const body = operations.map(formatOperation).join('')
    const response = await this.#request('POST', '_bulk', body, 'application/x-ndjson')
    if (response.status === TOO_LARGE) return "the document exceeds the server's http.max_content_length"
    const error = response.status === BAD_REQUEST ? parseBody(response).error : undefined
    if (error?.type === UNPARSABLE) return describeError(error)

    const { items } = expectSuccess(response, 'the documents')
    if (items?.length !== operations.length)
      throw new Error('the response is not one of Elasticsearch or OpenSearch: check connection.url')
    return items.map((item) => Object.values(item)[0])
  }

  /**
   * A deletion through an alias reaches only its write index, but after a rollover the document is in an older one.
   * Resolves to false if the user may not search the alias.
   */
  async deleteFromOlder({ alias, writeIndex }: { alias: string; writeIndex: string }, ids: string[]): Promise<boolean> {
    const query = { bool: { filter: { ids: { values: ids } }, must_not: { term: { _index: writeIndex } } } }
    const path = `${encodeURIComponent(alias)}/_delete_by_query?conflicts=proceed`
    const response = await this.#request('POST', path, JSON.stringify({ query }))
    const what = `deletions in the older indices of ${alias}`
    const { failures: [failure] = [], timed_out: hasTimedOut } = parseBody(response)
    if (failure !== undefined || hasTimedOut)
      throw new RetriableError(`the server has not completed ${what}: ${failure ? JSON.stringify(failure) : 'timeout'}`)
    if (response.status === FORBIDDEN) return false
    expectSuccess(response, what)
    return true
  }

  isPrepared(index: string, schema: Schema | null): boolean {
    const hasTarget = this.#options.dataStream === undefined || this.#options.usesExisting || this.#streams.has(index)
    return hasTarget && (schema === null || this.#mapped.has(index))
  }

  /**
   * Creates the data stream and the mapping if they are missing. Without a template, the first document would otherwise
   * create a plain index.
   */
  async prepare(index: string, schema: Schema | null, warn: (message: string) => void): Promise<void> {
    for (const known of [this.#streams, this.#mapped]) {
      if (known.size >= INDICES_MAX) known.clear()
    }
    if (!this.isPrepared(index, null)) await this.#createDataStream(index)
    this.#streams.add(index)
    if (schema === null || this.#mapped.has(index)) return
    await this.#createMapping(index, schema).catch((error) => {
      // The user may only have permission to write documents.
      if (!(error instanceof ForbiddenError)) throw error
      warn(`${index} keeps the mapping that the server gives it: ${error.message}`)
    })
    this.#mapped.add(index)
  }

  async #createMapping(index: string, schema: Schema): Promise<void> {
    const path = `${encodeURIComponent(index)}/_mapping`
    let response = await this.#request('GET', path)
    if (response.status === NOT_FOUND) {
      await this.create(index)
      // A template may have given the new index its mapping.
      response = await this.#request('GET', path)
    }
    const what = `the mapping of ${index} (schema.ignore=true skips the mapping)`
    if (!Object.values(expectSuccess(response, what)).some(hasOwnFields)) {
      const mapping = JSON.stringify(toMapping(schema, this.#options.compactsMaps))
      expectSuccess(await this.#request('PUT', path, mapping), what)
    }
  }

  /** Needed if the server does not create indices automatically. */
  async create(index: string): Promise<void> {
    if (this.#options.usesExisting)
      throw new Error(`${index} does not exist: create it, or correct the topic's mapping`)
    this.#mapped.delete(index)
    if (this.#options.dataStream !== undefined) await this.#createDataStream(index)
    else await this.#put(encodeURIComponent(index), `the index ${index}`)
  }

  /** Undefined for an index that does not exist, or that the user may not read. */
  async count(index: string): Promise<number | undefined> {
    return parseBody(await this.#request('GET', `${encodeURIComponent(index)}/_count?terminate_after=1`)).count
  }

  /** Whether the index is missing or has no documents. False if the user may not read it. */
  async isEmpty(index: string): Promise<boolean> {
    const response = await this.#request('GET', `${encodeURIComponent(index)}/_count?terminate_after=1`)
    return response.status === NOT_FOUND || parseBody(response).count === 0
  }

  /** The `@timestamp` of each document; undefined when the user may not read them. */
  async timestamps(documents: readonly { _index: string; _id: string }[]): Promise<unknown[] | undefined> {
    const path = `_mget?_source_includes=${encodeURIComponent(TIMESTAMP_FIELD)}`
    const { docs } = parseBody(await this.#request('POST', path, JSON.stringify({ docs: documents })))
    return docs?.map(({ _source }) => _source?.[TIMESTAMP_FIELD])
  }

  async #createDataStream(name: string): Promise<void> {
    const path = `_data_stream/${encodeURIComponent(name)}`
    if ((await this.#request('GET', path)).status === 200) return
    const template = this.#options.dataStream?.template
    if (template !== undefined) {
      const templatePath = `_index_template/${encodeURIComponent(template.name ?? `${name}-connector-data-stream-template`)}`
      const body = {
        index_patterns: [name],
        priority: TEMPLATE_PRIORITY,
        data_stream: { timestamp_field: { name: template.timestampField } }
      }
      if ((await this.#request('GET', templatePath)).status === NOT_FOUND)
        await this.#put(templatePath, `the template of ${name}`, JSON.stringify(body))
    }
    await this.#put(path, `the data stream ${name}`)
  }

  /** Succeeds if the resource already exists, because another task may have created it first. */
  async #put(path: string, what: string, body?: string): Promise<void> {
    const response = await this.#request('PUT', path, body)
    if (parseBody(response).error?.type !== 'resource_already_exists_exception') expectSuccess(response, what)
  }

  /** Uses the same server until it fails, and then fails over to each of the others. */
  async #request(
    method: NonNullable<Request['method']>,
    path: string,
    body?: string,
    type = 'application/json'
  ): Promise<HttpResponse> {
    const { urls, authorization, timeoutMs, proxy } = this.#options
    // Without keep-alive the server closes the connection during a request that is too large, and its response may be
    // lost.
    const headers = { 'content-type': type, connection: 'keep-alive', ...authorization }
    for (let attempt = 1; ; attempt++) {
      try {
        const url = `${urls[this.#server]}/${path}`
        return await exchange(this.#world, { method, url, headers, body, timeoutMs, proxy, tls: this.#tls })
      } catch (error) {
        this.#server = (this.#server + 1) % urls.length
        if (attempt === urls.length) throw error
      }
    }
  }
}

/** Ignores the timestamp field, which even a new data stream has. */
function hasOwnFields(index: unknown): boolean {
  const mappings = (index as { mappings?: { properties?: object; dynamic?: unknown } } | null)?.mappings
  const fields = Object.keys(mappings?.properties ?? {})
  return mappings?.dynamic !== undefined || fields.some((name) => name !== TIMESTAMP_FIELD)
}

function parseBody({ body }: HttpResponse): Body {
  return tryParseJson(body.toString()) ?? {}
}

function expectSuccess(response: HttpResponse, what: string): Body {
  const { status } = response
  const body = parseBody(response)
  if (status < 300) return body
  const { error } = body
  const reason = error?.type === undefined ? response.body.toString('utf8', 0, 500) : describeError(error)
  const message = `the server refuses ${what} (HTTP ${status}): ${reason}`
  if (classify({ action: 'index' }, { status, error }) === 'wait') throw new RetriableError(message)
  throw status === FORBIDDEN ? new ForbiddenError(message) : new Error(message)
}
