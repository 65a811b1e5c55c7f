// Checks a job's priority, group and batch, and builds its name (docs/internals/queue.md).

import { KafkaError } from '@odradek/client'
import { invalidConfig, quoted } from '@odradek/client/internal'
import {
  ErrorCode,
  formatJobName,
  JOB_BATCH_BYTES_MAX,
  JOB_GROUP_BYTES_MAX,
  JOB_ID_BYTES_MAX,
  JOB_PRIORITY_MAX,
  parseJobName
} from '@odradek/protocol'
import type { JobOptions } from '../options.ts'

type Order = Pick<JobOptions, 'priority' | 'group' | 'batch' | 'isLast'>

/** True if the leader has to hold the job, even without an id. */
export function isOrdered({ priority, group, batch }: Order): boolean {
  return (priority !== undefined && priority !== 0) || group !== undefined || batch !== undefined
}

export function checkOrder({ priority, group, batch, isLast }: Order): void {
  checkScope({ group, batch })
  if (isLast !== undefined && typeof isLast !== 'boolean')
    throw invalidConfig(`isLast must be true or false, not ${quoted(isLast)}`)
  if (isLast && batch === undefined) throw invalidConfig('isLast needs a batch')
  if (priority === undefined || (Number.isInteger(priority) && priority >= 0 && priority <= JOB_PRIORITY_MAX)) return

  throw invalidConfig(
    `priority must be an integer from 0 to ${JOB_PRIORITY_MAX}, not ${quoted(priority)}. Unlike in BullMQ, a higher priority runs sooner`
  )
}

export function checkScope({ group, batch }: Pick<Order, 'group' | 'batch'>): void {
  if (group !== undefined) checkGroup(group)
  if (batch === undefined) return

  requireName('batch', batch)
  const bytes = Buffer.byteLength((group ?? '') + batch)
  if (bytes > JOB_BATCH_BYTES_MAX) {
    throw invalidConfig(
      `A group and a batch together have at most ${JOB_BATCH_BYTES_MAX} bytes, not ${bytes}: use a hash`
    )
  }
}

function requireName(option: string, name: unknown): asserts name is string {
  if (typeof name === 'string' && /^\P{Cc}+$/u.test(name) && name.isWellFormed()) return
  throw invalidConfig(`${option} must be a non-empty string without control characters, not ${quoted(name)}`)
}

export function checkGroup(group: unknown): void {
  requireName('group', group)
  const bytes = Buffer.byteLength(group)
  if (bytes > JOB_GROUP_BYTES_MAX) {
    throw invalidConfig(`A group has at most ${JOB_GROUP_BYTES_MAX} bytes, not ${bytes}: use a hash of a longer one`)
  }
}

/** The name under which the leader holds the job with this valid id. */
export function nameJob(id: string, { group, batch, isLast }: Order): string {
  checkOrder({ group, batch, isLast })
  if (group === undefined && batch === undefined) {
    if (parseJobName(id).id === id) return id
    throw invalidConfig(`The id ${quoted(id)} starts with the control character U+001F, which is reserved for groups`)
  }

  const name = formatJobName({ group, batch, isLast, id })
  const excess = Buffer.byteLength(name) - JOB_ID_BYTES_MAX
  if (excess <= 0) return name

  const bytes = Buffer.byteLength([group, batch, id].join(''))
  const parts = batch === undefined ? 'A group and an id' : 'A group, a batch and an id'
  throw invalidConfig(`${parts} together have at most ${bytes - excess} bytes, not ${bytes}: use a hash`)
}

export function noJobOrder(broker: string): KafkaError {
  const message = `Priorities and groups need Odradek 0.12 or later on every broker, which ${broker} does not run`
  return new KafkaError(ErrorCode.UNSUPPORTED_VERSION, { message })
}

export function noJobBatches(broker: string): KafkaError {
  const message = `Batches and the cancellation of a group need Odradek 0.13 or later on every broker, which ${broker} does not run`
  return new KafkaError(ErrorCode.UNSUPPORTED_VERSION, { message })
}
