// A column chunk: one column of one row group in an open file.

import { Dictionary, type EncodedPage } from './dictionary.ts'
import { encodeDictionaryPage, type Page, type PageBuilder, type PageOptions } from './pages.ts'
import type { Bytes, Primitive } from './plain.ts'

export interface ChunkOptions extends PageOptions {
  readonly dictionaryBytes: number
  /** Whether fixed-length values may be dictionary-encoded. Java's writer does not do so in version 1 pages. */
  readonly indexesFixed?: boolean
}

/** An estimate of the object overhead per page. */
export const PAGE_OVERHEAD_BYTES = 600
/** Indexes have at most 24 bits. */
const DICTIONARY_BYTES_MAX = 32 << 20

export const compressedBytes = (pages: readonly EncodedPage[]): number =>
  pages.reduce((total, page) => total + page.bytes.length, 0)

const boundBytes = (bound: Primitive | undefined): number => (typeof bound === 'object' ? bound.length : 0)

export class Chunk {
  readonly column: PageBuilder
  pages: Page[] = []
  /** Set by `finish`, if the pages are dictionary-encoded. */
  dictionaryPage: EncodedPage | undefined
  readonly #options: PageOptions
  #dictionary: Dictionary | undefined
  #pageBytes = 0

  constructor(column: PageBuilder, options: ChunkOptions) {
    this.column = column
    this.#options = options

    const { dictionaryBytes, indexesFixed = false } = options
    const { element, width } = column.plain
    const hasDictionary = element.type === 'FIXED_LEN_BYTE_ARRAY' ? indexesFixed : element.type !== 'BOOLEAN'
    const bytesMax = Math.min(dictionaryBytes, DICTIONARY_BYTES_MAX)
    if (hasDictionary) this.#dictionary = new Dictionary({ width, bytesMax })
  }

  get memoryBytes(): number {
    return this.#pageBytes + (this.#dictionary?.memoryBytes ?? 0)
  }

  get storedPages(): EncodedPage[] {
    return this.dictionaryPage ? [this.dictionaryPage, ...this.pages] : this.pages
  }

  /** Turns the values that the column has collected into a page. */
  addPage(scratch: Bytes, { isLast }: { isLast: boolean }): Page {
    const options = this.#options
    const isOnlyPage = isLast && this.pages.length === 0
    const indexed = this.#dictionary && this.column.encodeIndexes(this.#dictionary, options, scratch, { isOnlyPage })
    if (indexed) this.#dictionary?.addPage(indexed)
    else this.#dictionary = undefined

    const page = this.column.takePage(options, scratch)
    this.pages.push(page)
    this.#pageBytes += PAGE_OVERHEAD_BYTES + page.bytes.length + boundBytes(page.least) + boundBytes(page.greatest)
    return page
  }

  /** Keeps the plain or the dictionary encoding, whichever is smaller. */
  finish(scratch: Bytes): void {
    const dictionary = this.#dictionary
    this.#dictionary = undefined
    if (dictionary === undefined || dictionary.size === 0) return

    const first = encodeDictionaryPage(dictionary, this.#options.compress, scratch)
    const savedBytes = compressedBytes(this.pages) - compressedBytes([first, ...dictionary.pages])
    if (savedBytes <= 0) return
    this.dictionaryPage = first
    this.pages = this.pages.map((page, i) => ({ ...page, ...dictionary.pages[i] }))
    this.#pageBytes -= savedBytes
  }
}
