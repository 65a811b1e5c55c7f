// The package `pg` with a server that is a function, in virtual time.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import type { TestContext } from 'node:test'
import type { ConnectObject, Settings, SourceConnector, SourceRecord } from '@odradek/connect'
import { complete, pass } from '@odradek/testkit/virtual-time'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import type { World } from '@odradek/world'
import { loadDriver, type Text } from '../src/database.ts'

const pg = await loadDriver()

export const refusal = (code: string) => Object.assign(new Error(code), { code, severity: 'ERROR' })

/** Rows, or the objects of a query of the catalog. A promise stands for a statement that waits. */
export type Response = readonly unknown[] | Error | Promise<never> | undefined | false

export class FakeServer {
  readonly world = new VirtualWorld() as VirtualWorld & World
  /** `connect`, and the statements. */
  readonly calls: string[] = []
  readonly open = new Set<FakeClient>()
  fields: object[] = []
  intercept: (text: string, values: readonly Text[]) => Response = () => undefined
  readonly driver = { Client: FakeClient.bind(null, this) }

  /** With `t`, the connectors of that test reach this server. */
  constructor(t?: TestContext) {
    if (t === undefined) return
    t.mock.reset()
    t.mock.property(pg, 'Client', this.driver.Client as never)
  }

  respond(_text: string, _values: readonly Text[], _client: FakeClient): Response {
    return []
  }

  matching(pattern: RegExp): string[] {
    return this.calls.filter((call) => pattern.test(call))
  }

  once(pattern: RegExp, respond: () => Response): void {
    let isUsed = false
    this.intercept = (text) => {
      if (isUsed || !pattern.test(text)) return undefined
      isUsed = true
      return respond()
    }
  }

  disconnect(): void {
    for (const client of this.open) client.connection.stream.destroy()
  }
}

export class FakeClient extends EventEmitter {
  readonly options: Record<string, unknown>
  readonly connection = Object.assign(new EventEmitter(), {
    stream: { pause() {}, resume() {}, destroy: () => this.#destroy() },
    sendCopyFromChunk: (status: Buffer) => void this.emit('status', status)
  })
  readonly #server: FakeServer
  #isBusy = false

  constructor(server: FakeServer, options: object) {
    super()
    this.#server = server
    this.options = { ...options }
  }

  async connect(): Promise<void> {
    this.#server.open.add(this)
    await this.query({ text: 'connect', values: [] })
  }

  async query({ text, values }: { text: string; values: readonly Text[] }) {
    const server = this.#server
    if (!server.open.has(this)) throw new Error('the connection is closed')
    if (this.#isBusy) throw refusal(`a statement before the end of the last: ${text}`)
    this.#isBusy = true
    await latency()
    this.#isBusy = false
    if (!server.open.has(this)) throw new Error('the connection is closed')
    server.calls.push(text)
    const rows = server.intercept(text, values) || server.respond(text, values, this) || []
    if (rows instanceof Error) throw rows
    if (rows instanceof Promise) throw await new Promise((resolve) => this.once('closed', resolve))
    const isJson = text.startsWith('SELECT to_json(found)')
    return { rows: isJson ? rows.map((row) => [JSON.stringify(row)]) : rows, fields: server.fields }
  }

  async end(): Promise<void> {
    await latency().then(latency)
    this.#destroy()
  }

  #destroy(): void {
    if (this.#server.open.delete(this)) this.emit('closed', new Error('the connection is lost'))
  }
}

/** A caller that does not wait for a response gets ahead of it. */
async function latency(): Promise<void> {
  for (let turn = 0; turn < 12; turn++) await undefined
}

export const NO_RESPONSE = new Promise<never>(() => undefined)

/** Reads a source as a worker does. `offsets` are the stored ones, by the JSON of their partitions. */
export function runSource(
  server: FakeServer,
  connector: SourceConnector,
  options: { settings: Settings; offsets: Map<string, ConnectObject>; isExactlyOnce?: boolean }
) {
  const abort = new AbortController()
  const batches: SourceRecord[][] = []
  const warnings: string[] = []
  let onCommitted: ((partition: ConnectObject, offset: ConnectObject) => void) | undefined
  const source = connector.read({
    ...options,
    signal: abort.signal,
    offsetOf: async (partition) => options.offsets.get(JSON.stringify(partition)),
    onCommitted: (listener) => {
      onCommitted = listener
    },
    onDelivered() {},
    log: (message, level) => void (level === 'WARN' && warnings.push(message))
  })
  const ended = (async () => {
    try {
      for await (const batch of source) batches.push([batch].flat())
    } finally {
      assert.deepEqual([server.open.size, server.world.pendingTimers], [0, 0], 'connections or timers are left')
    }
  })()
  ended.catch(() => undefined)
  return {
    batches,
    warnings,
    records: () => batches.flat().filter(({ isOffsetOnly }) => !isOffsetOnly),
    pass: (ms = 0) => pass(server.world, ms),
    ended: () => complete(server.world, ended),
    store({ partition, offset } = batches.flat().at(-1) ?? assert.fail('there is no offset')): ConnectObject {
      options.offsets.set(JSON.stringify(partition), offset)
      onCommitted?.(partition, offset)
      return offset
    },
    stop(): Promise<void> {
      abort.abort()
      return complete(server.world, ended)
    }
  }
}
