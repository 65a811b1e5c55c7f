// Decides where a record goes. This adds the Iceberg sink's rules to `decideGeneration`, which both sinks share.

import { decideGeneration, type Generation, inheritGeneration } from '@odradek/connect'
import type { RowChange } from '../changes.ts'
import type { Source } from '../offsets.ts'
import type { TableGenerations } from './state.ts'

export interface Placement {
  /**
   * `skip` only advances the offset. `restage` starts an empty staging table, `reset-schema` derives its schema from
   * this record, `abandon` removes it, and `adopt` also continues in the visible table. After these four, the record is
   * placed again.
   */
  readonly action: 'skip' | 'visible' | 'staging' | 'restage' | 'reset-schema' | 'adopt' | 'abandon'
  readonly state: TableGenerations
}

type DecidedRecord = Parameters<typeof decideGeneration>[2]

export interface PlacedRecord extends Source, DecidedRecord {
  readonly timestamp: number | null
  readonly generation: Generation | undefined
  readonly action: RowChange['action']
  readonly isAbandoned?: boolean
}

/** `latestMs` is the largest timestamp that the table has from the topic, or undefined if it has no record of it. */
export function placeRecord(current: TableGenerations, record: PlacedRecord, latestMs: number | undefined): Placement {
  const { topic, topicId, generation = inheritGeneration(current, record.timestamp) } = record
  const before = generation && adopts(current, record, latestMs) ? { topic, topicId, visible: generation.id } : current
  const decision = decideGeneration(before, generation, record)
  if (decision.action === 'adopt') return { action: 'adopt', state: { ...decision.state, topic } }
  const state = decision.state === before ? before : { ...before, ...decision.state, topic }

  if (decision.action === 'ignore') return { action: 'skip', state }
  if (decision.action === 'restage') return { action: 'restage', state: { ...state, needsSchema: true } }
  if (generation === undefined) return { action: 'visible', state: withoutPendingSchema(state) }

  if (decision.action === 'stage' && state.abandoned === generation.id) return { action: 'skip', state }
  if (decision.action === 'stage' && record.isAbandoned)
    return { action: 'abandon', state: { ...state, abandoned: generation.id } }

  const isOpeningTruncate = record.action === 'truncate' && !generation.isComplete
  if (isOpeningTruncate || (state.needsSchema && record.action !== 'write')) return { action: 'skip', state }
  if (decision.action === 'stage') return { action: state.needsSchema ? 'reset-schema' : 'staging', state }
  if (!state.needsSchema) return { action: 'visible', state }

  // The generation was swapped in while empty. Its first row determines the schema, through a second swap.
  const staged = { id: generation.id, isComplete: true }
  return { action: 'restage', state: { ...state, visible: undefined, staged, lostAtMs: record.lostAtMs } }
}

/**
 * The first load of a topic replaces nothing, so it is written directly. The same applies to a snapshot that an earlier
 * release has partly written, since staging would miss its first rows. A generation's id is its start time.
 */
function adopts(state: TableGenerations, record: PlacedRecord, latestMs: number | undefined): boolean {
  const { generation, action, timestamp } = record
  if (state.topic !== undefined || generation === undefined) return false

  const startMs = action === 'truncate' ? (timestamp ?? generation.id) : generation.id
  return latestMs === undefined || latestMs > startMs
}

/** A visible table that receives records without headers is no longer empty, so a second swap would lose rows. */
const withoutPendingSchema = (state: TableGenerations): TableGenerations =>
  state.needsSchema && state.staged === undefined ? { ...state, needsSchema: undefined } : state
