// The Kafka clients of each principal, so that the cluster's ACLs, quotas and audit log apply to each caller. Clients
// are closed only while no request or consumer holds them: after an idle minute, or to make room for another principal.
import { Lru } from '@odradek/base'
import {
  type Admin,
  type Consumer,
  type ConsumerOptions,
  Kafka,
  type KafkaOptions,
  type Producer
} from '@odradek/client'
import { createSeparation, SHARING } from '@odradek/client/internal'
import { HttpError } from '@odradek/http'
import type { Listener } from '@odradek/operations/logins'
import type { ResolvedSchema, SchemaRegistryOptions } from '@odradek/schema-registry'
import type { TimerHandle, World } from '@odradek/world'
import type { RestSettings } from './settings.ts'

export interface EncodingJob {
  readonly schema: ResolvedSchema
  readonly id: number
  readonly json: string
  readonly matchConfluent: boolean
}

export type EncodingResult = { readonly bytes: Uint8Array } | { readonly error: string }

export interface ClientOptions {
  /** The addresses, TLS and the service's own login. */
  readonly client: KafkaOptions
  /** Other listeners of the cluster, at which credentials that the listener of `client` rejects are tried. */
  readonly otherListeners?: Readonly<Record<'passwords' | 'tokens', readonly Listener[] | undefined>> | undefined
  readonly producer?: Readonly<Record<string, string>> | undefined
  readonly consumer?: Readonly<Record<string, string>> | undefined
  /** For the formats of Confluent's routes. With `inheritsLogin` it gets the credentials of each caller. */
  readonly registry?:
    | (Pick<SchemaRegistryOptions, 'url' | 'auth' | 'tls'> & { readonly inheritsLogin?: boolean })
    | undefined
  /** Encodes a large value outside the event loop. Resolves to undefined if no thread is available. */
  readonly encodeInThread?: ((job: EncodingJob) => Promise<EncodingResult | undefined>) | undefined
  /** Reads the file of `token.key.NAME.location`. */
  readonly readKeyFile?: ((path: string) => Promise<string>) | undefined
  readonly world: World
  /** The clock by which the brokers expire tombstones, if it is not the world's. */
  readonly brokerClock?: { now(): number } | undefined
  readonly settings: RestSettings
}

export type Release = () => void

const IDLE_MS = 60_000
/** How long a partition count is cached. After a change, instances may partition keys differently for this long. */
const TOPIC_AGE_MS = 1000
const TOPICS_MAX = 1000

export class Principal {
  readonly kafka: Kafka
  readonly #options: ClientOptions
  readonly #onIdle: () => void
  readonly #topics = new Lru<string, { readonly count: Promise<number>; readonly untilMs: number }>(TOPICS_MAX)
  #admin: Admin | undefined
  #producer: Producer | undefined
  #producerOfExisting: Producer | undefined
  #holds = 0
  #usedAtMs = 0
  #timer: TimerHandle

  constructor(client: KafkaOptions, options: ClientOptions, onIdle: () => void) {
    this.kafka = new Kafka({ ...client, world: options.world })
    this.#options = options
    this.#onIdle = onIdle
    this.#timer = this.#watchIdleness()
  }

  get admin(): Admin {
    this.#admin ??= this.kafka.admin({ 'default.api.timeout.ms': 10_000, 'request.timeout.ms': 5000 })
    return this.#admin
  }

  /** A producer for which brokers may auto-create a missing topic. */
  get producer(): Producer {
    this.#producer ??= this.#openProducer({ createsTopics: true })
    return this.#producer
  }

  /** A producer that never auto-creates topics, so that it cannot recreate a topic that was just deleted. */
  get producerOfExisting(): Producer {
    this.#producerOfExisting ??= this.#openProducer({ createsTopics: false })
    return this.#producerOfExisting
  }

  /** Infinity while the clients are held. */
  get idleSinceMs(): number {
    return this.#holds > 0 ? Number.POSITIVE_INFINITY : this.#usedAtMs
  }

