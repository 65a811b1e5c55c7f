// Writes tar archives (POSIX ustar) whose bytes depend on their content alone: sorted, without times and owners of this
// machine.
import { readFileSync } from 'node:fs'

const BLOCK = 512

/**
 * An entry is a folder (`folder: true`), a link (`link`), or a file (`text`, `bytes`, or `source`, a path here). `mode`
 * as in chmod; `user` and `group` are numbers, 0 by default.
 */
export function* tarOf(entries) {
  for (const [path, entry] of [...entries].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const bytes =
      entry.bytes ?? (entry.source === undefined ? Buffer.from(entry.text ?? '') : readFileSync(entry.source))
    yield header(path, entry, bytes.length)
    if (bytes.length === 0) continue
    yield bytes
    yield Buffer.alloc((BLOCK - (bytes.length % BLOCK)) % BLOCK)
  }
  yield Buffer.alloc(2 * BLOCK)
}

function header(path, { folder = false, link, mode = folder ? 0o755 : 0o644, user = 0, group = 0 }, size) {
  const block = Buffer.alloc(BLOCK)
  const [name, prefix] = split(folder ? `${path}/` : path)
  const octal = (value, at, length) => block.write(`${value.toString(8).padStart(length - 1, '0')}\0`, at)
  block.write(name, 0)
  octal(mode, 100, 8)
  octal(user, 108, 8)
  octal(group, 116, 8)
  octal(size, 124, 12)
  octal(0, 136, 12)
  block.write(' '.repeat(8), 148)
  block.write(folder ? '5' : link === undefined ? '0' : '2', 156)
  block.write(link ?? '', 157)
  block.write('ustar\x0000', 257)
  block.write(prefix, 345)
  octal(
    block.reduce((sum, byte) => sum + byte, 0),
    148,
    7
  )
  return block
}

/** ustar allows 100 bytes for a name and 155 for the folders before it. */
function split(path) {
  if (Buffer.byteLength(path) <= 100) return [path, '']
  const at = path.indexOf('/', Math.max(0, path.length - 101))
  if (at < 0 || at > 155 || at === path.length - 1) throw new Error(`${path} is too long for an archive`)
  return [path.slice(at + 1), path.slice(0, at)]
}
