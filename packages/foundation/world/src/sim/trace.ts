// A hash of all events. Equal seeds must give equal hashes; otherwise something outside the simulation had an
// influence. The last entries are kept as text for the report of a failure.

import { crc32c } from '@odradek/base'

const KEPT = 200

/** Entries are reused in a ring buffer, because one object per event would be 5% of all allocations. */
class Entry {
  timeMs = 0
  actor = ''
  label = ''
  /** The port or position of bytes; -1 for an entry without bytes. */
  place = -1
  length = 0
  crc = 0
}

export class Trace {
  readonly #state = Int32Array.of(0x243f6a88, 0x85a308d3)
  #count = 0
  readonly #last = Array.from({ length: KEPT }, () => new Entry())
  readonly #labels = new Map<string, number>()
  readonly #double = new Float64Array(1)
  readonly #words = new Int32Array(this.#double.buffer)
  readonly #print: ((line: string) => void) | undefined

  constructor(print?: (line: string) => void) {
    this.#print = print
  }

  get count(): number {
    return this.#count
  }

  add(timeMs: number, actor: string, label: string, place = -1, bytes?: Buffer): void {
    const entry = this.#last[this.#count++ % KEPT]
    entry.timeMs = timeMs
    entry.actor = actor
    entry.label = label
    entry.place = place
    this.#mixNumber(timeMs)
    this.#mix(this.#hashLabel(actor))
    this.#mix(this.#hashLabel(label))
    if (bytes !== undefined) {
      entry.length = bytes.length
      entry.crc = crc32c(bytes)
      this.#mixNumber(place)
      this.#mixNumber(entry.length)
      this.#mixNumber(entry.crc)
    }
    this.#print?.(format(entry))
  }

  /** 16 hex digits over all entries. */
  hash(): string {
    const hex = (value: number): string => (value >>> 0).toString(16).padStart(8, '0')
    return hex(this.#state[0]) + hex(this.#state[1])
  }

  /** The last entries as lines, oldest first. */
  lastLines(): string[] {
    const start = this.#count % KEPT
    const ordered =
      this.#count <= KEPT
        ? this.#last.slice(0, this.#count)
        : [...this.#last.slice(start), ...this.#last.slice(0, start)]
    return ordered.map(format)
  }

  #mixNumber(value: number): void {
    this.#double[0] = value
    this.#mix(this.#words[0])
    this.#mix(this.#words[1])
  }

  #mix(word: number): void {
    const state = this.#state
    state[0] = Math.imul(state[0] ^ word, 0x9e3779b1) ^ (state[1] >>> 15)
    const low = Math.imul(state[1] ^ (state[0] >>> 13), 0x85ebca6b) + word
    state[1] = low ^ (low >>> 16)
  }

  #hashLabel(text: string): number {
    let hash = this.#labels.get(text)
    if (hash === undefined) {
      hash = hashText(text)
      if (this.#labels.size < 10_000) this.#labels.set(text, hash)
    }
    return hash
  }
}

export function hashText(text: string): number {
  let hash = 0x811c9dc5
  for (let index = 0; index < text.length; index++) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193)
  return hash
}

function format({ timeMs, actor, label, place, length, crc }: Entry): string {
  const bytes = place < 0 ? '' : `${place} ${length} ${crc}`
  return `${timeMs.toFixed(3).padStart(12)} ms  ${actor.padEnd(12)} ${label} ${bytes}`.trimEnd()
}
