import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FilePool, LogFile } from '../../src/segment/file-pool.ts'
import { pathAt, replicaTest } from '../damage/replica.ts'
import { memoryWorld } from '../support.ts'

test('files above the limit are closed, and reopened when needed', async () => {
  const { disk } = memoryWorld()
  await disk.mkdir('/d')
  const pool = new FilePool(disk, 4)
  const files = Array.from({ length: 10 }, (_, i) => new LogFile(pool, `/d/${i}`, false))
  for (const [i, file] of files.entries()) await file.write(0, [Buffer.from([i])])
  assert.ok(pool.openCount <= 4, `${pool.openCount} open`)
  for (const [i, file] of files.entries()) assert.deepEqual([...(await file.readAll())], [i])
  assert.ok(pool.openCount <= 4)
})

test('a file can be written while it is being renamed', async () => {
  const { disk } = memoryWorld()
  await disk.mkdir('/d')
  const pool = new FilePool(disk, 1)
  const held = new LogFile(pool, '/d/held', false)
  await held.create()
  for (let i = 0; i < 5; i++) await new LogFile(pool, `/d/${i}`, false).write(0, [Buffer.from('x')])
  await Promise.all([held.rename('/d/renamed'), held.write(0, [Buffer.from('still')])])
  assert.equal(String(await disk.readFile('/d/renamed')), 'still')
})

test('a removed file never opens again', async () => {
  const { disk } = memoryWorld()
  await disk.mkdir('/d')
  const file = new LogFile(new FilePool(disk), '/d/f', false)
  await file.write(0, [Buffer.from('x')])
  await file.remove()
  await assert.rejects(file.write(0, [Buffer.from('x')]), { code: 'ENOENT' })
  assert.equal(await disk.exists('/d/f'), false)
})

replicaTest(
  'a file is usable after a failed open or rename, and is not created again after its removal',
  'a',
  async (replica) => {
    const { disk } = replica
    const pool = new FilePool(disk)
    const file = new LogFile(pool, pathAt(0), true)
    const failing = { open: () => file.size(), rename: () => file.rename('/data/other'), unlink: () => file.remove() }
    for (const name of ['open', 'rename', 'unlink'] as const) {
      pool.closeIdle()
      assert.equal(pool.openCount, 0)
      replica.node.storage.failNext({ operation: name })
      await assert.rejects(failing[name], { code: 'EIO' })
      if (name !== 'unlink') assert.equal(await file.size(), 70)
    }
    await file.remove().then(() => file.remove())
    await assert.rejects(file.create(), { code: 'ENOENT' })
    assert.deepEqual(replica.files(/log$/), [])
  }
)

for (const operation of ['truncate', 'write', 'sync', 'rename'] as const)
  replicaTest(
    `a file with lent pages stays whole when the ${operation} of its truncated copy fails`,
    'ab',
    async (replica) => {
      const [{ file }] = replica.segments
      Object.defineProperty(file, 'pageCache', { value: { lend: () => ({}) } })
      file.lend(70, 70)
      file.lend(0, 70)
      await replica.sleep(100)
      replica.node.storage.failNext({ operation })
      await assert.rejects(file.truncate(70), { code: 'EIO' })
      assert.equal(await file.size(), 140)
      assert.deepEqual(replica.files(/prefix/), [])
    }
  )

replicaTest(
  'a file that is used again stays open, and one that is closed while it opens does not',
  '',
  async ({ disk, hooks }) => {
    const pool = new FilePool(hooks.wrap(disk), 2)
    const [busy, ...others] = [0, 1, 2, 3].map((name) => new LogFile(pool, `/data/${name}`, false))
    hooks.before({ operation: 'open', path: /data.\d$/, skip: 4 }, () => assert.fail('a file was opened twice'))
    for (const other of others) {
      await busy.create()
      await other.create()
    }
    await assert.rejects(others[0].size(), /twice/)
    pool.closeIdle()
    await Promise.all([busy.size(), busy.close()])
    assert.equal(pool.openCount, 0)
  }
)
