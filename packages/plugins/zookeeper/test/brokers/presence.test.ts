import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type MetadataNode, metadataRecord } from '@odradek/metadata'
import { partial } from '@odradek/testkit/partial'
import { BrokerRegistry } from '../../src/brokers/broker-registry.ts'
import { ControllerView } from '../../src/brokers/controller-view.ts'
import { Presence } from '../../src/brokers/index.ts'
import { nextVoter, reconcileVoter } from '../../src/brokers/voters.ts'
import { ZkError } from '../../src/client.ts'
import { deriveUuid } from '../../src/derived-id.ts'
import { replay, type Site, scenario, topicRecords } from './support.ts'

const endPoints = [{ name: 'PLAINTEXT', host: 'machine', port: 9092 }]
const broker = (brokerId: number, rack: string | null = null) =>
  metadataRecord('RegisterBrokerRecord', 1, { brokerId, fenced: brokerId === 9, endPoints, rack })
const setting = (resourceType: number, resourceName: string, name: string, value = '1') =>
  metadataRecord('ConfigRecord', 0, { resourceType, resourceName, name, value })

async function present({ world, start, settings, list, read }: Site) {
  const meeting = await start(0)
  const presence = new Presence(world, settings(0), meeting)
  const voters = [{ id: 0, directoryId: meeting.directoryId }]
  const node = {
    image: replay([broker(0), ...topicRecords('a')]),
    isLeader: true,
    leaderEpoch: 1,
    membership: { voters }
  }
  const shown = async () => ({
    claims: await list('/cluster/members'),
    ids: await list('/brokers/ids'),
    controller: (await read('/controller'))['brokerid'],
    topics: await list('/brokers/topics')
  })
  return { meeting, presence, node, shown, attach: () => presence.attach(partial<MetadataNode>(node)) }
}
const WHOLE = { claims: ['0'], ids: ['0'], controller: 0, topics: ['a'] }
const GONE = { claims: [], ids: [], controller: undefined, topics: ['a'] }

scenario(
  'the znodes of a broker return after a deletion and in a new session, and end with the broker',
  async (site) => {
    const { sim, client, pass, remove, read, sessions, warnings } = site
    const { meeting, presence, node, shown, attach } = await present(site)
    await pass(300)
    const startMs = sim.nowMs
    assert.equal(await attach(), true)
    assert.deepEqual(await shown(), WHOLE)
    assert.equal(sim.nowMs - startMs < 3000, true)
    const stats = () => Promise.all(['/brokers/ids/0', '/controller'].map((path) => client.exists(path)))
    const before = await stats()
    await pass(2500)
    assert.deepEqual(await stats(), before)
    assert.deepEqual(warnings, [])
    await meeting.registry.client.close()
    await pass(700)
    assert.deepEqual(await shown(), WHOLE)
    node.image = replay([broker(0, 'new')], node.image)
    for (const paths of [['/controller'], ['/brokers/topics/a', '/cluster'], ['/brokers/ids/0']]) {
      for (const path of paths) await remove(path)
      // Brokers without a cluster id would be taken for those of Apache Kafka.
      if (paths.includes('/cluster')) await remove('/brokers/ids')
      await pass(3000)
      assert.deepEqual(
        [await shown(), (await read('/cluster/id'))['id'], (await read('/brokers/ids/0'))['rack']],
        [WHOLE, meeting.clusterId, 'new']
      )
    }
    await presence.close()
    assert.deepEqual(await shown(), GONE)
    await pass(1000)
    assert.deepEqual(await sessions(), [])
  }
)

scenario('a view is read again after a failed write, and follows the leadership', async (site) => {
  const { t, client, pass, read } = site
  const { meeting, node, shown, attach } = await present(site)
  await attach()
  t.mock.method(meeting.registry.client, 'multi', () => Promise.reject(new Error('planned')), { times: 1 })
  node.image = replay(topicRecords('b'), node.image)
  await pass(1000)
  assert.deepEqual((await shown()).topics, ['a', 'b'])
  node.leaderEpoch = 3
  await pass(1000)
  assert.equal(String((await client.getData('/controller_epoch')).data), '3')
  assert.equal((await read('/brokers/topics/a/partitions/0/state'))['controller_epoch'], 3)
  Object.assign(node, { isLeader: false, image: replay([broker(0)]) })
  await pass(500)
  assert.deepEqual(await shown(), { ...WHOLE, controller: undefined, topics: ['a', 'b'] })
  assert.equal(site.warnings.length, 1)
})

