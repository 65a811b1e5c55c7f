// The interface between a consumer in a streams group (KIP-1071) and the application that it belongs to
// (`@odradek/streams`).
import type { StreamsGroupHeartbeatRequest } from '@odradek/protocol'
import type { KafkaError } from '../../errors.ts'
import type { TopicPartition } from '../../types.ts'

export type StreamsGroupTopology = NonNullable<StreamsGroupHeartbeatRequest['topology']>

/** Tasks by their subtopology. */
export type StreamsTaskIds = readonly { readonly subtopologyId: string; readonly partitions: readonly number[] }[]

export interface StreamsTasks {
  readonly active: StreamsTaskIds
  readonly standby: StreamsTaskIds
  readonly warmup: StreamsTaskIds
  /** False while the group has not assigned its tasks yet. */
  readonly isReady: boolean
}

/** A status that the coordinator reports, with a StreamsGroupHeartbeat status code. */
export interface StreamsStatus {
  readonly statusCode: number
  readonly statusDetail: string
}

export interface StreamsEndpoint {
  readonly host: string
  readonly port: number
}

/** The partitions whose state an instance serves. */
export interface ServedPartitions {
  readonly endpoint: StreamsEndpoint
  readonly active: readonly TopicPartition[]
  readonly standby: readonly TopicPartition[]
}

export interface StreamsApplication {
  readonly processId: string
  readonly topology: StreamsGroupTopology
  /** The instance's address for interactive queries. */
  readonly endpoint: StreamsEndpoint | undefined
  readonly clientTags: Readonly<Record<string, string>>
  /** If true, each heartbeat requests a shutdown of the entire application. */
  readonly wantsShutdown: boolean
  /** @internal Odradek's brokers remove the member this long after its connection has closed, unless it returns. */
  readonly reconnectTimeoutMs?: number
  /** Called inside poll, after partitions were revoked and before others are assigned. */
  onTasks(tasks: StreamsTasks): void
  onServed(served: readonly ServedPartitions[]): void
  /** Adds advice on how to fix the problem to a request's final error. */
  explain(error: KafkaError): KafkaError
  /** Called for each response. An error that it returns ends the membership, and the next poll throws it. */
  onStatus(status: readonly StreamsStatus[], heartbeatIntervalMs: number): KafkaError | undefined
}
