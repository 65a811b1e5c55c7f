// Reads one page from a cursor. The response contains the records that existed when the request arrived, up to the
// limits. If there are none, the request waits for new records. The service keeps no state: the client continues with
// the response's cursor.
import type { Subscription } from '@odradek/operations/follower'
import type { ServedResponse } from '@odradek/world'
import type { Call } from '../call.ts'
import { encodeCursor } from './cursor.ts'
import { parseNumber, parseReadQuery } from './read-query.ts'
import type { Readers } from './readers.ts'

export const WAIT_MS = { min: 0, max: 50_000, byDefault: 0 }
export const LIMIT = { min: 1, max: 10_000, byDefault: 500 }
/** A response stops after the record that reaches this size, so a larger record can still be read. */
const RESPONSE_CHARS = 1 << 20
/** How long a read waits for a replay, or for leaders that do not respond. */
const CATCH_UP_MS = 5000
const CATCH_UP_STEP_MS = 20

export async function read(call: Call, readers: Readers): Promise<ServedResponse> {
  const query = parseReadQuery(call)
  const waitMs = parseNumber(call.query, 'waitMs', WAIT_MS)
  const limit = parseNumber(call.query, 'limit', LIMIT)

  const subscription = await readers.subscribe(call, query)
  const { events, isAtEnd } = await collect(call, readers, subscription, { waitMs, limit })
  const cursor = encodeCursor(query.topic, subscription.cursor)
  const { silent } = subscription
  const unavailable = silent.length > 0 ? `,"unavailable":[${silent}]` : ''
  const body = `{"events":[${events.join()}],"cursor":"${cursor}","isAtEnd":${isAtEnd}${unavailable}}`
  return { status: 200, headers: { 'content-type': 'application/json' }, body }
}

async function collect(
  call: Call,
  readers: Readers,
  subscription: Subscription,
  { waitMs, limit }: { readonly waitMs: number; readonly limit: number }
): Promise<{ events: string[]; isAtEnd: boolean }> {
  const { request, caller, world } = call
  const holdUnread = readers.countUnread(call)
  const startMs = world.clock.monotonicMs()
  const isAtEnd = await subscription.markEnds(CATCH_UP_MS / 2)
  const events: string[] = []
  let chars = 0

  while (!request.signal.aborted && events.length < limit && chars < RESPONSE_CHARS) {
    holdUnread(chars)
    const validMs = (caller.expiresAtMs ?? Number.POSITIVE_INFINITY) - world.clock.now()
    if (validMs <= 0) break

    try {
      readers.requireOpen()
      const taken = subscription.take()
      if (taken !== undefined) {
        const event = readers.encode(taken)
        events.push(event)
        chars += event.length
        continue
      }
    } catch (error) {
      // Deliver the records that precede a failure. The next request gets the error.
      if (events.length === 0) throw error
      break
    }

    const ownWaitMs = events.length > 0 ? 0 : waitMs
    const leftMs = startMs + Math.max(ownWaitMs, isAtEnd() ? 0 : CATCH_UP_MS) - world.clock.monotonicMs()
    if (leftMs <= 0) break
    // Poll, because records with other keys advance the subscription to the end without waking it.
    await subscription.changed(Math.min(leftMs, validMs, isAtEnd() ? leftMs : CATCH_UP_STEP_MS))
  }
  holdUnread(chars)
  return { events, isAtEnd: isAtEnd() }
}
