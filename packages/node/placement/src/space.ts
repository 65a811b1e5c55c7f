// How full a move may make a disk. The thresholds are spaced apart, so that no move triggers the reverse move.

export interface Disk {
  readonly id: string
  readonly totalBytes: number
  /** Without the bytes that running copies still need. */
  readonly freeBytes: number
}

/**
 * Disk usage thresholds: the limit for balancing, the start of relief, and the limits for healing and running copies.
 */
export const USED = { balancing: 0.75, relief: 0.8, healing: 0.9, copying: 0.95 } as const

export function usedShare(disks: readonly Disk[], moreBytes = 0): number {
  let [totalBytes, freeBytes] = [0, -moreBytes]
  for (const disk of disks) {
    totalBytes += disk.totalBytes
    freeBytes += disk.freeBytes
  }
  return totalBytes > 0 && totalBytes < Infinity ? 1 - freeBytes / totalBytes : 0
}

/** A large disk that other programs have nearly filled still has room for small logs. */
export const isNegligible = (disk: Disk, bytes: number): boolean => bytes <= disk.freeBytes / 100

/** True if a running copy with `bytesLeft` must be cancelled. */
export const isOverfilled = (disk: Disk, bytesLeft: number): boolean =>
  usedShare([disk]) > USED.copying && !isNegligible(disk, bytesLeft / 2)
