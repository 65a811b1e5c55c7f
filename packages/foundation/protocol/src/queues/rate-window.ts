// The record of `__share_group_state` that stores a queue's rate window (docs/internals/queue.md).
import { extensionCodec } from '../codec.ts'
import { ExtensionTag, extensionField } from '../extensions.ts'

/** The times are in ms since 1970. */
export interface RateWindow {
  /** The writer's epoch. */
  leaderEpoch: number
  /** The leader epoch in the state of the queue's group when the writer took over. */
  priorEpoch: number
  /** Jobs may have started until this time without being stored. */
  unknownUntilMs: number
  /** In ascending order. */
  starts: { timeMs: number; count: number }[]
}

export const RateWindow = extensionCodec<RateWindow>('RateWindow', [
  { name: 'leaderEpoch', type: 'int32', versions: '0+' },
  { name: 'priorEpoch', type: 'int32', versions: '0+' },
  { name: 'unknownUntilMs', type: 'int64', versions: '0+' },
  {
    name: 'starts',
    type: '[]RateStarts',
    versions: '0+',
    fields: [
      { name: 'timeMs', type: 'int64', versions: '0+' },
      { name: 'count', type: 'int32', versions: '0+' }
    ]
  }
])

/** The value of the record, and the payload of ExtensionTag.QUEUE_RATE. */
export interface RateState {
  /** The coordinator refuses the requests of earlier leaders. */
  leaderEpoch: number
  /** Orders the writes of one leader epoch, because a write that has timed out may still arrive. */
  revision: number
  /** A RateWindow after its version. Null in a read, and before the first write. */
  window: Buffer | null
}

export const RateState = extensionCodec<RateState>('RateState', [
  { name: 'leaderEpoch', type: 'int32', versions: '0+' },
  { name: 'revision', type: 'int64', versions: '0+' },
  { name: 'window', type: 'bytes', versions: '0+', nullableVersions: '0+' }
])

export const rateField = (state: RateState) => extensionField(ExtensionTag.QUEUE_RATE, RateState.encode(state, 0))
