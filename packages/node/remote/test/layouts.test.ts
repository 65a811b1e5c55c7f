import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { encodeBatch, encodeEndTransactionMarker } from '@odradek/protocol'
import { failEachDiskCall, simulate } from '@odradek/testkit'
import type { Disk, World } from '@odradek/world'
import { createMemoryDisk } from '@odradek/world/node'
import { indexTypes, type RemoteStorage } from '../src/index.ts'
import { SimulatedStore } from '../src/simulated-store.ts'
import { createSegmentData, createWorld, openStorage, signal, topicIdPartition } from './support.ts'

const LOCAL = 'org.apache.kafka.server.log.remote.storage.LocalTieredStorage'
const AIVEN = 'io.aiven.kafka.tieredstorage.RemoteStorageManager'
const BLOCK = 256 * 1024
const all = { position: 0, length: 2 ** 31 }
const compressed = { url: '/tier', 'compression.enabled': 'true', 'chunk.size': '100000' }
const builtIn = (world: World, settings = {}) => openStorage(world, 'odradek', { url: '/tier', ...settings })
const onDisk: Record<string, (world: World) => Promise<RemoteStorage>> = {
  LocalTieredStorage: (world) => openStorage(world, LOCAL, { dir: '/tier' }),
  'the built-in store': builtIn,
  'compressed chunks': (world) => builtIn(world, compressed),
  'compressed chunks without threads': (world) => builtIn({ ...world, codecThreads: undefined }, compressed)
}
const simulated = async ({ timers }: World) => new SimulatedStore(createPrng(1)).connect(timers)

async function listFiles(disk: Disk, path = '/tier'): Promise<string[]> {
  if (!(await disk.stat(path)).isDirectory) return [path]
  const below = await Promise.all((await disk.readdir(path)).map((name) => listFiles(disk, `${path}/${name}`)))
  return below.flat()
}

async function changeFile(disk: Disk, suffix: string, change: (bytes: Buffer) => Buffer): Promise<() => Promise<void>> {
  const [path] = (await listFiles(disk)).filter((name) => name.endsWith(suffix))
  const bytes = await disk.readFile(path)
  await disk.writeFileAtomic(path, change(Buffer.from(bytes)))
  return () => disk.writeFileAtomic(path, bytes)
}

const flip = (position: number) => (bytes: Buffer) => bytes.fill(bytes[position] ^ 1, position, position + 1)

for (const [name, open] of Object.entries({ ...onDisk, 'the simulated store': simulated }))
  test(`${name}: any range and every index comes back, until the segment is deleted`, async () => {
    const world = createWorld()
    const storage = await open(world)
    const prng = createPrng(name)
    for (const size of [61, 200_000, 2 * BLOCK + 1]) {
      const { segment: started, data, log } = createSegmentData(size, size, { hasTxnIndex: size !== 61 })
      const segment = { ...started, customMetadata: await storage.copySegment(started, data, signal) }
      const drawn = Array.from({ length: 6 }, () => ({ position: prng.below(size), length: prng.below(size) }))
      for (const range of [...drawn, all, { position: size - 1, length: 9 }, { position: size, length: 9 }]) {
        const bytes = await storage.fetchSegment(segment, range, signal)
        assert.ok(bytes.equals(log.subarray(range.position, range.position + range.length)), JSON.stringify(range))
      }
      for (const type of indexTypes)
        assert.deepEqual(await storage.fetchIndex(segment, type, signal), data.indexes[type])
      await storage.deleteSegment(segment, signal)
      await storage.deleteSegment(segment, signal)
      await assert.rejects(storage.fetchSegment(segment, all, signal), { code: 'REMOTE_NOT_FOUND' })
      await assert.rejects(storage.fetchIndex(segment, 'transaction', signal), { code: 'REMOTE_NOT_FOUND' })
    }
    if (name in onDisk) assert.deepEqual(await listFiles(world.disk), [])
  })

test('a copy that has succeeded survives a power loss', async () => {
  const { segment, data, log } = createSegmentData(1, 1000)
  for (let seed = 0; seed < 12; seed++)
    await simulate({ seed }, async (sim) => {
      const open = seed % 2 === 0 ? onDisk.LocalTieredStorage : builtIn
      const node = sim.node('broker')
      await sim.complete((await open(node.world)).copySegment(segment, data, signal))
      node.crash('power-loss')
      node.restart()
      const storage = await open(node.world)
      assert.deepEqual(await sim.complete(storage.fetchSegment(segment, all, signal)), log)
      for (const type of indexTypes)
        assert.deepEqual(await sim.complete(storage.fetchIndex(segment, type, signal)), data.indexes[type])
    })
})

