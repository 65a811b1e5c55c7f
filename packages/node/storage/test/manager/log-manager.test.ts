import assert from 'node:assert/strict'
import { test } from 'node:test'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import type { World } from '@odradek/world'
import { createNodeLogger } from '@odradek/world/node'
import { formatOffsetCheckpoint, parseOffsetCheckpoint } from '../../src/directory/checkpoints.ts'
import { logManagerSettingsFrom } from '../../src/log/log-config-from.ts'
import { deleteOldSegments } from '../../src/log/retention.ts'
import { LogManager } from '../../src/manager/log-manager.ts'
import { formatProducerSnapshot } from '../../src/producers/producer-snapshot.ts'
import { DiskHooks } from '../hooked-disk.ts'
import {
  append,
  batchOf,
  clockedWorld,
  closedLog,
  createLog,
  logConfig,
  memoryWorld,
  NOW,
  openManager,
  settle,
  TOPIC_ID,
  values
} from '../support.ts'

const DIRS = ['/disks/a', '/disks/b', '/disks/c']
const textOf = async (world: World, path: string): Promise<string> => String(await world.disk.readFile(path))

/** Opens the directories without loading their logs, like a node that does not know its topics yet. */
function openUnloaded(world: World): Promise<LogManager> {
  const identity = { logDirs: ['/data'], nodeId: 1, clusterId: 'Z29sZGVuLWNsdXN0ZXItMQ' }
  return LogManager.open({ world, ...identity, configFor: () => logConfig(), deferLoading: true })
}

test('new directories get an identity and a lock, and refuse another node, another cluster and a second process', async () => {
  const world = memoryWorld()
  const manager = await openManager(world)
  assert.match(
    await textOf(world, '/data/meta.properties'),
    /^#\nnode.id=1\ndirectory.id=\S{22}\nversion=1\ncluster.id=Z29sZGVuLWNsdXN0ZXItMQ\n$/
  )
  await assert.rejects(openManager(world), { code: 'STORAGE_LOCKED' })
  await manager.shutdown({ clean: true })
  await assert.rejects(openManager(world, { nodeId: 2 }), { code: 'STORAGE_WRONG_NODE' })
})

test('a log is created although all directories are cordoned', async () => {
  const manager = await openManager(memoryWorld(), { logDirs: DIRS, isCordoned: () => true })
  assert.equal((await createLog(manager, logConfig(), 't')).path, `${DIRS[0]}/t-0`)
})

test('new logs go to the directory with the fewest, or to a requested one, and not to a cordoned one', async () => {
  const manager = await openManager(memoryWorld(), { logDirs: DIRS, isCordoned: (path) => path === '/disks/b' })
  for (let i = 0; i < 6; i++) await createLog(manager, logConfig(), 't', i)
  assert.deepEqual(
    manager.liveDirectories.map(({ logs }) => logs.size),
    [3, 0, 3]
  )
  const asked = await manager.create(
    { topic: 'x', partition: 0 },
    { topicId: TOPIC_ID, config: logConfig(), directory: '/disks/b' }
  )
  assert.equal(asked.path, '/disks/b/x-0')
  assert.equal(await createLog(manager, logConfig(), 'x'), asked, 'a log that is there is given')
  await assert.rejects(
    manager.create({ topic: 'y', partition: 0 }, { topicId: TOPIC_ID, config: logConfig(), directory: '/elsewhere' }),
    {
      code: 'STORAGE_NO_DIRECTORY'
    }
  )
  await manager.shutdown({ clean: true })
})

test('logs that are created at the same time are spread over the directories too', async () => {
  const manager = await openManager(memoryWorld(), { logDirs: DIRS })
  await Promise.all(Array.from({ length: 9 }, (_, partition) => createLog(manager, logConfig(), 't', partition)))
  assert.deepEqual(
    manager.liveDirectories.map(({ logs }) => logs.size),
    [3, 3, 3]
  )
  await manager.shutdown({ clean: true })
})

