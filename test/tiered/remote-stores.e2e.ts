// The stores of tiered storage without a broker: beside the Java plug-ins whose objects they share, and against a real
// S3 server.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { createPrng } from '@odradek/base'
import {
  decodeRemoteLogMetadata,
  encodeRemoteLogMetadata,
  indexTypes,
  type RemoteSegment,
  type RemoteStorage
} from '@odradek/remote'
import type { HttpRequest, World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { createSegment, createSegmentData, openStorage, signal } from '../../packages/node/remote/test/support.ts'
import { temporaryDir } from '../support/brokers.ts'
import { startSeaweed } from '../support/seaweed.ts'
import {
  aivenClassPath,
  compiledJava,
  quickJava,
  seaweedProgram,
  tieredClassPath,
  toolchain
} from '../support/toolchains.ts'

const LOCAL = 'org.apache.kafka.server.log.remote.storage.LocalTieredStorage'
const AIVEN = 'io.aiven.kafka.tieredstorage.RemoteStorageManager'
const MIB = 1024 * 1024
const world = createNodeWorld({ logLevel: 'OFF' })
const all = { position: 0, length: 2 ** 31 }

type SegmentData = ReturnType<typeof createSegmentData>

async function assertStored(storage: RemoteStorage, segment: RemoteSegment, { log, data }: SegmentData): Promise<void> {
  const middle = { position: log.length >> 1, length: 1000 }
  assert.ok((await storage.fetchSegment(segment, all, signal)).equals(log))
  assert.deepEqual(
    await storage.fetchSegment(segment, middle, signal),
    log.subarray(middle.position, middle.position + 1000)
  )
  for (const type of indexTypes) assert.deepEqual(await storage.fetchIndex(segment, type, signal), data.indexes[type])
}

/** Writes the input of RemoteStores.java, and returns the check of its output. */
async function prepareExchange(
  folder: string,
  className: string,
  settings: Record<string, string>,
  content: SegmentData
) {
  const { segment, data, log } = content
  const root = join(folder, 'store')
  mkdirSync(root, { recursive: true })
  const backend = 'io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage'
  const all: Record<string, string> =
    className === LOCAL ? { dir: root } : { ...settings, 'storage.backend.class': backend, 'storage.root': root }
  const storage = await openStorage(world, className, all)
  const customMetadata = await storage.copySegment(segment, data, signal)
  const files = {
    ...data.indexes,
    log,
    settings: Object.entries({ ...all, class: className })
      .map((entry) => entry.join('='))
      .join('\n'),
    odradek: encodeRemoteLogMetadata({ ...segment, customMetadata }),
    java: encodeRemoteLogMetadata({ ...segment, segmentId: createSegment(createPrng('java')).segmentId })
  }
  for (const [name, bytes] of Object.entries(files)) writeFileSync(join(folder, name), bytes)
  const stored = () => globSync('**/0*', { cwd: root }).sort()
  const written = stored()
  return async () => {
    const read = (name: string) => readFileSync(join(folder, name))
    assert.ok(read('read-log').equals(log) && read('read-half').equals(log.subarray(log.length >> 1)), folder)
    for (const type of indexTypes) assert.deepEqual(read(`read-${type}`), data.indexes[type])
    const ofJava = decodeRemoteLogMetadata(read('java')) as RemoteSegment
    assert.deepEqual(
      stored(),
      written.map((path) => path.replace(segment.segmentId, ofJava.segmentId))
    )
    assert.equal(ofJava.customMetadata?.length, customMetadata?.length)
    await assertStored(storage, ofJava, content)
    await storage.deleteSegment(ofJava, signal)
    assert.deepEqual(stored(), [])
  }
}

test("LocalTieredStorage and Aiven's plug-in read and delete our segments, and we theirs", async (t) => {
  if (toolchain(t, 'Apache Kafka with plug-ins for tiered storage', aivenClassPath) === undefined) return
  const dir = temporaryDir('stores')
  t.after(() => rmSync(dir, { recursive: true, force: true }))
  const compressed = { 'compression.enabled': 'true' }
  const custom = { 'key.prefix': 'a/b-', 'custom.metadata.fields.include': 'REMOTE_SIZE,OBJECT_PREFIX,OBJECT_KEY' }
  const cases: [string, Record<string, string>, number][] = [
    [LOCAL, {}, 700_000],
    [LOCAL, {}, 61],
    [AIVEN, { 'chunk.size': '100000' }, 700_000],
    [AIVEN, { 'chunk.size': '300000', ...custom }, 700_000],
    [AIVEN, { 'chunk.size': '300000' }, 61],
    [AIVEN, { 'chunk.size': '1500', ...compressed }, 700_000],
    [AIVEN, { 'chunk.size': '350000', ...compressed, ...custom }, 700_000],
    [AIVEN, { 'chunk.size': '4194304', ...compressed }, 700_000]
  ]
  const folders = cases.map((_, index) => join(dir, String(index)))
  const checks = await Promise.all(
    cases.map(([className, settings, size], index) =>
      prepareExchange(
        folders[index],
        className,
        settings,
        createSegmentData(index, size, { hasTxnIndex: index % 2 === 0 })
      )
    )
  )
  const plugins = [
    { name: LOCAL, jars: tieredClassPath() },
    { name: AIVEN, jars: aivenClassPath() }
  ]
  for (const { name, jars } of plugins) {
    const own = folders.filter((_, index) => cases[index][0] === name)
    const args = [...quickJava(jars), '-cp', compiledJava('RemoteStores', jars), 'RemoteStores', ...own]
    await promisify(execFile)('java', args, { timeout: 180_000 })
  }
  for (const check of checks) await check()
})

/** A world whose requests are changed after they have been signed. */
function changing(change: (request: HttpRequest) => HttpRequest): World {
  return { ...world, network: { ...world.network, request: async (request) => world.network.request(change(request)) } }
}

test('SeaweedFS', async (t) => {
  if (toolchain(t, 'SeaweedFS', seaweedProgram) === undefined) return
  await using seaweed = await startSeaweed()
  const open = (on = world, settings = {}) =>
    openStorage(on, AIVEN, {
      'storage.backend.class': 'io.aiven.kafka.tieredstorage.storage.s3.S3Storage',
      'storage.s3.bucket.name': 'records',
      'storage.s3.multipart.upload.part.size': String(5 * MIB),
      'key.prefix': 'one cluster/ä=(1)/',
      ...seaweed.settings,
      ...settings
    })
  const storage = await open()
  const [small, large] = [1000, 11 * MIB].map((size) => createSegmentData(size, size))

  await t.test('stores small and large segments, and keeps nothing of deleted ones', async () => {
    for (const content of [small, large]) {
      await storage.copySegment(content.segment, content.data, signal)
      await assertStored(storage, content.segment, content)
      assert.equal((await seaweed.keys()).length, 3)
      await storage.deleteSegment(content.segment, signal)
      await storage.deleteSegment(content.segment, signal)
      await assert.rejects(storage.fetchSegment(content.segment, all, signal), { code: 'REMOTE_NOT_FOUND' })
    }
    assert.deepEqual([await seaweed.keys(), await seaweed.uploads()], [[], []])
  })

  await t.test('refuses an object or a part that is damaged on its way, and the upload is aborted', async () => {
    const damaging = await open(
      changing((request) =>
        request.method === 'PUT' ? { ...request, body: Buffer.from(request.body ?? '').fill(1, 9, 19) } : request
      )
    )
    for (const { segment, data } of [small, large])
      await assert.rejects(damaging.copySegment(segment, data, signal), {
        code: 'REMOTE_UNAVAILABLE',
        message: /BadDigest/
      })
    assert.deepEqual([await seaweed.keys(), await seaweed.uploads()], [[], []])
  })

  await t.test('the upload of a broker that has vanished is removed with its segment', async () => {
    const vanishing = await open(
      changing((request) =>
        request.method !== 'PUT' && request.url.includes('uploadId') ? assert.fail('gone') : request
      )
    )
    await assert.rejects(vanishing.copySegment(large.segment, large.data, signal), { code: 'REMOTE_UNAVAILABLE' })
    assert.equal((await seaweed.uploads()).length, 1)
    await storage.deleteSegment(large.segment, signal)
    assert.deepEqual(await seaweed.uploads(), [])
  })

  await t.test('a wrong key or bucket is not a missing segment', async () => {
    for (const wrong of [{ 'storage.aws.secret.access.key': 'wrong' }, { 'storage.s3.bucket.name': 'other' }])
      await assert.rejects((await open(world, wrong)).fetchIndex(small.segment, 'offset', signal), {
        code: 'REMOTE_UNAVAILABLE'
      })
  })
})
