// Brokers up to the start of their nodes, and the view, on a memory disk. Whole clusters run in the folder
// integration.
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { MetadataImage, metadataRecord } from '@odradek/metadata'
import { ControllerView } from '../src/brokers/controller-view.ts'
import { discoverCluster, Presence } from '../src/brokers/index.ts'
import { JuteWriter, ZooKeeperClient } from '../src/client.ts'
import { readOldCluster } from '../src/migration/index.ts'
import { listChildren, makePath, parseJsonObject, readText } from '../src/znodes.ts'
import { oldSettings, replay, type Texts } from './brokers/support.ts'
import { startService, until } from './support.ts'

async function prepare(t: TestContext) {
  const service = await startService(t)
  const address = `127.0.0.1:${service.server.port}`
  const settings = (id: number, texts: Texts = {}) =>
    oldSettings({
      'broker.id': `${id}`,
      'log.dirs': `/logs${id}`,
      listeners: 'PLAINTEXT://127.0.0.1:0',
      'zookeeper.connect': address,
      ...texts
    })
  const start = async (id: number, texts?: Texts) => {
    const meeting = await discoverCluster(service.world, settings(id, texts))
    t.after(() => meeting.registry.client.abandon())
    return meeting
  }
  const isFirstVoter = (id: number) => service.disk.exists(`/logs${id}/__cluster_metadata-0`)
  return { ...service, address, settings, start, isFirstVoter, client: await service.connect() }
}