test('a log whose directory goes offline during its creation is refused, and can be created in another one', async () => {
  const manager = await openManager(memoryWorld(), { logDirs: DIRS })
  const creating = createLog(manager)
  await Promise.resolve()
  const directory = manager.liveDirectories.find(({ logsInMaking }) => logsInMaking > 0) ?? assert.fail()
  directory.fail(new Error('broken'), 'a write')
  await assert.rejects(creating, { code: 'STORAGE_NO_DIRECTORY' })
  assert.equal((await createLog(manager)).directory.isWritable, true)
  await manager.shutdown({ clean: true })
})

test('a log is deleted at once when the disk has no room for the longer name of its folder', async () => {
  const world = memoryWorld()
  const hooks = new DiskHooks()
  const manager = await openManager({ ...world, disk: hooks.wrap(world.disk) }, { logDirs: DIRS })
  const log = await createLog(manager)
  append(log, batchOf(['a']))
  await log.flush()
  hooks.before({ operation: 'rename' }, () => Promise.reject(Object.assign(new Error('no space'), { code: 'ENOSPC' })))
  await manager.delete(log.topicPartition)
  assert.equal(log.directory.isOffline, false)
  assert.doesNotMatch(String(await world.disk.readdir(log.directory.path)), new RegExp(log.name))
  await manager.shutdown({ clean: true })
})

test('a clean stop writes checkpoints, snapshots and the shutdown file with the broker epoch, which the next start removes', async () => {
  const world = memoryWorld()
  const manager = await openManager(world)
  const log = await createLog(manager)
  append(log, batchOf(['a', 'b'], { producerId: 4, producerEpoch: 0, baseSequence: 0 }))
  await settle(log)
  await createLog(manager, logConfig(), 'empty')
  await manager.shutdown({ clean: true, brokerEpoch: 42 })
  const read = async (name: string) => parseOffsetCheckpoint(await world.disk.readFile(`/data/${name}`), name)
  const both = [
    { topic: 'topic', partition: 0, offset: 2 },
    { topic: 'empty', partition: 0, offset: 0 }
  ]
  assert.deepEqual(await read('recovery-point-offset-checkpoint'), both)
  assert.deepEqual(await read('replication-offset-checkpoint'), both)
  assert.deepEqual(await read('log-start-offset-checkpoint'), [])
  assert.equal(await textOf(world, '/data/.kafka_cleanshutdown'), '{"version":0,"brokerEpoch":42}')
  assert.deepEqual(await world.disk.readdir('/data/topic-0'), [
    '00000000000000000000.index',
    '00000000000000000000.log',
    '00000000000000000000.timeindex',
    '00000000000000000002.snapshot',
    'leader-epoch-checkpoint',
    'partition.metadata'
  ])
  const again = await openManager(world)
  assert.equal(again.previousBrokerEpoch, 42)
  assert.equal(await world.disk.exists('/data/.kafka_cleanshutdown'), false)
  assert.equal(again.get({ topic: 'topic', partition: 0 })!.highWatermark, 2)
})

test('a deleted log is gone at once, its folder is renamed, and a new one of the same name starts empty', async () => {
  const world = memoryWorld()
  const manager = await openManager(world)
  const config = logConfig({ fileDeleteDelayMs: 0 })
  const log = await createLog(manager, config)
  append(log, batchOf(['old']))
  await settle(log)
  const deleted = manager.delete({ topic: 'topic', partition: 0 })
  assert.equal(manager.get({ topic: 'topic', partition: 0 }), undefined)
  const fresh = await createLog(manager, config)
  await deleted
  assert.notEqual(fresh, log)
  assert.equal(fresh.logEndOffset, 0)
  const refused = log.append(batchOf(['late']), { origin: 'client', leaderEpoch: 0, now: NOW })
  assert.equal(refused.errorCode, 56, 'KAFKA_STORAGE_ERROR')
  while ((await world.disk.readdir('/data')).some((name) => name.endsWith('-delete')))
    await new Promise((resolve) => setImmediate(resolve))
  await manager.shutdown({ clean: true })
})

