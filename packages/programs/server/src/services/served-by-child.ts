// Runs a node's console, schema registry or HTTP service in a child process, so that no request can delay the node or
// exhaust its memory. The process starts at the first connection, and restarts at the next one after a crash or an idle
// exit. At shutdown it has GRACE_PERIOD_MS to finish its requests.

import type { Socket } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { getHeapStatistics } from 'node:v8'
import type { AuditEvent } from '@odradek/broker'
import type { Audit } from '../registry/audit.ts'
import type { ConnectionTaker } from './listener.ts'
import { Child, programPath, SERVICE_HEAP_BYTES_MAX, Supervisor } from './supervisor.ts'

/** Docker kills a container 10 s after SIGTERM, and the broker needs the rest of that time. */
const GRACE_PERIOD_MS = 5000
/** A process that has finished its requests has nothing left to do but save its compile cache. */
const EXIT_MS = 1000

export interface Service {
  readonly name: string
  /** The name for `programPath`. */
  readonly program: string
  /** For a service whose memory grows with the cluster. It gets half of the node's heap limit if that is more. */
  readonly growsWithCluster?: boolean
  readonly audit?: Audit | undefined
}

export interface FromChild {
  /** The number of connections that the process had received when it became idle. */
  readonly idleAfter?: number
  readonly event?: AuditEvent
  /** The process has finished its requests after `stop`. */
  readonly isClosed?: boolean
}

export class ServedByChild implements ConnectionTaker {
  readonly #supervisor: Supervisor
  readonly #name: string
  readonly #stopping = new Set<Promise<void>>()
  #options: object
  #connections = 0
  /**
   * Deno loses a socket that the child reads together with an earlier message. There, sockets wait until the child has
   * acknowledged its options or has exited.
   */
  #optionsRead: Promise<unknown> | undefined

  constructor(service: Service, options: object) {
    this.#name = service.name
    this.#options = options
    this.#supervisor = new Supervisor({
      start: () => this.#start(service, this.#options),
      onLost: (reason) =>
        console.error(`The ${service.name} exited (${reason}). It will restart at the next connection.`)
    })
  }

  take(socket: Socket): void {
    const child = this.#supervisor.ensureStarted()
    if (this.#optionsRead === undefined) child.handOver(socket)
    else void this.#optionsRead.then(() => child.handOver(socket))
    this.#connections++
  }

  /**
   * A running process adopts a new `keySource` and keeps its connections. Its Kafka clients cannot change their
   * settings, so after any other change it finishes its requests, and the next connection starts a new process.
   */
  update(options: object): void {
    const before = this.#options
    this.#options = options
    if (isDeepStrictEqual(before, options)) return

    if (isDeepStrictEqual({ ...before, keySource: undefined }, { ...options, keySource: undefined })) {
      this.#supervisor.running?.send(options)
    } else {
      const stopped: Promise<void> = this.#stop().finally(() => this.#stopping.delete(stopped))
      this.#stopping.add(stopped)
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.#stop(), ...this.#stopping])
  }

  async #stop(): Promise<void> {
    const child = this.#supervisor.release()
    if (child === undefined) return

    // Unlike a signal, a message also works on Windows, and arrives after the connections that were already passed on.
    child.send('stop')
    let deadline = setTimeout(() => {
      console.error(
        `The ${this.#name} did not stop within ${GRACE_PERIOD_MS} ms and was killed. Requests in flight got no response.`
      )
      void child.kill()
    }, GRACE_PERIOD_MS)
    // On a busy host, the exit itself can take seconds.
    child.on('message', ({ isClosed }: FromChild) => {
      if (!isClosed) return
      clearTimeout(deadline)
      deadline = setTimeout(() => void child.kill(), EXIT_MS)
    })
    await child.ended
    clearTimeout(deadline)
  }

  #start({ program, audit, growsWithCluster }: Service, options: object): Child {
    const share = growsWithCluster ? getHeapStatistics().heap_size_limit / 2 : 0
    const child = new Child(programPath(program), { heapBytesMax: Math.max(SERVICE_HEAP_BYTES_MAX, share) })
    this.#connections = 0
    child.on('message', ({ idleAfter, event }: FromChild) => {
      if (event !== undefined) audit?.(event)
      if (idleAfter === this.#connections) this.#supervisor.release(child)?.disconnect()
    })
    if ('deno' in process.versions)
      this.#optionsRead = Promise.race([child.ended, new Promise((resolve) => child.on('message', resolve))])
    child.send(options)
    return child
  }
}