test('a full folder fails the copy, whose rest can be deleted; an error of the local log stays what it is', async () => {
  const { segment, data } = createSegmentData(1, 1000)
  for (const open of [onDisk.LocalTieredStorage, builtIn]) {
    const disk = createMemoryDisk({ maxBytes: 1020 })
    const storage = await open(createWorld({ disk }))
    await assert.rejects(storage.copySegment(segment, data, signal), { code: 'REMOTE_UNAVAILABLE', message: /is full/ })
    await storage.deleteSegment(segment, signal)
    assert.deepEqual(await listFiles(disk), [])
    const local = Object.assign(new Error('local'), { code: 'EIO' })
    await assert.rejects(storage.copySegment(segment, { ...data, readLog: () => Promise.reject(local) }, signal), local)
  }
})

test('a folder that is not mounted is away, and one that hangs can be cancelled', async () => {
  const { segment, data } = createSegmentData(1, 1000)
  const world = createWorld()
  const backend = 'io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage'
  const storage = await openStorage(world, AIVEN, { 'storage.backend.class': backend, 'storage.root': '/tier' })
  const away = { code: 'REMOTE_UNAVAILABLE', message: /mount/ }
  await assert.rejects(storage.copySegment(segment, data, signal), away)
  await assert.rejects(storage.fetchIndex(segment, 'transaction', signal), away)
  await assert.rejects(storage.deleteSegment(segment, signal), away)
  world.disk.open = () => new Promise(() => undefined)
  const cancel = new AbortController()
  const fetch = storage.fetchSegment(segment, all, cancel.signal)
  cancel.abort()
  await assert.rejects(fetch, { name: 'AbortError' })
})

test('damage to any object is found, and nothing of it stays cached', async () => {
  const { segment, data, log } = createSegmentData(1, BLOCK + 100)
  const damages: [string, (bytes: Buffer) => Buffer][] = [
    ['.log', flip(500)],
    ['.log', (bytes) => bytes.fill(7, bytes.length - 9)],
    ['.log', (bytes) => bytes.subarray(0, -1)],
    ['.indexes', flip(3)],
    ['manifest', (bytes) => bytes.subarray(1)],
    ['manifest', (bytes) => Buffer.from(String(bytes).replace('"size":16', '"size":8'))],
    ['manifest', (bytes) => Buffer.from(String(bytes).replace('"version":"1"', '"version":"2"'))],
    ['manifest', (bytes) => Buffer.from(String(bytes).replace('"compression"', '"encryption":{},"compression"'))],
    ['manifest', (bytes) => Buffer.from(String(bytes).replace(`${BLOCK + 100}`, `${BLOCK + 99}`))]
  ]
  for (const settings of [{}, compressed]) {
    const world = createWorld()
    await (await builtIn(world, settings)).copySegment(segment, data, signal)
    for (const [suffix, damage] of damages) {
      const storage = await builtIn(world)
      const read = async () => [
        (await storage.fetchSegment(segment, all, signal)).equals(log),
        await storage.fetchIndex(segment, 'offset', signal)
      ]
      const repair = await changeFile(world.disk, suffix, damage)
      await assert.rejects(read(), { code: 'REMOTE_CORRUPT' }, `${damage}`)
      await repair()
      assert.deepEqual(await read(), [true, data.indexes.offset])
    }
  }
})

test('LocalTieredStorage: a truncated file is not taken for a shorter one', async () => {
  const { segment, data } = createSegmentData(1, 1000)
  const world = createWorld()
  const storage = await onDisk.LocalTieredStorage(world)
  await storage.copySegment(segment, data, signal)
  for (const suffix of ['.log', '.txnindex']) await changeFile(world.disk, suffix, (bytes) => bytes.subarray(1))
  await assert.rejects(storage.fetchSegment(segment, all, signal), { code: 'REMOTE_CORRUPT' })
  await assert.rejects(storage.fetchIndex(segment, 'transaction', signal), { code: 'REMOTE_CORRUPT' })
})

