// Nothing awaits restore and standby listeners, so the rejection of an async one would crash the process. A synchronous
// exception still reaches the listener's caller.
import { isThenable } from '../errors.ts'
import type { ReadOptions } from './options.ts'

export function guardListeners(options: ReadOptions, onRejected: (error: unknown) => void): ReadOptions {
  const { stateRestoreListener: restore, standbyUpdateListener: standby } = options
  const guard = (result: unknown): void => {
    if (isThenable(result)) Promise.resolve(result).catch(onRejected)
  }
  return {
    ...options,
    stateRestoreListener: restore && {
      onRestoreStart: (...args) => guard(restore.onRestoreStart?.(...args)),
      onBatchRestored: (...args) => guard(restore.onBatchRestored?.(...args)),
      onRestoreEnd: (...args) => guard(restore.onRestoreEnd?.(...args)),
      onRestoreSuspended: (...args) => guard(restore.onRestoreSuspended?.(...args))
    },
    standbyUpdateListener: standby && {
      onUpdateStart: (...args) => guard(standby.onUpdateStart?.(...args)),
      onBatchLoaded: (...args) => guard(standby.onBatchLoaded?.(...args)),
      onUpdateSuspended: (...args) => guard(standby.onUpdateSuspended?.(...args))
    }
  }
}
