// Collects the values of one Parquet column and encodes them as pages.
//
// Pages are version 1, with PLAIN or dictionary encoding, which every reader supports. Spark, for example, rejects RLE
// booleans.

import type { Dictionary, EncodedPage } from './dictionary.ts'
import { Bytes, compare, ownCopy, type Plain, type Primitive } from './plain.ts'

export type Compress = (bytes: Uint8Array) => Uint8Array

export interface PageOptions {
  readonly compress: Compress
  /**
   * Equal levels or indexes are run-length encoded if they would take at least this many bits, or if no other values
   * remain to be packed.
   */
  readonly runBitsMin: number
}

export interface Statistics {
  /** Includes nulls and NaN. */
  readonly values: number
  readonly nulls: number
  readonly nans: number
  readonly least: Primitive | undefined
  readonly greatest: Primitive | undefined
}

export type Page = Statistics & EncodedPage

/** A field's path in the Parquet schema, and the definition and repetition levels of a non-null value. */
export interface Nesting {
  readonly path: readonly string[]
  readonly definition: number
  readonly repetition: number
}

/** Field headers in Thrift's compact protocol: the delta from the previous field id, and the type. */
const THRIFT = { NEXT_INT: 0x15, SECOND_NEXT_STRUCT: 0x2c, FOURTH_NEXT_STRUCT: 0x4c, STOP: 0 }
const PAGE_TYPE = { DATA: 0, DICTIONARY: 2 }
const ENCODING = { PLAIN: 0, PLAIN_DICTIONARY: 2, RLE: 3 }

export class PageBuilder {
  readonly nesting: Nesting
  readonly plain: Plain
  readonly isFloat: boolean
  readonly #repetitions = new Bytes()
  readonly #definitions = new Bytes()
  readonly #values = new Bytes()
  /** Excludes nulls. */
  #valueCount = 0

  constructor(plain: Plain, nesting: Nesting) {
    this.nesting = nesting
    this.plain = plain
    this.isFloat = plain.element.type === 'FLOAT' || plain.element.type === 'DOUBLE'
  }

  addLevels(repetition: number, definition: number): void {
    if (this.nesting.repetition > 0) this.#repetitions.byte(repetition)
    this.#definitions.byte(definition)
  }

  /** Returns the position after the value. */
  addValue(from: Bytes, at: number, repetition: number): number {
    const width = this.plain.width ?? 4 + from.view.getInt32(at, true)
    this.addLevels(repetition, this.nesting.definition)
    this.#values.append(from.buffer, at, width)
    this.#valueCount++
    return at + width
  }

