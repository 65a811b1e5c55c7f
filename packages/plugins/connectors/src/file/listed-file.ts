// A file of a log, as found by one directory scan.
import { compareText } from '@odradek/base'
import type { Disk, FileStat } from '@odradek/world'
import { COMPRESSION_SUFFIX, Content, isForbidden, isLinkLoop, isMissing, type Readable } from './content.ts'
import { SAMPLE_BYTES } from './cursor.ts'
import { type FileName, parseRotation } from './file-names.ts'

const NOTHING: Buffer = Buffer.alloc(0)

export class ListedFile implements Readable {
  readonly path: string
  /** The file has the log's own name. All other files are rotated files. */
  readonly isLive: boolean
  /** The pattern matches this file itself, not just its log. */
  readonly isWanted: boolean
  readonly isCompressed: boolean
  /** The `2` of `app.log.2.gz`. */
  readonly number: number | undefined
  readonly date: string | undefined
  readonly stat: FileStat
  /** Why the file cannot be read completely. */
  damage: string | undefined
  readonly #disk: Disk
  #head: Buffer | undefined

  private constructor(disk: Disk, { path, isLive, isWanted }: FileName, stat: FileStat) {
    this.#disk = disk
    this.path = path
    this.isLive = isLive
    this.isWanted = isWanted
    this.isCompressed = COMPRESSION_SUFFIX.test(path)
    const rotation = isLive ? {} : parseRotation(path)
    this.number = rotation.number
    this.date = rotation.date
    this.stat = stat
  }

  /** The oldest file comes first, and the live one last. */
  static async list(disk: Disk, names: readonly FileName[]): Promise<ListedFile[]> {
    const files: ListedFile[] = []
    for (const name of names) {
      try {
        files.push(new ListedFile(disk, name, await disk.stat(name.path)))
      } catch (error) {
        // A looping link has no content. The caller reports it if it has the log's own name.
        if (!isMissing(error) && (name.isLive || !isLinkLoop(error))) throw error
      }
    }
    const regular = files.filter(({ stat }) => !stat.isDirectory && !stat.isSpecial)
    return [...sortByAge(regular.filter(({ isLive }) => !isLive)), ...regular.filter(({ isLive }) => isLive)]
  }

  async head(): Promise<Buffer> {
    this.#head ??= await this.#use(NOTHING, (content) => content.read(0, SAMPLE_BYTES))
    return this.#head
  }

  /** True if the file's first bytes have changed since they were read. */
  async hasAnotherHead(): Promise<boolean> {
    const head = this.#head
    return head !== undefined && !head.equals(await this.#use(NOTHING, (content) => content.read(0, head.length)))
  }

  async read(start: number, end: number): Promise<Buffer> {
    if (end <= SAMPLE_BYTES) return (await this.head()).subarray(start, end)
    return this.#use(NOTHING, (content) => content.read(start, end))
  }

  /** The uncompressed size in bytes. */
  async length(): Promise<number> {
    if (!this.isCompressed) return this.stat.size
    return this.#use(0, (content) => content.measure())
  }

  async #use<T>(otherwise: T, use: (content: Content) => Promise<T>): Promise<T> {
    if (this.stat.size === 0) return otherwise
    let content: Content | undefined
    try {
      content = await Content.open(this.#disk, this.path)
      return content === undefined ? otherwise : await use(content)
    } catch (error) {
      if (this.isLive || !isForbidden(error)) throw error
      this.damage = (error as Error).message
      return otherwise
    } finally {
      this.damage ??= content?.damage
      await content?.close()
    }
  }
}

/** Pads numbers, so that `2024-05-01.10` sorts after `2024-05-01.9`. */
const sortableDate = ({ date = '' }: ListedFile): string => date.replace(/\d+/g, (digits) => digits.padStart(20, '0'))

/** Sorts by name where possible, because compression or a late write changes the modification time. */
function sortByAge(files: ListedFile[]): ListedFile[] {
  const byTime = (a: ListedFile, b: ListedFile): number => a.stat.mtimeMs - b.stat.mtimeMs
  if (files.every(({ date }) => date !== undefined))
    return files.sort((a, b) => compareText(sortableDate(a), sortableDate(b)) || byTime(a, b))
  if (files.some(({ number }) => number === undefined)) return files.sort(byTime)

  // logrotate gives the highest number to the oldest file, and Log4j to the newest.
  files.sort((a, b) => (b.number ?? 0) - (a.number ?? 0))
  const alike = files.filter(({ isCompressed }) => isCompressed === files[0].isCompressed)
  const isNewestFirst = alike.length > 1 && alike.slice(1).every((file, at) => byTime(alike[at], file) > 0)
  return isNewestFirst ? files.reverse() : files
}
