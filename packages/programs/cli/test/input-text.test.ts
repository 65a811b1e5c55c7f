import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withoutMark } from '../src/tool/input-text.ts'

async function read(...chunks: Uint8Array[]): Promise<{ bytes: Buffer; told: string[] }> {
  const input = (async function* () {
    yield* chunks
  })()
  const [pieces, told]: [Uint8Array[], string[]] = [[], []]
  for await (const piece of withoutMark(input, (message) => told.push(message))) pieces.push(piece)
  return { bytes: Buffer.concat(pieces), told }
}

test('Windows input becomes UTF-8 without a byte order mark, wherever the chunks are split', async () => {
  const marked = Buffer.from('\ufeffo-1=Köln 🏰\n', 'utf16le')
  for (const bytes of [Buffer.from('\ufeffo-1=Köln 🏰\n'), marked, Buffer.from(marked).swap16()]) {
    for (let at = 0; at < bytes.length; at++) {
      const { bytes: got, told } = await read(bytes.subarray(0, at), bytes.subarray(at))
      assert.equal(got.toString(), 'o-1=Köln 🏰\n', `cut at ${at}`)
      assert.equal(told.length, 1)
    }
  }
})

test('other input is unchanged, even when it is short or begins like a mark', async () => {
  for (const bytes of [[], [0xef], [0xef, 0xbb], [0xff, 0x00, 0x0a], [0xef, 0xbb, 0xbe, 0x0a], [0x61, 0xff, 0xfe]])
    assert.deepEqual(await read(...bytes.map((byte) => Buffer.of(byte))), { bytes: Buffer.from(bytes), told: [] })
})
