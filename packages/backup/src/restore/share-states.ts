// The progress of share groups, replayed from __share_group_state. Workers finish records out of order, so the start
// offset alone would repeat all that they finished behind a slow one.
import {
  decodeRecords,
  decodeRecordType,
  decodeVersioned,
  type RecordBatch,
  ShareSnapshotKey,
  ShareSnapshotValue,
  ShareUpdateKey,
  ShareUpdateValue
} from '@odradek/protocol'
import type { SavedTopic } from '../archive/manifest.ts'
import type { LogAtTime } from './log-at-time.ts'
import type { Planning } from './options.ts'
import { readPieces } from './pieces.ts'
import { type Deliveries, type GroupPosition, positionName, reportUnknownPosition } from './positions.ts'
import type { Selection } from './selection.ts'

/** The start offset is -1 before the group's first fetch, and in an update that does not move it. */
type State = Deliveries & { readonly startOffset: number }

interface Change {
  readonly offset: number
  readonly key: ShareSnapshotKey
  readonly isSnapshot: boolean
  /** Undefined deletes the state. */
  readonly value: State | undefined
}

interface Replayed {
  readonly at: Pick<GroupPosition, 'group' | 'topic' | 'partition'>
  /** The state at the wanted time. */
  kept?: State
  /** The state at the end of the backup. */
  last?: State
  lastOffset: number
}

/** The positions in `topics` that one partition of __share_group_state has. */
export async function replayShareStates(
  planning: Planning,
  selection: Selection<LogAtTime>,
  topics: readonly SavedTopic[]
): Promise<GroupPosition[]> {
  const byId = new Map(topics.map((topic) => [topic.topicId, topic]))
  const states = new Map<string, Replayed>()

  const replay = (change: Change, isKept: boolean): void => {
    const { groupId: group, topicId, partition } = change.key
    const topic = byId.get(topicId)
    if (topic?.partitions[partition] === undefined) return

    const at = { group, topic: topic.name, partition }
    const state = states.get(positionName(at)) ?? { at, lastOffset: -1 }
    states.set(positionName(at), state)

    state.lastOffset = change.offset
    state.last = applyChange(state.last, change)
    if (isKept) state.kept = state.last
  }

  for await (const batches of readPieces(planning, selection.log.pieces)) {
    for (const batch of batches) {
      for (const change of decodeChanges(batch)) replay(change, change.offset < selection.keptBelow(batch))
    }
  }

  // The coordinator deletes old records, so the snapshot that was in force at the time may be gone.
  const { loss, later, startOffset: logStartOffset, certainOffset } = selection.log
  const beginsUnseen = planning.options.asOfMs !== undefined && logStartOffset > certainOffset

  const positions: GroupPosition[] = []
  for (const { at, kept, last, lastOffset } of states.values()) {
    const hasMoved =
      kept?.startOffset !== last?.startOffset || kept?.deliveryCompleteCount !== last?.deliveryCompleteCount
    const mayLackChanges = loss !== undefined || (beginsUnseen && kept === undefined)
    // The log keeps a record of every state that exists, so this one was deleted at an unknown time.
    const hasVanished = last !== undefined && lastOffset < (later?.startOffset ?? 0)
    if ((hasMoved || hasVanished) && mayLackChanges) reportUnknownPosition(planning, at)

    if (kept !== undefined && kept.startOffset >= 0)
      positions.push({ ...at, offset: kept.startOffset, deliveries: kept })
  }
  return positions
}

/** Ranges may overlap. The coordinator combines them when they are written. */
function applyChange(state: State | undefined, { isSnapshot, value }: Change): State | undefined {
  if (isSnapshot || value === undefined) return value
  if (state === undefined) return undefined

  const startOffset = value.startOffset < 0 ? state.startOffset : value.startOffset
  const stateBatches = [...state.stateBatches, ...value.stateBatches].filter(
    ({ lastOffset }) => lastOffset >= startOffset
  )
  return { startOffset, stateBatches, deliveryCompleteCount: value.deliveryCompleteCount }
}

function* decodeChanges(batch: RecordBatch): Generator<Change> {
  for (const { offset, key, value } of batch.isControl ? [] : decodeRecords(batch)) {
    if (key === null) continue

    const type = decodeRecordType(key)
    if (type === ShareSnapshotKey.apiKey) {
      const snapshot = value === null ? undefined : decodeVersioned(ShareSnapshotValue, value).value
      yield { offset, key: ShareSnapshotKey.decode(key.subarray(2), 0), isSnapshot: true, value: snapshot }
    } else if (type === ShareUpdateKey.apiKey) {
      const update = value === null ? undefined : decodeVersioned(ShareUpdateValue, value).value
      yield { offset, key: ShareUpdateKey.decode(key.subarray(2), 0), isSnapshot: false, value: update }
    }
  }
}
