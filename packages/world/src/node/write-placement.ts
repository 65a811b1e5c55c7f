// Decides where a write runs. In the event loop it is a copy into the page cache that saves two thread switches, but a
// hanging disk then stops the whole process. All other writes run on libuv's threads.

/** A longer copy would delay other requests. */
export const LOOP_BYTES_MAX = 64 * 1024

export interface DiskUse {
  /** False when the node must go on while this disk hangs. */
  readonly mayBlock?: boolean
  /** The saving matters only to a busy node. Without a watch, a node counts as busy. */
  readonly watch?: { readonly isBusy: boolean }
}

export function writesInLoop(bytes: number, { mayBlock = true, watch }: DiskUse): boolean {
  return mayBlock && (watch?.isBusy ?? true) && bytes <= LOOP_BYTES_MAX
}

/** Opening and closing small files may wait for the disk too, so they need a watch that reports that. */
export function handlesFilesInLoop(use: DiskUse): boolean {
  return use.watch !== undefined && writesInLoop(0, use)
}

/** For a read that gives up where it would have to wait, and so may run in the event loop on any disk. */
export function readsInLoop(bytes: number, { watch }: DiskUse): boolean {
  return watch?.isBusy === true && bytes > 0 && bytes <= LOOP_BYTES_MAX
}
