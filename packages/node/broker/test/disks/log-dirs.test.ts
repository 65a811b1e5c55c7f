import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import {
  AlterReplicaLogDirsRequest,
  AlterReplicaLogDirsResponse,
  DeleteTopicsRequest,
  DeleteTopicsResponse,
  DescribeLogDirsRequest,
  DescribeLogDirsResponse,
  ErrorCode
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

const overrides = { 'log.dirs': '/data/a,/data/b' }

async function directoryOf(client: RawClient, topic: string): Promise<string[]> {
  const { results } = await client.call(DescribeLogDirsRequest, DescribeLogDirsResponse, 4, {
    topics: [{ topic, partitions: [0] }]
  })
  return results
    .filter(({ topics }) => topics.some(({ partitions }) => partitions.some(({ isFutureKey }) => !isFutureKey)))
    .map(({ logDir }) => logDir)
}

function assignedDirectory(broker: TestBroker, topic: string): string | undefined {
  const id = broker.server.image.partition(topic, 0)?.directories[0]
  return broker.server.logs.directories().find(({ directoryId }) => directoryId === id)?.path
}

async function until(isTrue: () => boolean): Promise<void> {
  const end = performance.now() + 20_000
  while (!isTrue()) {
    assert.ok(performance.now() < end, `not within 20 s: ${isTrue}`)
    await new Promise(setImmediate)
  }
}

describe('several log directories', () => {
  test('share the partitions, and the controller learns the directory of each', async () => {
    await using broker = await startBroker({ overrides })
    const client = await broker.connect()
    for (const name of ['one', 'two', 'three', 'four']) await createTopic(client, name)
    const directories = [...broker.server.logs.logs()].map((log) => log.directory.path).toSorted()
    assert.deepEqual(directories, ['/data/a', '/data/a', '/data/b', '/data/b'])
    for (const name of ['one', 'two', 'three', 'four']) {
      await until(() => assignedDirectory(broker, name) !== undefined)
      assert.deepEqual(await directoryOf(client, name), [assignedDirectory(broker, name)])
    }
  })

  test('receive no moved logs while they are cordoned', async () => {
    await using broker = await startBroker({ overrides: { ...overrides, 'cordoned.log.dirs': '/data/b' } })
    const client = await broker.connect()
    await createTopic(client, 'stays')
    const move = async (path: string, name: string) => {
      const dirs = [{ path, topics: [{ name, partitions: [0] }] }]
      const { results } = await client.call(AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, 2, { dirs })
      return results[0].partitions[0].errorCode
    }
    assert.equal(await move('/data/b', 'stays'), ErrorCode.INVALID_REPLICA_ASSIGNMENT)
    assert.equal(await move('/data/b', 'nowhere'), ErrorCode.INVALID_REPLICA_ASSIGNMENT)
    assert.equal(await move('/data/a', 'stays'), ErrorCode.NONE)
    assert.deepEqual(await directoryOf(client, 'stays'), ['/data/a'])
  })

  test('put a replica into the directory that was chosen before it came', async () => {
    await using broker = await startBroker({ overrides })
    const client = await broker.connect()
    const names = ['first', 'second', 'third']
    const dirs = [{ path: '/data/b', topics: names.map((name) => ({ name, partitions: [0] })) }]
    await client.call(AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, 2, { dirs })

    for (const name of names) {
      await createTopic(client, name)
      assert.deepEqual(await directoryOf(client, name), ['/data/b'])
    }
  })

  test('exchange a log while it grows, and it is still there after a restart', async () => {
    const disk = createMemoryDisk()
    let target = ''
    {
      await using broker = await startBroker({ overrides, disk })
      const client = await broker.connect()
      await createTopic(client, 'mover')
      for (let i = 0; i < 20; i++) await produce(client, 'mover', batchOf(`before ${i}`))
      target = (await directoryOf(client, 'mover'))[0] === '/data/a' ? '/data/b' : '/data/a'
      const move = (path: string, topic = 'mover') =>
        client.call(AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, 2, {
          dirs: [{ path, topics: [{ name: topic, partitions: [0] }] }]
        })
      assert.equal((await move(target)).results[0].partitions[0].errorCode, ErrorCode.NONE)
      for (let i = 0; i < 20; i++) await produce(client, 'mover', batchOf(`after ${i}`))
      await until(() => broker.server.logs.futures().length === 0)
      assert.deepEqual(await directoryOf(client, 'mover'), [target])
      await until(() => assignedDirectory(broker, 'mover') === target)
      assert.equal(valuesOf((await fetchOne(client, 'mover', 0)).records).length, 40)
      assert.equal((await move('/nowhere')).results[0].partitions[0].errorCode, ErrorCode.LOG_DIR_NOT_FOUND)
      assert.equal(
        (await move(target, 'nobody')).results[0].partitions[0].errorCode,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      )
    }
    await using broker = await startBroker({ overrides, disk })
    const client = await broker.connect()
    assert.deepEqual(await directoryOf(client, 'mover'), [target])
    assert.equal(valuesOf((await fetchOne(client, 'mover', 0)).records).length, 40)
  })

  describe('log directories over restarts', () => {
    const both = { 'log.dirs': '/data/a,/data/b' }
    const start = (disk: Disk, dirs: string) => startBroker({ disk, isNew: false, overrides: { 'log.dirs': dirs } })
    const foldersOf = async (disk: Disk, path: string) =>
      (await disk.readdir(path)).filter((name) => name.startsWith('m-'))

    /** A topic `m` whose only partition is in /data/b, with a record. */
    async function topicInB(): Promise<Disk> {
      const disk = createMemoryDisk()
      await using broker = await startBroker({ overrides: { ...both, 'cordoned.log.dirs': '/data/a' }, disk })
      const client = await broker.connect()
      await createTopic(client, 'm')
      await produce(client, 'm', batchOf('paid'))
      assert.deepEqual(await directoryOf(client, 'm'), ['/data/b'])
      await until(() => assignedDirectory(broker, 'm') === '/data/b')
      return disk
    }

    async function valuesOfM(broker: TestBroker): Promise<string[]> {
      return valuesOf((await fetchOne(await broker.connect(), 'm', 0)).records)
    }

    test('stop startup when a metadata log is outside the metadata directory, and no log is changed', async () => {
      const disk = await topicInB()
      await assert.rejects(start(disk, '/data/b,/data/a'), {
        code: 'STORAGE_METADATA_ELSEWHERE',
        message: /name \/data\/a first in log\.dirs, or set metadata\.log\.dir=\/data\/a/
      })
      await using broker = await start(disk, '/data/a,/data/b')
      assert.deepEqual(await valuesOfM(broker), ['paid'])
    })

    test('keep their logs when the metadata has never had a topic, at the first startup or a later one', async () => {
      const disk = await topicInB()
      const overrides = { 'log.dirs': '/data/new,/data/b' }
      for (const isNew of [true, false])
        await assert.rejects(startBroker({ disk, isNew, overrides }), {
          code: 'STORAGE_METADATA_MISSING',
          message: /\/data\/b\/m-0/
        })
      await using broker = await start(disk, '/data/a,/data/b')
      assert.deepEqual(await valuesOfM(broker), ['paid'])
    })

    test('keep their logs when a byte of the only metadata log changes, until the operator accepts the loss', async () => {
      const disk = await topicInB()
      {
        await using broker = await start(disk, '/data/a,/data/b')
        await createTopic(await broker.connect(), 'later')
      }
      const path = '/data/a/__cluster_metadata-0/00000000000000000000.log'
      const bytes = Buffer.from(await disk.readFile(path))
      bytes[bytes.indexOf('later')] ^= 1
      await disk.writeFileAtomic(path, bytes)
      for (let attempt = 0; attempt < 2; attempt++)
        await assert.rejects(
          start(disk, '/data/a,/data/b').then((broker) => broker[Symbol.asyncDispose]()),
          { code: 'STORAGE_METADATA_DAMAGED' }
        )
      assert.deepEqual(Buffer.from(await disk.readFile(path)), bytes)
      await disk.unlink('/data/a/__cluster_metadata-0/committed-offset')
      await disk.unlink('/data/a/.kafka_cleanshutdown')
      await using broker = await start(disk, '/data/a,/data/b')
      assert.deepEqual(await valuesOfM(broker), ['paid'])
      assert.equal(broker.server.image.topic('later'), undefined)
    })

    test('stay as they are when the metadata folder of a single node is gone, until it is restored', async () => {
      const disk = await topicInB()
      await disk.rename('/data/a/__cluster_metadata-0', '/backup')
      const list = () => Promise.all(['/data/a', '/data/b'].map((path) => disk.readdir(path)))
      const before = await list()
      const overrides = { ...both, 'initial.broker.registration.timeout.ms': '100' }
      await assert.rejects(startBroker({ disk, isNew: false, overrides }), {
        code: 'STORAGE_METADATA_MISSING',
        message: /__cluster_metadata-0 is missing or empty.*Restore that folder/
      })
      assert.deepEqual(await list(), before)
      await disk.rename('/backup', '/data/a/__cluster_metadata-0')
      await using broker = await start(disk, '/data/a,/data/b')
      assert.deepEqual(await valuesOfM(broker), ['paid'])
    })

    test('return with the directory id of the message after meta.properties was lost and written again', async () => {
      const disk = await topicInB()
      const path = '/data/a/meta.properties'
      await disk.unlink(path)
      const refusal = await startBroker({ disk, overrides: both }).then(
        (broker) => broker[Symbol.asyncDispose](),
        (error: Error) => error.message
      )
      const [line] = /directory\.id=\S+/.exec(String(refusal)) ?? assert.fail(String(refusal))
      await disk.writeFileAtomic(path, Buffer.from(String(await disk.readFile(path)).replace(/directory\.id=.*/, line)))
      await using broker = await start(disk, '/data/a,/data/b')
      assert.deepEqual(await valuesOfM(broker), ['paid'])
    })

    test('the log of a topic that was recreated while its directory was offline becomes a stray log', async () => {
      const disk = await topicInB()
      {
        await using broker = await start(disk, '/data/a')
        const client = await broker.connect()
        await client.call(DeleteTopicsRequest, DeleteTopicsResponse, 6, { topics: [{ name: 'm' }], timeoutMs: 5000 })
        await createTopic(client, 'm')
        await produce(client, 'm', batchOf('new'))
      }
      await using broker = await start(disk, '/data/a,/data/b')
      assert.deepEqual(await valuesOfM(broker), ['new'])
      const [stray] = await foldersOf(disk, '/data/b')
      assert.match(stray, /^m-0\.[0-9a-f]{32}-stray$/)
      const told = broker.lines.find((line) => line.includes(stray))
      assert.match(told ?? '', /to restore it, stop the node, rename that folder to m-0/)
    })

    test('a partition whose directory is gone starts empty when the operator declares it lost', async () => {
      const disk = await topicInB()
      {
        await using broker = await startWithLostDirectory(disk)
        assert.deepEqual(await valuesOfM(broker), [])
        await produce(await broker.connect(), 'm', batchOf('after'))
      }
      await using broker = await start(disk, '/data/a,/data/b')
      assert.deepEqual(await valuesOfM(broker), ['after'])
      assert.match((await foldersOf(disk, '/data/b'))[0], /-stray$/)
    })

    test('a returning directory has its records again when none were written meanwhile', async () => {
      const disk = await topicInB()
      {
        await using broker = await startWithLostDirectory(disk)
        assert.equal(assignedDirectory(broker, 'm'), '/data/a')
      }
      await using broker = await start(disk, '/data/a,/data/b')
      assert.deepEqual(await valuesOfM(broker), ['paid'])
      await until(() => assignedDirectory(broker, 'm') === '/data/b')
    })
  })
})

/** Starts without /data/b, as the refusal of its logs advises when that disk is lost. */
async function startWithLostDirectory(disk: Disk): Promise<TestBroker> {
  const overrides = { 'log.dirs': '/data/a' }
  {
    await using broker = await startBroker({ disk, overrides, isNew: false })
    assert.equal(broker.server.image.partition('m', 0)?.leader, -1)
    const [, name, value] = /restart with (\S+)=(\S+), and/.exec(broker.lines.join('')) ?? assert.fail()
    Object.assign(overrides, { [name]: value })
  }
  const broker = await startBroker({ disk, overrides, isNew: false })
  await until(() => broker.server.replicas.get('m', 0)?.isLeader === true)
  return broker
}
