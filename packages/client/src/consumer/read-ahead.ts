// Refuses a stream of Node or of the web as the reader of a loop that finishes a record by asking for the next one.
// Such a stream asks before its sink has written, so a sink that fails would lose the records in between.
//
// Only the call stack tells it from a program's loop: `pipeline` uses `for await` too, and ends it as `break` does.
import util from 'node:util'
import { invalidConfig } from '../options.ts'

export const READS_AHEAD =
  "Pipelines read ahead: create the stream with { ack: 'manual' } and call record.ack() when a record is finished"

/** A generator between the stream and the loop hides the reader when it awaits, so several requests are checked. */
const CHECKED_REQUESTS = 100
/** The places from which Node fills a stream. A function at the end of a pipeline is called from elsewhere. */
const PUMPS = /^node:internal\/(streams\/(from |readable |pipeline pump)|webstreams\/readablestream )/

/** Returns the check for each request of a record. It throws INVALID_CONFIG. */
export function createReadAheadCheck(): () => void {
  let requests = 0
  return () => {
    if (++requests > CHECKED_REQUESTS) return

    const caller = util.getCallSites?.().find(({ scriptName }) => scriptName.startsWith('node:'))
    if (caller && PUMPS.test(`${caller.scriptName} ${caller.functionName}`)) throw invalidConfig(READS_AHEAD)
  }
}