  /**
   * Encodes the collected values as a dictionary-encoded page, without consuming them. Returns undefined if the
   * dictionary should be abandoned.
   */
  encodeIndexes(
    dictionary: Dictionary,
    { compress, runBitsMin }: PageOptions,
    scratch: Bytes,
    options: { isOnlyPage: boolean }
  ): EncodedPage | undefined {
    const indexes = dictionary.index(this.#values, this.#valueCount, options)
    if (indexes === undefined) return undefined

    this.#writeLevels(scratch, runBitsMin)
    const width = bitWidth(Math.max(1, dictionary.size - 1))
    scratch.byte(width)
    writeRuns(scratch, indexes, { width, runBitsMin })
    return this.#encodeDataPage(ENCODING.PLAIN_DICTIONARY, compress, scratch)
  }

  takePage({ compress, runBitsMin }: PageOptions, scratch: Bytes): Page {
    const statistics = this.#statistics()
    this.#writeLevels(scratch, runBitsMin)
    if (this.plain.element.type === 'BOOLEAN') packBits(scratch, this.#values.take(), 1)
    else scratch.append(this.#values.take())
    const page = this.#encodeDataPage(ENCODING.PLAIN, compress, scratch)

    this.#repetitions.length = this.#definitions.length = this.#valueCount = 0
    return { ...statistics, ...page }
  }

  #writeLevels(to: Bytes, runBitsMin: number): void {
    writeLevels(to, this.#repetitions, { width: bitWidth(this.nesting.repetition), runBitsMin })
    writeLevels(to, this.#definitions, { width: bitWidth(this.nesting.definition), runBitsMin })
  }

  #encodeDataPage(encoding: number, compress: Compress, scratch: Bytes): EncodedPage {
    const details = [this.#definitions.length, encoding, ENCODING.RLE, ENCODING.RLE]
    return encodePage(PAGE_TYPE.DATA, details, compress, scratch)
  }

  #statistics(): Statistics {
    const { width, read, isLess } = this.plain
    const from = this.#values
    const values = this.#definitions.length
    let [nulls, nans, least, greatest] = [values, 0, -1, -1]
    for (let at = 0; at < from.length; at += width ?? 4 + from.view.getInt32(at, true)) {
      nulls--
      if (this.isFloat && Number.isNaN(read(from, at))) nans++
      else if (least < 0) least = greatest = at
      else if (isLess(from, greatest, at)) greatest = at
      else if (isLess(from, at, least)) least = at
    }
    const bound = (at: number): Primitive | undefined => (at < 0 ? undefined : read(from, at))
    return { values, nulls, nans, least: bound(least), greatest: bound(greatest) }
  }
}

export function sumStatistics(parts: readonly Statistics[]): Statistics {
  const sum = (name: 'values' | 'nulls' | 'nans'): number => parts.reduce((total, part) => total + part[name], 0)
  const sorted = (name: 'least' | 'greatest'): Primitive[] => parts.flatMap((part) => part[name] ?? []).sort(compare)
  return {
    values: sum('values'),
    nulls: sum('nulls'),
    nans: sum('nans'),
    least: sorted('least').at(0),
    greatest: sorted('greatest').at(-1)
  }
}

function writeInts(to: Bytes, values: readonly number[]): void {
  for (const value of values) {
    to.byte(THRIFT.NEXT_INT)
    to.varint(2 * value)
  }
}

export function encodeDictionaryPage({ values, size }: Dictionary, compress: Compress, scratch: Bytes): EncodedPage {
  scratch.append(values.buffer, 0, values.length)
  return encodePage(PAGE_TYPE.DICTIONARY, [size, ENCODING.PLAIN_DICTIONARY], compress, scratch)
}

/** Consumes the page content in `scratch`. `details` are the header fields that are specific to the page type. */
function encodePage(type: number, details: readonly number[], compress: Compress, scratch: Bytes): EncodedPage {
  const contentBytes = scratch.length
  const body = compress(scratch.take())
  writeInts(scratch, [type, contentBytes, body.length])
  scratch.byte(type === PAGE_TYPE.DATA ? THRIFT.SECOND_NEXT_STRUCT : THRIFT.FOURTH_NEXT_STRUCT)
  writeInts(scratch, details)
  scratch.byte(THRIFT.STOP)
  scratch.byte(THRIFT.STOP)

  const uncompressedBytes = scratch.length + contentBytes
  scratch.append(body)
  return { bytes: ownCopy(scratch.take()), uncompressedBytes }
}

const bitWidth = (greatest: number): number => 32 - Math.clz32(greatest)

interface Packing extends Pick<PageOptions, 'runBitsMin'> {
  readonly width: number
}

function writeLevels(to: Bytes, levels: Bytes, packing: Packing): void {
  if (packing.width === 0) return
  const start = to.extend(4)
  writeRuns(to, levels.buffer.subarray(0, levels.length), packing)
  to.view.setInt32(start, to.length - start - 4, true)
}

/**
 * Parquet's RLE/bit-packing hybrid. Values are packed in groups of eight, so a run can only start at a group boundary.
 */
function writeRuns(to: Bytes, values: Uint8Array | Int32Array, { width, runBitsMin }: Packing): void {
  let written = 0
  const packUpTo = (end: number): void => {
    if (end === written) return
    to.varint(2 * Math.ceil((end - written) / 8) + 1)
    packBits(to, values.subarray(written, end), width)
  }

  for (let start = 0; start < values.length;) {
    let end = start + 1
    while (end < values.length && values[end] === values[start]) end++

    const isRun = (end - start) * width >= runBitsMin || (start === written && end === values.length)
    if (!isRun) {
      start += 8 * Math.ceil((end - start) / 8)
      continue
    }
    packUpTo(start)
    to.varint(2 * (end - start))
    for (let shift = 0; shift < width; shift += 8) to.byte(values[start] >> shift)
    start = written = end
  }
  packUpTo(values.length)
}

/** Pads the values to groups of eight. They have at most 24 bits. */
function packBits(to: Bytes, values: Uint8Array | Int32Array, width: number): void {
  const groups = Math.ceil(values.length / 8)
  let at = to.extend(groups * width)
  const { buffer } = to
  let pending = 0
  let bits = 0
  for (let index = 0; index < 8 * groups; index++) {
    if (index < values.length) pending |= values[index] << bits
    for (bits += width; bits >= 8; bits -= 8) {
      buffer[at++] = pending
      pending >>= 8
    }
  }
}
