// Each file of a log directory, damaged while the node is down: the node starts with the undamaged files, or gives
// advice and changes nothing.
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { OdradekError } from '@odradek/base'
import {
  ErrorCode,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  ListOffsetsRequest,
  ListOffsetsResponse,
  OffsetCommitRequest,
  OffsetCommitResponse,
  OffsetFetchRequest,
  OffsetFetchResponse
} from '@odradek/protocol'
import type { Disk } from '@odradek/world'
import { createMemoryDisk } from '@odradek/world/node'
import type { RawClient } from '../support/raw-client.ts'
import {
  batchOf,
  createTopic,
  fetchOne,
  produce,
  startBroker,
  type TestBroker,
  valuesOf
} from '../support/test-broker.ts'

type Files = ReadonlyMap<string, Buffer>
const overrides = { 'controlled.shutdown.enable': 'false', 'offsets.topic.num.partitions': '1' }
const RECORDS = 12

async function filesOf(disk: Disk, path = '/data', files = new Map<string, Buffer>()): Promise<Map<string, Buffer>> {
  for (const name of await disk.readdir(path)) {
    const child = `${path}/${name}`
    if ((await disk.stat(child)).isDirectory) await filesOf(disk, child, files)
    else files.set(child, await disk.readFile(child))
  }
  return files
}

async function diskOf(files: Files): Promise<Disk> {
  const disk = createMemoryDisk()
  for (const [path, bytes] of files) {
    await disk.mkdir(path.slice(0, path.lastIndexOf('/')))
    await disk.writeFileAtomic(path, bytes)
  }
  return disk
}

async function commit(client: RawClient): Promise<void> {
  const partitions = [{ partitionIndex: 0, committedOffset: 7, committedMetadata: '' }]
  for (;;) {
    await client.call(FindCoordinatorRequest, FindCoordinatorResponse, 3, { key: 'group' })
    const { topics } = await client.call(OffsetCommitRequest, OffsetCommitResponse, 7, {
      groupId: 'group',
      topics: [{ name: 'small', partitions }]
    })
    if (topics[0].partitions[0].errorCode === 0) return
  }
}

/** The topics, offsets and records of a broker, as its clients see them. */
async function contentsOf(broker: TestBroker) {
  const client = await broker.connect()
  const records: Record<string, string[]> = {}
  for (const topic of ['small', 'large']) {
    const values: string[] = []
    const offsetAt = async (timestamp: number) => {
      const request = { replicaId: -1, topics: [{ name: topic, partitions: [{ partitionIndex: 0, timestamp }] }] }
      const { topics } = await client.call(ListOffsetsRequest, ListOffsetsResponse, 7, request)
      return topics[0].partitions[0].offset
    }
    const end = await offsetAt(-1)
    for (let offset = await offsetAt(-2); offset < end; offset++) {
      const { errorCode, records: bytes } = await fetchOne(client, topic, offset, { partitionMaxBytes: 1 })
      const [value] = valuesOf(bytes)
      values.push(errorCode === ErrorCode.CORRUPT_MESSAGE ? TOLD : `${offset} ${value?.slice(0, 10)}`)
    }
    records[topic] = [...values, `${await offsetAt(0)}`]
  }
  const asked = { groupId: 'group', topics: [{ name: 'small', partitionIndexes: [0] }] }
  await client.call(FindCoordinatorRequest, FindCoordinatorResponse, 3, { key: 'group' })
  const { topics } = await client.call(OffsetFetchRequest, OffsetFetchResponse, 7, asked)
  return { records, committed: topics[0].partitions[0].committedOffset }
}

/** The broker reported that the record is damaged. */
const TOLD = 'told'

