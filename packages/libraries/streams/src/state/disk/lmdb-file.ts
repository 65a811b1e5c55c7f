// Detects a truncated LMDB file using ordinary reads. LMDB memory-maps the file, so a read past its end kills the
// process (SIGBUS). The file size alone is not enough: LMDB never writes a page that is freed by the transaction that
// allocated it, so a healthy file may end before its last page. For such a file, the B-trees are searched for a
// reference to a page past the end.
import type { World } from '@odradek/world'

type File = Awaited<ReturnType<World['disk']['open']>>

interface Tree {
  readonly root: number
  readonly depth: number
  /** True if the leaves may point to further pages: overflow pages of large values, or the roots of named databases. */
  readonly hasLinks: boolean
}

/**
 * The layout of version 2 of LMDB's data format, 64-bit little-endian. The offsets in `meta` are relative to the start
 * of the meta page.
 */
const MAGIC = 0xbeefc0de
const VERSION = 2
const meta = {
  magic: 24,
  version: 28,
  pageBytes: 48,
  flags: 52,
  freeTree: 48,
  mainTree: 96,
  lastPage: 144,
  txnId: 152,
  end: 168
}
const tree = { depth: 6, overflowPages: 24, root: 40 }
const page = { pointerBytes: 20, pointers: 24 }
const node = { flags: 4, keyBytes: 6, key: 8 }
const overflow = { first: 0, count: 16 }
const META_PAGES = 2
const IS_UNSYNCED = 0x1000
const IS_LARGE_VALUE = 1
const IS_DATABASE = 2

/** Also returns false for a missing file, and for a file in another format, which LMDB rejects itself. */
export async function isTruncated(disk: World['disk'], path: string): Promise<boolean> {
  if (!(await disk.exists(path))) return false
  const file = await disk.open(path, 'read')
  try {
    const { size } = await file.stat()
    if (size < meta.end) return true
    const first = await read(file, 0, meta.end)
    if (first.readUInt32LE(meta.magic) !== MAGIC || first.readUInt16LE(meta.version) !== VERSION) return false
    const pageBytes = first.readUInt32LE(meta.pageBytes)
    const pageCount = Math.floor(size / pageBytes)
    if (pageCount < META_PAGES) return true
    const metas = [first, await read(file, pageBytes, meta.end)].sort(
      (a, b) => numberAt(b, meta.txnId) - numberAt(a, meta.txnId)
    )
    // After a reboot, LMDB falls back from an unsynced transaction to the previous transaction.
    for (const each of metas[0].readUInt16LE(meta.flags) & IS_UNSYNCED ? metas : [metas[0]]) {
      const trees = [treeAt(each, meta.freeTree), { ...treeAt(each, meta.mainTree), hasLinks: true }]
      if (numberAt(each, meta.lastPage) >= pageCount && (await hasMissingPage(file, trees, { pageBytes, pageCount })))
        return true
    }
    return false
  } finally {
    await file.close()
  }
}

async function hasMissingPage(
  file: File,
  trees: Tree[],
  { pageBytes, pageCount }: { pageBytes: number; pageCount: number }
): Promise<boolean> {
  let reads = 0
  for (let next = trees.pop(); next !== undefined; next = trees.pop()) {
    const { root, depth, hasLinks } = next
    if (depth === 0) continue
    if (root >= pageCount) return true
    if (depth === 1 && !hasLinks) continue
    // Trees share no pages, so more reads than pages mean that a tree is damaged.
    if (++reads > pageCount) return true
    const bytes = await read(file, root * pageBytes, pageBytes)
    try {
      for (const at of readNodeOffsets(bytes)) {
        const flags = bytes.readUInt16LE(at + node.flags)
        const value = at + node.key + bytes.readUInt16LE(at + node.keyBytes)
        if (depth > 1) trees.push({ root: bytes.readUIntLE(at, 6), depth: depth - 1, hasLinks })
        else if (flags & IS_DATABASE) trees.push(treeAt(bytes, value))
        else if (
          flags & IS_LARGE_VALUE &&
          numberAt(bytes, value + overflow.first) + numberAt(bytes, value + overflow.count) > pageCount
        )
          return true
      }
    } catch {
      // A node that ends outside its page is damaged too.
      return true
    }
  }
  return false
}

function readNodeOffsets(bytes: Buffer): number[] {
  const length = bytes.readUInt16LE(page.pointerBytes) / 2
  return Array.from({ length }, (_, index) => page.pointers + bytes.readUInt16LE(page.pointers + 2 * index))
}

function treeAt(bytes: Buffer, at: number): Tree {
  const hasLinks = numberAt(bytes, at + tree.overflowPages) > 0
  return { root: numberAt(bytes, at + tree.root), depth: bytes.readUInt16LE(at + tree.depth), hasLinks }
}

function numberAt(bytes: Buffer, at: number): number {
  return Number(bytes.readBigUInt64LE(at))
}

async function read(file: File, position: number, length: number): Promise<Buffer> {
  const bytes = Buffer.alloc(length)
  await file.read(position, bytes, 0, length)
  return bytes
}
