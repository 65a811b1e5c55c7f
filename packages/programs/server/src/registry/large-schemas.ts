// Parses and compares large schemas in a child process, one at a time, so that the registry stays responsive.
import { SerialQueue } from '@odradek/base'
import type { Job, Outcome } from '@odradek/registry-server/jobs'
import { Child, programPath, SERVICE_HEAP_BYTES_MAX, Supervisor } from '../services/supervisor.ts'

const JOB_MS = 30_000
const IDLE_MS = 60_000
const WAITING_MAX = 1000

export class LargeSchemas {
  readonly #supervisor = new Supervisor({ start: () => this.#start(), onLost: (reason) => this.#onLost(reason) })
  #running: PromiseWithResolvers<Outcome> | undefined
  readonly #queue = new SerialQueue()
  #waiting = 0
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  async run(job: Job): Promise<Outcome> {
    if (this.#waiting >= WAITING_MAX) throw new Error('too many large schemas are waiting')
    this.#waiting++
    return await this.#queue.run(() => this.#send(job)).finally(() => this.#waiting--)
  }

  close(): Promise<void> {
    this.#isClosed = true
    return this.#kill('the registry is stopping')
  }

  #send(job: Job): Promise<Outcome> {
    if (this.#isClosed) throw new Error('the registry is stopping')
    this.#running = Promise.withResolvers()
    this.#killAfter(JOB_MS)
    this.#supervisor.ensureStarted().send(job)
    return this.#running.promise.finally(() => this.#killAfter(IDLE_MS))
  }

  #start(): Child {
    const options = { heapBytesMax: SERVICE_HEAP_BYTES_MAX, serialization: 'advanced' } as const
    const child = new Child(programPath('registry/schemas-process'), options)
    child.on('message', (outcome: Outcome) => this.#running?.resolve(outcome))
    return child
  }

  #killAfter(delayMs: number): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => void this.#kill(`no result within ${delayMs} ms`), delayMs).unref()
  }

  /**
   * Fails the job only after the process has exited, because the next job could otherwise receive this job's late
   * result.
   */
  async #kill(reason: string): Promise<void> {
    const running = this.#running
    this.#running = undefined
    await this.#supervisor.release()?.kill()
    running?.reject(new Error(reason))
  }

  #onLost(reason: string): void {
    this.#running?.reject(new Error(`the process for large schemas exited: ${reason}`))
  }
}
