// Aborts a commit whose topics were deleted. The client would retry such a commit until it times out, because a broker
// returns the same error for a topic that it has not learned of yet.
import type { Admin } from '@odradek/client'
import type { World } from '@odradek/world'

/** The topics are checked only if a commit takes longer than this. */
const CHECK_MS = 500

export class DeletedTopicsWatch {
  /** The deleted topics for which the commit was aborted. */
  deleted: readonly string[] = []
  readonly #host: { readonly admin: Admin; readonly world: World }
  readonly #offsets: readonly { readonly topic: string }[]
  readonly #ending = new AbortController()
  #timer: { cancel(): void } | undefined

  constructor(host: { readonly admin: Admin; readonly world: World }, offsets: readonly { readonly topic: string }[]) {
    this.#host = host
    this.#offsets = offsets
    if (offsets.length > 0) this.#schedule([])
  }

  /** The abort signal to pass to the commit. */
  get signal(): AbortSignal {
    return this.#ending.signal
  }

  abort(): void {
    this.#ending.abort()
  }

  close(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #schedule(missingBefore: readonly string[]): void {
    this.#timer = this.#host.world.timers.schedule(CHECK_MS, () => void this.#check(missingBefore))
  }

  /** A topic has to be missing twice in a row, because one broker may lag behind. */
  async #check(missingBefore: readonly string[]): Promise<void> {
    const missing = await this.#missing()
    if (this.#timer === undefined) return
    this.deleted = missing.filter((topic) => missingBefore.includes(topic))
    if (this.deleted.length > 0) this.abort()
    else this.#schedule(missing)
  }

  async #missing(): Promise<string[]> {
    const topics = [...new Set(this.#offsets.map(({ topic }) => topic))]
    try {
      const { errors } = await this.#host.admin.describeTopics(topics).outcomes()
      return topics.filter((topic) => errors.get(topic)?.code === 'UNKNOWN_TOPIC_OR_PARTITION')
    } catch {
      // If the cluster is unreachable, the commit itself reports that.
      return []
    }
  }
}
