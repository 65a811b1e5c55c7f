// Handles and encodes a large request in slices, so that other connections are served in between. Only requests that
// name independent resources are handled in slices; every response is encoded in slices of its longest list,
// and so is a huge item of that list.

import {
  ApiKey,
  ConfigResourceType,
  type DescribeConfigsRequest,
  encodeResponseFrame,
  type MessageCodec,
  type OffsetFetchRequest
} from '@odradek/protocol'
import { type Pause, runAtOnce, runInSlices, type Steps, type World } from '@odradek/world'
import type { RequestContext } from './request-context.ts'
import { limitRepeats, SLICED_LISTS } from './request-limits.ts'

type Message = Readonly<Record<string, unknown>>

export const SLICE_ITEMS = 200
const SLICE_INNER_ELEMENTS = 2_000
const HUGE_ITEM_ELEMENTS = 20_000
const SIZE_BYTES = 4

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

  function* timed(): Steps<R> {
    for (;;) {
      const startMs = clock.monotonicMs()
      const step = steps.next()
      context.addLaterWork(clock.monotonicMs() - startMs)
      if (step.done) return step.value
      yield
    }
  }
  // The dispatcher times what runs before the handler returns, so the first step runs afterwards.
  return Promise.resolve(pause()).then(() => runInSlices(timed(), pause))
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
  const encode = (message: Message) => encodeResponseFrame(codec, header, message)
  return encodeLongestList(response, { encode, isCompact: codec.isFlexible(header.apiVersion), pause })
}

interface Encoding {
  /** Encodes a frame around a response or around one item of its lists. */
  encode(value: Message): Buffer[]
  readonly isCompact: boolean
  readonly pause: Pause
}

/** Gives the same bytes as `encoding.encode(value)`. */
async function encodeLongestList(value: Message, encoding: Encoding): Promise<Buffer[]> {
  const { isCompact, pause } = encoding
  const lists = Object.entries(value).filter((entry): entry is [string, unknown[]] => Array.isArray(entry[1]))
  const sliced = lists.map(([key, items]) => ({ key, items, slices: toSlices(items) }))
  const longest = sliced.filter(({ slices }) => slices.length > 1 || isHuge(slices[0]?.[0]))
  if (longest.length === 0) return encoding.encode(value)
  const [{ key, items, slices }] = longest.sort((a, b) => b.slices.length - a.slices.length)
  // Each slice is encoded together with all other fields.
  if (isHuge({ ...value, [key]: [] })) return encoding.encode(value)
  const encode = (slice: unknown[]) => encoding.encode({ ...value, [key]: slice })

  const [empty, single] = [[], [isHuge(items[0]) ? {} : items[0]]].map((slice) => Buffer.concat(encode(slice)))
  // The first byte after the size that differs is the last one of the list's length. The list may also be absent from
  // this version, or be a tagged field.
  const itemsStart = empty.findIndex((byte, index) => index >= SIZE_BYTES && byte !== single[index]) + 1
  if (itemsStart === 0 || empty[itemsStart - 1] !== Number(isCompact)) return encoding.encode(value)
  const head = empty.subarray(0, itemsStart - encodeLength(0, isCompact).length)
  const tail = empty.subarray(itemsStart)

  const buffers = [head, encodeLength(items.length, isCompact)]
  const ofItem = { ...encoding, encode: (item: Message) => encode([item]) }
  for (const slice of slices) {
    await pause()
    const chunks = isHuge(slice[0]) ? await encodeLongestList(slice[0], ofItem) : encode(slice)
    const bytes = chunks.length === 1 ? chunks[0] : Buffer.concat(chunks)
    buffers.push(bytes.subarray(head.length + encodeLength(slice.length, isCompact).length, bytes.length - tail.length))
  }
  buffers.push(tail)
  head.writeInt32BE(buffers.reduce((size, { length }) => size + length, -SIZE_BYTES))
  return buffers.filter(({ length }) => length > 0)
}

/** A slice ends after SLICE_ITEMS items, or earlier if the lists inside its items are long. A huge item is alone. */
function toSlices(items: readonly unknown[]): unknown[][] {
  const slices: unknown[][] = []
  let slice: unknown[] = []
  let elements = 0
  for (const item of items) {
    const isAlone = isHuge(item)
    if (isAlone) slice = []
    if (slice.length === 0) slices.push(slice)
    slice.push(item)
    elements += countInnerElements(item)
    if (!isAlone && slice.length < SLICE_ITEMS && elements < SLICE_INNER_ELEMENTS) continue
    slice = []
    elements = 0
  }
  return slices
}

function isHuge(item: unknown): item is Message {
  return estimateElements(item) > HUGE_ITEM_ELEMENTS
}

/** The list elements at all depths, if each item of a list is as large as the first. */
function estimateElements(item: unknown): number {
  if (typeof item !== 'object' || item instanceof Uint8Array) return 0
  if (Array.isArray(item)) return item.length * (1 + estimateElements(item[0]))
  let count = 0
  for (const name in item) count += estimateElements((item as Message)[name])
  return count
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
