import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Disk, NamedFolders, sleep } from '../../src/index.ts'
import { createSimulation, type DiskConditions, type SimNode } from '../../src/sim/index.ts'

function on(system: DiskConditions['system'], run: (disk: Disk, node: SimNode) => Promise<void>, seed = 1) {
  const sim = createSimulation({ seed, disk: { system, slowChance: 0 } })
  return sim.complete(run(sim.node('a').world.disk, sim.node('a')))
}

const NAMES = ['App', 'app', 'app.', '\u00e9', 'e\u0301', 'con']

for (const [system, lacking] of [
  ['linux', []],
  ['macos', ['app', 'e\u0301']],
  ['windows', ['app', 'app.', 'con']]
] as const)
  test(`${system}: exactly the names that the disk confuses or refuses get a substitute, and are found again`, () =>
    on(system, async (disk) => {
      const folders = new NamedFolders(disk, '/d')
      const substituted: string[] = []
      for (const name of NAMES) {
        assert.equal(await folders.find(name), undefined)
        const { path, isNew } = await folders.create(name)
        assert.deepEqual(
          [isNew, await folders.find(name), await folders.create(name)],
          [true, path, { path, isNew: false }]
        )
        if (path !== `/d/${name}`) substituted.push(name)
      }
      assert.deepEqual(substituted, lacking)
    }))

test('Windows renames an open file, but refuses for a minute to replace it or to move its folder', () =>
  on('windows', async (disk, { simulation }) => {
    await disk.mkdir('/d')
    const file = await disk.open('/d/a', 'create')
    await disk.rename('/d/a', '/d/b')
    await assert.rejects(disk.writeFileAtomic('/d/b', Buffer.alloc(1)), { code: 'EPERM' })
    await assert.rejects(disk.rename('/d', '/e'), { code: 'EPERM' })
    assert.equal(Math.floor(simulation.nowMs / 1000), 120)
    await file.close()
    await disk.rename('/d', '/e')
  }))

test('replacements that wait for another program keep their order, and reads and removals wait too', () =>
  on('windows', async (disk, { storage, world }) => {
    const write = (text: string) => disk.writeFileAtomic('/f', Buffer.from(text), { sync: false })
    await write('0')
    storage.holdOpen('/f', 10)
    await Promise.all([write('1'), sleep(world, 20).then(() => write('2'))])
    storage.holdOpen('/f', 1000, { isExclusive: true })
    assert.equal(String(await disk.readFile('/f')), '2')
    storage.holdOpen('/f', 1000, { isExclusive: true })
    await disk.unlink('/f')
    assert.ok(world.clock.monotonicMs() > 2000)
  }))

test('a lack of permissions is reported at once', () =>
  on('linux', async (disk, { storage }) => {
    storage.failNext({ operation: 'open', code: 'EACCES' })
    await assert.rejects(disk.open('/f', 'create'), { code: 'EACCES' })
  }))

test('on Windows a replaced file survives a power loss, although the sync of a folder does nothing', async () => {
  const outcomes = new Set<string>()
  const run = async (disk: Disk, node: SimNode): Promise<void> => {
    await disk.writeFileAtomic('/a', Buffer.alloc(1))
    await disk.mkdir('/b')
    await disk.syncDir('/')
    node.losePower()
    outcomes.add(node.storage.list().join())
  }
  for (let seed = 0; seed < 20; seed++) await on('windows', run, seed)
  assert.deepEqual([...outcomes].sort(), ['/a', '/a,/b/'])
})
