// The state that a queue's modules share: its topic names, its clients, and helpers for warnings and permission errors.

import {
  type Consumer,
  type ConsumerOptions,
  KafkaError,
  type Producer,
  type ProducerOptions,
  type ShareConsumer,
  type ShareConsumerOptions
} from '@odradek/client'
import type { Cluster } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import type { QueueLayout } from './layout.ts'

export interface QueueContext {
  readonly layout: QueueLayout
  /** For admin requests. All queues of a `Kafka` object share it. */
  readonly cluster: Cluster
  /** For DeleteRecords, which can wait for an open transaction and would block the requests behind it. */
  readonly trimCluster: Cluster
  readonly clients: {
    producer(options: ProducerOptions): Producer
    consumer(options: ConsumerOptions): Consumer
    shareConsumer(options: ShareConsumerOptions): ShareConsumer
  }
}

/** The largest request that a broker accepts by default. */
export const REQUEST_BYTES_MAX = 100 * 2 ** 20
/** Producer settings under which only the topic's `max.message.bytes` limits the size of a job. */
export const ANY_SIZE = { maxRequestSize: REQUEST_BYTES_MAX, bufferMemory: REQUEST_BYTES_MAX }

export const DENIALS = [
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.GROUP_AUTHORIZATION_FAILED,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
]

export function hasErrorCode(error: unknown, ...errorCodes: number[]): error is KafkaError {
  return error instanceof KafkaError && errorCodes.includes(error.errorCode)
}

export function permissionError({ layout }: QueueContext, errorCode: number, permission: string): KafkaError {
  return new KafkaError(errorCode, { message: `The queue ${layout.name} needs the permission ${permission}` })
}

/**
 * Awaits a call, and reports the missing `permission` if access is denied. Kafka's own error does not state the
 * operation.
 */
export async function explainDenial<T>(context: QueueContext, permission: string, call: Promise<T>): Promise<T> {
  try {
    return await call
  } catch (error) {
    throw hasErrorCode(error, ...DENIALS) ? permissionError(context, error.errorCode, permission) : error
  }
}

export function warn({ cluster }: QueueContext, message: string): void {
  cluster.world.logger.log('WARN', 'odradek.client.Queue', message)
}