test('a log without an owner is set aside with its files', async () => {
  const world = memoryWorld()
  const manager = await openManager(world)
  const log = await createLog(manager)
  append(log, batchOf(['kept']))
  await settle(log)
  await manager.retire(log, 'stray')
  const [stray] = (await world.disk.readdir('/data')).filter((name) => name.endsWith('-stray'))
  assert.ok((await world.disk.readdir(`/data/${stray}`)).includes('00000000000000000000.log'))
  await manager.shutdown({ clean: true })
  const again = await openManager(world)
  assert.deepEqual([...again.logs()], [])
})

test('the same log in two directories is refused by name', async () => {
  const world = memoryWorld()
  await world.disk.mkdir('/disks/a/t-0')
  await world.disk.mkdir('/disks/b/t-0')
  await assert.rejects(openManager(world, { logDirs: DIRS }), {
    code: 'STORAGE_DUPLICATE_LOG',
    message: /\/disks\/[ab]\/t-0.*\/disks\/[ab]\/t-0/
  })
})

test('damaged checkpoints and small files cost a recovery and lose nothing', async () => {
  const world = memoryWorld()
  const config = logConfig({ segmentBytes: 500, indexIntervalBytes: 100 })
  const manager = await openManager(world, { config })
  const log = await createLog(manager, config)
  for (let i = 0; i < 50; i++) append(log, batchOf([`${i}`]))
  await settle(log)
  const expected = await values(log)
  await manager.shutdown({ clean: true })
  for (const name of [
    'recovery-point-offset-checkpoint',
    'replication-offset-checkpoint',
    'log-start-offset-checkpoint',
    'cleaner-offset-checkpoint'
  ]) {
    await world.disk.writeFileAtomic(`/data/${name}`, Buffer.from('0\n5\ngarbage'))
  }
  await world.disk.writeFileAtomic('/data/topic-0/leader-epoch-checkpoint', Buffer.from('x'))
  await world.disk.writeFileAtomic('/data/topic-0/partition.metadata', Buffer.from(''))
  for (const name of await world.disk.readdir('/data/topic-0')) {
    if (/(index|snapshot)$/.test(name))
      await world.disk.writeFileAtomic(`/data/topic-0/${name}`, Buffer.from('damaged, odd length'))
  }
  await world.disk.unlink('/data/.kafka_cleanshutdown')
  const again = await openManager(world, { config })
  const recovered = again.get({ topic: 'topic', partition: 0 })!
  assert.equal(recovered.logEndOffset, 50)
  assert.deepEqual(await values(recovered), expected)
  assert.deepEqual(recovered.leaderEpochs, [{ epoch: 0, startOffset: 0 }])
  assert.equal(recovered.topicId, undefined, 'the owner knows it and sets it')
})

test('damaged indexes of segments below the recovery point are rebuilt when they are needed', async () => {
  const world = memoryWorld()
  const config = logConfig({ segmentBytes: 800, indexIntervalBytes: 100 })
  const manager = await openManager(world, { config })
  const log = await createLog(manager, config)
  for (let i = 0; i < 60; i++) append(log, batchOf([`${i}`], { timestamp: NOW + i }))
  await settle(log)
  await manager.shutdown({ clean: true })
  const names = (await world.disk.readdir('/data/topic-0')).filter((name) => name.endsWith('index'))
  for (const [i, name] of names.entries()) {
    if (i % 3 === 0) await world.disk.unlink(`/data/topic-0/${name}`)
    else await world.disk.writeFileAtomic(`/data/topic-0/${name}`, Buffer.alloc(24, i))
  }
  const again = await openManager(world, { config })
  const reopened = again.get({ topic: 'topic', partition: 0 })!
  for (let offset = 0; offset < 60; offset++) assert.equal((await values(reopened, { from: offset }))[0], `${offset}`)
  for (let i = 0; i < 60; i += 7) assert.equal((await reopened.offsetForTimestamp(NOW + i))?.offset, i)
})

