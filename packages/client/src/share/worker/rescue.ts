// Keeps the jobs that have no delivery left: those that arrive after their last run, and those that an ending worker
// cannot give back. They go to the dead letter topic, or without one to `TOPIC.unfinished`.

import { ErrorCode } from '@odradek/protocol'
import { KafkaError } from '../../errors.ts'
import { describeRecord, type FailedAttempt, type Failures } from '../../failures/failures.ts'
import type { Cluster } from '../../network/cluster.ts'
import { unlessAborted } from '../../network/retry.ts'
import type { CallOptions } from '../../types.ts'
import { createCompanion, readRights } from './companion-topic.ts'
import { type Job, LOGGER } from './job.ts'

interface RescueOptions {
  readonly cluster: Cluster
  readonly failures: Failures
  readonly deadLetterTopic: string | undefined
}

export class Rescue {
  readonly #options: RescueOptions
  readonly #creating = new Map<string, Promise<unknown>>()

  constructor(options: RescueOptions) {
    this.#options = options
  }

  /**
   * The refusal for a run that may not write its dead letters. It would spend the jobs' deliveries to find that out.
   */
  async findLackingRight(options: CallOptions): Promise<KafkaError | undefined> {
    const { cluster, deadLetterTopic } = this.#options
    if (deadLetterTopic === undefined) return undefined

    const { denied } = await readRights(cluster, [{ topic: deadLetterTopic, operation: 'WRITE' }], options)
    const message = `This run needs the right Write on the dead letter topic ${deadLetterTopic}`
    return denied && new KafkaError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, { message })
  }

  /** Resolves to false, and logs an error, if the copy could not be written. */
  async copy(job: Job, signal: AbortSignal): Promise<boolean> {
    const { cluster, failures, deadLetterTopic } = this.#options
    const topic = deadLetterTopic ?? `${job.record.topic}.unfinished`

    try {
      if (deadLetterTopic === undefined) await unlessAborted(this.#create(topic, job.record.topic), signal)
      await unlessAborted(failures.sendDeadLetter(topic, lastFailure(job)), signal)
      return true
    } catch (error) {
      const message = `The job ${describeRecord(job.record)} has used up its deliveries, and could not be written to ${topic}: the broker may drop it when this worker ends`
      cluster.world.logger.log('ERROR', LOGGER, message, error)
      return false
    }
  }

  /** Creates a topic that keeps its records until someone looks. A refusal shows when the copy is written. */
  #create(name: string, jobsTopic: string): Promise<unknown> {
    let creating = this.#creating.get(name)
    if (creating === undefined) {
      const forget = () => this.#creating.delete(name)
      const companion = { name, jobsTopic, configs: { 'retention.ms': '-1' } }
      creating = createCompanion(this.#options.cluster, companion).then(forget, forget)
      this.#creating.set(name, creating)
    }
    return creating
  }
}

/** The failure for the dead letter of a job without deliveries. Each earlier delivery counts as an attempt. */
export function lastFailure(job: Job): FailedAttempt {
  const { record, error, attempts, deliveryCount } = job
  return { record, error: error ?? deliveriesUsedUp(job), attempt: deliveryCount - 1 + attempts }
}

/** The error of a job that has failed without one of its own. */
function deliveriesUsedUp({ deliveryCount }: Job): Error {
  const error = new Error(
    `The job was delivered ${deliveryCount} times and never finished: its workers crashed, stopped or released it`
  )
  error.name = 'DeliveriesUsedUp'
  return error
}
