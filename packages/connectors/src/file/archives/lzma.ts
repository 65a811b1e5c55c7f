// Reads LZMA2: chunks of literals and of matches with earlier text, whose bits have a range code with adaptive
// probabilities.

import { check, type Input } from './input.ts'

const STATES = 12
/** In the states below this one the last symbol was a literal. */
const FIRST_MATCH_STATE = 7
const POSITION_STATES = 16
const LITERAL_PROBABILITIES = 0x300
const MATCH_BYTES_MIN = 2
/** From this slot on, the middle bits of a distance have no probabilities. */
const FIRST_DIRECT_SLOT = 14
const ALIGN_BITS = 4

const Control = {
  END: 0,
  STORED_WITH_NEW_WINDOW: 1,
  STORED: 2,
  CODED: 0x80,
  NEW_STATE: 0xa0,
  NEW_MODEL: 0xc0,
  NEW_WINDOW: 0xe0
}

const evenOdds = (count: number): Uint16Array => new Uint16Array(count).fill(1024)

class RangeDecoder {
  readonly #bytes: Buffer
  #at = 5
  #range = 0xffffffff
  #code: number

  constructor(bytes: Buffer) {
    check(bytes.length >= 5)
    this.#bytes = bytes
    this.#code = bytes.readUInt32BE(1)
  }

  /** A damaged chunk nearly never ends so. */
  get isFinished(): boolean {
    return this.#at === this.#bytes.length && this.#code === 0
  }

  bit(odds: Uint16Array, index: number): number {
    const bound = (this.#range >>> 11) * odds[index]
    const bit = this.#code < bound ? 0 : 1
    if (bit === 0) {
      this.#range = bound
      odds[index] += (2048 - odds[index]) >> 5
    } else {
      this.#range -= bound
      this.#code -= bound
      odds[index] -= odds[index] >> 5
    }
    this.#refill()
    return bit
  }

  /** The highest bit comes first. */
  tree(odds: Uint16Array, base: number, bitCount: number): number {
    let node = 1
    for (let left = bitCount; left > 0; left--) node = node * 2 + this.bit(odds, base + node)
    return node - (1 << bitCount)
  }

  reverseTree(odds: Uint16Array, base: number, bitCount: number): number {
    let value = 0
    for (let place = 0, node = 1; place < bitCount; place++) {
      const bit = this.bit(odds, base + node)
      node = node * 2 + bit
      value |= bit << place
    }
    return value
  }

  direct(bitCount: number): number {
    let value = 0
    for (let left = bitCount; left > 0; left--) {
      this.#range >>>= 1
      const bit = this.#code < this.#range ? 0 : 1
      this.#code -= bit * this.#range
      value = value * 2 + bit
      this.#refill()
    }
    return value
  }

  #refill(): void {
    if (this.#range >= 1 << 24) return
    this.#range *= 256
    this.#code = this.#code * 256 + this.#bytes[this.#at++]
  }
}

class Lengths {
  readonly #choices = evenOdds(2)
  readonly #short = evenOdds(POSITION_STATES * 8)
  readonly #middle = evenOdds(POSITION_STATES * 8)
  readonly #long = evenOdds(256)