test('index files that are padded with zeros after a clean shutdown cause no early deletion and no failed roll', async () => {
  const { world, clock } = clockedWorld()
  const config = logConfig({
    segmentBytes: 800,
    indexIntervalBytes: 100,
    segmentIndexBytes: 240,
    retentionMs: 1000,
    fileDeleteDelayMs: 0
  })
  const manager = await openManager(world, { config })
  const log = await createLog(manager, config)
  for (let i = 0; i < 60; i++) append(log, batchOf([`${i}`], { timestamp: NOW + i }))
  await settle(log)
  await manager.shutdown({ clean: true })
  for (const name of (await world.disk.readdir('/data/topic-0')).filter((name) => name.endsWith('index'))) {
    const path = `/data/topic-0/${name}`
    await world.disk.writeFileAtomic(path, Buffer.concat([await world.disk.readFile(path)], config.segmentIndexBytes))
  }

  const reopened = (await openManager(world, { config })).get({ topic: 'topic', partition: 0 })!
  for (let i = 60; i < 90; i++) append(reopened, batchOf([`${i}`], { timestamp: NOW + i }))
  await settle(reopened)
  await deleteOldSegments(reopened)
  assert.equal((await values(reopened)).length, 90)
  for (let i = 0; i < 90; i += 7) assert.equal((await reopened.offsetForTimestamp(NOW + i))?.offset, i)

  clock.now = NOW + 2000
  await deleteOldSegments(reopened)
  assert.ok(reopened.logStartOffset > 0)
})

test('the scheduler runs checkpoints, retention and expiration, and stops with the manager', async () => {
  const world = memoryWorld()
  const config = logConfig({ retentionMs: 1, fileDeleteDelayMs: 0 })
  const settings = {
    initialTaskDelayMs: 0,
    retentionCheckMs: 1,
    recoveryPointCheckpointMs: 1,
    startOffsetCheckpointMs: 1,
    highWatermarkCheckpointMs: 1
  }
  const manager = await openManager(world, { config, settings })
  const log = await createLog(manager, config)
  append(log, batchOf(['old'], { timestamp: NOW, producerId: 1, producerEpoch: 0, baseSequence: 0 }))
  await settle(log)
  await log.flush()
  manager.start()
  while (log.logStartOffset < 1) await new Promise((resolve) => setTimeout(resolve, 1))
  const expected = String(formatOffsetCheckpoint([{ topic: 'topic', partition: 0, offset: 1 }]))
  for (const name of ['recovery-point-offset-checkpoint', 'replication-offset-checkpoint']) {
    while (!(await world.disk.exists(`/data/${name}`)) || (await textOf(world, `/data/${name}`)) !== expected)
      await new Promise((resolve) => setTimeout(resolve, 1))
  }
  await manager.shutdown({ clean: true })
})

test('a manager that loads its logs later knows its directories first', async () => {
  const world = memoryWorld()
  const first = await openManager(world)
  const log = await createLog(first)
  append(log, batchOf(['a']))
  await settle(log)
  await first.shutdown({ clean: true, brokerEpoch: 3 })
  const manager = await openUnloaded(world)
  assert.equal(manager.previousBrokerEpoch, 3)
  assert.deepEqual([...manager.logs()], [])
  await manager.load((topic) => logConfig({ isCompact: topic === 'topic' }))
  assert.equal(manager.get({ topic: 'topic', partition: 0 })!.config.isCompact, true)
  await manager.shutdown({ clean: true })
})

test('a metadata directory outside log.dirs is locked too, and must belong to the node', async () => {
  const world = memoryWorld()
  const first = await openManager(world, { logDirs: ['/first'] })
  const log = await first.openMetadataLog('/metadata', logConfig(), TOPIC_ID)
  const second = await openManager(world, { logDirs: ['/second'], nodeId: 2 })
  await assert.rejects(second.openMetadataLog('/metadata', logConfig(), TOPIC_ID), { code: 'STORAGE_LOCKED' })
  await log.close()
  await first.shutdown({ clean: true })
  await assert.rejects(second.openMetadataLog('/metadata', logConfig(), TOPIC_ID), { code: 'STORAGE_WRONG_NODE' })
  await second.shutdown({ clean: true })
})

