import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ARCHIVE_FORMATS } from '../../src/file/archives.ts'

const TEXT = `${'line\n'.repeat(30_000)}end\n`
/** From `xz --check=sha256 --block-size=150000`: a compressed block, and a stored one with the last line. */
const SHA256 = Buffer.from(
  '/Td6WFoAAArh+wyhAgAhARYAAAB0L+Wj4knvAGFdADYaSh8HtRFpFs9VPF+aS+tMskiNqTT9wjntEmBfQ3Rl56Y9KrzOFZAdnZZ11fSZi8wdo+rK' +
    'ez65ZdqiJCuI9EyQnYSgBSSjm/bgEzA553jyIXy96QionDkaDdtq5PdQAAAAAAAAPehCTyep3VfZmakKftYM2k0zotk2xmKs7Q0jBeVWNsICACEB' +
    'FgAAAHQv5aMBAANlbmQKAEgzL+ZnvFGsSlG6Dv5zREHJDe9Vxgom19snXsu89C8VAAKVAfCTCTQEAAAAcojHzhM6g9cDAAAAAApZWg==',
  'base64'
)
const EMPTY = Buffer.from('/Td6WFoAAArh+wyhAAAAABzfRCEYm0uaAQAAAAAKWVo=', 'base64')
/** The line `crc`, from `xz --check=crc64`. */
const CRC64 = Buffer.from('/Td6WFoAAATm1rRGAgAhARYAAAB0L+WjAQADY3JjCgCFy86De207NQABHARvLJzBH7bzfQEAAAAABFla', 'base64')

async function decode(...parts: Buffer[]): Promise<string> {
  const archive = Buffer.concat(parts)
  async function* read(): AsyncGenerator<Buffer> {
    for (let start = 0; start < archive.length; start += 50) yield archive.subarray(start, start + 50)
  }
  const chunks: Buffer[] = []
  for await (const bytes of ARCHIVE_FORMATS['.xz']?.decompress(read()) ?? []) chunks.push(Buffer.from(bytes))
  return String(Buffer.concat(chunks))
}

function damage(archive: Buffer, position: number): Buffer {
  const copy = Buffer.from(archive)
  copy[position] ^= 1
  return copy
}

test('an xz archive may have several blocks, and several padded streams with different checksums', async () => {
  assert.equal(await decode(CRC64, SHA256, Buffer.alloc(8), EMPTY, CRC64, SHA256), `crc\n${TEXT}crc\n${TEXT}`)
  assert.equal(await decode(EMPTY), '')
})

test('a damaged or truncated xz archive is refused', async () => {
  const lastLine = SHA256.indexOf('end\n')
  const archives = {
    'first digest': damage(SHA256, lastLine - 16),
    'last line': damage(SHA256, lastLine),
    'last digest': damage(SHA256, lastLine + 5),
    index: damage(SHA256, SHA256.length - 20),
    'line with a CRC': damage(CRC64, CRC64.indexOf('crc\n')),
    'no index': SHA256.subarray(0, lastLine + 37),
    'no last byte': SHA256.subarray(0, -1),
    'short padding': Buffer.concat([SHA256, Buffer.alloc(3)])
  }
  for (const [name, archive] of Object.entries(archives))
    await assert.rejects(decode(archive), /corrupt or truncated/, name)
})