  read(range: RangeDecoder, positionState: number): number {
    if (range.bit(this.#choices, 0) === 0) return MATCH_BYTES_MIN + range.tree(this.#short, positionState * 8, 3)
    if (range.bit(this.#choices, 1) === 0) return MATCH_BYTES_MIN + 8 + range.tree(this.#middle, positionState * 8, 3)
    return MATCH_BYTES_MIN + 16 + range.tree(this.#long, 0, 8)
  }
}

/** The text that matches may refer to. */
class Window {
  /** The number of bytes since the last reset. */
  position = 0
  readonly #ring: Buffer
  #at = 0

  constructor(size: number) {
    this.#ring = Buffer.allocUnsafeSlow(size)
  }

  /** The distance of the last byte is 0. */
  back(distance: number): number {
    check(distance < this.position && distance < this.#ring.length)
    const at = this.#at - distance - 1
    return this.#ring[at < 0 ? at + this.#ring.length : at]
  }

  push(byte: number): number {
    this.#ring[this.#at++] = byte
    if (this.#at === this.#ring.length) this.#at = 0
    this.position++
    return byte
  }
}

class Model {
  readonly #contextBits: number
  readonly #literalPositions: number
  readonly #positionStates: number
  readonly #literals: Uint16Array
  readonly #isMatch = evenOdds(STATES * POSITION_STATES)
  readonly #isRepeat = evenOdds(STATES)
  /** For each of the first three recent distances: whether the repeated one is older. */
  readonly #isOlder = evenOdds(3 * STATES)
  readonly #isLongRepeat = evenOdds(STATES * POSITION_STATES)
  readonly #slots = evenOdds(4 * 64)
  readonly #lowBits = evenOdds(128)
  readonly #alignBits = evenOdds(1 << ALIGN_BITS)
  readonly #matchLengths = new Lengths()
  readonly #repeatLengths = new Lengths()
  /** The newest comes first. */
  readonly #distances = new Uint32Array(4)
  #state = 0

  constructor(properties: number) {
    const literalPositionBits = Math.floor(properties / 9) % 5
    this.#contextBits = properties % 9
    check(properties < 9 * 5 * 5 && this.#contextBits + literalPositionBits <= 4)
    this.#literalPositions = 1 << literalPositionBits
    this.#positionStates = 1 << Math.floor(properties / 45)
    this.#literals = evenOdds((LITERAL_PROBABILITIES * this.#literalPositions) << this.#contextBits)
  }

  decode(range: RangeDecoder, window: Window, length: number): Buffer {
    const text = Buffer.allocUnsafe(length)
    for (let at = 0; at < length; ) {
      const positionState = window.position & (this.#positionStates - 1)
      if (range.bit(this.#isMatch, this.#state * POSITION_STATES + positionState) === 0) {
        text[at++] = window.push(this.#readLiteral(range, window))
        continue
      }

      const isRepeat = range.bit(this.#isRepeat, this.#state) === 1
      const end = at + (isRepeat ? this.#readRepeat(range, positionState) : this.#readMatch(range, positionState))
      check(end <= length)
      while (at < end) text[at++] = window.push(window.back(this.#distances[0]))
    }
    check(range.isFinished)
    return text
  }

  #readLiteral(range: RangeDecoder, window: Window): number {
    const previous = window.position === 0 ? 0 : window.back(0)
    const place = window.position & (this.#literalPositions - 1)
    const base = LITERAL_PROBABILITIES * ((place << this.#contextBits) + (previous >> (8 - this.#contextBits)))
    const state = this.#state
    this.#state = state < 4 ? 0 : state - (state < 10 ? 3 : 6)

    // After a match, the byte that would have continued it chooses the probabilities, until a bit differs from it.
    let isAlike = state >= FIRST_MATCH_STATE
    const expected = isAlike ? window.back(this.#distances[0]) : 0
    let node = 1
    for (let shift = 7; shift >= 0; shift--) {
      const expectedBit = (expected >> shift) & 1
      const bit = range.bit(this.#literals, base + (isAlike ? (1 + expectedBit) << 8 : 0) + node)
      isAlike &&= bit === expectedBit
      node = node * 2 + bit
    }
    return node & 0xff
  }

  /** Returns the length of a match with a new distance. */
  #readMatch(range: RangeDecoder, positionState: number): number {
    const length = this.#matchLengths.read(range, positionState)
    this.#state = this.#state < FIRST_MATCH_STATE ? 7 : 10
    this.#useDistance(this.#readDistance(range, length), 3)
    return length
  }

  #readDistance(range: RangeDecoder, length: number): number {
    const slot = range.tree(this.#slots, Math.min(length - MATCH_BYTES_MIN, 3) * 64, 6)
    if (slot < 4) return slot

    const bitCount = (slot >> 1) - 1
    const first = ((2 + (slot & 1)) << bitCount) >>> 0
    if (slot < FIRST_DIRECT_SLOT) return first + range.reverseTree(this.#lowBits, first - slot, bitCount)
    const middle = range.direct(bitCount - ALIGN_BITS) << ALIGN_BITS
    return first + middle + range.reverseTree(this.#alignBits, 0, ALIGN_BITS)
  }

  /** Returns the length of a match with one of the last four distances. */
  #readRepeat(range: RangeDecoder, positionState: number): number {
    const state = this.#state
    let index = 0
    while (index < 3 && range.bit(this.#isOlder, index * STATES + state) === 1) index++
    this.#useDistance(this.#distances[index], index)

    const isOneByte = index === 0 && range.bit(this.#isLongRepeat, state * POSITION_STATES + positionState) === 0
    if (state >= FIRST_MATCH_STATE) this.#state = 11
    else this.#state = isOneByte ? 9 : 8
    return isOneByte ? 1 : this.#repeatLengths.read(range, positionState)
  }

  #useDistance(distance: number, replacedIndex: number): void {
    for (let at = replacedIndex; at > 0; at--) this.#distances[at] = this.#distances[at - 1]
    this.#distances[0] = distance
  }
}

export async function* readLzma2(input: Input, windowBytes: number): AsyncGenerator<Buffer> {
  const window = new Window(windowBytes)
  let properties: number | undefined
  let model: Model | undefined
  const takeLength = async (): Promise<number> => (await input.take(2)).readUInt16BE() + 1

  for (let control = await input.takeByte(); control !== Control.END; control = await input.takeByte()) {
    if (control === Control.STORED_WITH_NEW_WINDOW || control >= Control.NEW_WINDOW) window.position = 0
    if (control < Control.CODED) {
      check(control <= Control.STORED)
      const stored = await input.take(await takeLength())
      for (const byte of stored) window.push(byte)
      yield stored
      continue
    }

    const textLength = ((control & 0x1f) << 16) + (await takeLength())
    const codeLength = await takeLength()
    if (control >= Control.NEW_MODEL) properties = await input.takeByte()
    if (control >= Control.NEW_STATE && properties !== undefined) model = new Model(properties)
    check(model !== undefined)
    yield model.decode(new RangeDecoder(await input.take(codeLength)), window, textLength)
  }
}
