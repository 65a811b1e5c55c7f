// Keeps what a sink knows of its destination in the worker's offsets, under a name that no source has.

import type { SinkNotes } from '../connector.ts'
import type { TaskOffsets } from '../offsets/offset-store.ts'

/** A worker that has only sinks may never have needed its offsets, so the sink goes on without them. */
export function createSinkNotes(offsets: TaskOffsets, connector: string, warn: (message: string) => void): SinkNotes {
  const owner = `odradek.sink:${connector}`
  let hasWarned = false
  const warnOnce = ({ message }: Error): void => {
    if (!hasWarned) warn(`a replaced destination may go unnoticed, because the worker's offsets fail: ${message}`)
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
