// Stores a sink's metadata about its destination in the worker's offset store, under a connector name that no source
// uses.

import type { SinkNotes } from '../connector.ts'
import type { TaskOffsets } from '../offsets/offset-store.ts'

export const sinkNotesOwner = (connector: string): string => `odradek.sink:${connector}`

/**
 * Offset store failures only cause a warning, because a worker that runs only sinks may never have needed a working
 * store.
 */
export function createSinkNotes(offsets: TaskOffsets, connector: string, warn: (message: string) => void): SinkNotes {
  const owner = sinkNotesOwner(connector)
  let hasWarned = false
  const warnOnce = ({ message }: Error): void => {
    if (!hasWarned)
      warn(`the worker's offset store is failing, so the sink cannot detect a replaced destination: ${message}`)
    hasWarned = true
  }

  return {
    async get(subject) {
      await offsets.refresh().catch(warnOnce)
      return await offsets.get(owner, { subject })
    },
    put: (subject, note) => offsets.put(owner, [{ partition: { subject }, offset: note }]).catch(warnOnce)
  }
}
