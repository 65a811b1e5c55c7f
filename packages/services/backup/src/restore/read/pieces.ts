// A partition is restored from pieces: offset ranges of its saved copies. It has several pieces if two backups are
// joined for a time between them, or if a damaged chunk is skipped.
import type { RecordBatch } from '@odradek/protocol'
import type { Archive } from '../../archive/archive.ts'
import type { SavedLog } from '../../archive/manifest.ts'
import type { Finding } from '../../findings/findings.ts'
import { type Advance, hasCode } from '../../steps.ts'

interface Visitor {
  /** The batch is valid only during the call. */
  add(batch: RecordBatch): void
  /** Batches are missing from this offset on. */
  interrupt?(offset: number): void
}

/** Ignores damage during a preliminary read of a backup. The full scan that follows reports it. */
export function unlessDamaged<T>(reading: Promise<T>): Promise<T | undefined> {
  return reading.catch((error) => (hasCode(error, 'BACKUP_DAMAGED') ? undefined : Promise.reject(error)))
}

export async function* readPieces(
  archive: Archive,
  pieces: readonly SavedLog[],
  { fromOffset = 0, advance, borrows = false }: { fromOffset?: number; advance?: Advance; borrows?: boolean } = {}
): AsyncGenerator<RecordBatch[]> {
  for (const piece of pieces) {
    const rest = { ...piece, startOffset: Math.max(piece.startOffset, fromOffset) }
    yield* borrows ? archive.borrow(rest, advance) : archive.read(rest, advance)
  }
}

/** Visits batches until `visit` returns true, and returns whether it did. Undefined if a chunk is damaged. */
export function visitUntil(archive: Archive, log: SavedLog, visit: (batch: RecordBatch) => boolean) {
  const search = async (): Promise<boolean> => {
    for await (const batches of archive.borrow(log)) {
      if (batches.some(visit)) return true
    }
    return false
  }
  return unlessDamaged(search())
}

/** Visits every batch, adds a finding for each damaged range, and returns the intact pieces. */
export async function scanPieces(
  archive: Archive,
  pieces: readonly SavedLog[],
  { visitor, findings, advance }: { visitor: Visitor; findings: Finding[]; advance?: Advance }
): Promise<SavedLog[]> {
  const intact: SavedLog[] = []

  for (const piece of pieces) {
    for (let offset = piece.startOffset; offset < piece.endOffset;) {
      const rest = { ...piece, startOffset: offset }
      const lastEndOffset = intact.at(-1)?.endOffset ?? offset
      if (lastEndOffset < offset) visitor.interrupt?.(lastEndOffset)

      const onChunk: Advance = (offsets) => {
        offset += offsets
        advance?.(offsets)
      }
      await unlessDamaged(archive.scan(rest, onChunk, (batch) => visitor.add(batch)))
      intact.push({ ...rest, endOffset: Math.min(offset, piece.endOffset) })
      if (offset >= piece.endOffset) break

      const damage = await describeDamage(archive, piece, offset)
      findings.push({ code: 'DATA_DAMAGED', ...damage })
      offset = damage.lost.endOffset
    }
  }
  return intact
}

async function describeDamage(archive: Archive, piece: SavedLog, offset: number) {
  const chunks = await archive.listChunks(piece)
  const later = chunks.filter(({ startOffset }) => startOffset > offset)
  const endOffset = later.reduce((least, { startOffset }) => Math.min(least, startOffset), piece.endOffset)

  const damaged = chunks.find((chunk) => chunk.startOffset <= offset && offset < chunk.endOffset)
  const problem = damaged === undefined ? 'the chunk is missing' : `${damaged.key} does not match its checksum`
  return { problem, lost: { topic: piece.topic, partition: piece.partition, startOffset: offset, endOffset } }
}
