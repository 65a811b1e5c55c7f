// Handles a bad or lost record in a worker. A sink that swaps needs no record from before the topic's newest
// generation, so the task resumes there if that generation is intact, and fails otherwise. Before it fails, it stores
// the topic's end offsets, which later prove that a new generation is intact.

import { topicPartitionKey } from '@odradek/base'
import type { Consumer, ConsumerRecord, TopicPartition, TopicPartitionOffset } from '@odradek/client'
import { ConnectError } from '../connect-error.ts'
import type { SinkNotes } from '../connector.ts'
import { BadRecordError } from '../worker/failures.ts'
import { findRecoveryOffsets, type LossNote, surveyTopic, type TopicSurvey } from './generations/recovery.ts'
import type { Loss } from './loss-watch.ts'
import { formatResnapshot } from './settings.ts'

/** Its message has the advice for a topic without generations. */
export class LossError extends ConnectError {
  readonly loss: Loss

  constructor(message: string, loss: Loss) {
    super(message, { reason: 'SINK_RECORDS_LOST', details: { topic: loss.topic, kind: loss.kind } })
    this.loss = loss
  }
}

interface Options {
  readonly clock: { now(): number }
  readonly signal: AbortSignal
  readonly consumer: Pick<Consumer, 'committed'>
  readonly reader: Consumer
  readonly notes: SinkNotes
  readonly appliesTombstones: boolean
  /** The settings that the sink lacks for a new generation to replace its rows. */
  readonly missingForSwap: string | undefined
  replacesRows(record: ConsumerRecord): Promise<boolean>
  describe(topic: string): Promise<{ topicId: string | undefined; partitions: TopicPartition[] }>
}

export class LossRecovery {
  readonly #options: Options
  /** By topic: the last generation that the task has resumed at. A failure within it is final. */
  readonly #resumed = new Map<string, number>()
  /** By topic: its end offsets when the task resumed, until the task has reached them. */
  readonly #resumedEnds = new Map<string, readonly number[]>()

  constructor(options: Options) {
    this.#options = options
  }

  /** Returns the offsets to resume at, or throws the error that fails the task. */
  async resumeAfterLoss(error: LossError, consent: string): Promise<TopicPartitionOffset[]> {
    const { loss, message } = error
    const { topic, kind, cause } = loss
    const { subject, survey, offsets } = await this.#survey(topic)

    // A new or emptied table has no stale rows, so it needs no swap.
    const needsSwap = this.#options.appliesTombstones && kind !== 'snapshot' && kind !== 'emptied'
    const missing = needsSwap ? this.#options.missingForSwap : undefined
    if (offsets !== undefined && missing === undefined) {
      if (needsSwap && !(await this.#replacesRows(survey))) throw error
      return this.#resume(topic, survey, offsets)
    }

    if (offsets === undefined) await this.#note(subject, survey)
    const remedy = `${missing === undefined ? '' : `set ${missing}, and `}run \`${formatResnapshot(topic)}\``
    if (survey.newest < 0)
      throw new LossError(`${message}. If PostgresSource writes the topic, ${remedy} instead`, loss)
    throw new LossError(`${cause}. To recover, ${remedy}. To accept the loss instead, set ${consent}`, loss)
  }

  /** Returns the offsets to resume at, or throws the error that fails the task. */
  async resumeAfterBadRecord(error: BadRecordError): Promise<TopicPartitionOffset[]> {
    const { position, message, cause } = error
    const { topic, partition, offset } = position
    const { subject, survey, offsets } = await this.#survey(topic)
    if (offsets !== undefined && offset < offsets[partition]) {
      if (!(await this.#replacesRows(survey))) throw error
      return this.#resume(topic, survey, offsets)
    }

    await this.#note(subject, survey)
    if (survey.newest < 0 || this.#options.missingForSwap !== undefined) throw error
    const advice = `If the source table is correct now, run \`${formatResnapshot(topic)}\``
    throw new BadRecordError(`${message}. ${advice}`, position, cause)
  }

  /** A generation that was staged before a skip lacks records. It must not pass its barrier before it is discarded. */
  isResuming(topic: string, positions: readonly number[]): boolean {
    if (this.#resumedEnds.get(topic)?.every((end, partition) => positions[partition] >= end))
      this.#resumedEnds.delete(topic)
    return this.#resumedEnds.has(topic)
  }

  /** A new sink on a topic whose records have all expired notices its loss only with the next record. */
  async noteIfExpired(topic: string): Promise<void> {
    const { reader, describe, signal } = this.#options
    const { topicId, partitions } = await describe(topic)
    const starts = await reader.beginningOffsets(partitions, { signal })
    const ends = await reader.endOffsets(partitions, { signal })
    if (ends.entries().some(([key, end]) => end !== starts.get(key))) return
    await this.#note(`loss ${topic} ${topicId}`, await surveyTopic(reader, partitions, this.#options))
  }

  async #survey(topic: string): Promise<{ subject: string; survey: TopicSurvey; offsets: number[] | undefined }> {
    const { consumer, reader, notes, describe, signal } = this.#options
    const { topicId, partitions } = await describe(topic)
    const subject = `loss ${topic} ${topicId}`
    const survey = await surveyTopic(reader, partitions, this.#options)
    const committed = await consumer.committed(partitions, { signal })
    const offsets = findRecoveryOffsets(survey, {
      positions: partitions.map((partition) => committed.get(topicPartitionKey(partition))?.offset ?? 0),
      note: (await notes.get(subject)) as LossNote | undefined
    })
    return { subject, survey, offsets: this.#resumed.get(topic) === survey.newest ? undefined : offsets }
  }

  async #replacesRows({ partitions }: TopicSurvey): Promise<boolean> {
    for (const record of partitions.flatMap(({ samples = [] }) => samples)) {
      if (await this.#options.replacesRows(record)) return true
    }
    return false
  }

  #resume(topic: string, { newest, partitions }: TopicSurvey, offsets: readonly number[]): TopicPartitionOffset[] {
    const ends = partitions.map(({ end }) => end)
    this.#resumed.set(topic, newest)
    this.#resumedEnds.set(topic, ends)
    return offsets.map((offset, partition) => ({ topic, partition, offset }))
  }

  #note(subject: string, { newest, partitions }: TopicSurvey): Promise<void> {
    const { notes, clock } = this.#options
    return notes.put(subject, { atMs: clock.now(), newest, ends: partitions.map(({ end }) => end) } satisfies LossNote)
  }
}
