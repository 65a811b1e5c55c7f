// Instrumentation events: names, payloads and listeners.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { KafkaJSNonRetriableError } from './errors.ts'
import type { TopicOffsets } from './topic-offsets.ts'

export interface InstrumentationEvent<T> {
  /** A number at runtime. It is declared as a string to match the kafkajs types. */
  id: string
  type: string
  timestamp: number
  payload: T
}

export type RemoveInstrumentationEventListener<T> = (() => void) & { readonly __event?: T }

const network = <K extends string>(kind: K) =>
  ({
    REQUEST: `${kind}.network.request`,
    REQUEST_TIMEOUT: `${kind}.network.request_timeout`,
    REQUEST_QUEUE_SIZE: `${kind}.network.request_queue_size`
  }) as const

export type NetworkEvents = Readonly<
  Record<string, string> & {
    REQUEST: `${string}.network.request`
    REQUEST_TIMEOUT: `${string}.network.request_timeout`
  }
>

export const producerEvents = {
  CONNECT: 'producer.connect',
  DISCONNECT: 'producer.disconnect',
  ...network('producer')
} as const
export type ProducerEvents = typeof producerEvents

export const adminEvents = { CONNECT: 'admin.connect', DISCONNECT: 'admin.disconnect', ...network('admin') } as const
export type AdminEvents = typeof adminEvents

export const consumerEvents = {
  HEARTBEAT: 'consumer.heartbeat',
  COMMIT_OFFSETS: 'consumer.commit_offsets',
  GROUP_JOIN: 'consumer.group_join',
  FETCH_START: 'consumer.fetch_start',
  FETCH: 'consumer.fetch',
  START_BATCH_PROCESS: 'consumer.start_batch_process',
  END_BATCH_PROCESS: 'consumer.end_batch_process',
  CONNECT: 'consumer.connect',
  DISCONNECT: 'consumer.disconnect',
  STOP: 'consumer.stop',
  CRASH: 'consumer.crash',
  REBALANCING: 'consumer.rebalancing',
  RECEIVED_UNSUBSCRIBED_TOPICS: 'consumer.received_unsubscribed_topics',
  ...network('consumer')
} as const
export type ConsumerEvents = typeof consumerEvents

export interface IMemberAssignment {
  [topic: string]: number[]
}

interface MemberOf {
  groupId: string
  memberId: string
}

interface BatchProcess {
  topic: string
  partition: number
  highWatermark: string
  offsetLag: string
  offsetLagLow: string
  batchSize: number
  firstOffset: string
  lastOffset: string
}

export interface RequestPayload {
  apiKey: number
  apiName: string
  apiVersion: number
  broker: string
  clientId: string
  correlationId: number
  createdAt: number
  duration: number
  pendingDuration: number
  sentAt: number
  size: number
}

/** Payloads by the name of the event. */
export interface EventPayloads {
  'consumer.heartbeat': MemberOf & { groupGenerationId: number }
  'consumer.commit_offsets': MemberOf & { groupGenerationId: number; topics: TopicOffsets[] }
  'consumer.group_join': MemberOf & {
    duration: number
    isLeader: boolean
    leaderId: string
    groupProtocol: string
    memberAssignment: IMemberAssignment
  }
  'consumer.fetch_start': { nodeId: number }
  'consumer.fetch': { numberOfBatches: number; duration: number; nodeId: number }
  'consumer.start_batch_process': BatchProcess
  'consumer.end_batch_process': BatchProcess & { duration: number }
  'consumer.crash': { error: Error; groupId: string; restart: boolean }
  'consumer.rebalancing': MemberOf
  'consumer.received_unsubscribed_topics': MemberOf & {
    generationId: number
    assignedTopics: string[]
    topicsSubscribed: string[]
    topicsNotSubscribed: string[]
  }
}

type PayloadOf<N extends string> = N extends keyof EventPayloads
  ? EventPayloads[N]
  : N extends `${string}.request`
    ? RequestPayload
    : N extends `${string}.request_timeout`
      ? Omit<RequestPayload, 'duration' | 'size'>
      : N extends `${string}.request_queue_size`
        ? { broker: string; clientId: string; queueSize: number }
        : null

/** kafkajs's `on`: returns a function that removes the listener. */
export type Listen<E extends Readonly<Record<string, string>>> = <N extends E[keyof E]>(
  eventName: N,
  listener: (event: InstrumentationEvent<PayloadOf<N>>) => void
) => RemoveInstrumentationEventListener<N>

