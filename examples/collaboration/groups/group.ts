// A consumer group with the buttons of the page. For Kafka a stopped group is only one offset for each partition.
import { setTimeout } from 'node:timers/promises'
import type { Admin } from 'odradek'
import { partitions } from '../messages.ts'

const REWIND_TRIES = 120

/** The program that reads as a member of the group. */
export interface Reader {
  start(): Promise<void>
  stop(): Promise<void>
  /** Deletes the results, so that the page shows how a rewind builds them again. */
  forget(): Promise<void>
  results(): unknown
  /** Makes the group fail its records, which become dead letters. */
  break?(): Promise<void>
  /** Ends that failure, and replays the dead letters. */
  replay?(): Promise<void>
}

export type Action = 'start' | 'stop' | 'rewind' | 'break' | 'replay'

export const requiredState = (action: Action) => (action === 'start' || action === 'rewind' ? 'stopped' : 'running')

export class Group {
  readonly id: string
  readonly #admin: Admin
  #reader: Reader | undefined
  #state: 'starting' | 'running' | 'stopped' | 'busy' | 'unavailable' = 'starting'
  #problem: string | undefined

  constructor(admin: Admin, id: string) {
    this.#admin = admin
    this.id = id
  }

  /** A group whose server cannot start stays unavailable, and the others work without it. */
  async open(create: () => Reader | Promise<Reader>): Promise<void> {
    try {
      this.#reader = await create()
      await this.#reader.start()
      this.#state = 'running'
    } catch (error) {
      this.#state = 'unavailable'
      this.#problem = (error as Error).message
    }
  }

  /** False if the group's state does not allow the action. */
  async act(action: Action): Promise<boolean> {
    let state = this.#state
    if (this.#reader === undefined || state !== requiredState(action)) return false
    this.#state = 'busy'
    try {
      await (action === 'rewind' ? this.#rewind(this.#reader) : this.#reader[action]?.())
      state = action === 'stop' || action === 'rewind' ? 'stopped' : 'running'
      return true
    } finally {
      this.#state = state
    }
  }

  async describe() {
    const { id } = this
    const committed = (await this.#admin.listConsumerGroupOffsets([id])).get(id)?.offsets
    const offsets = partitions.map(({ topic, partition }) => committed?.get(`${topic}-${partition}`)?.offset ?? 0)
    try {
      const results = await this.#reader?.results()
      return { id, offsets, state: this.#state, problem: this.#problem, results }
    } catch (error) {
      return { id, offsets, state: this.#state, problem: (error as Error).message }
    }
  }

  async #rewind(reader: Reader): Promise<void> {
    const beginning = partitions.map((partition) => ({ ...partition, offset: 0 }))
    for (let tries = 1; ; tries++) {
      try {
        await this.#admin.alterConsumerGroupOffsets(this.id, beginning)
        break
      } catch (error) {
        // Kafka refuses new offsets until the last member has left the group.
        if (tries === REWIND_TRIES) throw error
        await setTimeout(500)
      }
    }
    await reader.forget()
  }
}
