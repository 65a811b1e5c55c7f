import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deflateRawSync, zstdCompressSync } from 'node:zlib'
import { NodeCodecThreads } from '../../src/node/threads/codec-threads.ts'

test('an input that is invalid, too large or followed by bytes has no output, and does not spoil the next one', async () => {
  await new NodeCodecThreads().run(0, async (thread) => {
    for (const [format, compress] of [
      ['deflate', deflateRawSync],
      ['zstd', zstdCompressSync]
    ] as const) {
      const good = compress('abcdef')
      const truncated = format === 'deflate' ? [good.subarray(0, -2)] : []
      for (const bad of [
        Buffer.alloc(9, 255),
        compress('abcdefg'),
        Buffer.concat([good, Buffer.alloc(9)]),
        ...truncated
      ]) {
        assert.equal(await thread.decompress(format, bad, 6), undefined)
        for (const input of [good, good]) assert.equal(String(await thread.decompress(format, input, 6)), 'abcdef')
      }
    }
  })
})

test('jobs wait in their order up to a limit in bytes, and failed ones give their threads back', async () => {
  const threads = new NodeCodecThreads()
  for (let round = 0; round < 2; round++) {
    const started: number[] = []
    const jobs = Array.from({ length: 200 }, (_, index) =>
      threads.run(2 ** 25, async () => Promise.reject(started.push(index)))
    ).filter(Boolean)
    assert.equal(started[0], 0)
    assert.equal(jobs.length, started.length + 2)
    await Promise.allSettled(jobs)
    assert.deepEqual(started, [...jobs.keys()])
  }
})

test('each input has its own limit, which counts all chunks of its output', async () => {
  const large = Buffer.alloc(2 ** 21, 'abc')
  const input = zstdCompressSync(large)
  await new NodeCodecThreads().run(0, async (thread) => {
    assert.ok((await thread.decompress('zstd', input, 2 ** 23))?.equals(large))
    assert.equal((await thread.decompress('zstd', input, large.length - 1))?.length, undefined)
  })
})
