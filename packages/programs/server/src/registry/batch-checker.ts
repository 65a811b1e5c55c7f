// Validates batches against their schemas in a child process, so that no schema can block the node or exhaust its
// memory. The process starts with the first batch, and restarts after a crash. A topic with slow batches is temporarily
// moved to a second process, so that it does not delay other topics.

import type { BatchCheck, BatchChecker, BatchVerdict, BrokerServer } from '@odradek/broker'
import { Child, programPath, SERVICE_HEAP_BYTES_MAX, Supervisor } from '../services/supervisor.ts'
import { type NodeClient, nodeClient } from './node-client.ts'

export interface CheckerOptions {
  /** Used to read the `_schemas` topic directly if `url` is null. */
  readonly client: NodeClient | undefined
  readonly url: string | null
  readonly userInfo: string | null
  /** The process abandons a slow batch, and leaves that topic to the second process. */
  readonly isQuick: boolean
}

export type ToChecker = { readonly options: CheckerOptions } | { readonly id: number; readonly request: BatchCheck }
export type FromChecker = { readonly id: number } & (
  | { readonly verdict: BatchVerdict }
  | { readonly failure: string; readonly isSlow?: boolean }
)

/** Shorter than the producers' request timeout, and longer than the child process's own timeout. */
const CHECK_MS = 20_000
const WAITING_MAX = 10_000
const RESTART_MS = 1000

export function createBatchChecker(server: BrokerServer): BatchChecker {
  const [quick, patient] = [true, false].map((isQuick) => new ChildBatchChecker(server, isQuick))
  return {
    async check(request) {
      let response = await quick.check(request)
      if ('failure' in response && response.isSlow) response = await patient.check(request)
      if ('failure' in response) throw new Error(response.failure)
      return response.verdict
    },
    close: async () => void (await Promise.all([quick.close(), patient.close()]))
  }
}

class ChildBatchChecker {
  readonly #isQuick: boolean
  readonly #server: BrokerServer
  readonly #waiting = new Map<number, (response: FromChecker) => void>()
  readonly #supervisor = new Supervisor({ start: () => this.#start(), onLost: (reason) => this.#onLost(reason) })
  #nextId = 0
  #endedAtMs = -Infinity
  #isClosed = false

  constructor(server: BrokerServer, isQuick: boolean) {
    this.#isQuick = isQuick
    this.#server = server
  }

  async check(request: BatchCheck): Promise<FromChecker> {
    const { clock, timers } = this.#server.world
    if (this.#isClosed) throw new Error('the broker is stopping')
    if (this.#waiting.size >= WAITING_MAX) throw new Error('too many batches are waiting')
    if (clock.monotonicMs() - this.#endedAtMs < RESTART_MS) throw new Error('the validation process has just exited')
    const child = this.#supervisor.ensureStarted()
    const id = this.#nextId++
    const timer = timers.schedule(CHECK_MS, () => void this.#kill(`no verdict within ${CHECK_MS} ms`))
    const response = await new Promise<FromChecker>((resolve) => {
      this.#waiting.set(id, resolve)
      child.send({ id, request } satisfies ToChecker)
    })
    timer.cancel()
    this.#waiting.delete(id)
    return response
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#kill('the broker is stopping')
  }

  #start(): Child {
    const { config } = this.#server
    const child = new Child(programPath('registry/checker-process'), {
      heapBytesMax: SERVICE_HEAP_BYTES_MAX,
      execArgv: ['--max-semi-space-size=4'],
      serialization: 'advanced'
    })
    child.on('message', (response: FromChecker) => this.#waiting.get(response.id)?.(response))
    const options = {
      isQuick: this.#isQuick,
      client: nodeClient(this.#server),
      url: config.get('confluent.schema.registry.url'),
      userInfo: config.get('confluent.basic.auth.user.info')
    }
    child.send({ options } satisfies ToChecker)
    return child
  }

  async #kill(reason: string): Promise<void> {
    const child = this.#supervisor.release()
    if (child === undefined) return
    this.#onLost(reason)
    await child.kill()
  }

  #onLost(reason: string): void {
    const { clock, logger } = this.#server.world
    this.#endedAtMs = clock.monotonicMs()
    const failure = `the validation process exited: ${reason}`
    if (!this.#isClosed) logger.log('WARN', 'kafka.server.SchemaValidation', `Schema validation: ${failure}`)
    for (const [id, resolve] of this.#waiting) resolve({ id, failure })
  }
}
