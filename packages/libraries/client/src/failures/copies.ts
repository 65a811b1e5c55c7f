// Writes copies of failed records to retry and dead letter topics.
//
// A copy's timestamp is the time of the failure, so that retention counts from then. Only the broker limits its size.
import { inspect } from 'node:util'
import { errorText, isError } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { KafkaError } from '../errors.ts'
import type { Producer, ProducerOptions } from '../producer/producer.ts'
import { forCopies } from '../producer/sharing.ts'
import type { Topic } from '../topic.ts'

export interface DeadLetter {
  readonly topic: string
  /** The same topic with its declaration, if it has one. */
  readonly target?: Topic | undefined
  readonly partition?: number
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly { readonly key: string; readonly value: Buffer | string | null }[]
}

export interface DeadLetterSender {
  send(letter: DeadLetter): Promise<unknown>
  close(timeoutMs: number): Promise<void>
}

const MESSAGE_MAX = 1000
/** Brokers close a connection with a larger request (socket.request.max.bytes). */
const REQUEST_BYTES_MAX = 100 * 2 ** 20

export function createDeadLetterSender(createProducer: (options: ProducerOptions) => Producer): DeadLetterSender {
  const limits = { maxRequestSize: REQUEST_BYTES_MAX, bufferMemory: REQUEST_BYTES_MAX }
  const plain = forCopies(createProducer(limits))
  let compressing: Producer | undefined

  return {
    async send({ topic, target, ...record }) {
      try {
        await plain.send(target ?? topic, record)
      } catch (error) {
        if (!isTooLarge(error)) throw error

        // Try it compressed: a topic limits the compressed size, and the original may have fitted only that way.
        compressing ??= forCopies(createProducer({ ...limits, compressionType: 'gzip' }))
        await compressing.send(target ?? topic, record)
      }
    },

    async close(timeoutMs) {
      await Promise.all([plain.close({ timeoutMs }), compressing?.close({ timeoutMs })])
    }
  }
}

export function isTooLarge(error: unknown): boolean {
  if (!(error instanceof KafkaError)) return false
  return error.errorCode === ErrorCode.MESSAGE_TOO_LARGE || error.errorCode === ErrorCode.RECORD_LIST_TOO_LARGE
}

/** The name and message of a handler's error for headers, with limited length. */
export function describeFailure(error: unknown): { readonly name: string; readonly message: string } {
  const message = String(readMessage(error))
  const name = isError(error) ? error.name : 'Error'
  return { name: String(name).slice(0, MESSAGE_MAX), message: message.slice(0, MESSAGE_MAX) }
}

/** Some libraries throw plain objects, whose string form would be "[object Object]". */
function readMessage(error: unknown): string {
  if (isError(error) || typeof error !== 'object' || error === null) return errorText(error)

  const hasOwnText = typeof error.toString === 'function' && error.toString !== Object.prototype.toString
  if (hasOwnText) return String(error)
  if ('message' in error && typeof error.message === 'string') return error.message

  // Nested objects are omitted, because they may contain an entire request with its credentials.
  return inspect(error, { depth: 0, breakLength: Infinity })
}
