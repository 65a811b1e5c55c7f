// The old cluster is given as data, because the timers of a real ZooKeeper service would fire into the simulation.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadBrokerConfig } from '@odradek/config'
import { failEachDiskCall, serialDisk } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import type { World } from '@odradek/world'
import { createMemoryDisk } from '@odradek/world/node'
import { ZkError, type ZooKeeperClient, ZooKeeperError } from '../src/client.ts'
import {
  type MigrationOptions,
  migrateDirectories,
  planMigration,
  readOldCluster,
  undoMigration
} from '../src/migration/index.ts'

const partition = (index: number) => ({
  partition: index,
  replicas: [0],
  addingReplicas: [],
  removingReplicas: [],
  inSyncReplicas: [0],
  leaderEpoch: 0
})
const cluster: MigrationOptions['cluster'] = {
  clusterId: 'Z29sZGVuLWNsdXN0ZXItMQ',
  liveBrokers: [],
  topics: [
    { name: 'old', topicId: undefined, partitions: [partition(0)] },
    { name: 'orders', topicId: 'tlMIX5jVRf2MwYnO0pevqg', partitions: [partition(0), partition(1)] }
  ],
  deletedTopics: [],
  settings: [],
  acls: [],
  nextProducerId: 0,
  delegationTokens: 0
}
const meta = Buffer.from(`version=0\nbroker.id=0\ncluster.id=${cluster.clusterId}\n`)
const { config } = loadBrokerConfig({
  properties: {
    'process.roles': 'broker,controller',
    'node.id': '0',
    listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093',
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.bootstrap.servers': 'localhost:9093',
    'log.dirs': '/logs,/new'
  }
})

test('a migration or its undo that fails at any disk call unlocks the directories, and can be undone completely', async () => {
  await failEachDiskCall({ only: /^(lock|rename|removeTree)/ }, async (sim, calls) => {
    const node = sim.node('broker')
    const { world, storage } = node
    for (const log of ['orders-0', 'orders-1', 'old-0']) await sim.complete(world.disk.mkdir(`/logs/${log}`))
    await sim.complete(world.disk.writeFileAtomic('/logs/meta.properties', meta))
    let hasMigrated = false
    const run = async (): Promise<void> => {
      const given = { world, config, cluster }
      if (!hasMigrated) await sim.complete(planMigration(given).then((plan) => migrateDirectories(given, plan)))
      hasMigrated = true
      await sim.complete(undoMigration(world, config))
    }
    const failure = await calls.during(node, run).catch((error) => `${error} ${error.cause}`)
    assert.match(`${failure}`, calls.failed === undefined ? /^undefined$/ : /planned/)
    if (failure !== undefined) await run()
    assert.deepEqual(
      storage.list().filter((path) => !/(\/|\.lock|\.tmp)$/.test(path)),
      ['/logs/meta.properties']
    )
    assert.deepEqual(storage.peek('/logs/meta.properties'), meta)
  })
})

async function prepare() {
  const { disk, trace } = serialDisk(createMemoryDisk())
  for (const log of ['orders-0', 'orders-1', 'old-0']) await disk.mkdir(`/logs/${log}`)
  await disk.writeFileAtomic('/logs/meta.properties', meta)
  const world = partial<World>({ ...new VirtualWorld(), disk })
  const given = { world, config, cluster }
  const plan = await planMigration(given)
  return {
    disk,
    trace,
    given,
    migrate: () => migrateDirectories(given, plan),
    undo: () => undoMigration(world, config)
  }
}

