// The value of an OPEN record of version 1, which lists the pending and running ids too (docs/internals/job-ids.md).
// Its numbers are float64, which is exact for offsets and times, and several times faster to convert than int64.
import { DecodeError } from '@odradek/base'
import type { HeldGroup } from './held-group.ts'

interface IdList<Groups extends Iterable<HeldGroup>> {
  readonly groups: Groups
  readonly running: ReadonlyMap<string, number>
}

const NUMBER_BYTES = 8
const LENGTH_BYTES = 2

/** The result starts with `start` bytes for the caller. */
export function encodeIdList(start: number, { groups, running }: IdList<readonly HeldGroup[]>): Buffer {
  const measure = (text = '') => LENGTH_BYTES + (text === '' ? 0 : Buffer.byteLength(text))
  let size = start + 2 * NUMBER_BYTES
  for (const { id, rule } of groups) size += 4 * NUMBER_BYTES + measure(id) + measure(rule)
  for (const id of running.keys()) size += NUMBER_BYTES + measure(id)

  const bytes = Buffer.alloc(size)
  let position = start
  const number = (value: number): void => {
    position = bytes.writeDoubleBE(value, position)
  }
  const string = (text = ''): void => {
    const length = text === '' ? 0 : bytes.write(text, position + LENGTH_BYTES)
    position = bytes.writeUInt16BE(length, position) + length
  }

  number(groups.length)
  for (const { offset, dueMs, originOffset, producerId, id, rule } of groups) {
    number(offset)
    number(dueMs)
    number(originOffset)
    number(producerId)
    string(id)
    string(rule)
  }

  number(running.size)
  for (const [id, offset] of running) {
    number(offset)
    string(id)
  }
  return bytes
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
  return { groups: decodeGroups(new ListReader(bytes)), running }
}

function* decodeGroups(reader: ListReader): Generator<HeldGroup> {
  for (let left = reader.number(); left > 0; left--) {
    yield {
      offset: reader.number(),
      dueMs: reader.number(),
      originOffset: reader.number(),
      producerId: reader.number(),
      id: reader.string(),
      rule: reader.string()
    }
  }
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
