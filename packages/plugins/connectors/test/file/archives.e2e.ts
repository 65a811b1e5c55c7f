// Reads archives that Python wrote, with zipfile and its bindings of liblzma and libbzip2.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { Module } from 'node:module'
import { type TestContext, test } from 'node:test'
import { createPrng } from '@odradek/base'
import { createDiskError } from '@odradek/world'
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
  ['xz', '(lambda text: lzma.compress(text, check=lzma.CHECK_SHA256))(text)'],
  [
    'xz',
    'b"".join(lzma.compress(text[at:end], check=check) for at, end, check in [(0, 5, 4), (5, 9, 10), (9, 9, 10), (9, -2, 10), (max(9, len(text) - 2), None, 1)])'
  ],
  ['bz2', 'bz2.compress(text)'],
  // In a pipe, the sizes follow the data, as with Java's ZipOutputStream.
  [
    'zip',
    '(lambda text: (z := zipfile.ZipFile(sys.stdout.buffer, "w", 8)).writestr("log", text) or z.close() or b"")(text)'
  ],
  ['xz', 'lzma.compress(text[:9], check=lzma.CHECK_CRC32) + bytes(4) + lzma.compress(text[9:], preset=0)'],
  ['bz2', 'bz2.compress(text[:9]) + bz2.compress(text[9:], 1)']
]

function compress(text: Buffer, expression: string): Buffer {
  const program = `import bz2, lzma, sys, zipfile; text = sys.stdin.buffer.read(); sys.stdout.buffer.write(${expression})`
  return execFileSync('python3', ['-c', program], { input: text })
}

async function read(suffix: string, archive: Buffer): Promise<{ text: Buffer; damage: string | undefined }> {
  const disk = createMemoryDisk()
  await disk.writeFileAtomic(`/log.${suffix}`, archive)
  const content = (await Content.open(disk, `/log.${suffix}`)) ?? assert.fail('the archive is missing')
  return { text: Buffer.concat(await Array.fromAsync(content.verifiedChunks(0, Infinity))), damage: content.damage }
}

function hidePackages(context: TestContext, names: RegExp): void {
  const { require } = Module.prototype
  context.mock.method(Module.prototype, 'require', function (this: Module, name: string) {
    if (names.test(name)) throw new Error(`Cannot find module ${name}`)
    return require.call(this, name)
  })
}

test(`single and concatenated streams are decoded`, async () => {
  for (const [suffix, expression] of WRITERS) {
    for (const given of TEXTS) {
      const { text, damage } = await read(suffix, compress(given, expression))
      assert.deepEqual([damage, text.equals(given)], [undefined, true], `${expression} of ${given.length} bytes`)
    }
  }
})

test(`a damaged archive is reported and returns no wrong bytes`, async () => {
  for (const [suffix, expression] of WRITERS.filter(([, expression]) => expression.endsWith('(text)'))) {
    // xz stores random bytes uncompressed, so only the checksum protects them.
    for (const given of [lines(100), noise(400)]) {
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
  }
})

test('an archive can be read while it and others are half read', { timeout: 60_000 }, async () => {
  const disk = createMemoryDisk()
  const texts = [lines(20_000), lines(30_000)]
  const readers = texts.map(async (given, at) => {
    await disk.writeFileAtomic(`/${at}.xz`, compress(given, 'lzma.compress(text, preset=0)'))
    const content = (await Content.open(disk, `/${at}.xz`)) ?? assert.fail()
    const chunks: Buffer[] = []
    for await (const chunk of content.verifiedChunks(0, Infinity)) {
      chunks.push(chunk)
      assert.deepEqual(await content.read(0, 2), given.subarray(0, 2))
    }
    return Buffer.concat(chunks).equals(given)
  })
  assert.deepEqual(await Promise.all(readers), [true, true])
})

test('a missing library is reported with its installation command', async (t) => {
  hidePackages(t, /xz|bzip2/)
  assert.match(String((await read('xz', noise(9))).damage), /npm install xz-decompress/)
  assert.match(String((await read('bz2', noise(9))).damage), /npm install unbzip2-stream/)
})

test('a disk error is not mistaken for a damaged archive', async (t) => {
  for (const suffix of ['gz', 'xz', 'bz2', 'zip']) {
    const disk = createMemoryDisk()
    const file = await disk.open(`/log.${suffix}`, 'create')
    t.mock.method(file, 'read', () => Promise.reject(createDiskError('EIO', 'input/output error')))
    t.mock.method(disk, 'open', async () => file)
    await assert.rejects(async () => (await Content.open(disk, file.path))?.measure(), { code: 'EIO' })
  }
})
