// The decoders of xz and bzip2 against liblzma and libbzip2, which Python has.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { createMemoryDisk } from '@odradek/world/node'
import { Content } from '../../src/file/content.ts'

const prng = createPrng(1)
const noise = (length: number): Buffer => Buffer.from(Array.from({ length }, () => prng.below(256)))
const lines = (count: number): Buffer =>
  Buffer.from(Array.from({ length: count }, (_, n) => `${n} GET /${prng.below(5000)} ${' '.repeat(n % 9)}ž\n`).join(''))
const TEXTS = [Buffer.of(), lines(1), Buffer.concat([lines(6000), noise(70_000), Buffer.alloc(2_200_000), lines(500)])]

const WRITERS = [
  ['xz', 'lzma.compress(text)'],
  ['xz', 'lzma.compress(text, check=0, filters=[dict(id=lzma.FILTER_LZMA2, dict_size=4096, lc=1, lp=2, pb=0)])'],
  ['xz', 'lzma.compress(text[:9], check=lzma.CHECK_SHA256) + bytes(4) + lzma.compress(text[9:], preset=0)'],
  ['bz2', 'bz2.compress(text)'],
  ['bz2', 'bz2.compress(text[:9]) + bz2.compress(text[9:], 1)']
]

function compress(text: Buffer, expression: string): Buffer {
  const program = `import bz2, lzma, sys; text = sys.stdin.buffer.read(); sys.stdout.buffer.write(${expression})`
  return execFileSync('python3', ['-c', program], { input: text })
}

async function read(suffix: string, archive: Buffer): Promise<{ text: Buffer; damage: string | undefined }> {
  const disk = createMemoryDisk()
  await disk.writeFileAtomic(`/log.${suffix}`, archive)
  const content = (await Content.open(disk, `/log.${suffix}`)) ?? assert.fail('the archive is missing')
  return { text: await content.read(0, Infinity), damage: content.damage }
}

test('archives of xz and bzip2 give their text', async () => {
  for (const [suffix, expression] of WRITERS) {
    for (const given of TEXTS) {
      const { text, damage } = await read(suffix, compress(given, expression))
      assert.deepEqual([damage, text.equals(given)], [undefined, true], `${expression} of ${given.length} bytes`)
    }
  }
})

test('a cut or damaged archive gives no wrong text, and is reported if it lacks some', async () => {
  const given = lines(200)
  for (const [suffix, expression] of [WRITERS[0], WRITERS[3]]) {
    const archive = compress(given, expression)
    for (let at = 1; at < archive.length; at += at < 40 ? 1 : 13) {
      const flipped = Buffer.from(archive)
      flipped[at] ^= 1 << prng.below(8)
      for (const damaged of [flipped, archive.subarray(0, at)]) {
        const { text, damage } = await read(suffix, damaged)
        assert.ok(text.equals(given.subarray(0, text.length)), `${suffix} at ${at}`)
        assert.ok(damage !== undefined || text.length === given.length, `${suffix} at ${at}`)
      }
    }
  }
})
