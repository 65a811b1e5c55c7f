// Handles a loss in a worker: the task resumes at a newer generation if the topic has an intact one, and fails
// otherwise. Before it fails, it notes the topic's end offsets, which later prove that a new generation is intact.

import { topicPartitionKey } from '@odradek/base'
import type { Consumer, TopicPartition, TopicPartitionOffset } from '@odradek/client'
import { ConnectError } from '../connect-error.ts'
import type { SinkNotes } from '../connector.ts'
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
  readonly clock: { now(): number; monotonicMs(): number }
  readonly signal: AbortSignal
  readonly consumer: Pick<Consumer, 'committed'>
  readonly reader: Consumer
  readonly notes: SinkNotes
  /** The settings that the sink lacks for a new generation to replace its rows. */
  readonly missingForSwap: string | undefined
  describe(topic: string): Promise<{ topicId: string | undefined; partitions: TopicPartition[] }>
}

export class LossRecovery {
  readonly #options: Options
  /** By topic: the last generation that the task has resumed at. A loss within it is final. */
  readonly #resumed = new Map<string, number>()

  constructor(options: Options) {
    this.#options = options
  }

  /** Returns the offsets to resume at, or throws the error that ends the task. */
  async findOffsets({ loss, message }: LossError, consent: string): Promise<TopicPartitionOffset[]> {
    const { consumer, reader, notes, describe, signal } = this.#options
    const { topic, kind, cause } = loss
    const { topicId, partitions } = await describe(topic)
    const survey = await surveyTopic(reader, partitions, this.#options)
    const committed = await consumer.committed(partitions, { signal })
    const offsets = findRecoveryOffsets(survey, {
      positions: partitions.map((partition) => committed.get(topicPartitionKey(partition))?.offset ?? 0),
      note: (await notes.get(`loss ${topic} ${topicId}`)) as LossNote | undefined
    })

    // A new or emptied table has no stale rows, so it needs no swap.
    const missing = kind === 'snapshot' || kind === 'emptied' ? undefined : this.#options.missingForSwap
    if (offsets !== undefined && missing === undefined && this.#resumed.get(topic) !== survey.newest) {
      this.#resumed.set(topic, survey.newest)
      return offsets.map((offset, partition) => ({ topic, partition, offset }))
    }

    if (offsets === undefined) await this.#note(`loss ${topic} ${topicId}`, survey)
    const remedy = `${missing === undefined ? '' : `set ${missing}, and `}run \`${formatResnapshot(topic)}\``
    if (survey.newest < 0)
      throw new LossError(`${message}. If PostgresSource writes the topic, ${remedy} instead`, loss)
    throw new LossError(`${cause}. To recover, ${remedy}. To accept the loss instead, set ${consent}`, loss)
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

  #note(subject: string, { newest, partitions }: TopicSurvey): Promise<void> {
    const { notes, clock } = this.#options
    return notes.put(subject, { atMs: clock.now(), newest, ends: partitions.map(({ end }) => end) } satisfies LossNote)
  }
}
