// Decides where a sink writes a record: to the visible table, to staging, or nowhere. Invariants:
//
// - A record is ignored only if its own topic has a newer generation. Within a topic, generation ids only grow.
// - A generation is swapped in only if it is complete, the sink has passed its barrier, and no skip has affected its
//   snapshot. After a skip, the table keeps its rows and receives the generation's remaining records.
// - The sink stores the state no later than the rows that it describes, so redelivery after a crash is harmless.

import { assert } from '@odradek/base'
import type { Generation } from './headers.ts'

/** The end offsets of a topic, indexed by partition. */
export interface TopicEnds {
  readonly topicId?: string | undefined
  readonly offsets: readonly number[]
}

export interface Skips {
  /** The last time at which the user accepted a loss of the topic's records, or set the sink's offsets. */
  readonly lostAtMs?: number | undefined
}

/** What a sink stores for a topic and its table, as JSON. It starts as `{}`. */
export interface GenerationState {
  readonly topicId?: string | undefined
  readonly visible?: number | undefined
  readonly staged?: Generation | undefined
  /** The last accepted loss before staging started. It did not affect the staged generation. */
  readonly lostAtMs?: number | undefined
  /** The barrier of the last swap. Records without headers before it belong to a replaced table. */
  readonly swappedAt?: TopicEnds | undefined
}

export interface GenerationDecision {
  /**
   * `restage` and `adopt` both discard what is staged. `restage` then starts an empty staging table with this record.
   * `adopt` continues in the visible table, because the sink lacks rows of the generation's snapshot.
   */
  readonly action: 'ignore' | 'apply' | 'stage' | 'restage' | 'adopt'
  /** The same object if nothing has changed. */
  readonly state: GenerationState
}

interface DecidedRecord extends Skips {
  readonly topicId?: string | undefined
  readonly partition: number
  readonly offset: number
  readonly isTruncate?: boolean
}

export function decideGeneration(
  stored: GenerationState,
  generation: Generation | undefined,
  record: DecidedRecord
): GenerationDecision {
  const { visible, staged, swappedAt } = stored
  const { topicId, lostAtMs, isTruncate } = record
  if (generation === undefined) {
    const isReplaced = swappedAt?.topicId === topicId && record.offset < (swappedAt?.offsets[record.partition] ?? 0)
    return { action: isReplaced ? 'ignore' : 'apply', state: stored }
  }

  const state = stored.topicId === topicId ? stored : { ...stored, topicId }
  const adopted = { topicId, visible: generation.id, ...(swappedAt && { swappedAt }) }
  const newest = staged?.id ?? visible
  // A sink that joins after the snapshot, as in an upgrade, keeps its table. A swap would lose the existing rows.
  if (newest === undefined && generation.isComplete) return { action: 'apply', state: adopted }

  // A topic that was restored from a backup has a new id, and can continue with an older generation.
  const isRestored = stored.topicId !== topicId && newest !== undefined && generation.id < newest
  if (newest === undefined || generation.id > newest || isRestored) {
    if (!isTruncate && (isRestored || mayLackSnapshot(generation, record)))
      return { action: newest === undefined ? 'apply' : 'adopt', state: adopted }
    return { action: 'restage', state: { ...state, staged: generation, ...(lostAtMs !== undefined && { lostAtMs }) } }
  }

  if (generation.id < newest) return { action: 'ignore', state }
  if (staged === undefined) return { action: 'apply', state }
  if (hasLossSinceStaging(state, record)) return { action: 'adopt', state: adopted }
  const completes = generation.isComplete && !staged.isComplete
  return { action: 'stage', state: completes ? { ...state, staged: generation } : state }
}

/** `first` is the first record that the sink receives of a generation. A generation's id is its start time. */
const mayLackSnapshot = (first: Generation, { lostAtMs = 0 }: Skips): boolean => first.id <= lostAtMs

export const hasLossSinceStaging = (state: GenerationState, { lostAtMs = 0 }: Skips): boolean =>
  lostAtMs > (state.lostAtMs ?? 0)

/**
 * The generation of a record without headers. A source can stop sending them after a snapshot. Its later changes must
 * join the staged rows, or the swap would undo them. A generation's id is its start time.
 */
export function inheritGeneration({ staged }: GenerationState, timestamp: number | null): Generation | undefined {
  return staged?.isComplete && (timestamp ?? 0) > staged.id ? staged : undefined
}

/** The state to store atomically with the swap. */
export function afterSwap({ topicId, staged }: GenerationState, swappedAt: TopicEnds): GenerationState {
  assert(staged?.isComplete === true, 'only a complete generation is swapped in')
  return { topicId, visible: staged.id, swappedAt }
}