test('custom metadata finds a segment after the prefix has changed, and never a file outside of the store', async () => {
  const { segment, data, log } = createSegmentData(1, 1000)
  const world = createWorld()
  await world.disk.mkdir('/tier')
  const open = (prefix: string) =>
    openStorage(world, AIVEN, {
      'storage.backend.class': 'io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage',
      'storage.root': '/tier',
      'key.prefix': prefix,
      'key.prefix.mask': 'true',
      'custom.metadata.fields.include': 'OBJECT_KEY,REMOTE_SIZE,OBJECT_PREFIX'
    })
  const customMetadata = (await (await open('ab/')).copySegment(segment, data, signal)) as Buffer
  const storage = await open('new/')
  assert.equal(storage.location, '/tier/<prefix>')
  assert.deepEqual(await storage.fetchSegment({ ...segment, customMetadata }, all, signal), log)
  for (const [own, other] of [
    ['ab/', '../'],
    ['ledger', '../../']
  ]) {
    const changed = Buffer.from(customMetadata.toString('latin1').replace(own, other), 'latin1')
    await assert.rejects(storage.deleteSegment({ ...segment, customMetadata: changed }, signal), {
      code: 'REMOTE_CORRUPT'
    })
  }
  await storage.deleteSegment({ ...segment, customMetadata }, signal)
  assert.deepEqual(await listFiles(world.disk), [])
})

test('the heuristic compresses only segments whose first batch is not compressed', async () => {
  for (const codec of [0, 3]) {
    const { segment, data, log } = createSegmentData(1, 10_000)
    log[22] = 0x10 | codec
    const world = createWorld()
    await (await builtIn(world, { ...compressed, 'compression.heuristic.enabled': 'true' })).copySegment(
      segment,
      data,
      signal
    )
    const [path] = (await listFiles(world.disk)).filter((name) => name.endsWith('.log'))
    assert.equal((await world.disk.stat(path)).size < 10_000, codec === 0)
  }
})

test('requests get turns while the checksums of a piece are computed', async () => {
  const world = createWorld()
  let turns = 0
  const defer = (next: () => void): void => {
    turns++
    world.timers.defer(next)
  }
  const { segment, data } = createSegmentData(1, 3 * BLOCK + 1)
  await (await builtIn({ ...world, timers: { ...world.timers, defer } })).copySegment(segment, data, signal)
  assert.equal(turns, 3)
})

test('uploads share their rate limit', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const storage = await builtIn(sim.node('broker').world, { 'upload.rate.limit.bytes.per.second': '1048576' })
    const segments = [1, 2, 3].map((seed) => createSegmentData(seed, BLOCK))
    const startMs = sim.nowMs
    await sim.complete(Promise.all(segments.map(({ segment, data }) => storage.copySegment(segment, data, signal))))
    assert.ok(sim.nowMs - startMs >= 500 && sim.nowMs - startMs < 750, `${sim.nowMs - startMs} ms`)
  })
})

test('the manifests of a partition describe its segments', async () => {
  const world = createWorld()
  const storage = await builtIn(world)
  const leaderEpochs = [
    { leaderEpoch: 9, startOffset: 100 },
    { leaderEpoch: 10, startOffset: 150 }
  ]
  const [known, lost] = [createSegmentData(1, 100), createSegmentData(2, 200, { hasTxnIndex: false })]
  const find = (partition = topicIdPartition) =>
    storage.findSegments(partition, new Set([known.segment.segmentId]), signal)
  assert.deepEqual(await find(), [])
  await storage.copySegment({ ...lost.segment, leaderEpochs }, lost.data, signal)
  const repair = await changeFile(world.disk, 'manifest', (bytes) =>
    Buffer.from(String(bytes).replace('"startOffset":100', '"startOffset":101'))
  )
  await assert.rejects(find(), /describes another segment; restore it/)
  await repair()
  await storage.copySegment(known.segment, known.data, signal)
  assert.deepEqual(await find(), [{ ...lost.segment, leaderEpochs }])
  assert.deepEqual(await find({ ...topicIdPartition, partition: 70 }), [])
})

test('files of LocalTieredStorage without their metadata are not passed over', async () => {
  const storage = await onDisk.LocalTieredStorage(createWorld())
  const { segment, data } = createSegmentData(1, 100)
  await storage.copySegment(segment, data, signal)
  assert.deepEqual(await storage.findSegments(topicIdPartition, new Set([segment.segmentId]), signal), [])
  await assert.rejects(storage.findSegments(topicIdPartition, new Set(), signal), /lacks 0+100-.*restore that topic/)
})