test('recovery ends the log before a batch with impossible offsets, which no CRC covers', async () => {
  for (const baseOffset of [0, 1, 2 ** 40, -5]) {
    const world = memoryWorld()
    const manager = await openManager(world)
    const log = await createLog(manager)
    for (let i = 0; i < 4; i++) append(log, batchOf([`value-${i}`]))
    await log.flush()
    await manager.shutdown({ clean: false })
    await world.disk.removeTree('/data/recovery-point-offset-checkpoint')
    const bytes = Buffer.alloc(8)
    bytes.writeBigInt64BE(BigInt(baseOffset))
    const file = await world.disk.open('/data/topic-0/00000000000000000000.log', 'write')
    // Two in a row cannot be repaired.
    for (const index of [2, 3]) await file.write(index * batchOf(['value-0']).length, [bytes])
    await file.close()
    const again = await openManager(world)
    assert.deepEqual(await values(again.get({ topic: 'topic', partition: 0 })!), ['value-0', 'value-1'])
    await again.shutdown({ clean: true })
  }
})

test('recovery ignores producer snapshots above the first segment that it scans', async () => {
  const world = memoryWorld()
  const manager = await openManager(world)
  const log = await createLog(manager)
  for (let i = 0; i < 4; i++) append(log, batchOf([`value-${i}`], { producerId: 1, producerEpoch: 0, baseSequence: i }))
  await log.flush()
  await manager.shutdown({ clean: false })
  await world.disk.removeTree('/data/recovery-point-offset-checkpoint')
  const snapshot = '/data/topic-0/00000000000000000003.snapshot'
  await world.disk.writeFileAtomic(snapshot, formatProducerSnapshot([], 0))
  const again = await openManager(world)
  assert.equal(await world.disk.exists(snapshot), false)
  await again.shutdown({ clean: true })
})

for (const threads of [1, 3]) {
  test(`num.recovery.threads.per.data.dir=${threads}: ${threads * 4} logs of a directory are loaded at once`, async () => {
    const world = memoryWorld()
    const before = await openManager(world)
    for (let partition = 0; partition < 40; partition++) await createLog(before, logConfig(), 'many', partition)
    await before.shutdown({ clean: true })
    const listing = new Set<string>()
    let most = 0
    const readdir = async (path: string) => {
      if (path.includes('many-')) listing.add(path)
      most = Math.max(most, listing.size)
      await new Promise(setImmediate)
      listing.delete(path)
      return world.disk.readdir(path)
    }
    const disk = new Proxy(world.disk, {
      get(target, name) {
        if (name === 'readdir') return readdir
        const value: unknown = Reflect.get(target, name, target)
        return typeof value === 'function' ? value.bind(target) : value
      }
    })
    const { config } = loadBrokerConfig({
      properties: {
        ...developmentProperties({ port: 0, dataDir: '/data' }),
        'num.recovery.threads.per.data.dir': String(threads)
      }
    })
    const manager = await openManager({ ...world, disk }, { settings: logManagerSettingsFrom(config) })
    assert.deepEqual(most, threads * 4)
    assert.equal([...manager.logs()].length, 40)
    await manager.shutdown({ clean: true })
  })
}

