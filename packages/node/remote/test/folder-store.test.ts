import assert from 'node:assert/strict'
import { test } from 'node:test'
import { failEachDiskCall, simulate, watchOpenFiles } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import { createDiskError, type Disk } from '@odradek/world'
import { FolderStore } from '../src/stores/folder-store.ts'
import { signal } from './support.ts'

const FOLDER = 'prefix/aux.events-id/0'
const open = (disk: Disk) => new FolderStore(disk, { type: 'folder', root: '/tier', createsRoot: true })

for (const [system, name] of [
  ['linux', 'aux.events-id'],
  ['windows', '+aux.events-id+1']
] as const)
  test(`${system}: the objects of a topic with the name of a device are in ${name}, where other brokers find them`, () =>
    simulate({ seed: 1, disk: { system } }, (sim) => {
      const { disk } = sim.node('a').world
      const [writer, reader] = [open(disk), open(disk)]
      const scenario = async (): Promise<void> => {
        assert.deepEqual(await reader.list(FOLDER, signal), [])
        await assert.rejects(reader.get(`${FOLDER}/a`, signal))
        await reader.delete(`${FOLDER}/a`, signal)
        await Promise.all(['a', 'b'].map((each) => writer.put(`${FOLDER}/${each}`, Buffer.from(each), signal)))
        assert.deepEqual(await disk.readdir('/tier/prefix'), [name])
        assert.equal(String(await reader.get(`${FOLDER}/a`, signal)), 'a')
        await reader.delete(`${FOLDER}/a`, signal)
        assert.deepEqual(await reader.list(FOLDER, signal), ['b'])
        await assert.rejects(reader.get(`${FOLDER}/a`, signal), { code: 'REMOTE_NOT_FOUND' })
      }
      return sim.complete(scenario())
    }).then(() => undefined))

test('a store that was copied from Windows continues in its substitute folder', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const store = open(sim.node('a').world.disk)
    await sim.complete(store.put('prefix/+aux.events-id+1/0/a', Buffer.from('a'), signal))
    await sim.complete(store.put(`${FOLDER}/b`, Buffer.from('b'), signal))
    assert.deepEqual(await sim.complete(store.list(FOLDER, signal)), ['a', 'b'])
  })
})

test('a folder that fails or is not mounted is never taken for an empty one', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { disk } = sim.node('a').world
    const fail = () => Promise.reject(createDiskError('EIO', 'planned', 'a'))
    const broken = partial<Disk>({ exists: async () => true, readdir: fail, open: fail, unlink: fail, mkdir: fail })
    const unmounted = new FolderStore(disk, { type: 'folder', root: '/tier', createsRoot: false })
    for (const [store, message] of [
      [open(broken), /fails with EIO/],
      [unmounted, /mount or create it/]
    ] as const) {
      const calls = [
        store.list('t', signal),
        store.get('t/a', signal),
        store.delete('t/a', signal),
        store.put('t/a', Buffer.from('a'), signal)
      ]
      await sim.complete(
        Promise.all(calls.map((call) => assert.rejects(call, { code: 'REMOTE_UNAVAILABLE', message })))
      )
    }
  })
})

test('any disk call that fails makes the store unavailable, leaves no file open, and is made up for by a repetition', () =>
  failEachDiskCall({ code: 'ENOSPC' }, async (sim, calls) => {
    const node = sim.node('a')
    const openFiles = watchOpenFiles(node.world.disk, /./)
    const store = open(node.world.disk)
    const copy = () => sim.complete(store.put('t/a', Buffer.from('a'), signal).then(() => store.get('t/a', signal)))
    const outcome = await calls.during(node, copy).catch(({ code, message }) => `${code} ${message}`)
    assert.match(String(outcome), calls.failed === undefined ? /^a$/ : /^REMOTE_UNAVAILABLE .* is full/)
    assert.deepEqual(openFiles(), [])
    await copy()
    node.losePower()
    assert.equal(String(await sim.complete(open(node.restart().disk).get('t/a', signal))), 'a')
  }))

test('a cancelled write leaves no file that its deletion has missed, and writes no further piece', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { world, storage } = sim.node('a')
    const store = open(world.disk)
    const ending = new AbortController()
    async function* pieces() {
      yield Buffer.from('a')
      ending.abort()
      yield Buffer.from('b')
    }
    await sim.complete(assert.rejects(store.put('t/a', pieces(), ending.signal), { name: 'AbortError' }))
    const early = new AbortController()
    const writing = assert.rejects(store.put('t/b', Buffer.from('b'), early.signal), { name: 'AbortError' })
    early.abort()
    await writing
    await sim.advance(5000)
    assert.deepEqual(await sim.complete(store.list('t', signal)), ['a'])
    assert.equal(String(storage.peek('/tier/t/a')), 'a')
  })
})
