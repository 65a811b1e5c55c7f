// Handles and encodes a large request in slices, so that other connections are served in between. Only requests that
// name independent resources are handled in slices; every response is encoded in slices of its longest list.

import {
  ApiKey,
  ConfigResourceType,
  type DescribeConfigsRequest,
  encodeResponseFrame,
  type MessageCodec,
  type OffsetFetchRequest
} from '@odradek/protocol'
import type { Pause } from '@odradek/world'
import { limitRepeats, SLICED_LISTS } from './request-limits.ts'

type Message = Readonly<Record<string, unknown>>

export const SLICE_ITEMS = 200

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
  const [key, items = []] = lists.sort(([, a], [, b]) => b.length - a.length).at(0) ?? []
  if (key === undefined || items.length <= SLICE_ITEMS) return encodeResponseFrame(codec, header, response)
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
  for (let begin = 0; begin < items.length; begin += SLICE_ITEMS) {
    await pause()
    const slice = items.slice(begin, begin + SLICE_ITEMS)
    const bytes = encode(slice)
    buffers.push(bytes.subarray(head.length + encodeLength(slice.length, isCompact).length, bytes.length - tail.length))
  }
  buffers.push(tail)
  head.writeInt32BE(buffers.reduce((size, { length }) => size + length, -4))
  return buffers.filter(({ length }) => length > 0)
}

function encodeLength(length: number, isCompact: boolean): Buffer {
  if (!isCompact) return Buffer.from([length >>> 24, length >>> 16, length >>> 8, length])
  const bytes: number[] = []
  let rest = length + 1
  for (; rest >= 0x80; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80)
  return Buffer.from([...bytes, rest])
}