/** Topic `large` has several segments, `small` one. */
async function fill(): Promise<{ clean: Files; killed: Files; contents: Awaited<ReturnType<typeof contentsOf>> }> {
  const disk = createMemoryDisk()
  await using broker = await startBroker({ disk, overrides })
  const client = await broker.connect()
  await createTopic(client, 'small')
  await createTopic(client, 'large', { configs: { 'internal.segment.bytes': '1500' } })
  for (let index = 0; index < RECORDS; index++) {
    await produce(client, 'small', batchOf(`small-${index}`))
    await produce(client, 'large', batchOf(`large-${index} ${'x'.repeat(300)}`))
  }
  await commit(client)
  const contents = await contentsOf(broker)
  await broker.server.metadata.writeSnapshot()
  const killed = await filesOf(disk)
  await broker.server.shutdown()
  return { clean: await filesOf(disk), killed, contents }
}

const damages: Record<string, (bytes: Buffer) => Buffer | undefined> = {
  gone: () => undefined,
  empty: () => Buffer.alloc(0),
  cut: (bytes) => bytes.subarray(0, bytes.length >> 1),
  zeros: (bytes) => Buffer.alloc(bytes.length),
  random: (bytes) => Buffer.from(bytes.map((_, index) => (index * 151 + 89) & 0xff))
}

/** The node does not start without these files, because their content is nowhere else. */
const isNeeded = (path: string, how: string): boolean =>
  path.endsWith('/meta.properties') || (path.endsWith('/quorum-state') && how !== 'gone')
const holdsRecords = (path: string): boolean => path.endsWith('.log') && !path.includes('__cluster_metadata')

describe('a file is damaged while the node is down', () => {
  let states: Awaited<ReturnType<typeof fill>>
  before(async () => {
    states = await fill()
  })

  async function check(files: Files, path: string, how: string): Promise<void> {
    const { contents } = states
    const bytes = files.get(path) as Buffer
    const damaged = new Map(files)
    const left = damages[how](bytes)
    if (left === undefined) damaged.delete(path)
    else damaged.set(path, left)
    const disk = await diskOf(damaged)
    if (isNeeded(path, how)) {
      await assert.rejects(startBroker({ disk, overrides, isNew: false }), (error: unknown) => {
        return error instanceof OdradekError && /format the directory|Restore the file/.test(error.message)
      })
      await disk.writeFileAtomic(path, bytes)
    }
    const start = () => startBroker({ disk, overrides, isNew: false })
    await using broker = await start().catch(async (error: OdradekError) => {
      // The metadata log is needed if a record was committed after the snapshot.
      if (error.code !== 'STORAGE_METADATA_DAMAGED' || !/__cluster_metadata-0\/\d+\.log$/.test(path)) throw error
      await disk.writeFileAtomic(path, bytes)
      return start()
    })
    const found = await contentsOf(broker)
    assert.deepEqual(broker.halted, [])
    if (!holdsRecords(path) || isNeeded(path, how)) return assert.deepEqual(found, contents)
    for (const topic of ['small', 'large']) {
      if (!path.includes(`/${topic}-0/`)) assert.deepEqual(found.records[topic], contents.records[topic])
      else
        for (const record of found.records[topic].slice(0, -1))
          assert.ok(record === TOLD || contents.records[topic].includes(record), record)
    }
  }

  for (const stop of ['clean', 'killed'] as const) {
    test(`after ${stop === 'clean' ? 'a clean stop' : 'a kill'}: no undamaged record is lost, and no damaged one is served`, async (context) => {
      const files = states[stop]
      for (const [path, bytes] of files) {
        if (path.endsWith('/.lock')) continue
        // a segment in the middle is trusted after a clean stop, as in Kafka: missing records are a gap, damage is an
        // error for its readers
        const isTrusted = stop === 'clean' && path.includes('/large-0/') && path.endsWith('.log')
        for (const how of Object.keys(damages)) {
          if ((isTrusted && how !== 'zeros' && how !== 'random') || damages[how](bytes)?.equals(bytes)) continue
          try {
            await check(files, path, how)
          } catch (error) {
            throw new Error(`${path} ${how}`, { cause: error })
          }
        }
      }
      context.diagnostic(`${files.size} files`)
    })
  }
})
