// Checks a job's priority and group, and builds its name (docs/internals/queue.md).

import { KafkaError } from '@odradek/client'
import { invalidConfig, quoted } from '@odradek/client/internal'
import {
  ErrorCode,
  formatJobName,
  JOB_GROUP_BYTES_MAX,
  JOB_ID_BYTES_MAX,
  JOB_PRIORITY_MAX,
  parseJobName
} from '@odradek/protocol'
import type { JobOptions } from '../options.ts'

type Order = Pick<JobOptions, 'priority' | 'group'>

/** True if the leader has to hold the job, even without an id. */
export function isOrdered({ priority, group }: Order): boolean {
  return (priority !== undefined && priority !== 0) || group !== undefined
}

export function checkOrder({ priority, group }: Order): void {
  if (group !== undefined) checkGroup(group)
  if (priority === undefined || (Number.isInteger(priority) && priority >= 0 && priority <= JOB_PRIORITY_MAX)) return

  throw invalidConfig(
    `priority must be an integer from 0 to ${JOB_PRIORITY_MAX}, not ${quoted(priority)}. Unlike in BullMQ, a higher priority runs sooner`
  )
}

export function checkGroup(group: unknown): void {
  if (typeof group !== 'string' || !/^\P{Cc}+$/u.test(group) || !group.isWellFormed()) {
    throw invalidConfig(`group must be a non-empty string without control characters, not ${quoted(group)}`)
  }

  const bytes = Buffer.byteLength(group)
  if (bytes > JOB_GROUP_BYTES_MAX) {
    throw invalidConfig(`A group has at most ${JOB_GROUP_BYTES_MAX} bytes, not ${bytes}: use a hash of a longer one`)
  }
}

/** The name under which the leader holds the job with this valid id. */
export function nameJob(id: string, { group }: Order): string {
  if (group === undefined) {
    if (parseJobName(id).id === id) return id
    throw invalidConfig(`The id ${quoted(id)} starts with the control character U+001F, which is reserved for groups`)
  }

  checkGroup(group)
  const name = formatJobName({ group, id })
  const excess = Buffer.byteLength(name) - JOB_ID_BYTES_MAX
  if (excess <= 0) return name

  const bytes = Buffer.byteLength(group + id)
  throw invalidConfig(`A group and an id together have at most ${bytes - excess} bytes, not ${bytes}: use a hash`)
}

export function noJobOrder(broker: string): KafkaError {
  const message = `Priorities and groups need Odradek 0.12 or later on every broker, which ${broker} does not run`
  return new KafkaError(ErrorCode.UNSUPPORTED_VERSION, { message })
}
