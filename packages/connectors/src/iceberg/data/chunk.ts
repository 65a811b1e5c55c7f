// One column of one row group of an open file.

import { Dictionary, type EncodedPage } from './dictionary.ts'
import { encodeDictionaryPage, type Page, type PageBuilder } from './pages.ts'
import type { Bytes } from './plain.ts'
import type { WriteProperties } from './properties.ts'
import type { Primitive } from './types.ts'

/** An estimate of the objects around the bytes. */
export const PAGE_OVERHEAD_BYTES = 600
/** Java's writer has no dictionaries for the other types in pages of version 1, so its readers may not expect them. */
const DICTIONARY_TYPES = ['INT32', 'INT64', 'FLOAT', 'DOUBLE', 'BYTE_ARRAY']

export const compressedBytes = (pages: readonly EncodedPage[]): number =>
  pages.reduce((total, page) => total + page.bytes.length, 0)

const boundBytes = (bound: Primitive | undefined): number => (typeof bound === 'object' ? bound.length : 0)

export class Chunk {
  readonly column: PageBuilder
  pages: Page[] = []
  /** Set by `finish`, if the pages have indexes. */
  dictionaryPage: EncodedPage | undefined
  readonly #properties: WriteProperties
  #dictionary: Dictionary | undefined
  #pageBytes = 0

  constructor(column: PageBuilder, properties: WriteProperties) {
    this.column = column
    this.#properties = properties
    if (DICTIONARY_TYPES.includes(column.plain.element.type))
      this.#dictionary = new Dictionary({ width: column.plain.width, bytesMax: properties.dictionaryBytes })
  }

  get memoryBytes(): number {
    return this.#pageBytes + (this.#dictionary?.memoryBytes ?? 0)
  }

  get storedPages(): EncodedPage[] {
    return this.dictionaryPage ? [this.dictionaryPage, ...this.pages] : this.pages
  }

  /** Takes the values that the column has collected. */
  addPage(scratch: Bytes, { isLast }: { isLast: boolean }): Page {
    const { compress } = this.#properties
    const isOnlyPage = isLast && this.pages.length === 0
    const indexed = this.#dictionary && this.column.encodeIndexes(this.#dictionary, compress, scratch, { isOnlyPage })
    if (indexed) this.#dictionary?.addPage(indexed)
    else this.#dictionary = undefined

    const page = this.column.takePage(compress, scratch)
    this.pages.push(page)
    this.#pageBytes += PAGE_OVERHEAD_BYTES + page.bytes.length + boundBytes(page.least) + boundBytes(page.greatest)
    return page
  }

  /** Keeps the smaller of the two forms. */
  finish(scratch: Bytes): void {
    const dictionary = this.#dictionary
    this.#dictionary = undefined
    if (dictionary === undefined || dictionary.size === 0) return

    const first = encodeDictionaryPage(dictionary, this.#properties.compress, scratch)
    const savedBytes = compressedBytes(this.pages) - compressedBytes([first, ...dictionary.pages])
    if (savedBytes <= 0) return
    this.dictionaryPage = first
    this.pages = this.pages.map((page, i) => ({ ...page, ...dictionary.pages[i] }))
    this.#pageBytes -= savedBytes
  }
}
