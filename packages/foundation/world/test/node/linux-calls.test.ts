import assert from 'node:assert/strict'
import { once } from 'node:events'
import { closeSync, mkdtempDisposableSync, openSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { loadLinuxCalls } from '../../src/node/linux-calls.ts'
import { socketDescriptor } from '../../src/node/socket.ts'

for (const [name, findFfi] of [
  ['the default', undefined],
  ['koffi', () => undefined]
] as const)
  test(`the system calls work through ${name}`, { skip: process.platform !== 'linux' && 'needs Linux' }, async (t) => {
    const calls = loadLinuxCalls(findFfi)
    if (typeof calls === 'string') assert.fail(calls)
    using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-calls-'))
    writeFileSync(join(folder.path, 'file'), 'from the file')
    const file = openSync(join(folder.path, 'file'), 'r')
    t.after(() => closeSync(file))
    assert.deepEqual(
      [calls.isCached(file, 0, 13), calls.isCached(file, 1 << 30, 1), calls.isCached(-1, 0, 1)],
      [true, false, false]
    )
    const target = Buffer.alloc(3)
    // Not every file system can read without waiting.
    if (calls.readAtOnce(file, 5, target) >= 0) assert.equal(String(target), 'the')

    const server = createServer().listen(0, '127.0.0.1')
    t.after(() => server.close())
    await once(server, 'listening')
    const received = text(connect((server.address() as AddressInfo).port, '127.0.0.1'))
    const [socket] = await once(server, 'connection')
    assert.ok(calls.setSocketOption(socketDescriptor(socket), 'sendBuffer', 50_000))
    assert.deepEqual(calls.sendBuffer(socketDescriptor(socket)), { sizeBytes: 100_000, queuedBytes: 0 })
    assert.deepEqual([calls.setSocketOption(-1, 'lowWater', 1), calls.sendBuffer(-1)], [false, undefined])
    assert.equal(calls.sendMore(socketDescriptor(socket), Buffer.from('of ')), 3)
    // The kernel holds these bytes back for the next write.
    assert.ok(Number(calls.sendBuffer(socketDescriptor(socket))?.queuedBytes) >= 3)
    assert.equal(calls.sendfile(socketDescriptor(socket), file, 5, 8), 8)
    socket.end()
    assert.equal(await received, 'of the file')
  })

test('bytes count as cached only if each of their pages is and no call fails, and a failed send takes none', {
  skip: process.platform !== 'linux' && 'needs Linux'
}, () => {
  const kernel = { coldPage: -1, failing: '', mappedBytes: 0n }
  const functions = {
    getpagesize: () => 10,
    mmap(...[, length, , , , position]: bigint[]) {
      if (kernel.failing === 'mmap') return -1n
      kernel.mappedBytes += length
      return position
    },
    mincore(address: bigint, _: bigint, pages: Buffer) {
      pages.fill(1)[kernel.coldPage - Number(address) / 10] = 0
      return kernel.failing === 'mincore' ? -1 : 0
    },
    munmap: (_: bigint, length: bigint) => (kernel.mappedBytes -= length),
    send: () => -1n,
    sendfile: () => -1n
  }
  const calls = loadLinuxCalls(() => partial({ dlopen: () => ({ functions }) }))
  if (typeof calls === 'string') assert.fail(calls)
  const isCached = (change: object) => Object.assign(kernel, change) && calls.isCached(1, 19, 20_002)
  assert.deepEqual(
    [0, 1, 1024, 1025, 2002, 2003].filter((coldPage) => isCached({ coldPage })),
    [0, 2003]
  )
  assert.equal(isCached({ failing: 'mmap' }), false)
  assert.equal(isCached({ failing: 'mincore' }), false)
  assert.equal(kernel.mappedBytes, 0n)
  assert.equal(calls.sendMore(1, Buffer.of(1)), 0)
  assert.equal(calls.sendfile(1, 2, 0, 1), 0)
})