test('LocalTieredStorage takes a missing transaction index for empty unless a marker may have aborted records', async () => {
  const storage = await onDisk.LocalTieredStorage(createWorld())
  const producer = { producerId: 1, producerEpoch: 0, timestamp: 1 }
  const records = encodeBatch({ ...producer, isTransactional: true, records: [{ value: Buffer.alloc(1_100_000) }] })
  const [abort, commit] = (['ABORT', 'COMMIT'] as const).map((type) =>
    encodeEndTransactionMarker({ ...producer, type, baseOffset: 0, coordinatorEpoch: 0 })
  )
  for (const [batches, expected] of [
    [[commit, records, abort], 'REMOTE_NOT_FOUND'],
    // Its records may be in an earlier segment.
    [[abort, records, commit], 'REMOTE_NOT_FOUND'],
    [[records, commit, abort], ''],
    [[commit, abort.subarray(0, 40)], ''],
    [[Buffer.alloc(100)], '']
  ] as const) {
    const bytes = Buffer.concat(batches)
    const { segment, data, log } = createSegmentData(1, bytes.length, { hasTxnIndex: false })
    bytes.copy(log)
    await storage.copySegment(segment, data, signal)
    const index = storage.fetchIndex({ ...segment, isTxnIndexEmpty: false }, 'transaction', signal)
    assert.equal(await index.then(String, ({ code }) => code), expected)
  }
})

for (const name of ['LocalTieredStorage', 'the built-in store'])
  test(`${name} reports each failed call of its disk as unavailable`, async () => {
    const { segment, data } = createSegmentData(1, 100)
    const steps: ((storage: RemoteStorage) => Promise<unknown>)[] = [
      (storage) => storage.copySegment(segment, data, signal),
      (storage) => storage.fetchIndex(segment, 'transaction', signal),
      (storage) => storage.deleteSegment(segment, signal),
      (storage) => storage.writeMark('mark', 'a', signal),
      (storage) => storage.writeMark('mark', undefined, signal)
    ]
    for (const [index, step] of steps.entries())
      await failEachDiskCall({ only: /^(sync|unlink|read)/ }, async (sim, calls) => {
        const node = sim.node('a')
        const storage = await onDisk[name](node.world)
        for (const earlier of steps.slice(0, index)) await sim.complete(earlier(storage))
        const outcome = await calls.during(node, () =>
          sim.complete(
            step(storage).then(
              () => undefined,
              ({ code }) => code
            )
          )
        )
        assert.equal(outcome, calls.failed && 'REMOTE_UNAVAILABLE')
      })
  })

test('LocalTieredStorage takes no other missing index for empty, and an empty mark for none', async () => {
  const { segment, data } = createSegmentData(1, 100)
  const world = createWorld()
  const storage = await onDisk.LocalTieredStorage(world)
  await storage.copySegment(segment, data, signal)
  await world.disk.unlink((await listFiles(world.disk)).find((path) => path.endsWith('.snapshot'))!)
  await assert.rejects(storage.fetchIndex(segment, 'producerSnapshot', signal), { code: 'REMOTE_NOT_FOUND' })
  await storage.writeMark('mark', '', signal)
  assert.equal(await storage.readMark('mark', signal), undefined)
})

for (const name of ['the built-in store', 'compressed chunks without threads'])
  test(`${name}: readers that take turns in two copies of the same offsets get their own bytes`, async () => {
    const storage = await onDisk[name](createWorld())
    const copies = [1, 2].map((seed) => createSegmentData(seed, 200_000))
    for (const { segment, data } of copies) await storage.copySegment(segment, data, signal)
    for (const position of [0, 70_000])
      for (const { segment, log } of copies)
        assert.ok(
          (await storage.fetchSegment(segment, { position, length: 70_000 }, signal)).equals(
            log.subarray(position, position + 70_000)
          )
        )
  })

test('LocalTieredStorage takes no missing transaction index for empty while its segment cannot be read', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { segment, data } = createSegmentData(1, 100, { hasTxnIndex: false })
    const node = sim.node('a')
    const storage = await onDisk.LocalTieredStorage(node.world)
    await sim.complete(storage.copySegment(segment, data, signal))
    node.storage.failNext({ operation: 'read', path: /log$/ })
    await sim.complete(
      assert.rejects(storage.fetchIndex({ ...segment, isTxnIndexEmpty: false }, 'transaction', signal), {
        code: 'REMOTE_UNAVAILABLE'
      })
    )
  })
})