export type ConnectEvent = InstrumentationEvent<null>
export type DisconnectEvent = InstrumentationEvent<null>
export type RequestEvent = InstrumentationEvent<PayloadOf<'consumer.network.request'>>
export type RequestTimeoutEvent = InstrumentationEvent<PayloadOf<'consumer.network.request_timeout'>>
export type RequestQueueSizeEvent = InstrumentationEvent<PayloadOf<'consumer.network.request_queue_size'>>
export type ConsumerHeartbeatEvent = InstrumentationEvent<EventPayloads['consumer.heartbeat']>
export type ConsumerCommitOffsetsEvent = InstrumentationEvent<EventPayloads['consumer.commit_offsets']>
export type ConsumerGroupJoinEvent = InstrumentationEvent<EventPayloads['consumer.group_join']>
export type ConsumerFetchStartEvent = InstrumentationEvent<EventPayloads['consumer.fetch_start']>
export type ConsumerFetchEvent = InstrumentationEvent<EventPayloads['consumer.fetch']>
export type ConsumerStartBatchProcessEvent = InstrumentationEvent<EventPayloads['consumer.start_batch_process']>
export type ConsumerEndBatchProcessEvent = InstrumentationEvent<EventPayloads['consumer.end_batch_process']>
export type ConsumerCrashEvent = InstrumentationEvent<EventPayloads['consumer.crash']>
export type ConsumerRebalancingEvent = InstrumentationEvent<EventPayloads['consumer.rebalancing']>
export type ConsumerReceivedUnsubcribedTopicsEvent = InstrumentationEvent<
  EventPayloads['consumer.received_unsubscribed_topics']
>

type AnyListener = (event: InstrumentationEvent<never>) => void

let ids = 0

const RESPONSES = 'odradek:network:response'
const TIMEOUTS = 'odradek:network:timeout'

interface NetworkEvent {
  readonly kafka: object
  readonly clientId: string
  readonly address: string
  readonly api: string
  readonly apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
}

interface NetworkResponse extends NetworkEvent {
  readonly bytes: number
  readonly latencyMs: number
}

interface NetworkTimeout extends NetworkEvent {
  readonly waitedMs: number
}

export class Events<E extends NetworkEvents> {
  readonly names: E
  readonly #onError: (event: string, error: unknown) => void
  readonly #listeners = new Map<string, Set<AnyListener>>()
  /** The client whose requests are reported as events. */
  #kafka: object | undefined

  constructor(names: E, onError: (event: string, error: unknown) => void) {
    this.names = names
    this.#onError = onError
  }

  readonly on: Listen<E> = (eventName, listener) => {
    if (!Object.values(this.names).includes(eventName)) {
      const known = Object.keys(this.names).join(', ')
      throw new KafkaJSNonRetriableError(`Event name should be one of ${known}, not ${String(eventName)}`)
    }
    const own = this.#listeners.get(eventName) ?? new Set()
    // Wraps the listener, so that one function can be added twice.
    const entry: AnyListener = (event) => listener(event)
    this.#listeners.set(eventName, own.add(entry))
    this.#updateSubscriptions()
    return () => {
      own.delete(entry)
      this.#updateSubscriptions()
    }
  }

  /** Emits request events for this native Kafka object from now on. Pass undefined to stop. */
  follow(kafka: object | undefined): void {
    this.#kafka = kafka
    this.#updateSubscriptions()
  }

  #updateSubscriptions(): void {
    const channels = [
      [this.names.REQUEST, RESPONSES, this.#onResponse],
      [this.names.REQUEST_TIMEOUT, TIMEOUTS, this.#onTimeout]
    ] as const
    for (const [name, channel, listener] of channels) {
      unsubscribe(channel, listener)
      if (this.#kafka !== undefined && this.#listeners.get(name)?.size) subscribe(channel, listener)
    }
  }

  readonly #onResponse = (message: unknown): void => {
    const { bytes, latencyMs, ...request } = message as NetworkResponse
    if (request.kafka !== this.#kafka) return
    const payload = { ...requestPayload(request, latencyMs), duration: latencyMs, size: bytes }
    this.emit(this.names.REQUEST as E['REQUEST'], payload as PayloadOf<E['REQUEST']>)
  }

  readonly #onTimeout = (message: unknown): void => {
    const { waitedMs, ...request } = message as NetworkTimeout
    if (request.kafka !== this.#kafka) return
    this.emit(this.names.REQUEST_TIMEOUT as E['REQUEST'], requestPayload(request, waitedMs) as PayloadOf<E['REQUEST']>)
  }

  emit<N extends E[keyof E]>(eventName: N, payload: PayloadOf<N>): void {
    const listeners = this.#listeners.get(eventName)
    if (listeners === undefined || listeners.size === 0) return
    const event = { id: ids++, type: eventName, timestamp: Date.now(), payload }
    for (const listener of [...listeners]) {
      try {
        const result: unknown = listener(event as unknown as InstrumentationEvent<never>)
        if (result !== undefined) Promise.resolve(result).catch((error) => this.#onError(eventName, error))
      } catch (error) {
        this.#onError(eventName, error)
      }
    }
  }
}

function requestPayload({ address, api, apiKey, apiVersion, clientId, correlationId }: NetworkEvent, sinceMs: number) {
  const sentAt = Date.now() - sinceMs
  const times = { createdAt: sentAt, sentAt, pendingDuration: 0 }
  return {
    broker: address,
    clientId,
    correlationId,
    ...times,
    apiName: api.replace(/Request$/, ''),
    apiKey,
    apiVersion
  }
}
