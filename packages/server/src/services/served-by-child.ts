// Runs the console or the schema registry of a node in a child process, so that no request can delay the node or fill
// its memory. The process starts with the first connection, ends when it is idle, and starts again after a crash.

import type { Socket } from 'node:net'
import { constants, setPriority } from 'node:os'
import type { AuditEvent } from '@odradek/broker'
import type { Audit } from '../registry/audit.ts'
import type { ConnectionTaker } from './listener.ts'
import { Child, programPath, SERVICE_HEAP_BYTES_MAX, Supervisor } from './supervisor.ts'

export interface Service {
  readonly name: string
  /** The name for `programPath`. */
  readonly program: string
  readonly audit?: Audit | undefined
}

export interface FromChild {
  /** The number of connections that the process had received when it became idle. */
  readonly idleAfter?: number
  readonly event?: AuditEvent
}

export class ServedByChild implements ConnectionTaker {
  readonly #supervisor: Supervisor
  #connections = 0

  constructor(service: Service, options: object) {
    this.#supervisor = new Supervisor({
      start: () => this.#start(service, options),
      onLost: (reason) =>
        console.error(`The ${service.name} has ended (${reason}); it starts again with its next visitor.`)
    })
  }

  take(socket: Socket): void {
    this.#supervisor.ensureStarted().handOver(socket)
    this.#connections++
  }

  async close(): Promise<void> {
    await this.#supervisor.release()?.kill()
  }

  #start({ program, audit }: Service, options: object): Child {
    const child = new Child(programPath(program), { heapBytesMax: SERVICE_HEAP_BYTES_MAX })
    this.#connections = 0
    child.on('message', ({ idleAfter, event }: FromChild) => {
      if (event !== undefined) audit?.(event)
      if (idleAfter === this.#connections) this.#supervisor.release(child)?.disconnect()
    })
    child.send(options)
    try {
      if (child.pid !== undefined) setPriority(child.pid, constants.priority.PRIORITY_BELOW_NORMAL)
    } catch {
      // The node has a lower priority already, and may not raise that of its child.
    }
    return child
  }
}
