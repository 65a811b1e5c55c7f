// Replays the progress of groups from their coordinators' logs. These logs get the same selection as the records, so an
// offset that a transaction committed is restored exactly when that transaction's records are.
import { SHARE_STATE_TOPIC, ZERO_UUID } from '@odradek/base'
import type { RecordBatch } from '@odradek/protocol'
import type { Archive } from '../../archive/archive.ts'
import type { Manifest, Position, SavedTopic } from '../../archive/manifest.ts'
import { offsetCommits, type ShareChange, type ShareState, shareChanges } from '../../coordinator-logs.ts'
import { type GroupPosition, NO_DELIVERIES } from '../plan/groups.ts'
import type { Selection } from '../plan/selection.ts'
import { earlierTopic, type Source } from '../plan/sources.ts'
import { readPieces, visitUntil } from './pieces.ts'

interface Change {
  readonly key: string
  readonly offset: number
  readonly position: GroupPosition | undefined
  /** The change does not depend on earlier records. */
  readonly isSnapshot: boolean
}

const positionKey = ({ group, topic, partition }: Omit<Position, 'offset'>): string => `${topic} ${partition} ${group}`

/** The positions in `topics` from one partition of __consumer_offsets or __share_group_state. */
export async function replayPositions(archive: Archive, selection: Selection, topics: readonly SavedTopic[]) {
  const { topic, pieces, findings, later, laterOffset = Infinity } = selection.log
  const decode = topic === SHARE_STATE_TOPIC ? createShareDecoder(topics) : createCommitDecoder(topics)
  const states = new Map<string, { kept?: GroupPosition; next?: Change; isExact?: boolean }>()

  for await (const batches of readPieces(archive, pieces)) {
    for (const batch of batches) {
      for (const change of decode(batch)) {
        const state = states.get(change.key) ?? {}
        if (change.offset < selection.keptBelow(batch)) {
          // Cleanup removes a key's oldest records first, so once the later backup has one record, it has all that
          // follow.
          const isExact = state.isExact || (change.isSnapshot && change.offset >= laterOffset)
          states.set(change.key, { kept: change.position, isExact })
        } else {
          states.set(change.key, { ...state, next: change })
        }
      }
    }
  }

  // A key that the later backup lacks was deleted at an unknown time, along with its last changes.
  const remaining = new Set<string>()
  if (findings.length > 0 && later !== undefined) {
    await visitUntil(archive, later, (batch) => {
      for (const { key } of decode(batch)) remaining.add(key)
      return false
    })
  }

  return [...states].flatMap(([key, { kept, next, isExact }]): GroupPosition | [] => {
    const last = next?.position
    const progress = (at?: GroupPosition) => `${at?.offset} ${at?.deliveries?.deliveryCompleteCount}`
    const isIdle = next === undefined ? remaining.has(key) : progress(kept) === progress(last)
    if (findings.length === 0 || isExact || isIdle) return kept ?? []

    // Without any offset, the group could start at the end of the log.
    const position =
      kept ?? (last && { ...last, offset: 0, metadata: '', deliveries: last.deliveries && NO_DELIVERIES })
    return position === undefined ? [] : { ...position, doubt: 'compacted' }
  })
}

function createCommitDecoder(topics: readonly SavedTopic[]) {
  const byName = new Map(topics.map((topic) => [topic.name, topic]))

  return function* (batch: RecordBatch): Generator<Change> {
    for (const { offset, key, value } of offsetCommits(batch)) {
      const { group, topic, partition } = key
      const saved = byName.get(topic)
      if (saved?.partitions[partition] === undefined) continue

      const at = { group, topic, partition, isTransactional: batch.isTransactional }
      const isValid = value !== undefined && value.offset >= 0 && [ZERO_UUID, saved.topicId].includes(value.topicId)
      const position = isValid ? { ...at, offset: value.offset, metadata: value.metadata } : undefined
      yield { key: positionKey(at), offset, position, isSnapshot: true }
    }
  }
}

/** Workers finish records out of order, so the start offset alone would repeat everything after a slow record. */
function createShareDecoder(topics: readonly SavedTopic[]) {
  const byId = new Map(topics.map((topic) => [topic.topicId, topic]))
  const states = new Map<string, ShareState | undefined>()

  return function* (batch: RecordBatch): Generator<Change> {
    for (const change of shareChanges(batch)) {
      const { groupId: group, topicId, partition } = change.key
      const saved = byId.get(topicId)
      if (saved?.partitions[partition] === undefined) continue

      const at = { group, topic: saved.name, partition }
      const key = positionKey(at)
      const state = applyShareChange(states.get(key), change)
      states.set(key, state)
      const position =
        state && state.startOffset >= 0 ? { ...at, offset: state.startOffset, deliveries: state } : undefined
      yield { ...change, key, position }
    }
  }
}

/** Ranges may overlap. The coordinator combines them when they are written. */
function applyShareChange(state: ShareState | undefined, { isSnapshot, value }: ShareChange): ShareState | undefined {
  if (isSnapshot || value === undefined) return value
  if (state === undefined) return undefined

  const startOffset = value.startOffset < 0 ? state.startOffset : value.startOffset
  const stateBatches = [...state.stateBatches, ...value.stateBatches].filter((each) => each.lastOffset >= startOffset)
  return { startOffset, stateBatches, deliveryCompleteCount: value.deliveryCompleteCount }
}

/** The positions in the manifests, for a backup without the coordinator's log. */
export function listPositions(source: Source, list: 'groupPositions' | 'sharePositions'): GroupPosition[] {
  const { topic, manifest, earlier, asOfMs } = source
  const inTopic = (from: Manifest | undefined): GroupPosition[] =>
    from?.[list]?.filter((at) => at.topic === topic.name && at.partition < topic.partitions.length) ?? []

  const known = inTopic(asOfMs === Infinity ? manifest : earlierTopic(source) && earlier)
  const positions = new Map(known.map((at) => [positionKey(at), at]))
  for (const at of inTopic(manifest)) {
    const old = positions.get(positionKey(at)) ?? { ...at, offset: 0 }
    positions.set(positionKey(at), old.offset === at.offset ? old : { ...old, doubt: 'compacted' })
  }

  const shared = list === 'sharePositions' && ({ deliveries: NO_DELIVERIES, doubt: 'startOnly' } as const)
  return Array.from(positions.values(), (at) => ({ ...at, ...shared }))
}
