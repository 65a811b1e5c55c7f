// The value of an OPEN record of version 1, which lists the pending and running ids too (docs/internals/queue.md).
// Its numbers are float64, which is exact for offsets and times, and several times faster to convert than int64.
// If a job has a priority, one byte for each group follows the running ids.
// The fields of kept retries follow those bytes, and the groups of such retries have no id.
// The earlier runs of the retries come last, in rows of the same layout that match no group, so that 0.12 skips them.
import { DecodeError } from '@odradek/base'
import { type EarlierRun, nameKeptRetry, parseKeptRetryName } from '@odradek/protocol'
import type { Pause } from '@odradek/world'
import type { HeldGroup } from './held-group.ts'

interface IdList<Groups extends Iterable<HeldGroup>> {
  readonly groups: Groups
  readonly running: ReadonlyMap<string, number>
}

interface EncodedGroups {
  readonly groups: readonly HeldGroup[]
  readonly bytes: Buffer
  /** The position of each group in `bytes`, and then the end. */
  readonly positions: Uint32Array
}

export type IdListDraft = readonly EncodedGroups[]

const ENCODED_AT_ONCE = 4096
const NUMBER_BYTES = 8
const LENGTH_BYTES = 2
const ABSENT = -1
const POSTPONED = 'p'

/** Encodes groups in slices, because a long list takes too long for one turn of the event loop. */
export async function draftIdList(groups: readonly HeldGroup[], pause: Pause): Promise<IdListDraft> {
  const draft: EncodedGroups[] = []
  for (let from = 0; from < groups.length; from += ENCODED_AT_ONCE) {
    if (from > 0) await pause()
    draft.push(encodeGroups(groups.slice(from, from + ENCODED_AT_ONCE)))
  }
  return draft
}

/** The result starts with `start` bytes for the caller. Groups may have been removed or appended since the draft. */
export function encodeIdList(
  start: number,
  { groups, running }: IdList<readonly HeldGroup[]>,
  draft: IdListDraft = []
): Buffer {
  const head = new ListWriter(start + NUMBER_BYTES)
  head.position = start
  head.number(groups.length)

  const parts = [head.bytes]
  let reused = 0
  for (const { groups: drafted, bytes, positions } of draft) {
    let from = 0
    for (let at = 0; at < drafted.length; at++) {
      if (drafted[at] === groups[reused]) reused++
      else {
        if (from < positions[at]) parts.push(bytes.subarray(from, positions[at]))
        from = positions[at + 1]
      }
    }
    parts.push(bytes.subarray(from))
  }
  parts.push(encodeGroups(groups.slice(reused)).bytes, encodeRunning(running))

  const retries = encodeRetries(groups)
  if (retries.length > 0 || groups.some(({ priority }) => priority)) {
    parts.push(Buffer.from(groups.map(({ priority = 0 }) => priority)))
  }
  return Buffer.concat(parts.concat(retries))
}

function encodeGroups(groups: readonly HeldGroup[]): EncodedGroups {
  const ids = groups.map(({ id }) => (parseKeptRetryName(id) ? undefined : id))
  const positions = new Uint32Array(groups.length + 1)
  groups.forEach(({ rule }, at) => {
    positions[at + 1] = positions[at] + 4 * NUMBER_BYTES + measure(ids[at]) + measure(rule)
  })

  const writer = new ListWriter(positions[groups.length])
  groups.forEach(({ offset, dueMs, originOffset, producerId, rule }, at) => {
    writer.number(offset)
    writer.number(dueMs)
    writer.number(originOffset)
    writer.number(producerId)
    writer.string(ids[at])
    writer.string(rule)
  })
  return { groups, bytes: writer.bytes, positions }
}

function encodeRunning(running: ReadonlyMap<string, number>): Buffer {
  const writer = new ListWriter(running.keys().reduce((size, id) => size + NUMBER_BYTES + measure(id), NUMBER_BYTES))
  writer.number(running.size)
  for (const [id, offset] of running) {
    writer.number(offset)
    writer.string(id)
  }
  return writer.bytes
}

