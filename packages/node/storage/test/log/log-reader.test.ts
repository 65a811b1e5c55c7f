// The synchronous read of a log's small rest, compared with the asynchronous read.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { BatchLayout, ErrorCode } from '@odradek/protocol'
import type { ReadResult } from '../../src/log/read-types.ts'
import { append, batchOf, createLog, logConfig, memoryWorld, openManager, settle } from '../support.ts'

const ALL = { maxBytes: 1 << 20, minOneBatch: true }

/** A log of 20 batches of two records. `cache.bytes` is what the page cache has of its file. */
async function openLog(context: TestContext) {
  const cache: { bytes?: Buffer } = {}
  const world = memoryWorld()
  const open = world.disk.open.bind(world.disk)
  const readCached = (position: number, target: Buffer) => cache.bytes?.copy(target, 0, position) === target.length
  world.disk.open = async (path, mode) => Object.assign(await open(path, mode), { readCached })

  const config = logConfig({ indexIntervalBytes: 300 })
  const manager = await openManager(world, { config })
  context.after(() => manager.shutdown({ clean: false }))
  const log = await createLog(manager, config)
  for (let index = 0; index < 20; index++) append(log, batchOf([`first ${index}`, `second ${index}`]))
  await settle(log)
  log.tail.clear()
  const { file } = log.state.segments[0]
  return { log, cache, file, bytes: await file.readAll() }
}

function summarize({ errorCode, buffers, sizeInBytes, nextOffset, release }: ReadResult) {
  const bytes = Buffer.concat(buffers)
  release?.()
  return { errorCode, bytes, sizeInBytes, nextOffset }
}

test('a cached rest is read without a promise, and any read has the same result with and without the cache', async (context) => {
  const { log, cache, bytes } = await openLog(context)
  for (let offset = 0; offset < log.logEndOffset; offset++) {
    for (const options of [ALL, { maxBytes: 400 }, { maxBytes: 1, minOneBatch: true }, { ...ALL, endOffset: 30 }]) {
      cache.bytes = bytes
      const cached = log.read(offset, options)
      if (options === ALL) assert.ok(!(cached instanceof Promise), `offset ${offset}`)
      const found = summarize(await cached)

      cache.bytes = undefined
      assert.deepEqual(found, summarize(await log.read(offset, options)))
    }
  }
})

test('a cached rest with a damaged header is left to the read that reports damage', async (context) => {
  const { log, cache, bytes } = await openLog(context)
  const second = 12 + bytes.readInt32BE(8)
  for (const position of [7, second + 7, second + 11, second + BatchLayout.magic, second + 26]) {
    cache.bytes = Buffer.from(bytes)
    cache.bytes[position] ^= 1
    const read = log.read(0, ALL)
    assert.ok(read instanceof Promise, `byte ${position}`)
    await read
  }
})

test('a read that checks CRCs finds a damaged record in a cached rest', async (context) => {
  const { log, cache, file, bytes } = await openLog(context)
  cache.bytes = bytes
  assert.ok(!(log.read(0, { ...ALL, checksCrcs: true }) instanceof Promise))

  bytes[bytes.length - 2] ^= 1
  await file.write(0, [bytes])
  assert.equal((await log.read(0, { ...ALL, checksCrcs: true })).errorCode, ErrorCode.CORRUPT_MESSAGE)
})

test('a small log is read with one index search at most, and with none from its start', async (context) => {
  const { log, cache, bytes } = await openLog(context)
  cache.bytes = bytes
  const lookup = context.mock.method(log.state.segments[0].offsets, 'lookup')
  const options = { ...ALL, takesRegion: true }

  assert.deepEqual(summarize(await log.read(0, options)).bytes, bytes)
  assert.equal(lookup.mock.callCount(), 0)

  assert.equal(summarize(await log.read(21, options)).nextOffset, 40)
  assert.equal(lookup.mock.callCount(), 1)
})
