// One network thread, as the event loop sees it. The thread gets a copy of each descriptor, so either side may close its own at any time.

import * as fs from 'node:fs'
import type { EventLoopUtilization } from 'node:perf_hooks'
import type { Worker } from 'node:worker_threads'
import { assert } from '@odradek/base'
import type { LinuxCalls } from '../linux-calls.ts'
import type { Addresses } from '../socket.ts'
import { type Command, Outbox, POOLED_BYTES_MIN, type ThreadData, type ThreadEvent } from './messages.ts'
import type { NetworkThreads } from './network-threads.ts'
import { ThreadSocket } from './thread-socket.ts'

/** The objects of a thread live for one request. */
const YOUNG_GENERATION_MB = 6

export class NetworkThread {
  /** The threads of the process, for its metrics. */
  static count = 0
  readonly threads: NetworkThreads
  readonly calls: LinuxCalls
  readonly outbox: Outbox<Command>
  /** Until the thread has reported their close, because it may use what they have lent. */
  readonly sockets = new Map<number, ThreadSocket>()
  /** The busy share of the thread before the last `measure`, plus an estimate for the sockets that came since. */
  utilization = 0
  state: 'starting' | 'running' | 'ended' = 'starting'
  readonly #worker: Worker
  readonly #data: ThreadData = { adoptedId: new BigInt64Array(new SharedArrayBuffer(8)) }
  readonly #descriptors = new Map<number, number>()
  #lastId = 0
  #measured: EventLoopUtilization | undefined

  constructor(threads: NetworkThreads, calls: LinuxCalls, program: URL) {
    this.threads = threads
    this.calls = calls
    const { Worker } = process.getBuiltinModule('node:worker_threads')
    const resourceLimits = { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB }
    this.#worker = new Worker(program, {
      name: 'network',
      workerData: this.#data,
      resourceLimits,
      trackUnmanagedFds: false
    })
    NetworkThread.count++
    this.outbox = new Outbox(this.#worker)
    let failure: unknown
    this.#worker.on('message', (events: readonly ThreadEvent[]) => {
      for (const event of events) this.#onEvent(event)
    })
    this.#worker.on('error', (error) => {
      failure = error
    })
    this.#worker.on('exit', () => this.#onExit(failure))
    this.#worker.unref()
  }

  /** Undefined when the process has no free descriptor. `first` makes the command that gives the thread its copy. */
  adopt(
    descriptor: number,
    addresses: Addresses,
    first: (id: number, copy: number) => Command
  ): ThreadSocket | undefined {
    const copy = this.calls.duplicate(descriptor)
    if (copy < 0) return undefined
    const socket = new ThreadSocket(this, ++this.#lastId, addresses)
    this.sockets.set(socket.id, socket)
    this.#descriptors.set(socket.id, copy)
    this.#worker.ref()
    this.outbox.send(first(socket.id, copy))
    return socket
  }

  /** Every view of `memory` becomes empty at the transfer, so none can see the bytes of a later request. */
  giveBack(memory: ArrayBuffer): void {
    if (this.state === 'running' && memory.byteLength >= POOLED_BYTES_MIN)
      this.outbox.sendLater(['recycle', 0, memory], memory)
  }

  measure(): void {
    const { eventLoopUtilization } = this.#worker.performance
    const now = eventLoopUtilization()
    this.utilization = eventLoopUtilization(now, this.#measured).utilization || 0
    this.#measured = now
  }

  end(): void {
    assert(this.sockets.size === 0, 'a thread ends only when it has no socket, and so no loan')
    this.state = 'ended'
    void this.#worker.terminate()
  }

  #onEvent(event: ThreadEvent): void {
    const [kind, id] = event
    if (kind === 'ready') {
      if (this.state === 'starting') this.state = 'running'
      return
    }
    const socket = this.sockets.get(id)
    if (kind === 'closed') {
      this.sockets.delete(id)
      this.#descriptors.delete(id)
      if (this.sockets.size === 0) this.#worker.unref()
    }
    socket?.onEvent(event)
  }

  #onExit(failure: unknown): void {
    NetworkThread.count--
    const { state } = this
    this.state = 'ended'
    if (state !== 'ended') this.threads.onDied(this, failure)
    const adoptedId = Number(Atomics.load(this.#data.adoptedId, 0))
    for (const [id, descriptor] of this.#descriptors) if (id > adoptedId) fs.close(descriptor, () => {})
    for (const socket of [...this.sockets.values()]) {
      socket.destroy(new Error('its network thread has ended'))
      this.#onEvent(['closed', socket.id, undefined])
    }
  }
}
