// The value of an OPEN record of version 1, which lists the pending and running ids too (docs/internals/job-ids.md).
// Its numbers are float64, which is exact for offsets and times, and several times faster to convert than int64.
import { DecodeError } from '@odradek/base'

interface ListedGroup {
  readonly offset: number
  readonly dueMs: number
  readonly originOffset: number
  readonly producerId: number
  readonly id?: string | undefined
  readonly rule?: string | undefined
}

interface IdList {
  readonly groups: readonly ListedGroup[]
  readonly running: ReadonlyMap<string, number>
}

const NUMBER_BYTES = 8
const LENGTH_BYTES = 2

/** The result starts with `start` bytes for the caller. */
export function encodeIdList(start: number, { groups, running }: IdList): Buffer {
  const measure = (text = '') => LENGTH_BYTES + Buffer.byteLength(text)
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

export function decodeIdList(bytes: Buffer): IdList {
  let position = 0
  const skip = (length: number): number => {
    position += length
    if (position > bytes.length) throw new DecodeError('the list of job ids is truncated')
    return position - length
  }
  const number = (): number => bytes.readDoubleBE(skip(NUMBER_BYTES))
  const string = (): string | undefined => {
    const length = bytes.readUInt16BE(skip(LENGTH_BYTES))
    return length === 0 ? undefined : bytes.toString('utf8', skip(length), position)
  }

  const groups: ListedGroup[] = []
  for (let left = number(); left > 0; left--) {
    groups.push({
      offset: number(),
      dueMs: number(),
      originOffset: number(),
      producerId: number(),
      id: string(),
      rule: string()
    })
  }

  const running = new Map<string, number>()
  for (let left = number(); left > 0; left--) {
    const offset = number()
    running.set(string() ?? '', offset)
  }
  return { groups, running }
}