function encodeRetries(groups: readonly HeldGroup[]): Buffer[] {
  const retries: Buffer[] = []
  const earlierRuns: Buffer[] = []
  for (const { offset, id: name, earlierRun } of groups) {
    const retry = parseKeptRetryName(name)
    if (retry === undefined) continue

    const fields = 'failedOffset' in retry ? [retry.failedOffset, ABSENT] : [ABSENT, retry.position]
    retries.push(encodeRow([offset, ...fields], retry.id))
    if (earlierRun === undefined) continue

    earlierRuns.push(encodeRow([ABSENT, offset, earlierRun.firstOffset], earlierRun.isPostponed ? POSTPONED : ''))
  }
  return retries.concat(earlierRuns)
}

function encodeRow(numbers: readonly number[], text: string): Buffer {
  const writer = new ListWriter(numbers.length * NUMBER_BYTES + measure(text))
  for (const number of numbers) writer.number(number)
  writer.string(text)
  return writer.bytes
}

const measure = (text = ''): number => LENGTH_BYTES + (text === '' ? 0 : Buffer.byteLength(text))

class ListWriter {
  readonly bytes: Buffer
  position = 0
  readonly #view: DataView

  constructor(size: number) {
    this.bytes = Buffer.alloc(size)
    this.#view = new DataView(this.bytes.buffer, this.bytes.byteOffset, size)
  }

  number(value: number): void {
    this.#view.setFloat64(this.position, value)
    this.position += NUMBER_BYTES
  }

  string(text = ''): void {
    const length = text === '' ? 0 : this.bytes.write(text, this.position + LENGTH_BYTES)
    this.#view.setUint16(this.position, length)
    this.position += LENGTH_BYTES + length
  }
}

/** The groups are decoded during the iteration, so that the caller can pause. `bytes` must stay valid until then. */
export function decodeIdList(bytes: Buffer): IdList<Iterable<HeldGroup>> {
  const reader = new ListReader(bytes)
  for (let left = reader.number(); left > 0; left--) {
    reader.skip(4 * NUMBER_BYTES)
    reader.skip(reader.length())
    reader.skip(reader.length())
  }

  const running = new Map<string, number>()
  for (let left = reader.number(); left > 0; left--) {
    const offset = reader.number()
    running.set(reader.string() ?? '', offset)
  }
  return { groups: decodeGroups(new ListReader(bytes), bytes.subarray(reader.skip(0))), running }
}

/** `rest` has the bytes after the running ids. */
function* decodeGroups(reader: ListReader, rest: Buffer): Generator<HeldGroup> {
  const count = reader.number()
  const priorities = rest.subarray(0, count)
  const retries = decodeRetries(rest.subarray(count))
  for (let at = 0; at < count; at++) {
    const group = {
      offset: reader.number(),
      dueMs: reader.number(),
      originOffset: reader.number(),
      producerId: reader.number(),
      id: reader.string(),
      rule: reader.string()
    }
    if (group.id === undefined) Object.assign(group, retries.get(group.offset))
    yield priorities.at(at) ? { ...group, priority: priorities[at] } : group
  }
}

/** By the offsets of their groups. */
function decodeRetries(bytes: Buffer): Map<number, { id: string; earlierRun?: EarlierRun }> {
  const retries = new Map<number, { id: string; earlierRun?: EarlierRun }>()
  const reader = new ListReader(bytes)
  while (reader.skip(0) < bytes.length) {
    const [offset, first, second] = [reader.number(), reader.number(), reader.number()]
    const text = reader.string() ?? ''
    if (offset === ABSENT) {
      const retry = retries.get(first)
      if (retry !== undefined) retry.earlierRun = { firstOffset: second, isPostponed: text === POSTPONED }
    } else {
      const fields = first === ABSENT ? { position: second } : { failedOffset: first }
      retries.set(offset, { id: nameKeptRetry({ id: text, ...fields }) })
    }
  }
  return retries
}

class ListReader {
  readonly #bytes: Buffer
  #position = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  /** Returns the position of the skipped bytes. */
  skip(length: number): number {
    this.#position += length
    if (this.#position > this.#bytes.length) throw new DecodeError('the list of job ids is truncated')
    return this.#position - length
  }

  number(): number {
    return this.#bytes.readDoubleBE(this.skip(NUMBER_BYTES))
  }

  length(): number {
    return this.#bytes.readUInt16BE(this.skip(LENGTH_BYTES))
  }

  string(): string | undefined {
    const length = this.length()
    return length === 0 ? undefined : this.#bytes.toString('utf8', this.skip(length), this.#position)
  }
}