for (const isRace of [false, true])
  scenario(
    `a new controller leaves the topics of a cluster that ${isRace ? 'wins the race for' : 'has taken'} its ZooKeeper`,
    async (site) => {
      const { t, pass, write, remove, warnings } = site
      const { meeting, node, shown, attach } = await present(site)
      node.isLeader = false
      await attach()
      const takeOver = async () => {
        await write('/cluster/id', { id: 'other', metadata: 'odradek' })
        await write('/brokers/topics/theirs', {})
      }
      t.mock.method(meeting.registry, 'propose', takeOver)
      await (isRace ? Promise.all(['/cluster', '/brokers'].map(remove)) : takeOver())
      node.isLeader = true
      await pass(1500)
      assert.deepEqual((await shown()).topics, ['theirs'])
      assert.equal(warnings.length, 1)
    }
  )

scenario('a silent ZooKeeper delays startup by ten seconds and a stop by two', async (site) => {
  const { sim, t } = site
  const { meeting, presence, attach } = await present(site)
  const { mock } = t.mock.method(meeting.registry.client, 'abandon')
  sim.node('service').suspend()
  const startMs = sim.nowMs
  assert.equal(await attach(), true)
  await presence.close()
  assert.equal(Math.round((sim.nowMs - startMs) / 1000), 12)
  assert.equal(mock.callCount(), 1)
})

scenario('a stop aborts a startup that waits, and a session that opens meanwhile', async (site) => {
  const { sim, t, pass, sessions } = site
  const { meeting, presence, node, shown, attach } = await present(site)
  const { open } = BrokerRegistry
  t.mock.method(BrokerRegistry, 'open', (...given: Parameters<typeof open>) => pass(1000).then(() => open(...given)))
  await meeting.registry.client.close()
  node.image = replay([])
  const attached = attach()
  await pass(500)
  await presence.close()
  assert.equal(await attached, false)
  await pass(2000)
  assert.deepEqual([await sessions(), (await shown()).claims, sim.nowMs < 8000], [[], [], true])
})

scenario('startup waits for the voters, and asks again after a failure', async (site) => {
  const { meeting, node, attach } = await present(site)
  const [own] = node.membership.voters
  let requests = 0
  own.directoryId = deriveUuid('lost')
  const askQuorumLeader = async () => {
    if (++requests < 10) throw new Error('planned')
    own.directoryId = meeting.directoryId
  }
  Object.assign(node, { askQuorumLeader })
  assert.equal(await attach(), true)
  assert.equal(requests, 10)
})

scenario(
  'a deposed controller changes no znode, whatever the size of its change',
  async ({ t, client, read, list, write }) => {
    const begin = (epoch: number) => ControllerView.begin(client, { nodeId: epoch, epoch, electedMs: 0 })
    const [first, second] = [await begin(1), await begin(2), await begin(3)]
    const fenced = { errorCode: ZkError.badVersion }
    await assert.rejects(first.show(replay(topicRecords('a'))), fenced)
    await assert.rejects(second.show(replay([setting(4, '', 'log.cleanup.policy', 'x'.repeat(70_000))])), fenced)
    await first.end()
    await assert.rejects(begin(2), /later than the epoch 2/)
    const multi = client.multi.bind(client)
    t.mock.method(client, 'multi', (changes: Parameters<typeof multi>[0]) =>
      write('/controller_epoch', 5).then(() => multi(changes))
    )
    await assert.rejects(begin(4), fenced)
    assert.deepEqual(
      [await list('/brokers/topics'), await list('/config/brokers'), (await read('/controller'))['brokerid']],
      [[], [], 3]
    )
  }
)

