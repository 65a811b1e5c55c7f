import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Disk } from '@odradek/world'
import { append, batchOf, createLog, logConfig, memoryWorld, openManager, settle } from '../support.ts'

test('a start examines the segments of a log concurrently, and each keeps its own size', async () => {
  const world = memoryWorld()
  const config = logConfig({ segmentBytes: 200 })
  let manager = await openManager(world, { config })
  const log = await createLog(manager, config)
  for (let count = 0; count < 40; count++) append(log, batchOf(['x'.repeat(60 + count)]))
  await settle(log)
  const sizes = log.state.segments.map(({ baseOffset, size }) => [baseOffset, size])
  assert.equal(sizes.length, 40)
  await manager.shutdown({ clean: true })
  const stats = { begun: 0, running: 0, runningMax: 0 }
  const stat = world.disk.stat.bind(world.disk)
  world.disk.stat = async (path) => {
    stats.runningMax = Math.max(stats.runningMax, ++stats.running)
    // The results arrive in another order than the calls.
    for (let turns = stats.begun++ % 3; turns >= 0; turns--) await new Promise(setImmediate)
    stats.running--
    return stat(path)
  }
  manager = await openManager(world, { config })
  const [loaded] = manager.logs()
  assert.deepEqual(
    loaded.state.segments.map(({ baseOffset, size }) => [baseOffset, size]),
    sizes
  )
  assert.equal(stats.runningMax, 16)
  await manager.shutdown({ clean: true })
})

test('a clean stop syncs each file with new content once, and nothing of an unchanged log', async () => {
  const world = memoryWorld()
  const { disk } = world
  let synced: string[] = []
  const note = (path: string) => void (path.includes('/topic-0') && synced.push(path.replace(/^.*\/0*/, '')))
  const real: Pick<Disk, 'open' | 'syncDir' | 'writeFileAtomic'> = {
    open: disk.open.bind(disk),
    syncDir: disk.syncDir.bind(disk),
    writeFileAtomic: disk.writeFileAtomic.bind(disk)
  }
  disk.syncDir = (path) => real.syncDir(path).then(() => note(path))
  disk.writeFileAtomic = async (path, data, options) => {
    await real.writeFileAtomic(path, data, options)
    if (options?.sync !== false) for (const each of [path, path.slice(0, path.lastIndexOf('/'))]) note(each)
  }
  disk.open = async (path, mode) => {
    const file = await real.open(path, mode)
    const sync = file.sync.bind(file)
    file.sync = () => sync().then(() => note(path))
    return file
  }
  let manager = await openManager(world)
  const log = await createLog(manager)
  await log.completeActiveFiles()
  append(log, batchOf(['a']))
  await manager.shutdown({ clean: true })
  assert.deepEqual(synced, ['.timeindex', '.log', 'partition.metadata', 'leader-epoch-checkpoint', 'topic-0'])
  synced = []
  manager = await openManager(world)
  await manager.shutdown({ clean: true })
  assert.deepEqual(synced, [])
})

test('logs that are deleted together leave the checkpoints in a few writes', async () => {
  const world = memoryWorld()
  const { disk } = world
  const manager = await openManager(world)
  const logs = await Promise.all(Array.from({ length: 50 }, (_, at) => createLog(manager, logConfig(), 'topic', at)))
  const written: string[] = []
  const [rename, write] = [disk.rename.bind(disk), disk.writeFileAtomic.bind(disk)]
  disk.rename = (from, to) => new Promise(setImmediate).then(() => rename(from, to))
  disk.writeFileAtomic = (path, data, options) => {
    if (path.endsWith('/recovery-point-offset-checkpoint')) written.push(String(data))
    return new Promise(setImmediate).then(() => write(path, data, options))
  }

  await Promise.all(logs.map((log) => manager.delete(log.topicPartition)))
  assert.ok(written.length <= 3, `${written.length} writes`)
  assert.equal(written.at(-1), '0\n0\n')
  await manager.shutdown({ clean: true })
})