  /** The caller must close the consumer, and hold this principal until then. */
  openConsumer(own: ConsumerOptions = {}): Consumer {
    // The default of Confluent's REST Proxy.
    const defaults = { 'auto.offset.reset': 'latest' } as const
    return this.kafka.consumer({ ...defaults, ...this.#options.consumer, 'allow.auto.create.topics': false, ...own })
  }

  /** Keeps the clients open until the returned function is called. The service already does this for each request. */
  hold(): Release {
    let isHeld = true
    this.#holds++
    return () => {
      if (isHeld) this.#holds--
      isHeld = false
      this.#usedAtMs = this.#options.world.clock.monotonicMs()
    }
  }

  /**
   * Rejects immediately for a missing topic, which a producer would wait for or create. Bypasses the cache if the
   * cached count is below `wanted`.
   */
  async countPartitions(topic: string, wanted = 1): Promise<number> {
    const nowMs = this.#options.world.clock.monotonicMs()
    const known = this.#topics.get(topic)
    if (known !== undefined && nowMs < known.untilMs && (await known.count) >= wanted) return known.count

    const count = this.#fetchPartitionCount(topic)
    this.#topics.set(topic, { count, untilMs: nowMs + TOPIC_AGE_MS })
    count.catch(() => this.#topics.delete(topic))
    return count
  }

  async close(): Promise<void> {
    this.#timer.cancel()
    await this.kafka.close()
  }

  #openProducer({ createsTopics }: { readonly createsTopics: boolean }): Producer {
    const timeoutMs = this.#options.settings['send.timeout.ms']
    const producer = this.kafka.producer({
      'max.block.ms': Math.ceil(timeoutMs / 3),
      'delivery.timeout.ms': timeoutMs,
      'request.timeout.ms': Math.ceil(timeoutMs / 2),
      'max.request.size': this.#options.settings['request.max.bytes'],
      'metadata.max.age.ms': TOPIC_AGE_MS,
      ...this.#options.producer
    })
    Object.assign(producer[SHARING], { separate: createSeparation(this.#options.world.clock), createsTopics })
    return producer
  }

  async #fetchPartitionCount(topic: string): Promise<number> {
    const timeoutMs = Math.ceil(this.#options.settings['send.timeout.ms'] / 3)
    const [description] = (await this.admin.describeTopics([topic], { timeoutMs })).values()
    return description.partitions.length
  }

  #watchIdleness(): TimerHandle {
    const { timers, clock } = this.#options.world
    return timers.schedule(IDLE_MS, () => {
      if (clock.monotonicMs() - this.idleSinceMs >= IDLE_MS) this.#onIdle()
      else this.#timer = this.#watchIdleness()
    })
  }
}

/** Throws for settings that no producer or consumer takes, which would otherwise fail each request. Nothing connects. */
export function checkClientSettings(options: ClientOptions): void {
  // The service may have no login of its own.
  const principal = new Principal({ brokers: options.client.brokers }, options, () => {})
  try {
    void principal.producer
    principal.openConsumer({ 'group.id': 'check', 'enable.auto.commit': false })
  } finally {
    principal.close().catch(() => {})
  }
}

export class Principals {
  readonly #options: ClientOptions
  /** Keyed by the options object, which is unique to a login. */
  readonly #open = new Map<KafkaOptions, Principal>()
  readonly #closing = new Set<Promise<void>>()
  #isClosed = false

  constructor(options: ClientOptions) {
    this.#options = options
  }

  /** The caller holds the result before it awaits anything. */
  open(client: KafkaOptions): Principal {
    if (this.#isClosed) throw new HttpError(503, 'The service is stopping: try again')
    const known = this.#open.get(client)
    if (known !== undefined) return known

    if (this.#open.size >= this.#options.settings['principals.max']) this.#makeRoom()
    const principal = new Principal(client, this.#options, () => this.#end(client))
    this.#open.set(client, principal)
    return principal
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const client of this.#open.keys()) this.#end(client)
    await Promise.all(this.#closing)
  }

  #makeRoom(): void {
    const [client, oldest] = this.#open.entries().reduce((a, b) => (b[1].idleSinceMs < a[1].idleSinceMs ? b : a))
    if (oldest.idleSinceMs === Number.POSITIVE_INFINITY)
      throw new HttpError(503, `${this.#open.size} principals use this service, which is principals.max: try again`)
    this.#end(client)
  }

  #end(client: KafkaOptions): void {
    const closing = this.#open.get(client)?.close()
    this.#open.delete(client)
    if (closing === undefined) return
    const closed: Promise<void> = closing.catch(() => {}).finally(() => this.#closing.delete(closed))
    this.#closing.add(closed)
  }
}