test('a migration that stops at any change is undone without a trace, or completed by its repetition', async () => {
  const whole = await prepare()
  for (const [index, call] of (await whole.trace(whole.migrate)).calls.entries()) {
    if (!/^(write|rename)/.test(call)) continue
    for (const isRepeated of [false, true]) {
      const { disk, trace, migrate, undo } = await prepare()
      assert.match(String((await trace(migrate, index)).error), /planned/)
      if (isRepeated) assert.equal((await trace(migrate)).error, undefined)
      await trace(undo)
      const names = await Promise.all(
        ['/logs', '/logs/old-0', '/logs/orders-0', '/new'].map((path) => disk.readdir(path))
      )
      assert.deepEqual(
        names
          .flat()
          .filter((name) => name !== '.lock')
          .sort(),
        ['meta.properties', 'old-0', 'orders-0', 'orders-1'],
        call
      )
      assert.deepEqual(await disk.readFile('/logs/meta.properties'), meta)
    }
  }
})

test('each change of the identity of a directory is durable before the next, and meta.properties is removed first', async () => {
  const { trace, migrate, undo } = await prepare()
  const { calls } = await trace(() => migrate().then(undo))
  const changes = calls.flatMap((call, index) =>
    /^(rename|removeTree) \/logs\/(meta|__|boot)/.test(call) ? [`${call}, ${calls[index + 1]}`] : []
  )
  const expected = [
    'rename /logs/meta.properties',
    'removeTree /logs/meta.properties',
    'removeTree /logs/__cluster_metadata-0',
    'removeTree /logs/bootstrap.checkpoint',
    'rename /logs/meta.properties.zookeeper'
  ]
  assert.deepEqual(
    changes,
    expected.map((call) => `${call}, syncDir /logs`)
  )
})

test('directories that were locked, replaced or started since the plan are refused, and unlocked again', async () => {
  const { disk, trace, migrate, undo } = await prepare()
  const refuses = async (work: () => Promise<unknown>, message: RegExp) => {
    const { calls, error } = await trace(work)
    assert.match(String(error), message)
    assert.deepEqual(
      calls.filter((call) => /^(write|rename|remove)/.test(call)),
      []
    )
  }
  await refuses(undo, /None of the log directories/)
  await disk.mkdir('/new')
  const lock = await disk.lock('/new/.lock')
  await refuses(migrate, /\/new is used by another process/)
  await lock.release()
  await disk.writeFileAtomic(
    '/new/meta.properties',
    Buffer.from(`version=1\nnode.id=0\ncluster.id=${cluster.clusterId}\n`)
  )
  await refuses(migrate, /without ZooKeeper/)
  await disk.unlink('/new/meta.properties')
  await migrate()
  await refuses(migrate, /already migrated/)
  await disk.unlink('/new/meta.properties')
  await disk.writeFileAtomic('/logs/__cluster_metadata-0/quorum-state', Buffer.of())
  await refuses(migrate, /already migrated/)
  await refuses(undo, /The new cluster has run/)
  await disk.writeFileAtomic('/logs/meta.properties', meta)
  await refuses(migrate, /left from an earlier attempt/)
})

test('a znode that cannot be read is not taken for a missing one, and the view of a KRaft cluster is not migrated', async () => {
  const rows = [
    [new ZooKeeperError(ZkError.connectionLoss, ''), /connectionLoss/],
    ['{', /is not JSON/],
    ['{"id":"c","metadata":"odradek"}', /already has a metadata log/]
  ] as const
  for (const [found, message] of rows) {
    const getData = async () => (typeof found === 'string' ? { data: Buffer.from(found) } : Promise.reject(found))
    await assert.rejects(readOldCluster(partial<ZooKeeperClient>({ getData })), message)
  }
})

test('one replica on another broker keeps a controller that names another from founding its own quorum', async () => {
  const { given } = await prepare()
  const properties = new Map([...config.staticTexts, ['controller.quorum.bootstrap.servers', 'localhost:9094']])
  const alone = { ...given, config: loadBrokerConfig({ properties }).config }
  await planMigration(alone)
  const topics = cluster.topics.with(1, {
    ...cluster.topics[1],
    partitions: [partition(0), { ...partition(1), replicas: [0, 1] }]
  })
  await assert.rejects(planMigration({ ...alone, cluster: { ...cluster, topics } }), /a cluster of its own/)
})
