// The service on a simulated machine, and a `fetch` that reaches it.
import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto'
import type { KafkaOptions } from '@odradek/client'
import type { Machine, SimulatedCluster } from '@odradek/testkit/cluster'
import type { ServedResponse } from '@odradek/world'
import { type Grant, KafkaHttp, type KafkaHttpOptions } from 'odradek/http'
import { RestService, readRestSettings } from '../src/index.ts'

// Node loads its fetch with the real clock.
await new Response('').text()

export function createKeys(): { publicKey: string; privateKey: KeyObject } {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  return { publicKey: publicKey.export({ type: 'spki', format: 'der' }).toString('base64'), privateKey }
}

export const keys = createKeys()

/** Web Crypto answers from a thread, for which virtual time would not wait. */
export function signClaims(claims: object, key = keys.privateKey): string {
  const text = [{ alg: 'ES256' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  return `${text}.${sign('sha256', Buffer.from(text), { key, dsaEncoding: 'ieee-p1363' }).toString('base64url')}`
}

export interface Asked {
  readonly method?: string | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
  readonly body?: string | Buffer | undefined
  readonly signal?: AbortSignal | null | undefined
}

export class Instance {
  readonly machine: Machine
  readonly service: RestService
  /** Breaks each open connection. */
  readonly connections = new Set<() => void>()
  isAlive = true
  readonly #cluster: SimulatedCluster
  readonly #name: string

  constructor(
    cluster: SimulatedCluster,
    settings: Record<string, unknown> = {},
    name = 'http',
    client: KafkaOptions = {}
  ) {
    this.#cluster = cluster
    this.#name = name
    this.machine = cluster.machine(name)
    this.service = new RestService({
      settings: readRestSettings(settings),
      client: { brokers: cluster.brokers, ...client },
      world: this.machine.world
    })
  }

  token(subject: string, allow: readonly Grant[], validMs = 600_000): string {
    const iat = this.machine.world.clock.now() / 1000
    return signClaims({ aud: 'odradek-http', sub: subject, iat, exp: iat + validMs / 1000, allow })
  }

  client(options: Partial<KafkaHttpOptions> = {}): KafkaHttp {
    return createClient(this.#cluster, { fetch: (url, init) => this.fetch(url, init as Asked), ...options })
  }

  kill(): void {
    this.isAlive = false
    this.#cluster.sim.node(this.#name).kill()
    this.#cluster.sim.node(this.#name).restart()
    for (const cut of this.connections) cut()
  }

  /** With a JSON body both ways. */
  async ask(path: string, asked: Asked = {}) {
    const headers = { 'content-type': 'application/json', ...asked.headers }
    const response = await this.fetch(path, { method: asked.body === undefined ? 'GET' : 'POST', ...asked, headers })
    const text = await response.text()
    return { status: response.status, headers: response.headers, body: text === '' ? undefined : JSON.parse(text) }
  }

  /** A stream is read only as fast as its client reads. `cutPiece` may split a piece, as a network does. */
  async fetch(url: string, asked: Asked = {}, cutPiece = (piece: Buffer) => [piece]): Promise<Response> {
    if (!this.isAlive) throw new TypeError('connection refused')
    const gone = new AbortController()
    const broken = Promise.withResolvers<never>()
    const cut = (): void => {
      this.connections.delete(cut)
      broken.reject(new TypeError('connection reset'))
      if (this.isAlive) gone.abort(null)
    }
    this.connections.add(cut)
    asked.signal?.addEventListener('abort', cut, { once: true })

    const served = this.service.handle({
      method: asked.method ?? 'GET',
      url: url.replace(/^http:\/\/[^/]+/, ''),
      headers: { host: 'localhost', ...asked.headers },
      address: '10.0.0.1',
      body: (async function* () {
        if (asked.body !== undefined) yield Buffer.from(asked.body)
      })(),
      signal: gone.signal
    })
    const { status, headers, body }: ServedResponse = await Promise.race([served, broken.promise])
    const init = { status, headers: headers as Record<string, string> }
    if (typeof body !== 'object') {
      cut()
      return new Response(body, init)
    }

    const pieces = body[Symbol.asyncIterator]()
    const waiting: Buffer[] = []
    gone.signal.addEventListener('abort', () => void pieces.return?.())
    const pull = async (controller: ReadableStreamDefaultController): Promise<void> => {
      if (!this.connections.has(cut)) await broken.promise
      if (waiting.length === 0) {
        const { done, value } = await Promise.race([pieces.next(), broken.promise])
        if (done) {
          controller.close()
          return cut()
        }
        waiting.push(...cutPiece(Buffer.from(value)))
      }
      controller.enqueue(waiting.shift())
    }
    return new Response(new ReadableStream({ pull, cancel: cut }, { highWaterMark: 0 }), init)
  }
}

export function createClient({ sim }: SimulatedCluster, options: Partial<KafkaHttpOptions>): KafkaHttp {
  const { timers, random } = sim.node('client').world
  const schedule = (delayMs: number, callback: () => void) => {
    const timer = timers.schedule(delayMs, callback)
    return () => timer.cancel()
  }
  return new KafkaHttp({
    url: 'http://localhost',
    timers: { schedule, random: () => random.below(100) / 100 },
    ...options
  })
}
