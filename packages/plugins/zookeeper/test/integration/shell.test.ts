// What the commands of zookeeper-shell change on a real service.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { createMemoryDisk, createNodeWorld } from '@odradek/world/node'
import { serviceSettingsFrom, ZooKeeperServer } from '@odradek/zookeeper'
import { Permission, ZooKeeperClient } from '@odradek/zookeeper/client'
import { memoryIo } from '../../../../programs/cli/test/support/memory-io.ts'
import { run as main } from '../../src/cli/shell.ts'

const world = createNodeWorld({ disk: createMemoryDisk(), logLevel: 'OFF' })
const properties = { dataDir: '/data', clientPort: '0', clientPortAddress: '127.0.0.1', extendedTypesEnabled: 'true' }
const server = await ZooKeeperServer.start({
  world,
  settings: serviceSettingsFrom(new Map(Object.entries(properties)))
})
const address = `127.0.0.1:${server.port}`
const admin = await ZooKeeperClient.connect({ world, servers: address })
after(() => admin.close().then(() => server.stop()))

let rootCount = 0

/** Gives a test its own root, with these znodes. */
async function start(...paths: string[]) {
  const root = `/test-${rootCount++}`
  for (const path of ['', ...paths]) await admin.create(root + path, null)

  /** Commands with `;` between them are typed, and a single one is on the command line. */
  const run = async (line: string) => {
    const io = memoryIo({ input: Readable.from([Buffer.from(line.replaceAll(';', '\n'))]) })
    const code = await main([address + root, ...(line.includes(';') ? [] : line.split(' '))], io)
    return { code, output: io.stdout(), errors: io.stderr() }
  }
  const succeed = async (line: string): Promise<string> => {
    const { code, output, errors } = await run(line)
    assert.equal(code, 0, `${line}: ${errors}`)
    return output
  }
  return {
    root,
    run,
    succeed,
    list: async (path = '') => (await admin.getChildren(root + path)).children.sort(),
    read: async (path: string) => String((await admin.getData(root + path)).data),
    permissions: async (path: string) => (await admin.getAcl(root + path)).acl.map(({ permissions }) => permissions)
  }
}

test('create makes each kind of znode, and the ephemeral ones end with the shell', async () => {
  const { succeed, list, read, permissions } = await start('/p')
  await succeed('create /a x world:anyone:rw')
  assert.equal(await read('/a'), 'x')
  assert.deepEqual(await permissions('/a'), [Permission.read | Permission.write])

  assert.match(await succeed('create -se /p/ x;create -e /p/e;ls /p'), /\[0000000000, e\]/)
  assert.deepEqual(await list('/p'), [])

  await succeed('create -c /container;create -t 600000 /timed;create -s -t 600000 /timed')
  assert.match(String(await list()), /^a,container,p,timed,timed\d{10}$/)
})

test('delete, set and setAcl change only the version that they name', async () => {
  const { run, succeed, list, read } = await start('/a', '/b', '/c')
  for (const line of ['delete -v 3 /a', 'delete /a 3', 'set -v 1 /a x', 'setAcl -v 2 /a world:anyone:r']) {
    assert.equal((await run(line)).code, 1, line)
  }

  await succeed('set -v 0 /a -5')
  assert.equal(await read('/a'), '-5')
  for (const line of ['setAcl -v 0 /a world:anyone:r', 'delete -v 1 /a', 'delete /b 0', 'delete /c'])
    await succeed(line)
  assert.deepEqual(await list(), [])
})

test('setAcl -R and deleteall reach all descendants, and stop at a refused one', async () => {
  const { run, succeed, list, permissions } = await start('/a', '/a/b', '/a/b/d', '/a/c')
  await succeed('setAcl -R /a/b world:anyone:ra')
  assert.deepEqual(await permissions('/a/b/d'), [Permission.read | Permission.admin])

  const { code, errors } = await run('deleteall /a')
  assert.equal(code, 1)
  assert.match(errors, /Insufficient permission : /)
  assert.deepEqual(await list('/a'), ['b', 'c'])

  await succeed('setAcl -R /a world:anyone:cdrwa;deleteall /a')
  assert.deepEqual(await list(), [])
})

test('a znode of a user needs addauth', async () => {
  const { run, succeed } = await start()
  await succeed('addauth digest ann:hush;create /a x auth::rw')
  for (const line of ['get /a', 'set /a y', 'setAcl /a world:anyone:r']) {
    const { code, errors } = await run(line)
    assert.equal(code, 1, line)
    assert.match(errors, /Insufficient permission : \/a\n$/)
  }
  assert.match(await succeed('addauth digest ann:hush;get /a'), /\nx\n/)
  assert.match(await succeed('create /b x digest:ann:hash:r,world:anyone:ra;getAcl /b'), /'digest,'ann:hash/)
})

test('a persistent watch reports each change of its znode, and none below it', async () => {
  const { succeed } = await start('/a', '/a/b')
  const output = await succeed('addWatch -m persistent /a;set /a 1;set /a/b 1;set /a 2;sync /a')
  assert.deepEqual(output.match(/NodeDataChanged.*/g), Array(2).fill('NodeDataChanged path:/a'))
})

test('a mistyped command changes nothing', async () => {
  const { root, run } = await start('/a')
  const state = () => Promise.all([admin.exists(root), admin.exists(`${root}/a`)])
  const before = await state()
  for (const line of [
    ...['-c -e', '-c -s', '-t x', '-t 9 -e', '-t 9 -c', '-x', '-:'].map((options) => `create ${options} /b`),
    ...['delete -v x /a', 'delete /a -v', 'deleteall /a/', 'set /a', 'addWatch -m x /a', 'redo 0', 'rmr /a']
  ]) {
    assert.equal((await run(line)).code, line === 'rmr /a' ? 127 : 1, line)
  }
  assert.deepEqual(await state(), before)
})

test('a shell continues after a failure, has one session at a time, and exits as its last command before quit', async () => {
  const { run, succeed, list } = await start()
  await succeed('get /no;create /a')
  assert.equal((await run('get /no;quit;create /never')).code, 1)
  assert.equal((await run('get /no;get /a;redo 0')).code, 1)

  assert.match(await succeed('close;create /never;connect;create -e /gone;connect;create /b'), /Not connected/)
  assert.deepEqual(await list(), ['a', 'b'])
})

test('a shell that gets no session fails', async () => {
  await using refusing = createServer((socket) => socket.destroy())
  await once(refusing.listen(0, '127.0.0.1'), 'listening')
  const io = memoryIo()
  assert.equal(await main([`127.0.0.1:${(refusing.address() as AddressInfo).port}`, 'sync', '/a'], io), 1)
  assert.notEqual(io.stderr(), '')
})
