// Streams a topic as server-sent events. The id of each event is the cursor after it. The data is one line of JSON, so
// a record cannot inject event boundaries. A stream closes when its token expires, and its last event gives the reason.

import { readHeader } from '@odradek/http'
import type { Subscription } from '@odradek/operations/follower'
import type { ServedResponse } from '@odradek/world'
import type { Call } from '../call.ts'
import { describeFailure, type Failure } from '../failure.ts'
import { tokenExpired } from '../tokens.ts'
import { encodeCursor } from './cursor.ts'
import { parseReadQuery } from './read-query.ts'
import type { Readers } from './readers.ts'

/** The interval of position events on an idle stream, which also keep proxies from closing it. */
const HEARTBEAT_MS = 15_000
/** The interval at which the caller's credentials are checked again. */
const CHECK_MS = 10_000
const CHUNK_CHARS = 32 * 1024
/** `x-accel-buffering` stops nginx from buffering events. */
const HEADERS = {
  'content-type': 'text/event-stream',
  'cache-control': 'no-store, no-transform',
  'x-accel-buffering': 'no'
}

export async function follow(call: Call, readers: Readers): Promise<ServedResponse> {
  const query = parseReadQuery(call)
  try {
    const subscription = await readers.subscribe(call, query)
    return { status: 200, headers: HEADERS, body: stream(call, readers, subscription, query.topic) }
  } catch (error) {
    // An EventSource gives up on any response that is not a stream, but reconnects when a stream ends.
    const failure = describeFailure(error, call.caller)
    const isTransient = failure.status === 429 || failure.status > 500
    if (!isTransient || readHeader(call.request, 'last-event-id') === undefined) throw error
    return { status: 200, headers: HEADERS, body: endEvent(failure) }
  }
}

async function* stream(
  call: Call,
  readers: Readers,
  subscription: Subscription,
  topic: string
): AsyncGenerator<string> {
  const { request, caller, world } = call
  let lastId = ''
  const event = (name: string, data: string): string => {
    lastId = encodeCursor(topic, subscription.cursor)
    return `id: ${lastId}\n${name}data: ${data}\n\n`
  }
  let unavailable: readonly number[] = []
  const positionEvent = (): string => {
    unavailable = subscription.silent
    return event('event: position\n', encodePosition(unavailable))
  }
  const holdUnread = readers.countUnread(call)
  let heartbeatAtMs = 0
  let checkAtMs = world.clock.monotonicMs() + CHECK_MS
  let chunk = positionEvent()

  try {
    while (!request.signal.aborted) {
      if (chunk !== '') {
        holdUnread(chunk.length)
        yield chunk
        holdUnread(0)
        // Yield to the event loop, so that a fast client that replays a backlog does not starve others.
        if (chunk.length >= CHUNK_CHARS) await world.scheduler.turn('streams')
        chunk = ''
        heartbeatAtMs = world.clock.monotonicMs() + HEARTBEAT_MS
      }

      if (world.clock.monotonicMs() >= checkAtMs) {
        await call.checkAgain()
        checkAtMs = world.clock.monotonicMs() + CHECK_MS
      }
      const validMs = (caller.expiresAtMs ?? Number.POSITIVE_INFINITY) - world.clock.now()
      if (validMs <= 0) throw tokenExpired()
      if (request.signal.aborted) return
      readers.requireOpen()

      try {
        for (let taken = subscription.take(); taken !== undefined; taken = subscription.take()) {
          chunk += event(taken.gap === undefined ? '' : 'event: gap\n', readers.encode(taken))
          if (chunk.length >= CHUNK_CHARS) break
        }
      } catch (error) {
        // Deliver the records that precede a failure. The next `take` throws the error again.
        if (chunk === '') throw error
      }
      if (chunk !== '') continue

      const idleMs = heartbeatAtMs - world.clock.monotonicMs()
      if (idleMs > 0 && String(subscription.silent) === String(unavailable))
        await subscription.changed(Math.min(idleMs, validMs))
      else chunk = positionEvent()
    }
  } catch (error) {
    const failure = describeFailure(error, caller)
    if (failure.status === 500) world.logger.log('ERROR', 'odradek.http', `A stream of ${topic} has failed`, error)
    // The cursor may have passed many records of other keys. After an unsent chunk, it would skip the client's own.
    else if (chunk === '' && encodeCursor(topic, subscription.cursor) !== lastId) yield positionEvent()
    yield endEvent(failure)
  }
}

const encodePosition = (unavailable: readonly number[]): string =>
  JSON.stringify({ type: 'position', ...(unavailable.length > 0 && { unavailable }) })

const endEvent = (failure: Failure): string => `event: end\ndata: ${JSON.stringify({ type: 'end', ...failure })}\n\n`
