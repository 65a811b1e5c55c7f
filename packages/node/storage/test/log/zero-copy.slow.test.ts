// Regions of real files over real sockets. The ordinary read is the model.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdirSync, readlinkSync, statfsSync, truncateSync } from 'node:fs'
import { connect } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '@odradek/testkit'
import type { FileRegion, Socket } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import type { PartitionLog } from '../../src/log/partition-log.ts'
import { deleteOldSegments } from '../../src/log/retention.ts'
import { append, batchOf, createLog, logConfig, NOW, openManager, settle, temporaryFolder, values } from '../support.ts'

const skip = (process.platform !== 'linux' || !process.getBuiltinModule('node:ffi')) && 'needs Linux and node:ffi'
const world = createNodeWorld({ logLevel: 'OFF', zeroCopy: true })
const KB = 1024

async function filledLog(t: TestContext, sizes: number[], segmentBytes = 1 << 30) {
  const folder = temporaryFolder()
  const config = logConfig({ segmentBytes })
  const manager = await openManager(world, { logDirs: [folder.path], config })
  t.after(() => manager.shutdown({ clean: true }).finally(folder[Symbol.dispose]))
  const log = await createLog(manager, config)
  for (const [index, size] of sizes.entries()) append(log, batchOf([`${index}`.padEnd(size, `${index},`), 'second']))
  await settle(log)
  log.tail.clear()
  return { log, manager, folder: folder.path, config }
}

/** A connection whose peer reads nothing before `receive` is called. */
async function connection(t: TestContext) {
  const accepted = Promise.withResolvers<Socket>()
  const listener = await world.network.listen({ host: '127.0.0.1', port: 0 }, accepted.resolve)
  const peer = connect(listener.port, '127.0.0.1').pause()
  await once(peer, 'connect')
  const socket = await accepted.promise
  const events = { drains: 0, closed: Promise.withResolvers<Error | undefined>() }
  socket.setHandlers({ onData() {}, onEnd() {}, onDrain: () => events.drains++, onClose: events.closed.resolve })
  await listener.close()
  t.after(() => peer.destroy())
  const write = (...chunks: (Buffer | FileRegion)[]) => socket.write(chunks)
  return { socket, peer, events, write, receive: () => buffer(peer) }
}

async function both(log: PartitionLog, offset: number, options: Parameters<PartitionLog['read']>[1]) {
  const copied = await log.read(offset, options)
  const lent = await log.read(offset, { ...options, takesRegion: true })
  return { lent, copied, bytes: Buffer.concat(copied.buffers) }
}

async function regionOf(log: PartitionLog, maxBytes: number) {
  const { lent, bytes } = await both(log, 0, { maxBytes })
  assert.ok(lent.region)
  return { region: lent.region, bytes }
}

function openFilesUnder(folder: string): string[] {
  return readdirSync('/proc/self/fd').flatMap((fd) => {
    try {
      return [readlinkSync(`/proc/self/fd/${fd}`)].filter((path) => path.startsWith(folder) && path.includes('.log'))
    } catch {
      return []
    }
  })
}