describe('brokers that meet', { concurrency: true }, () => {
  test('one of eight brokers that start at once founds the cluster, and the others learn its address', async (t) => {
    const { start, client, isFirstVoter } = await prepare(t)
    const ids = [0, 1, 2, 3, 4, 5, 6, 7]
    const starts = ids.map((id) => start(id))
    const founder = await Promise.race(starts)
    await client.create('/controller', null)
    for (const { clusterId, added, claim } of await Promise.all(starts)) {
      assert.equal(clusterId, founder.clusterId)
      assert.ok(added.get('controller.quorum.bootstrap.servers')?.includes(founder.claim.address))
      assert.equal(await isFirstVoter(claim.nodeId), claim === founder.claim)
    }
  })

  test('a founder that failed before it formatted is the founder again', async (t) => {
    const { start, disk, client, isFirstVoter } = await prepare(t)
    await disk.mkdir('/logs0/bootstrap.checkpoint/obstacle')
    await assert.rejects(start(0))
    const { id } = parseJsonObject(await readText(client, '/cluster/id'))
    await disk.removeTree('/logs0/bootstrap.checkpoint')
    assert.equal((await start(0)).clusterId, id)
    assert.ok(await isFirstVoter(0))
  })

  test('a founder that lost its directory founds no second quorum', async (t) => {
    const { start, disk, isFirstVoter } = await prepare(t)
    await (await start(0)).registry.client.close()
    await disk.unlink('/logs0/meta.properties')
    await assert.rejects(start(0), /was used by a broker but has no meta.properties/)
    await disk.removeTree('/logs0')
    await assert.rejects(
      start(0, { 'initial.broker.registration.timeout.ms': '1' }),
      /has no controller.*delete its data in ZooKeeper too/
    )
    assert.equal(await isFirstVoter(0), false)
  })

  test('an added directory is formatted, and an empty mount point is not', async (t) => {
    const { start, disk } = await prepare(t)
    const both = { 'log.dirs': '/logs0,/second' }
    for (const texts of [{}, both]) await (await start(0, texts)).registry.client.close()
    await disk.rename('/second', '/away')
    await disk.mkdir('/second')
    await assert.rejects(start(0, both), /\/second was used at the last startup and is empty: mount its disk/)
    assert.deepEqual(await disk.readdir('/second'), [])
    const path = '/logs0/zookeeper-member.json'
    await disk.writeFileAtomic(path, Buffer.from(String(await disk.readFile(path)).replace(',"/second"', '')))
    await start(0, both)
    assert.ok(await disk.exists('/second/meta.properties'))
  })

  test('a doubled broker.id or directory is refused, while a killed broker is back at once', async (t) => {
    const { start, disk, client } = await prepare(t)
    const first = await start(0)
    await assert.rejects(start(0, { 'log.dirs': '/copy' }), /Another broker with broker.id=0/)
    assert.equal(await disk.exists('/copy'), false)
    await disk.mkdir('/copy')
    for (const name of ['meta.properties', 'zookeeper-member.json'])
      await disk.writeFileAtomic(`/copy/${name}`, await disk.readFile(`/logs0/${name}`))
    await assert.rejects(start(0, { 'log.dirs': '/copy' }), /Another broker with broker.id=0/)
    await assert.rejects(start(1, { 'log.dirs': '/logs0' }), /belongs to broker 0, and broker.id is 1/)
    const lock = await disk.lock('/logs0/.lock')
    await assert.rejects(start(0), /is used by another process/)
    await lock.release()
    first.registry.client.abandon()
    const again = await start(0)
    assert.deepEqual(again.claim, first.claim)
    assert.equal((await client.exists('/cluster/members/0'))?.owner, again.registry.client.session.id)
  })

  test('an empty ZooKeeper learns the cluster id from the directories, and that of another cluster is refused', async (t) => {
    const { start, address, client } = await prepare(t)
    const other = { 'zookeeper.connect': `${address}/other` }
    const [{ clusterId }] = await Promise.all([start(0), start(1, other)])
    await start(0, { 'zookeeper.connect': `${address}/em/pty/ ` })
    assert.equal(parseJsonObject(await readText(client, '/em/pty/cluster/id')).id, clusterId)
    await assert.rejects(start(0, other), /The log directories belong to cluster .* correct zookeeper.connect/)
    assert.deepEqual(await listChildren(client, '/other/cluster/members'), ['1'])
    await assert.rejects(readOldCluster(client), /the view of an Odradek cluster/)
  })

  test('directories and znodes of other kinds of clusters stay as they are', async (t) => {
    const { start, disk, client } = await prepare(t)
    await disk.mkdir('/logs0')
    for (const [text, message] of [
      ['version=0\nbroker.id=0', /odradek migrate zookeeper/],
      ['version=1\nnode.id=0', /sets process.roles/]
    ] as const) {
      await disk.writeFileAtomic('/logs0/meta.properties', Buffer.from(`${text}\ncluster.id=Z29sZGVuLWNsdXN0ZXItMQ\n`))
      await assert.rejects(start(0), message)
    }
    assert.deepEqual(
      [await disk.readdir('/logs0'), await listChildren(client, '/')],
      [['meta.properties'], ['zookeeper']]
    )
    await makePath(client, '/brokers/topics/orders')
    await assert.rejects(start(1), /has brokers or topics but no \/cluster\/id/)
    await makePath(client, '/cluster')
    await client.create('/cluster/id', Buffer.from('{"version":"1","id":"Z29sZGVuLWNsdXN0ZXItMQ"}'))
    const count = await client.countDescendants('/')
    await assert.rejects(start(1), /odradek migrate zookeeper/)
    assert.deepEqual([await disk.exists('/logs1'), await client.countDescendants('/')], [false, count])
  })

  test('a broker without an id gets one above reserved.broker.max.id, and keeps it', async (t) => {
    const { start } = await prepare(t)
    assert.deepEqual([(await start(-1)).claim.nodeId, (await start(-1)).claim.nodeId], [1001, 1001])
  })

  test('a broker whose session has ended registers in a new one', async (t) => {
    const { start, world, settings, connect } = await prepare(t)
    const meeting = await start(0)
    await (await connect({ session: meeting.registry.client.session })).close()
    let isBack = false
    const watcher = await connect({
      onEvent: () => {
        isBack = true
      }
    })
    assert.equal(await watcher.exists('/cluster/members/0', { watch: true }), undefined)
    const presence = new Presence(world, settings(0), meeting)
    t.after(() => presence.close())
    await until(() => isBack, 'the claim is back')
  })

  test('a server with another protocol is reported, and a silent one is given up', async (t) => {
    const { world, start } = await prepare(t)
    const answering = async (bytes: Buffer): Promise<string> => {
      const listener = await world.network.listen({ host: '127.0.0.1', port: 0 }, (socket) => {
        socket.setHandlers({ onData() {}, onDrain() {}, onEnd: () => socket.destroy(), onClose() {} })
        socket.write([bytes])
      })
      t.after(() => listener.close())
      return `127.0.0.1:${listener.port}`
    }
    const http = await answering(Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n'))
    await assert.rejects(
      start(0, { 'zookeeper.connect': http, 'zookeeper.connection.timeout.ms': '0' }),
      /another protocol.*correct zookeeper.connect/
    )
    const servers = await answering(
      new JuteWriter().beginFrame().int32(0).int32(90).int64(1).buffer(Buffer.alloc(16)).frame()
    )
    await assert.rejects((await ZooKeeperClient.connect({ world, servers })).exists('/'), /connectionLoss/)
  })
})

test('the view exceeds one request, hides secrets, drops deleted topics, and is closed to a deposed controller', async (t) => {
  const { client } = await prepare(t)
  const [name, topicId] = ['x'.repeat(249), 'tlMIX5jVRf2MwYnO0pevqg']
  const image = replay([
    metadataRecord('TopicRecord', 0, { name, topicId }),
    ...Array.from({ length: 2000 }, (_, partitionId) =>
      metadataRecord('PartitionRecord', 0, { topicId, partitionId, replicas: [4], isr: [4], leader: 4 })
    ),
    ...['log.retention.ms', 'listener.name.ssl.ssl.key.password', 'plugin.key'].map((name) =>
      metadataRecord('ConfigRecord', 0, { resourceType: 4, resourceName: '', name, value: '5' })
    )
  ])
  const begin = (epoch: number) => ControllerView.begin(client, { nodeId: epoch, epoch, electedMs: 0 })
  const deposed = await begin(1)
  await deposed.show(image)
  assert.equal(parseJsonObject(await readText(client, `/brokers/topics/${name}/partitions/1999/state`)).leader, 4)
  assert.deepEqual(parseJsonObject(await readText(client, '/config/brokers/<default>')).config, {
    'log.retention.ms': '5'
  })
  const successor = await begin(2)
  await assert.rejects(deposed.show(MetadataImage.EMPTY), /badVersion for \/controller_epoch/)
  await assert.rejects(begin(1), /later than the epoch 1/)
  await deposed.end()
  assert.equal(parseJsonObject(await readText(client, '/controller')).brokerid, 2)
  await successor.show(MetadataImage.EMPTY)
  for (const path of ['/brokers/topics', '/config/topics', '/config/brokers'])
    assert.deepEqual(await listChildren(client, path), [])
})
