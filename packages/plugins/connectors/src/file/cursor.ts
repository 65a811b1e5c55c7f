// A read position in one file of a log, the file's fingerprint, and their encoding in Connect offsets. Names and inodes
// are reused, and a copy has a new inode, so a file is identified by two content samples: its first bytes, and the
// bytes before the position. The inode only distinguishes files with equal samples.
import { hash } from 'node:crypto'
import { type ConnectObject, DataError } from '@odradek/connect'
import type { FileStat } from '@odradek/world'
import type { Readable } from './content.ts'

export const SAMPLE_BYTES = 1024
const DIGEST_LENGTH = 12

/** A digest of up to SAMPLE_BYTES bytes that end at `end`. */
export interface Sample {
  readonly end: number
  readonly digest: string
}

/**
 * - `live`: the file has the log's name.
 * - `rotated`: it has the name of a rotated file.
 * - `unlisted`: it is deleted or has an unknown name, and is read through its descriptor.
 * - `copy`: it repeats the start of the live file, and is not read.
 * - `skipped`: it is not read for another reason.
 */
const KINDS = ['live', 'rotated', 'unlisted', 'copy', 'skipped'] as const

export type FileState = Pick<FileStat, 'size' | 'mtimeMs' | 'inode' | 'birthtimeMs'>

export interface Cursor {
  kind: (typeof KINDS)[number]
  position: number
  head: Sample
  tail: Sample
  /** The file's metadata when it was last seen. */
  state: FileState
  /** Everything that the file contained in that state has been sent. */
  isDrained: boolean
  /**
   * The file was split from its successor by a truncation (copytruncate), so its last line may continue in the
   * successor.
   */
  isContinued: boolean
}

export const NO_SAMPLE: Sample = { end: 0, digest: '' }

/** `bytes` end at the position `end`. */
export function takeSample(bytes: Buffer, end: number): Sample {
  if (end === 0) return NO_SAMPLE
  return { end, digest: hash('sha256', bytes.subarray(-SAMPLE_BYTES), 'base64url').slice(0, DIGEST_LENGTH) }
}

export async function readSample(file: Readable, end: number): Promise<Sample> {
  return takeSample(await file.read(Math.max(0, end - SAMPLE_BYTES), end), end)
}

export async function hasSample(file: Readable, sample: Sample): Promise<boolean> {
  return sample.end === 0 || (await readSample(file, sample.end)).digest === sample.digest
}

export async function hasSamples(file: Readable, { head, tail }: Cursor): Promise<boolean> {
  return (await hasSample(file, head)) && (await hasSample(file, tail))
}

export function createCursor(kind: Cursor['kind'], state: FileState, head: Buffer): Cursor {
  const samples = { head: takeSample(head, head.length), tail: NO_SAMPLE }
  return { kind, position: 0, ...samples, state, isDrained: false, isContinued: false }
}

export const isRead = ({ kind }: Cursor): boolean => kind !== 'copy' && kind !== 'skipped'
export const isBlank = ({ head }: Cursor): boolean => head.end === 0
export const hasSameInode = (a: FileState, b: FileState): boolean => Boolean(a.inode) && a.inode === b.inode
export const isSameFile = (a: FileState, b: FileState): boolean => hasSameInode(a, b) && a.birthtimeMs === b.birthtimeMs

export function isUnchanged(a: FileState, b: FileState): boolean {
  return a.inode === b.inode && a.size === b.size && a.mtimeMs === b.mtimeMs
}

/**
 * Returns a function that builds the log's offset for a position in `moving`. `position` is the position in the live
 * file, the only field that Java's connector uses. `files` holds the cursors as a string, because Java workers reject
 * nested offsets.
 */
export function formatOffsets(cursors: readonly Cursor[], moving?: Cursor): (position: number) => ConnectObject {
  const livePosition = cursors.find(({ kind }) => kind === 'live')?.position ?? 0
  const texts = cursors.map((cursor) => formatCursor(cursor))
  const files = texts.join(' ')
  if (moving === undefined) return () => ({ position: livePosition, files })
  if (moving.kind === 'live') return (position) => ({ position, files })

  const at = cursors.indexOf(moving)
  const before = [...texts.slice(0, at), formatCursor(moving, '')].join(' ')
  const after = ['', ...texts.slice(at + 1)].join(' ')
  return (position) => ({ position: livePosition, files: before + position + after })
}

function formatCursor(cursor: Cursor, position = cursor.kind === 'live' ? '' : String(cursor.position)): string {
  const { kind, head, tail, state, isDrained, isContinued } = cursor
  const flags = (isDrained ? 'd' : '') + (isContinued ? 'c' : '')
  const numbers = [head.end, tail.end, state.size, state.mtimeMs, state.inode, state.birthtimeMs]
  return [kind, flags, head.digest, tail.digest, ...numbers, position].join(':')
}

/** Undefined for an offset that has only a position. */
export function parseOffset({ position: livePosition, files }: ConnectObject): Cursor[] | undefined {
  if (files === undefined || files === null) return undefined
  return Array.from(String(files).matchAll(/\S+/g), ([text]): Cursor => {
    const [name, flags, headDigest, tailDigest, ...rest] = text.split(':')
    const kind = KINDS.find((known) => known === name)
    if (kind === undefined || rest.length !== 7 || rest.map(Number).some(Number.isNaN))
      throw new DataError("The value for the 'files' key in the offset was not written by this connector; omit the key")

    const [headEnd, tailEnd, size, mtimeMs, , , position] = rest.map(Number)
    const [inode, birthtimeMs] = rest.slice(4).map((number) => (number === '' ? undefined : Number(number)))
    return {
      kind,
      position: kind === 'live' ? Number(livePosition) : position,
      head: { end: headEnd, digest: headDigest },
      tail: { end: tailEnd, digest: tailDigest },
      state: { size, mtimeMs, inode, birthtimeMs },
      isDrained: flags.includes('d'),
      isContinued: flags.includes('c')
    }
  })
}