for (const wasClean of [true, false]) {
  test(`a start that fails before the logs are loaded leaves the directory as after ${wasClean ? 'a clean stop' : 'a crash'}`, async () => {
    const world = memoryWorld()
    const manager = await openManager(world)
    const log = await createLog(manager)
    append(log, batchOf(['a', 'b', 'c']))
    await settle(log)
    log.updateHighWatermark(3)
    log.advanceLogStartOffset(2)
    await manager.shutdown({ clean: true, brokerEpoch: 42 })
    if (!wasClean) await world.disk.unlink('/data/.kafka_cleanshutdown')
    const checkpoint = await textOf(world, '/data/log-start-offset-checkpoint')
    const failed = await openUnloaded(world)
    await failed.shutdown({ clean: true, brokerEpoch: -1 })
    assert.equal(await textOf(world, '/data/log-start-offset-checkpoint'), checkpoint)
    assert.equal(await world.disk.exists('/data/.kafka_cleanshutdown'), wasClean)
    const again = await openManager(world)
    assert.equal(again.previousBrokerEpoch, wasClean ? 42 : -1)
    assert.equal(again.get({ topic: 'topic', partition: 0 })?.logStartOffset, 2, 'deleted records stay deleted')
    await again.shutdown({ clean: true })
  })
}

test('a log that lost its end, or a whole segment, while the node was down is reported', async () => {
  const lines: string[] = []
  const logger = createNodeLogger({ level: 'WARN', write: (text) => lines.push(text) })
  const world = { ...memoryWorld(), logger }
  const { config, log } = await closedLog(world)
  const [, middle, last] = log.state.segments.map(({ file }) => file.path)
  const file = await world.disk.open(middle, 'write')
  await file.truncate(0)
  await file.close()
  await world.disk.unlink(last)
  const again = await openManager(world, { config })
  const told = lines.join('')
  assert.match(
    told,
    /WARN \/data\/topic-0 ends at offset 1, but was on disk up to 3 before: the records in between are lost/
  )
  await again.shutdown({ clean: false })

  lines.length = 0
  await world.disk.writeFileAtomic(last, Buffer.alloc(0))
  await world.disk.writeFileAtomic('/data/.kafka_cleanshutdown', Buffer.alloc(0))
  const third = await openManager(world, { config })
  assert.deepEqual(third.get(log.topicPartition)?.damage.ranges, [
    { position: 0, endPosition: 0, startOffset: 1, endOffset: 2 }
  ])
  await third.shutdown({ clean: false })
})

test('a directory without its id is reported as a new directory', async () => {
  const lines: string[] = []
  const world = { ...memoryWorld(), logger: createNodeLogger({ level: 'WARN', write: (text) => lines.push(text) }) }
  await (await openManager(world, { logDirs: DIRS })).shutdown({ clean: true })
  lines.length = 0
  await world.disk.removeTree('/disks/b')
  await (await openManager(world, { logDirs: DIRS })).shutdown({ clean: true })
  assert.equal(lines.length, 1)
  assert.match(lines[0], /WARN \/disks\/b has no directory.id in meta.properties and is treated as a new directory/)
})

test('two directories with one directory.id are refused, and locks are released', async () => {
  const world = memoryWorld()
  await (await openManager(world, { logDirs: DIRS })).shutdown({ clean: true })
  await world.disk.writeFileAtomic('/disks/b/meta.properties', await world.disk.readFile('/disks/a/meta.properties'))
  for (let start = 0; start < 2; start++)
    await assert.rejects(openManager(world, { logDirs: DIRS }), {
      code: 'STORAGE_DUPLICATE_DIRECTORY',
      message: /^\/disks\/a and \/disks\/b have/
    })
})

