// Decides where a sink writes a record: to the visible table, to staging, or nowhere. Invariants:
//
// - The ids of the visible and of the staged generation only grow, and the staged one is the newer.
// - A generation is swapped in only when it is complete and the sink has passed its barrier.
// - The sink stores the state no later than the rows that it describes, so redelivery after a crash is harmless.

import { assert } from '@odradek/base'
import type { Generation } from './headers.ts'

/** The end offsets of a topic, indexed by partition. */
export interface TopicEnds {
  readonly topicId?: string | undefined
  readonly offsets: readonly number[]
}

/** What a sink stores for a topic and its table, as JSON. It starts as `{}`. */
export interface GenerationState {
  readonly visible?: number | undefined
  readonly staged?: Generation | undefined
  /** The barrier of the last swap. Records without headers before it belong to a replaced table. */
  readonly swappedAt?: TopicEnds | undefined
}

export interface GenerationDecision {
  /** `restage` discards what is staged, and starts an empty staging table with this record. */
  readonly action: 'ignore' | 'apply' | 'stage' | 'restage'
  /** The same object if nothing has changed. */
  readonly state: GenerationState
}

export function decideGeneration(
  state: GenerationState,
  generation: Generation | undefined,
  record: { readonly topicId?: string | undefined; readonly partition: number; readonly offset: number }
): GenerationDecision {
  const { visible, staged, swappedAt } = state
  if (generation === undefined) {
    const isReplaced =
      swappedAt?.topicId === record.topicId && record.offset < (swappedAt?.offsets[record.partition] ?? 0)
    return { action: isReplaced ? 'ignore' : 'apply', state }
  }

  // A sink that joins after the snapshot, as in an upgrade, adopts its table. A swap would lose the existing rows.
  const newest = staged?.id ?? visible
  if (newest === undefined && generation.isComplete) return { action: 'apply', state: { visible: generation.id } }

  if (newest === undefined || generation.id > newest)
    return { action: 'restage', state: { ...state, staged: generation } }
  if (generation.id < newest) return { action: 'ignore', state }
  if (staged === undefined) return { action: 'apply', state }
  const completes = generation.isComplete && !staged.isComplete
  return { action: 'stage', state: completes ? { ...state, staged: generation } : state }
}

/**
 * The generation of a record without headers. A source can stop sending them after a snapshot. Its later changes must
 * join the staged rows, or the swap would undo them. A generation's id is its start time.
 */
export function inheritGeneration({ staged }: GenerationState, timestamp: number | null): Generation | undefined {
  return staged?.isComplete && (timestamp ?? 0) > staged.id ? staged : undefined
}

/** The state to store atomically with the swap. */
export function afterSwap({ staged }: GenerationState, swappedAt: TopicEnds): GenerationState {
  assert(staged?.isComplete === true, 'only a complete generation is swapped in')
  return { visible: staged.id, swappedAt }
}
