// The standard input of a command. `process.stdin` reads a file in pieces of 64 KB, each with two switches between
// threads, so a file is read in larger blocks. Readers still get small pieces, because they split each into lines at once.
import { createReadStream, fstatSync } from 'node:fs'
import { Readable } from 'node:stream'

const STANDARD_INPUT = 0
const BLOCK_BYTES = 1024 * 1024
const PIECE_BYTES = 64 * 1024

export function openStandardInput(): Readable {
  return fstatSync(STANDARD_INPUT).isFile() ? Readable.from(readPieces()) : process.stdin
}

async function* readPieces(): AsyncGenerator<Buffer> {
  const blocks = createReadStream('', { fd: STANDARD_INPUT, autoClose: false, highWaterMark: BLOCK_BYTES })
  for await (const block of blocks) {
    for (let at = 0; at < block.length; at += PIECE_BYTES) yield block.subarray(at, at + PIECE_BYTES)
  }
}
