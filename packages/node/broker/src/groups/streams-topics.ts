// Creates the internal topics of Streams applications. The group coordinator reports the missing topics, and the broker
// creates them while the members keep sending heartbeats. A failure is reported to the members for a while, and then
// the creation is retried.
import { errorText, FairShare, shorten } from '@odradek/base'
import type { NewTopic } from '@odradek/coordinator'
import type { ForwardedClient } from '@odradek/metadata'
import {
  type CreateTopicsRequest,
  type CreateTopicsResponse,
  ErrorCode,
  errorByCode,
  type Input
} from '@odradek/protocol'
import type { World } from '@odradek/world'

const TIMEOUT_MS = 30_000
/**
 * The limit on topics that are being created or have failed. A member's next heartbeat requests any further topics
 * again.
 */
const TOPICS_MAX = 10_000
const REPORTED_ERRORS_MAX = 3
const ERROR_LENGTH_MAX = 500

type Client = ForwardedClient & { readonly identity: { readonly owner: string } }

interface Attempt {
  readonly owner: string
  /** Undefined while the controller is still working. */
  readonly error: string | undefined
  readonly untilMs: number
}

export class StreamsTopics {
  readonly #world: World
  readonly #createTopics: (
    request: Input<CreateTopicsRequest>,
    client?: ForwardedClient
  ) => Promise<CreateTopicsResponse>
  readonly #attempts = new Map<string, Attempt>()
  readonly #shares = new FairShare(() => TOPICS_MAX)

  constructor(options: {
    readonly world: World
    readonly createTopics: (
      request: Input<CreateTopicsRequest>,
      client?: ForwardedClient
    ) => Promise<CreateTopicsResponse>
  }) {
    this.#world = options.world
    this.#createTopics = options.createTopics
  }

  /** Starts creating the topics. Returns the last known failure for them, or undefined. */
  begin(topics: readonly NewTopic[], retryMs: number, client: Client): string | undefined {
    this.#forgetOld()
    const { owner } = client.identity
    const fresh: NewTopic[] = []
    for (const topic of topics) {
      const { name = '' } = topic
      if (this.#attempts.has(name)) continue
      if (!this.#shares.hasRoom(owner, 1)) break
      this.#shares.add(owner, 1)
      this.#attempts.set(name, { owner, error: undefined, untilMs: Number.POSITIVE_INFINITY })
      fresh.push(topic)
    }
    if (fresh.length > 0) void this.#create(fresh, retryMs, client)
    const errors = topics.flatMap(({ name = '' }) => {
      const error = this.#attempts.get(name)?.error
      return error === undefined ? [] : [`${name} (${error})`]
    })
    if (errors.length === 0) return undefined
    const more = errors.length - REPORTED_ERRORS_MAX
    return `${errors.slice(0, REPORTED_ERRORS_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
  }

  async #create(topics: readonly NewTopic[], retryMs: number, client: Client): Promise<void> {
    const { owner } = client.identity
    const settle = (name: string, error: string | undefined): void => {
      const untilMs = this.#world.clock.monotonicMs() + retryMs
      if (error === undefined) this.#forget(name, owner)
      else this.#attempts.set(name, { owner, error: shorten(error, ERROR_LENGTH_MAX), untilMs })
    }
    try {
      const response = await this.#createTopics(
        { topics: [...topics], timeoutMs: TIMEOUT_MS, validateOnly: false },
        client
      )
      const outcomes = new Map(response.topics.map((topic) => [topic.name, topic]))
      for (const { name = '' } of topics) {
        const { errorCode = ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage } = outcomes.get(name) ?? {}
        // another broker was faster: the topic exists
        const isThere = errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS
        settle(name, isThere ? undefined : (errorMessage ?? errorByCode(errorCode).name))
      }
    } catch (error) {
      for (const { name = '' } of topics) settle(name, errorText(error))
    }
  }

  #forgetOld(): void {
    const now = this.#world.clock.monotonicMs()
    for (const [name, { owner, untilMs }] of this.#attempts) {
      if (untilMs <= now) this.#forget(name, owner)
    }
  }

  #forget(name: string, owner: string): void {
    this.#attempts.delete(name)
    this.#shares.add(owner, -1)
  }
}