scenario(
  'a view follows topics that shrink, go and return, and shows no secret or oversized setting',
  async ({ t, client, read, list }) => {
    const begin = () => ControllerView.begin(client, { nodeId: 0, epoch: 1, electedMs: 0 })
    await (await begin()).show(replay([...topicRecords('a', 2), ...topicRecords('old')]))
    const view = await begin()
    const image = replay(topicRecords('a'))
    for (const next of [image, replay([]), image]) {
      await view.show(next)
      assert.deepEqual(
        [await list('/config/topics'), await list('/brokers/topics/a/partitions')],
        next === image ? [['a'], ['0']] : [[], []]
      )
    }
    assert.deepEqual(await read('/brokers/topics/a/partitions/0/state'), {
      controller_epoch: 1,
      leader: 1,
      version: 1,
      leader_epoch: 4,
      isr: [1]
    })
    const { mock } = t.mock.method(client, 'multi')
    const names = ['num.io.threads', 'ssl.key.password', 'listener.name.a.ssl.key.password', 'plugin.secret']
    const large = ['1', '2'].map((id) => setting(4, id, 'log.cleanup.policy', 'x'.repeat(70_000)))
    await view.show(
      replay(
        [
          ...names.map((name) => setting(4, '', name)),
          ...large,
          setting(2, 'a', 'cleanup.policy', 'x'.repeat(1 << 20))
        ],
        image
      )
    )
    assert.deepEqual(
      [await read('/config/brokers/<default>'), await read('/config/topics/a')],
      [{ version: 1, config: { 'num.io.threads': '1' } }, {}]
    )
    assert.deepEqual(await list('/config/brokers'), ['1', '2', '<default>'])
    assert.equal(mock.callCount() > 1, true)
  }
)

test('a broker asks for a vote only in its turn, and first has the vote of its lost disk removed', async () => {
  const [own, lost] = ['own', 'lost'].map(deriveUuid)
  // Broker 9 is fenced.
  const rows: [voters: number[], brokers: number[], expected: unknown[], isRegistered?: boolean][] = [
    [[0], [0, 2, 9], [true]],
    [[0], [0], [false]],
    [[0], [0, 2, 3], [`AddRaftVoterRequest ${own}`, false]],
    [[0], [0, 2, 3], [false], false],
    [[0], [0, 1, 2], [false]],
    [
      [0, 1],
      [0, 1, 2],
      [`AddRaftVoterRequest ${own}`, false]
    ],
    [[0, 1, 3, 4, 5], [2, 6], [true]],
    [
      [0, 1, 2],
      [0, 1, 2],
      [`RemoveRaftVoterRequest ${lost}`, false]
    ]
  ]
  for (const [ids, brokers, expected, isRegistered = true] of rows) {
    const seen: unknown[] = []
    const node = {
      image: replay([
        ...brokers.map((id) => broker(id)),
        metadataRecord('RegisterControllerRecord', 0, { controllerId: isRegistered ? 2 : 0, endPoints })
      ]),
      membership: { voters: ids.map((id) => ({ id, directoryId: lost })) },
      async askQuorumLeader(
        { request }: { request: { name: string } },
        { voterDirectoryId }: { voterDirectoryId: string }
      ) {
        await new Promise(setImmediate)
        seen.push(`${request.name} ${voterDirectoryId}`)
      }
    }
    seen.push(await reconcileVoter(partial<MetadataNode>(node), { nodeId: 2, directoryId: own, clusterId: 'c' }))
    assert.deepEqual(seen, expected, `${ids} of ${brokers}`)
  }
})

test('one, three or five brokers vote', () => {
  const counts = [1, 2, 3, 4, 5, 6, 7].map((length) => {
    const state = { voters: [length - 1], active: Array.from({ length }, (_, id) => id) }
    for (let next = nextVoter(state); next !== undefined; next = nextVoter(state)) state.voters.push(next)
    return state.voters.length
  })
  assert.deepEqual(counts, [1, 1, 3, 3, 5, 5, 5])
})
