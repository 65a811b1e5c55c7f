// Decides how a table continues after a bad or lost record. A table that swaps needs no record from before the topic's
// newest generation, so its reader resumes there if that generation is intact, and stops otherwise. Before it stops, it
// stores the topic's end offsets, which later prove that a new generation is intact.

import type { ConsumerRecord, TopicPartition, TopicPartitionOffset } from '@odradek/client'
import { findRecoveryOffsets, type LossNote, type TopicSurvey } from './generations/recovery.ts'

export interface DescribedTopic {
  readonly topic: string
  readonly topicId: string | undefined
  readonly partitions: readonly TopicPartition[]
}

/** What is stored for a table: in a worker's group and offset store, or in the table itself. */
export interface TableStore {
  /** By partition, the offset of the first record that the table lacks. */
  readOffsets(topic: DescribedTopic): Promise<number[]>
  /** A note of an earlier topic with the same name proves nothing, and is not returned. */
  readNote(topic: DescribedTopic): Promise<LossNote | undefined>
  writeNote(topic: DescribedTopic, note: LossNote): Promise<void>
  /**
   * The generation that the table shows, and whether a new one would replace it. A store that has this method can give
   * the right advice even if all records of the topic have expired.
   */
  readGeneration?(topic: string, survey: TopicSurvey): Promise<{ visible: number | undefined; canSwap: boolean }>
  /** Whether the generation of this record would replace the table's rows. */
  replacesRows(record: ConsumerRecord): Promise<boolean>
}

export interface Interruption {
  readonly topic: string
  /** False for a table without stale rows, such as a new or emptied one. */
  readonly needsSwap: boolean
  /** Whether the sink lacks a setting that a swap needs. */
  readonly isSwapDisabled?: boolean
  /** Whether a jump from the table's offsets to these passes the failure. */
  isPassedAt(offsets: readonly number[], stored: readonly number[]): boolean
}

export type Recovery =
  | { readonly action: 'resume'; readonly topicId: string | undefined; readonly offsets: TopicPartitionOffset[] }
  /** The topic has no generations, they do not replace this table's rows, or it needs a new one. */
  | { readonly action: 'stop'; readonly reason: 'no-generations' | 'rows-stay' | 'needs-snapshot' }

export interface RecoveryOptions {
  readonly clock: { now(): number }
  readonly store: TableStore
  /** Calls `surveyTopic` with a consumer other than the reader's. */
  survey(partitions: readonly TopicPartition[]): Promise<TopicSurvey>
}

export class LossRecovery {
  readonly #options: RecoveryOptions
  /** By topic: the last generation that the reader has resumed at. A failure within it is final. */
  readonly #resumed = new Map<string, number>()
  /** By topic: its end offsets when the reader resumed, until the reader has reached them. */
  readonly #resumedEnds = new Map<string, readonly number[]>()

  constructor(options: RecoveryOptions) {
    this.#options = options
  }

  async decide(described: DescribedTopic, { needsSwap, isSwapDisabled, isPassedAt }: Interruption): Promise<Recovery> {
    const { store } = this.#options
    const { topic, topicId, partitions } = described
    const survey = await this.#options.survey(partitions)
    const shown = await store.readGeneration?.(topic, survey)
    if (shown?.canSwap === false) return { action: 'stop', reason: 'rows-stay' }

    const positions = await store.readOffsets(described)
    const isNew = survey.newest !== this.#resumed.get(topic) && survey.newest > (shown?.visible ?? -1)
    const offsets = isNew
      ? findRecoveryOffsets(survey, { positions, note: await store.readNote(described) })
      : undefined

    if (offsets === undefined || !isPassedAt(offsets, positions)) {
      await this.note(described, survey)
      return { action: 'stop', reason: survey.newest < 0 && shown === undefined ? 'no-generations' : 'needs-snapshot' }
    }
    if (needsSwap && isSwapDisabled) return { action: 'stop', reason: 'needs-snapshot' }
    if (needsSwap && !(await this.#replacesRows(survey))) return { action: 'stop', reason: 'rows-stay' }

    const ends = survey.partitions.map(({ end }) => end)
    this.#resumed.set(topic, survey.newest)
    this.#resumedEnds.set(topic, ends)
    return { action: 'resume', topicId, offsets: offsets.map((offset, partition) => ({ topic, partition, offset })) }
  }

  /** A generation that was staged before a skip lacks records. It must not pass its barrier before it is discarded. */
  isResuming(topic: string, positions: readonly number[]): boolean {
    if (this.#resumedEnds.get(topic)?.every((end, partition) => positions[partition] >= end))
      this.#resumedEnds.delete(topic)
    return this.#resumedEnds.has(topic)
  }

  note(topic: DescribedTopic, { newest, partitions }: TopicSurvey): Promise<void> {
    const { store, clock } = this.#options
    return store.writeNote(topic, { atMs: clock.now(), newest, ends: partitions.map(({ end }) => end) })
  }

  async #replacesRows({ partitions }: TopicSurvey): Promise<boolean> {
    for (const record of partitions.flatMap(({ samples = [] }) => samples)) {
      if (await this.#options.store.replacesRows(record)) return true
    }
    return false
  }
}