describe('zero copy', { skip }, () => {
  test('a region has the batches of the ordinary read, for any offset and limits', async (t) => {
    let state = 7
    const below = (bound: number) => {
      state = (state * 48271) % 2147483647
      return state % bound
    }
    const sizes = Array.from({ length: 300 }, () => [below(200), below(200), below(6 * KB), below(70 * KB)][below(4)])
    const { log } = await filledLog(t, [...sizes, 300 * KB, 10], 1200 * KB)
    const { write, socket, receive } = await connection(t)
    const received = receive()
    const expected: Buffer[] = []
    for (let round = 0; round < 150; round++) {
      const offset = below(log.logEndOffset)
      const endOffset = round % 2 === 0 ? undefined : offset + below(200)
      const options = { maxBytes: 128 * KB + below(400 * KB), endOffset, minOneBatch: round % 3 === 0 }
      const { lent, copied, bytes } = await both(log, offset, options)
      if (lent.region === undefined) continue
      assert.deepEqual([lent.sizeInBytes, lent.nextOffset], [copied.sizeInBytes, copied.nextOffset], `round ${round}`)
      expected.push(Buffer.from(`<${round}>`), bytes)
      write(Buffer.from(`<${round}>`), lent.region)
    }
    socket.end()
    assert.ok(expected.length / 2 > 60, `only ${expected.length / 2} regions`)
    assert.ok((await received).equals(Buffer.concat(expected)))
  })

  test('a sequential reader gets all batches once, with one question to the page cache for each region', async (t) => {
    const { log } = await filledLog(
      t,
      Array.from({ length: 60 }, (_, index) => 20 * KB + 700 * index)
    )
    const all = Buffer.concat((await log.read(0, { maxBytes: 1 << 30 })).buffers)
    const { write, socket, receive } = await connection(t)
    const received = receive()
    const { calls } = log.state.activeSegment.file.pageCache as unknown as { calls: { isCached(): boolean } }
    const isCached = t.mock.method(calls, 'isCached')
    t.mock.method(performance, 'now', () => 1)
    let regions = 0
    for (let offset = 0; offset < log.logEndOffset;) {
      const { region, buffers, nextOffset } = await log.read(offset, { maxBytes: 300 * KB, takesRegion: true })
      write(...(region === undefined ? buffers : [region]))
      if (region !== undefined) assert.equal(isCached.mock.callCount(), ++regions)
      offset = nextOffset
    }
    socket.end()
    assert.ok(regions >= 8 && (await received).equals(all))
  })

  test('a head that the socket takes in part arrives whole, and after earlier bytes', async (t) => {
    const { log } = await filledLog(t, Array(5).fill(60 * KB))
    const regions = [await regionOf(log, 1 << 30), await regionOf(log, 1 << 30)]
    const heads = [Buffer.alloc(8192 * KB, 'a large head'), Buffer.from('a small head')]
    const { write, socket, receive } = await connection(t)
    write(heads[0], regions[0].region, Buffer.from('between'), heads[1], regions[1].region)
    socket.end()
    const expected = [heads[0], regions[0].bytes, Buffer.from('between'), heads[1], regions[1].bytes]
    assert.ok((await receive()).equals(Buffer.concat(expected)))
  })

  test('records above the high watermark are copied', async (t) => {
    const { log } = await filledLog(t, [200 * KB, 200 * KB])
    append(log, batchOf(['x'.repeat(200 * KB)]))
    await log.writer.whenWritten(log.logEndOffset)
    log.tail.clear()
    const options = { maxBytes: 1024 * KB, takesRegion: true }
    const [below, above] = [await log.read(0, options), await log.read(4, options)]
    assert.deepEqual(below.region?.length, below.sizeInBytes)
    assert.equal(below.nextOffset, 4)
    assert.equal(above.region, undefined)
    assert.equal(above.nextOffset, 5)
    below.release?.()
  })

  test('a sequential reader of an older segment gets regions after a restart', async (t) => {
    const { manager, folder, config } = await filledLog(t, Array(40).fill(50 * KB), 1500 * KB)
    await manager.shutdown({ clean: true })
    const again = await openManager(world, { logDirs: [folder], config })
    const log = again.get({ topic: 'topic', partition: 0 })!
    log.updateHighWatermark(log.logEndOffset)
    const kinds = []
    for (let offset = 0; kinds.length < 4;) {
      const read = await log.read(offset, { maxBytes: 256 * KB, takesRegion: true })
      kinds.push(read.region === undefined ? 'copy' : 'region')
      offset = read.nextOffset
      read.release?.()
    }
    await again.shutdown({ clean: true })
    assert.deepEqual(kinds.slice(2), ['region', 'region'])
  })

  // The small region is with the kernel before the truncation; the large one is not.
  for (const batches of [3, 200]) {
    test(`a truncation does not change a region of ${batches} batches that is being sent`, async (t) => {
      const { log, folder } = await filledLog(t, Array(batches).fill(60 * KB))
      const { region, bytes } = await regionOf(log, 1 << 30)
      const { write, socket, receive } = await connection(t)
      write(region)
      await log.truncateTo(2)
      append(log, batchOf(['new'.repeat(50 * KB)]))
      await settle(log)
      socket.end()
      assert.ok((await receive()).equals(bytes))
      log.tail.clear()
      assert.deepEqual(
        (await values(log)).map((value) => value.slice(0, 3)),
        ['00,', 'sec', 'new']
      )
      assert.deepEqual(
        readdirSync(`${folder}/topic-0`).filter((name) => name.endsWith('.deleted')),
        []
      )
    })
  }

  for (const cause of ['compaction', 'retention', 'the deletion of its log'])
    test(`a region arrives unchanged when ${cause} removes its file, whose descriptor is then closed`, async (t) => {
      const { log, manager, folder } = await filledLog(t, [])
      log.updateConfig(logConfig({ isCompact: cause === 'compaction', fileDeleteDelayMs: 0 }))
      for (let index = 0; index < 20; index++)
        append(log, batchOf([{ key: 'k', value: Buffer.alloc(600 * KB, index) }]))
      await settle(log)
      log.tail.clear()
      const { region, bytes } = await regionOf(log, 1 << 30)
      const { write, socket, receive } = await connection(t)
      assert.equal(write(region), false)
      log.roll(NOW)
      await settle(log)
      if (cause === 'compaction') await new Cleaner(manager).runOnce()
      else if (cause === 'retention') {
        log.advanceLogStartOffset(log.logEndOffset)
        await deleteOldSegments(log)
      } else await manager.delete({ topic: 'topic', partition: 0 })
      const removedCount = () => openFilesUnder(folder).filter((path) => path.endsWith(' (deleted)')).length
      await eventually(() => assert.equal(removedCount(), 1))
      socket.end()
      assert.ok((await receive()).equals(bytes))
      await eventually(() => assert.equal(removedCount(), 0))
    })

  test('a slow reader holds up no closing of the log, and gets its bytes', async (t) => {
    const { log, manager, folder } = await filledLog(t, Array(200).fill(60 * KB))
    const { region, bytes } = await regionOf(log, 1 << 30)
    const { write, socket, receive, events } = await connection(t)
    assert.equal(write(Buffer.from('head'), region), false)
    assert.ok(socket.bufferedBytes > 1024 * KB)
    write(Buffer.from('tail'))
    await manager.shutdown({ clean: true })
    assert.equal(openFilesUnder(folder).length, 1)
    const received = receive()
    await eventually(() => assert.equal(events.drains, 1))
    assert.equal(socket.bufferedBytes, 0)
    socket.end()
    assert.ok((await received).equals(Buffer.concat([Buffer.from('head'), bytes, Buffer.from('tail')])))
    await eventually(() => assert.deepEqual(openFilesUnder(folder), []), 10_000)
  })

  test('bytes that have left the page cache are read on a thread', async (t) => {
    const { log } = await filledLog(t, Array(20).fill(60 * KB))
    const { region, bytes } = await regionOf(log, 1 << 30)
    const cache = log.state.activeSegment.file.pageCache!
    assert.equal(cache.has(0, region.length), true)
    assert.equal(cache.has(0, region.length + 4096 * KB), false)
    t.mock.method(cache, 'has', () => false)
    const sendfile = t.mock.method((cache as unknown as { calls: { sendfile(): number } }).calls, 'sendfile')
    const { write, socket, receive } = await connection(t)
    write(region)
    socket.end()
    assert.ok((await receive()).equals(bytes))
    assert.equal(sendfile.mock.callCount(), 0)
  })

  test('a disk that must not hang lends regions where its file system can, and the event loop copies them', async (t) => {
    const { log, folder } = await filledLog(t, Array(40).fill(60 * KB))
    const { bytes } = await regionOf(log, 1 << 30)
    const file = await world.disk.isolate!([folder]).open(log.state.activeSegment.file.path, 'read')
    t.after(() => file.close())
    const cache = file.pageCache?.()
    const ext4AndXfs = [0xef53, 0x58465342]
    if (cache === undefined) {
      assert.ok(!ext4AndXfs.includes(statfsSync(folder).type))
      return
    }
    const { write, socket, receive } = await connection(t)
    write(cache.lend(5, bytes.length - 5)!, Buffer.from('end'))
    socket.end()
    assert.ok((await receive()).equals(Buffer.concat([bytes.subarray(5), Buffer.from('end')])))
  })

  test('a peer that leaves frees the file', async (t) => {
    const { log, manager, folder } = await filledLog(t, Array(200).fill(60 * KB))
    const { write, peer, events } = await connection(t)
    write((await regionOf(log, 1 << 30)).region)
    peer.resetAndDestroy()
    await events.closed.promise
    await manager.shutdown({ clean: true })
    await eventually(() => assert.deepEqual(openFilesUnder(folder), []), 10_000)
  })

  test('a file that another program truncates ends the connection after its remaining bytes at most', async (t) => {
    const { log } = await filledLog(t, Array(12).fill(60 * KB))
    const { region, bytes } = await regionOf(log, 1 << 30)
    const { write, events, receive, socket } = await connection(t)
    truncateSync(log.state.activeSegment.file.path, 300 * KB)
    write(region)
    socket.end()
    const received = await receive()
    assert.ok(received.length <= 300 * KB && received.equals(bytes.subarray(0, received.length)))
    assert.match(String(await events.closed.promise), /could not be read while it was sent/)
  })

  test('a region whose descriptor was closed ends the connection without a byte', async (t) => {
    const { log, manager } = await filledLog(t, [200 * KB])
    const { region } = await regionOf(log, 1 << 30)
    const { write, events, receive } = await connection(t)
    t.mock.timers.enable({ apis: ['setTimeout'] })
    await manager.shutdown({ clean: true })
    t.mock.timers.tick(30_000)
    t.mock.timers.reset()
    write(region)
    assert.match(String(await events.closed.promise), /could not be read while it was sent/)
    assert.equal((await receive()).length, 0)
  })
})
