import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { createMemoryDisk, nodeDisk } from '@odradek/world/node'
import { codeIs, describeDisk } from '../disk-contract.ts'

describeDisk('node disk', () => {
  const root = fs.mkdtempSync(join(tmpdir(), 'odradek-disk-'))
  return { disk: nodeDisk, root, dispose: () => fs.rmSync(root, { recursive: true, force: true }) }
})
describeDisk('memory disk', () => ({ disk: createMemoryDisk(), root: '/' }))

test('a folder that cannot be created is an error, even when the system reports ENOENT for it', {
  skip: process.platform !== 'linux'
}, () => {
  // In a separate process, because Node's recursive mkdir never returns there.
  const script = `const { nodeDisk } = await import('@odradek/world/node')
    await nodeDisk.mkdir('/proc/odradek/data').catch(({ code }) => process.stdout.write(code))`
  const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', script], {
    cwd: import.meta.dirname,
    encoding: 'utf8',
    timeout: 60_000
  })
  assert.equal(stdout, 'ENOENT')
})

test('a kill -9 of the owner frees the lock of a log directory', async () => {
  const root = fs.mkdtempSync(join(tmpdir(), 'odradek-lock-'))
  const path = join(root, '.lock')
  const script = `const { nodeDisk } = await import('@odradek/world/node')
    await nodeDisk.lock(${JSON.stringify(path)}); process.stdout.write('held'); setInterval(() => {}, 1000)`
  const owner = spawn(process.execPath, ['--input-type=module', '-e', script], {
    cwd: import.meta.dirname,
    stdio: ['ignore', 'pipe', 'inherit']
  })
  try {
    await once(owner.stdout, 'data')
    await assert.rejects(nodeDisk.lock(path), codeIs('EBUSY'))
    owner.kill('SIGKILL')
    await once(owner, 'exit')
    const lock = await nodeDisk.lock(path)
    assert.equal(fs.statSync(path).size, 0)
    await lock.release()
  } finally {
    owner.kill('SIGKILL')
    fs.rmSync(root, { recursive: true, force: true })
  }
})

test('a full memory disk reports ENOSPC and is usable again once something is removed', async () => {
  const disk = createMemoryDisk({ maxBytes: 1_000_000 })
  const file = await disk.open('/a', 'create')
  await file.write(0, [Buffer.alloc(600_000)])
  await assert.rejects(disk.writeFileAtomic('/b', Buffer.alloc(600_000)), codeIs('ENOSPC'))
  assert.equal(await disk.exists('/b'), false)
  await file.close()
  await disk.unlink('/a')
  assert.equal(disk.usedBytes, 0)
  await disk.writeFileAtomic('/b', Buffer.alloc(600_000))
  await disk.removeTree('/b')
  assert.equal(disk.usedBytes, 0)
})

test('a memory disk frees a file that is replaced or removed at its last close, and keeps it after a failed replacement', async () => {
  const disk = createMemoryDisk()
  const write = (path: string) => disk.writeFileAtomic(path, Buffer.alloc(256))
  for (const remove of [() => write('/a'), () => write('/b').then(() => disk.rename('/b', '/a'))]) {
    await write('/a')
    const [first, second] = [await disk.open('/a', 'read'), await disk.open('/a', 'read')]
    await remove()
    for (const file of [first, first, second])
      assert.equal(await file.close().then(() => disk.usedBytes), file === first ? 512 : 256)
  }
  disk.isFullFor = () => true
  await assert.rejects(write('/a'), codeIs('ENOSPC'))
  await assert.rejects((await disk.open('/a', 'write')).write(0, [Buffer.of(1)]), codeIs('ENOSPC'))
  assert.deepEqual([await disk.readFile('/a'), (await disk.space('/a')).freeBytes], [Buffer.alloc(256), 0])
})

test('a lock file with content is taken over, and one that cannot be opened is not reported as held', async () => {
  using root = fs.mkdtempDisposableSync(join(tmpdir(), 'odradek-lock-'))
  const path = join(root.path, '.lock')
  fs.writeFileSync(path, 'content'.repeat(99))
  const lock = await nodeDisk.lock(path)
  await assert.rejects(nodeDisk.lock(path), codeIs('EBUSY'))
  await lock.release().then(() => lock.release())
  await assert.rejects(nodeDisk.lock(root.path), codeIs('EACCES'))
})

test('a memory disk replaces no folder or file that a real one would keep', async () => {
  const disk = createMemoryDisk()
  for (const path of ['/full/inner', '/empty']) await disk.mkdir(path)
  await disk.writeFileAtomic('/file', Buffer.of(1))
  const refused = {
    EISDIR: [
      () => disk.unlink('/full'),
      () => disk.open('/full', 'create'),
      () => disk.writeFileAtomic('/full', Buffer.of()),
      () => disk.rename('/file', '/empty')
    ],
    ENOTDIR: [() => disk.readdir('/file'), () => disk.rename('/empty', '/file')],
    ENOTEMPTY: [() => disk.rename('/empty', '/full')],
    EINVAL: [() => disk.rename('/full', '/full/new')],
    EEXIST: [() => disk.mkdir('/file')]
  }
  for (const [code, operations] of Object.entries(refused))
    for (const operation of operations) await assert.rejects(operation, { code })
  await Promise.all([disk.rename('/full', '/full'), disk.rename('/full', '/empty'), disk.unlink('/file')])
  assert.deepEqual([await disk.readdir('/'), await disk.readdir('/empty')], [['empty'], ['inner']])
})

test('a replacement without a sync still reports its failure', async () => {
  using root = fs.mkdtempDisposableSync(join(tmpdir(), 'odradek-disk-'))
  await assert.rejects(
    nodeDisk.writeFileAtomic(join(root.path, 'missing/f'), Buffer.of(), { sync: false }),
    codeIs('ENOENT')
  )
})

test('a file in memory has the bytes of a plain buffer after any writes and truncations, and frees all of them', async () => {
  const [random, disk, model] = [createPrng(1), createMemoryDisk(), Buffer.alloc(300_000)]
  const file = await disk.open('/f', 'create')
  for (let step = 1, size = 0; step < 200; step++) {
    const position = random.below(3) * 65_536 + random.pick([0, 1, 300, 65_535])
    const data = Buffer.alloc(random.pick([0, 0, 2, 500, 70_000]), step)
    await (data.length === 0 ? file.truncate(position) : file.write(position, [data]))
    size = data.length === 0 ? position : Math.max(size, position + data.copy(model, position))
    assert.ok((await disk.readFile('/f')).equals(model.fill(0, size).subarray(0, size)), `step ${step}`)
  }
  await file.truncate(0)
  assert.equal(disk.usedBytes, 0)
})

test('the removal of a tree follows no link out of it', async () => {
  using root = fs.mkdtempDisposableSync(join(tmpdir(), 'odradek-disk-'))
  const [tree, other] = ['tree', 'other'].map((name) => join(root.path, name))
  for (const disk of [nodeDisk, nodeDisk.isolate?.([root.path]) ?? assert.fail()]) {
    for (const path of [tree, join(other, 'kept')]) await disk.mkdir(path)
    fs.symlinkSync(other, join(tree, 'link'), 'junction')
    await disk.removeTree(tree)
    assert.equal(fs.existsSync(tree), false)
    assert.deepEqual(fs.readdirSync(other), ['kept'])
  }
})
