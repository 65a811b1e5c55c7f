import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OutputBuffer } from '../../src/commands/support/output-buffer.ts'

test('pieces of any size come out whole and in order, and later pieces do not overwrite them', () => {
  const sizes = [0, 1, 70_000, 3, 300_000, 5, 100_000]
  const pieces = Array.from({ length: 40 }, (_, at) => {
    const size = sizes[at % sizes.length]
    return at % 2 === 0 ? Buffer.alloc(size, at) : '東\ud83d'.repeat(size)
  })

  const output = new OutputBuffer()
  const taken: Buffer[] = []
  for (const [at, piece] of pieces.entries()) {
    output.add(piece)
    if (at % 3 === 0) taken.push(output.take())
  }
  assert.equal(output.length, 0)
  assert.ok(Buffer.concat(taken).equals(Buffer.concat(pieces.map((piece) => Buffer.from(piece)))))
})
