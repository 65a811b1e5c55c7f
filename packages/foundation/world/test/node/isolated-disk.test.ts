import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { createNodeWorld, nodeDisk } from '../../src/node/index.ts'
import { isolateDirectories } from '../../src/node/isolated-disk.ts'
import { zeroCopy } from '../../src/node/linux-calls.ts'
import type { Socket } from '../../src/ports.ts'

// Opening a named pipe hangs in the kernel, like any operation on a frozen file system, until its other end is opened.
test('operations that hang in one directory hold up neither the event loop nor another directory', {
  skip: process.platform === 'win32'
}, async (context) => {
  const root = mkdtempSync(`${tmpdir()}/odradek-isolated-`)
  context.after(() => rmSync(root, { recursive: true }))
  const [hanging, healthy] = [`${root}/a`, `${root}/ab`]
  const disk = nodeDisk.isolate?.([hanging, healthy]) ?? assert.fail()
  assert.deepEqual([await disk.mkdir(hanging), await disk.mkdir(hanging)], [true, false])
  const pipe = `${hanging}/pipe.tmp`
  execFileSync('mkfifo', [pipe])
  let opened = 0
  const openings = Array.from({ length: 40 }, () => disk.open(pipe, 'read').finally(() => opened++))

  await disk.mkdir(`${healthy}/orders-0/inner`)
  await disk.writeFileAtomic(`${healthy}/orders-0/small`, Buffer.from('a'), { sync: false })
  const file = await disk.open(`${healthy}/orders-0/small`, 'write')
  await Promise.all([file.write(1, [Buffer.from('b')]), file.sync(), file.close()])
  assert.equal(String(await disk.readFile(file.path)), 'ab')
  await disk.removeTree(`${healthy}/orders-0`)
  assert.deepEqual(await disk.readdir(healthy), [])
  assert.equal(opened, 0)

  const otherEnd = openSync(pipe, 'r+')
  for (const opening of openings) await (await opening).close()
  closeSync(otherEnd)
})

test('every operation waits in the lane of the innermost directory that has its path', async () => {
  const started: unknown[] = []
  const hanging: object = new Proxy(
    {},
    {
      get: (_, name) =>
        name === 'then'
          ? undefined
          : (path: string) => (path === '/a/file' ? hanging : new Promise(() => started.push(path)))
    }
  )
  const disk = isolateDirectories(partial(hanging), ['/a', '/a/inner'])
  const { path: _path, pageCache: _cache, ...file } = await disk.open('/a/file', 'write')
  for (let count = 0; count < 1024; count++) void disk.stat('/a')
  started.length = 0
  for (const operation of [...Object.values(file), ...Object.values({ ...disk, lock: () => {} })])
    Reflect.apply(operation as () => void, null, ['/a/x'])
  for (const path of ['/a/inner/x', '/ab']) void disk.stat(path)
  assert.deepEqual(started, ['/a/inner/x', '/ab'])
})

test('a region goes by sendfile, except while an operation hangs in its own directory', {
  skip: (process.platform !== 'linux' || !process.getBuiltinModule('node:ffi')) && 'needs Linux and node:ffi'
}, async (context) => {
  const root = mkdtempSync(`${tmpdir()}/odradek-isolated-`)
  context.after(() => rmSync(root, { recursive: true }))
  const world = createNodeWorld({ logLevel: 'OFF', zeroCopy: true })
  const disk = world.disk.isolate?.([`${root}/a`, `${root}/b`]) ?? assert.fail()
  for (const name of ['a', 'b']) await disk.mkdir(`${root}/${name}`)
  const content = Buffer.alloc(20_000, 'records')
  const file = await disk.open(`${root}/a/segment`, 'create')
  context.after(() => file.close())
  await file.write(0, [content])
  if (file.pageCache?.() === undefined) return context.skip('the file system cannot read without waiting')

  async function bytesBySendfile(): Promise<number> {
    const accepted = Promise.withResolvers<Socket>()
    const listener = await world.network.listen({ host: '127.0.0.1', port: 0 }, accepted.resolve)
    const peer = connect(listener.port, '127.0.0.1')
    const [socket] = await Promise.all([accepted.promise, once(peer, 'connect')])
    socket.setHandlers({ onData() {}, onEnd() {}, onDrain() {}, onClose() {} })

    const before = zeroCopy.sentBytes
    socket.write([file.pageCache?.()?.lend(0, content.length) ?? assert.fail()])
    socket.end()
    assert.deepEqual(await buffer(peer), content)
    await listener.close()
    return zeroCopy.sentBytes - before
  }

  async function whileHanging(directory: string): Promise<number> {
    const pipe = `${root}/${directory}/pipe`
    execFileSync('mkfifo', [pipe])
    const opening = disk.open(pipe, 'read')
    const bytes = await bytesBySendfile()

    const otherEnd = openSync(pipe, 'r+')
    await (await opening).close()
    closeSync(otherEnd)
    return bytes
  }

  assert.deepEqual([await whileHanging('a'), await whileHanging('b'), await bytesBySendfile()], [0, 20_000, 20_000])
})
