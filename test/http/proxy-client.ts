// A client of Confluent's REST proxy, as `curl` is one.
import assert from 'node:assert/strict'
import { text } from 'node:stream/consumers'

export const V2 = 'application/vnd.kafka.v2+json'
export const embedded = (format: string): string => `application/vnd.kafka.${format}.v2+json`

interface RequestOptions {
  /** A text is sent as it is. */
  readonly body?: unknown
  readonly headers?: Readonly<Record<string, string>>
  readonly signal?: AbortSignal
}

export interface ReadRecord {
  readonly topic: string
  readonly key: unknown
  readonly value: unknown
  readonly partition: number
  readonly offset: number
  readonly headers?: unknown
}

export class ProxyClient {
  readonly #url: string
  readonly #options: { readonly auth?: string; readonly ca?: string }

  constructor(url: string, options: { readonly auth?: string; readonly ca?: string } = {}) {
    this.#url = url
    this.#options = options
  }

  /** `line` is a method and a path. `fetch` cannot send a body with GET, which the list of offsets needs. */
  async request(line: string, { body = '', headers, signal }: RequestOptions = {}) {
    const [method, path] = line.split(' ')
    const sent = Buffer.from(typeof body === 'string' ? body : JSON.stringify(body))
    const all = { 'content-type': V2, 'content-length': sent.length, ...headers }
    const { request } = await (this.#url.startsWith('https') ? import('node:https') : import('node:http'))
    const response = await new Promise<import('node:http').IncomingMessage>((resolve, reject) =>
      request(this.#url + path, { ...this.#options, method, headers: all, signal }, resolve)
        .on('error', reject)
        .end(sent)
    )
    const received = await text(response)
    return {
      status: response.statusCode,
      text: received,
      get json() {
        return JSON.parse(received)
      }
    }
  }

  /** The JSON of a response that must be a success. */
  async call(line: string, body?: unknown) {
    const response = await this.request(line, { body })
    assert.ok(response.status === 200 || response.status === 204, `${line}: ${response.text}`)
    return response.status === 204 ? undefined : response.json
  }

  /** The status and the code of a response that is an error. */
  async refusal(line: string, options?: RequestOptions): Promise<[number | undefined, number]> {
    const { status, json } = await this.request(line, options)
    return [status, json.error_code]
  }

  send(topic: string, format: string, body: unknown) {
    return this.request(`POST /topics/${topic}`, { body, headers: { 'content-type': embedded(format) } })
  }

  /** Creates an instance that starts at the beginning, and returns its path. */
  async consumer(group: string, topic: string | undefined, settings: object = {}): Promise<string> {
    const defaults = { format: 'json', 'auto.offset.reset': 'earliest', 'consumer.request.timeout.ms': 100 }
    const path = new URL((await this.call(`POST /consumers/${group}`, { ...defaults, ...settings })).base_uri).pathname
    if (topic !== undefined) await this.call(`POST ${path}/subscription`, { topics: [topic] })
    return path
  }

  read(instance: string, query = ''): Promise<ReadRecord[]> {
    return this.call(`GET ${instance}/records${query}`)
  }

  async committed(instance: string, topic: string): Promise<number | undefined> {
    return (await this.call(`GET ${instance}/offsets`, { partitions: [{ topic, partition: 0 }] })).offsets[0]?.offset
  }
}
