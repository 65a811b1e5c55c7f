// Groups files into logs. A log is the path that an application writes to, plus its rotated files.
import { type Disk, systemErrorCode } from '@odradek/world'
import { COMPRESSION_SUFFIX, isForbidden, isLinkLoop, isMissing } from './content.ts'

const DATE = String.raw`[-._](?:\d{8}|\d{4}[-._]\d\d)(?:[-._T]?\d)*`
/** `app.log.1`, `app.log-20260131`, `app.log.2026-01-31`, `app.log.old` */
const SUFFIX = new RegExp(String.raw`(?<=.)(?:${DATE}|\.\d+|\.old)$`)
/** `app.1.log`, `app-2026-01-31.0.log` */
const INFIX = new RegExp(String.raw`(?<=.)(?:${DATE}|\.\d+)(?=\.[a-zA-Z]+$)`)

/** rsyslog names logs after host addresses, whose last octet looks like a rotation number. */
const ADDRESS = /(?<![\d.])\d{1,3}(?:\.\d{1,3}){3}$/

export interface NameSettings {
  readonly file: string
  readonly rotatedFolder: string
  /** Whether `app.1.log` is a rotated file of `app.log`, instead of a separate log. */
  readonly hasInfixes: boolean
}

export interface FileName {
  readonly path: string
  readonly isLive: boolean
  readonly isWanted: boolean
}

export const isPattern = (file: string): boolean => file.includes('*')

export const hasInfix = (path: string): boolean => INFIX.test(splitPath(path).name.replace(COMPRESSION_SUFFIX, ''))

/** Whether a file that matches the pattern may be a separate log, although it is named like a rotated file. */
export const mayBeSeparateLog = ({ path, isLive, isWanted }: FileName): boolean =>
  isWanted && !isLive && !COMPRESSION_SUFFIX.test(path) && hasInfix(path)

/** Parses the number or date that rotation has added to a file name. */
export function parseRotation(path: string): { number?: number; date?: string } {
  const name = splitPath(path).name.replace(COMPRESSION_SUFFIX, '')
  const added = (SUFFIX.exec(name) ?? INFIX.exec(name))?.[0].slice(1) ?? ''
  if (/^\d{1,7}$/.test(added)) return { number: Number(added) }
  return /^\d/.test(added) ? { date: added } : {}
}

export class FileNames {
  readonly #disk: Disk
  readonly #file: string
  readonly #rotatedFolder: string
  readonly #hasInfixes: boolean
  readonly #warn: (message: string) => void

  constructor(disk: Disk, names: NameSettings, warn: (message: string) => void) {
    this.#disk = disk
    this.#file = names.file
    this.#rotatedFolder = names.rotatedFolder
    this.#hasInfixes = names.hasInfixes
    this.#warn = warn
  }

  /** Returns the files of each log, by the log's path. The logs in `known` are always included. */
  async findLogs(known: ReadonlySet<string>, only?: string): Promise<Map<string, FileName[]>> {
    const logs = new Map([...known].map((path) => [path, [liveName(path)]]))
    const { folder: folderPattern, name: namePattern } = splitPath(this.#file)
    const pattern = compile(namePattern)

    for (const folder of only === undefined ? await this.#expand(folderPattern) : [splitPath(only).folder]) {
      const names = await this.#readdir(folder)
      const present = new Set(names)
      const isHere = (name: string): boolean => present.has(name) || known.has(folder + name)
      const findLog = (name: string): string | undefined => {
        const plain = name.replace(COMPRESSION_SUFFIX, '')
        // Separate logs can also have names such as `node.1.log`.
        const stem = plain.replace(INFIX, '')
        const stems = this.#hasInfixes && stem !== plain && isHere(stem) ? [stem] : []
        const isAddress = ADDRESS.test(plain) && !isHere(plain.replace(SUFFIX, ''))
        const withoutSuffix = isAddress ? plain : plain.replace(SUFFIX, '')
        const own = [name, plain].filter((candidate) => known.has(folder + candidate))
        return [...own, ...stems, withoutSuffix, plain, name].find((candidate) => pattern.test(candidate))
      }
      const add = (name: string, path: string, isWanted: boolean): void => {
        const log = findLog(name)
        if (log === undefined) return
        const files = logs.getOrInsertComputed(folder + log, () => [liveName(folder + log)])
        if (path !== folder + log) files.push({ path, isLive: false, isWanted })
      }

      for (const name of names) add(name, folder + name, pattern.test(name))
      const other = this.#otherFolder(folder)
      if (other === undefined) continue
      // Several directories may share one directory for rotated files.
      const isShared = isPattern(folderPattern) && !other.startsWith(folder)
      for (const name of await this.#readdir(other)) {
        if (!isShared || isHere(findLog(name) ?? '')) add(name, other + name, false)
      }
    }
    return logs
  }

  #otherFolder(folder: string): string | undefined {
    if (['', '.', './'].includes(this.#rotatedFolder)) return undefined
    const isAbsolute = /^(?:[a-zA-Z]:)?[\\/]/.test(this.#rotatedFolder)
    const other = (isAbsolute ? '' : folder) + this.#rotatedFolder.replace(/[\\/]?$/, '/')
    return other === folder ? undefined : other
  }

  /** Returns the directories that match a pattern. Each is either an empty string or ends with a separator. */
  async #expand(folderPattern: string): Promise<string[]> {
    if (!isPattern(folderPattern)) return [folderPattern]
    const { folder, name } = splitPath(folderPattern.slice(0, -1))
    const pattern = compile(name)
    const found: string[] = []
    for (const parent of await this.#expand(folder)) {
      const names = isPattern(name) ? (await this.#readdir(parent)).filter((entry) => pattern.test(entry)) : [name]
      for (const entry of names) found.push(parent + entry + folderPattern.slice(-1))
    }
    return found
  }

  async #readdir(folder: string): Promise<string[]> {
    try {
      return await this.#disk.readdir(folder || '.')
    } catch (error) {
      if (isForbidden(error) || isLinkLoop(error))
        this.#warn(
          `${folder} cannot be listed (${systemErrorCode(error)}), so the source finds no new or rotated files in it`
        )
      else if (!isMissing(error)) throw error
      return []
    }
  }
}

const liveName = (path: string): FileName => ({ path, isLive: true, isWanted: true })

function splitPath(path: string): { folder: string; name: string } {
  const at = Math.max(path.lastIndexOf('/'), path.lastIndexOf('\\')) + 1
  return { folder: path.slice(0, at), name: path.slice(at) }
}

/** As in a shell, `*` does not match the leading dot of a hidden file. */
function compile(name: string): RegExp {
  const parts = name.split('*').map(RegExp.escape)
  return new RegExp(`^${name.startsWith('*') ? '(?!\\.)' : ''}${parts.join('.*')}$`, 's')
}
