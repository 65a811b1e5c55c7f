import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { crc32c, createPrng } from '@odradek/base'
import { sourceHash } from '../src/generated/quick-fold.ts'
import { foldedCrc32c } from '../src/records/folded-crc.ts'

const KB = 1024

test('the folded CRC is the ordinary one, for any start and length', (t) => {
  const random = createPrng(1)
  const bytes = createHash('shake128', { outputLength: 1100 * KB }).digest()
  assert.equal(foldedCrc32c(bytes, 0, bytes.length), crc32c(bytes))
  const around = (length: number) => Array.from({ length: 140 }, (_, index) => length - 70 + index)
  // The edges of the smallest folded size, of one block and of two.
  const lengths = [20 * KB, 32 * KB + 5312, 64 * KB + 5312].flatMap(around)
  for (const length of [...lengths, ...Array.from({ length: 100 }, () => random.below(200 * KB))]) {
    const start = random.below(bytes.length - length)
    assert.equal(foldedCrc32c(bytes, start, start + length), crc32c(bytes, start, start + length), `${length} bytes`)
  }
  const copy = t.mock.method(bytes, 'copy')
  foldedCrc32c(bytes, 0, 100 * KB)
  assert.ok(copy.mock.callCount() > 0, 'nothing was folded')
})

test('the compiled loop matches its source', () => {
  const source = readFileSync(join(import.meta.dirname, '../wasm/fold.ts'))
  assert.equal(sourceHash, createHash('sha256').update(source).digest('hex'), 'run node scripts/generate/wasm.ts')
})
