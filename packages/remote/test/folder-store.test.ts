import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import type { Disk } from '@odradek/world'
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

test('a store that was copied from Windows goes on in its substitute folder', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const store = open(sim.node('a').world.disk)
    await sim.complete(store.put('prefix/+aux.events-id+1/0/a', Buffer.from('a'), signal))
    await sim.complete(store.put(`${FOLDER}/b`, Buffer.from('b'), signal))
    assert.deepEqual(await sim.complete(store.list(FOLDER, signal)), ['a', 'b'])
  })
})
