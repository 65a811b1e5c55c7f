// Splits a stream of concatenated JSON values without parsing or altering them. The caller validates each value.

const [OPEN_OBJECT, OPEN_ARRAY, CLOSE_OBJECT, CLOSE_ARRAY, COMMA, QUOTE, BACKSLASH, SPACE] = new TextEncoder().encode(
  '{[}],"\\ '
)

interface SplitterOptions {
  /** Yields the elements of an array at the top level, instead of the array. */
  readonly splitsArrays?: boolean
  /** Called before `part` is added to the `heldBytes` of its value. It limits the memory by throwing. */
  check(part: Buffer, heldBytes: number): void
}

export class JsonSplitter {
  readonly #options: SplitterOptions
  /** The remaining bytes of the mark that may precede the values. */
  readonly #byteOrderMark = [...Buffer.from('\ufeff')]
  #parts: Buffer[] = []
  #heldBytes = 0
  /** Only brackets of the outermost kind are counted, so that a wrong inner one spoils only its own value. */
  #opener = OPEN_OBJECT
  #depth = 0
  #isInValue = false
  #isInArray = false
  #isInString = false
  #isEscaped = false

  constructor(options: SplitterOptions) {
    this.#options = options
  }

  /** False if the input so far ends within a value or an array. */
  get isComplete(): boolean {
    return !this.#isInValue && !this.#isInArray
  }

  /** Yields the values that end in `piece`. A value without brackets ends at the separator or whitespace after it. */
  *read(piece: Buffer): Generator<Buffer> {
    let start = 0
    for (let at = 0; at < piece.length; at++) {
      if (!this.#isInValue) {
        if (this.#skip(piece[at])) continue
        this.#isInValue = true
        start = at
      }
      const end = this.#findEnd(piece, at)
      if (end < 0) break

      this.#keep(piece.subarray(start, end))
      const value = Buffer.concat(this.#parts)
      this.#parts = []
      this.#heldBytes = 0
      this.#isInValue = false
      at = end - 1
      yield value
    }
    if (this.#isInValue) this.#keep(piece.subarray(start))
  }

  /** Consumes a byte between two values. Returns false if the byte starts a value. */
  #skip(byte: number): boolean {
    if (byte === this.#byteOrderMark[0]) return this.#byteOrderMark.shift() !== undefined
    const isPunctuation = this.#isInArray ? byte === COMMA || byte === CLOSE_ARRAY : byte === OPEN_ARRAY
    if (!isPunctuation || !this.#options.splitsArrays) return byte <= SPACE
    this.#isInArray = byte !== CLOSE_ARRAY
    return true
  }

  /** The index after the current value, or -1 if the piece ends before it. */
  #findEnd(piece: Buffer, start: number): number {
    for (let at = start; at < piece.length; at++) {
      const byte = piece[at]
      if (this.#isInString) {
        this.#isInString = this.#isEscaped || byte !== QUOTE
        this.#isEscaped = !this.#isEscaped && byte === BACKSLASH
      } else if (byte === QUOTE) {
        this.#isInString = true
      } else if (this.#depth > 0) {
        if (byte === this.#opener) this.#depth++
        else if (byte === (this.#opener === OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_ARRAY)) this.#depth--
        if (this.#depth === 0 && !this.#isInArray) return at + 1
      } else if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
        this.#opener = byte
        this.#depth = 1
      } else if (this.#isInArray ? byte === COMMA || byte === CLOSE_ARRAY : byte <= SPACE) {
        return at
      }
    }
    return -1
  }

  #keep(part: Buffer): void {
    this.#options.check(part, this.#heldBytes)
    this.#parts.push(part)
    this.#heldBytes += part.length
  }
}
