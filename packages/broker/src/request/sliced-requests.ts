// Handles and encodes a large request in slices, so that other connections are served in between. Only requests that
// name independent resources are handled in slices; every response is encoded in slices of its longest list.

import { runAtOnce, type Steps } from '@odradek/placement'
import {
  ApiKey,
  ConfigResourceType,
  type DescribeConfigsRequest,
  encodeResponseFrame,
  type MessageCodec,
  type OffsetFetchRequest
} from '@odradek/protocol'
import type { Pause, World } from '@odradek/world'
import type { RequestContext } from './request-context.ts'
import { limitRepeats, SLICED_LISTS } from './request-limits.ts'

type Message = Readonly<Record<string, unknown>>

export const SLICE_ITEMS = 200
const SLICE_INNER_ELEMENTS = 2_000

/**
 * Runs the steps of a handler: in slices for a large request, otherwise at once. The steps must read only immutable
 * state, such as one metadata image.
 */
export function buildResponse<R>(
  { clock }: Pick<World, 'clock'>,
  context: RequestContext,
  steps: Steps<R>
): R | Promise<R> {
  const pause = context.betweenSlices
  if (pause === undefined) return runAtOnce(steps)
  const run = async (): Promise<R> => {
    for (;;) {
      await pause()
      const startMs = clock.monotonicMs()
      const step = steps.next()
      context.addLaterWork(clock.monotonicMs() - startMs)
      if (step.done) return step.value
    }
  }
  return run()
}

/** `handle` gets the request or its slices, and the lists of its responses are joined. */
export async function handleInSlices(
  apiKey: number,
  request: Message,
  { handle, pause }: { handle: (request: Message) => unknown; pause: Pause }
): Promise<unknown> {
  const key = SLICED_LISTS.get(apiKey)
  const items = key === undefined ? [] : (request[key] as readonly unknown[])
  await pause()
  if (key === undefined || items.length <= SLICE_ITEMS) return handle(request)
  // The limits of a handler would apply to each slice alone.
  if (apiKey === ApiKey.DESCRIBE_CONFIGS) {
    const resources = items as DescribeConfigsRequest['resources']
    if (resources.some(({ resourceType }) => resourceType !== ConfigResourceType.TOPIC)) return handle(request)
    limitRepeats(resources.map(({ resourceName }) => resourceName))
  } else if (apiKey === ApiKey.OFFSET_FETCH)
    limitRepeats((items as OffsetFetchRequest['groups']).map(({ groupId }) => groupId))
  else if (apiKey !== ApiKey.FIND_COORDINATOR && apiKey !== ApiKey.DELETE_GROUPS) limitRepeats(items)
  const joined: Record<string, unknown> = {}
  for (let begin = 0; begin < items.length; begin += SLICE_ITEMS) {
    await pause()
    const response = await handle({ ...request, [key]: items.slice(begin, begin + SLICE_ITEMS) })
    if (typeof response !== 'object' || response === null) return response
    for (const [name, value] of Object.entries(response)) {
      const list = joined[name]
      if (Array.isArray(list)) list.push(...value)
      else joined[name] = Array.isArray(value) ? [...value] : value
    }
  }
  return joined
}

/** Gives the same bytes as `encodeResponseFrame`. */
export async function encodeInSlices(
  codec: MessageCodec<unknown>,
  header: { apiVersion: number; correlationId: number },
  response: Message,
  pause: Pause
): Promise<Buffer[]> {
  await pause()
  const lists = Object.entries(response).filter((entry): entry is [string, unknown[]] => Array.isArray(entry[1]))
  const sliced = lists.map(([key, items]) => ({ key, items, slices: toSlices(items) }))
  const longest = sliced.sort((a, b) => b.slices.length - a.slices.length).at(0)
  if (longest === undefined || longest.slices.length <= 1) return encodeResponseFrame(codec, header, response)
  const { key, items, slices } = longest
  const encode = (slice: unknown[]) => Buffer.concat(encodeResponseFrame(codec, header, { ...response, [key]: slice }))
  const isCompact = codec.isFlexible(header.apiVersion)
  const [empty, single] = [encode([]), encode(items.slice(0, 1))]
  // The first byte after the size that differs is the last one of the list's length. The list may also be absent from
  // this version, or be a tagged field.
  const itemsStart = empty.findIndex((byte, index) => index >= 4 && byte !== single[index]) + 1
  if (empty[itemsStart - 1] !== Number(isCompact)) return encodeResponseFrame(codec, header, response)
  const head = empty.subarray(0, itemsStart - encodeLength(0, isCompact).length)
  const tail = empty.subarray(itemsStart)
  const buffers = [head, encodeLength(items.length, isCompact)]
  for (const slice of slices) {
    await pause()
    const bytes = encode(slice)
    buffers.push(bytes.subarray(head.length + encodeLength(slice.length, isCompact).length, bytes.length - tail.length))
  }
  buffers.push(tail)
  head.writeInt32BE(buffers.reduce((size, { length }) => size + length, -4))
  return buffers.filter(({ length }) => length > 0)
}

/** A slice ends after SLICE_ITEMS items, or earlier if the lists inside its items are long. */
function toSlices(items: readonly unknown[]): unknown[][] {
  const slices: unknown[][] = []
  let slice: unknown[] = []
  let elements = 0
  for (const item of items) {
    if (slice.length === 0) slices.push(slice)
    slice.push(item)
    elements += countInnerElements(item)
    if (slice.length < SLICE_ITEMS && elements < SLICE_INNER_ELEMENTS) continue
    slice = []
    elements = 0
  }
  return slices
}

function countInnerElements(item: unknown): number {
  if (typeof item !== 'object') return 0
  let count = 0
  for (const name in item) {
    const value = (item as Message)[name]
    if (Array.isArray(value)) count += value.length
  }
  return count
}

function encodeLength(length: number, isCompact: boolean): Buffer {
  if (!isCompact) return Buffer.from([length >>> 24, length >>> 16, length >>> 8, length])
  const bytes: number[] = []
  let rest = length + 1
  for (; rest >= 0x80; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80)
  return Buffer.from([...bytes, rest])
}