test('a start without a usable directory ends with the error of each, and halts no process', async () => {
  const lines: string[] = []
  const logger = createNodeLogger({ write: (text) => lines.push(text) })
  const world = { ...memoryWorld(), logger, halt: () => assert.fail('it halts') }
  await (await openManager(world, { logDirs: DIRS.slice(0, 2) })).shutdown({ clean: true })
  for (const name of ['a', 'b']) {
    await world.disk.unlink(`/disks/${name}/.kafka_cleanshutdown`)
    await world.disk.mkdir(`/disks/${name}/.kafka_cleanshutdown`)
  }
  const message =
    /^No directory of log.dirs can be used\. .*\/disks\/a: reading the clean shutdown file failed \(EISDIR.*\/disks\/b: reading/
  await assert.rejects(openManager(world, { logDirs: DIRS.slice(0, 2) }), { code: 'STORAGE_NO_DIRECTORY', message })
  for (const name of ['a', 'b']) {
    await world.disk.removeTree(`/disks/${name}/.kafka_cleanshutdown`)
    await world.disk.removeTree(`/disks/${name}/cleaner-offset-checkpoint`)
    await world.disk.mkdir(`/disks/${name}/cleaner-offset-checkpoint`)
  }
  await assert.rejects(openManager(world, { logDirs: DIRS.slice(0, 2) }), {
    code: 'STORAGE_NO_DIRECTORY',
    message: /loading the logs failed/
  })
  assert.doesNotMatch(lines.join(''), /\n {4}at /)
})

test('partially written files of a crash are deleted', async () => {
  const world = memoryWorld()
  const manager = await openManager(world)
  append(await createLog(manager), batchOf(['a', 'b']))
  await manager.shutdown({ clean: true })
  const left = [
    '00000000000000000001.snapshot.tmp',
    '00000000000000000000.index.tmp',
    '00000000000000000000.txnindex.tmp'
  ]
  for (const name of left) await world.disk.writeFileAtomic(`/data/topic-0/${name}`, Buffer.from('x'))
  const again = await openManager(world)
  assert.deepEqual(
    (await world.disk.readdir('/data/topic-0')).filter((name) => name.endsWith('.tmp')),
    []
  )
  await again.shutdown({ clean: true })
})

test('unknown files in a directory are left alone', async () => {
  const lines: string[] = []
  const world = { ...memoryWorld(), logger: createNodeLogger({ level: 'WARN', write: (text) => lines.push(text) }) }
  const manager = await openManager(world)
  append(await createLog(manager), batchOf(['a', 'b']))
  await manager.shutdown({ clean: true })
  lines.length = 0
  const files = ['/data/notes.txt', '/data/file-0', '/data/topic-0/junk', '/data/topic-0/00000000000000000abc.log']
  const folders = ['/data/lost+found', '/data/topic-x', '/data/-1', '/data/topic-0/00000000000000000009.log']
  for (const path of files) await world.disk.writeFileAtomic(path, Buffer.from('x'))
  for (const path of folders) await world.disk.mkdir(path)
  const again = await openManager(world)
  assert.equal(again.directories()[0].isOffline, false)
  assert.deepEqual(
    [...again.logs()].map(({ name, logEndOffset }) => [name, logEndOffset]),
    [['topic-0', 2]]
  )
  for (const path of [...files, ...folders]) assert.equal(await world.disk.exists(path), true, path)
  assert.deepEqual(
    lines.map((line) => /WARN (\S+) has the name/.exec(line)?.[1]),
    ['/data/file-0', '/data/topic-0/00000000000000000009.log']
  )
  await again.shutdown({ clean: true })
})

test('a log whose folder was removed during a stop is reported once', async () => {
  const lines: string[] = []
  const world = { ...memoryWorld(), logger: createNodeLogger({ level: 'WARN', write: (text) => lines.push(text) }) }
  const manager = await openManager(world)
  append(await createLog(manager), batchOf(['a', 'b']))
  await manager.shutdown({ clean: true })
  await world.disk.rename('/data/topic-0', '/elsewhere')
  for (let start = 0; start < 2; start++) await (await openManager(world)).shutdown({ clean: true })
  assert.equal(lines.filter((line) => /removed from \/data .*topic-0 \(up to offset 2\)/.test(line)).length, 1)
})

test('a stop that cannot sync a segment leaves no shutdown file', async () => {
  const world = memoryWorld()
  const hooks = new DiskHooks()
  const manager = await openManager({ ...world, disk: hooks.wrap(world.disk) })
  const log = await createLog(manager)
  append(log, batchOf(['a']))
  await settle(log)
  hooks.before({ operation: 'sync' }, () => Promise.reject(Object.assign(new Error('broken'), { code: 'EIO' })))
  await manager.shutdown({ clean: true, brokerEpoch: 42 })
  assert.deepEqual([hooks.unreached, await world.disk.exists('/data/.kafka_cleanshutdown')], [[], false])
})
