// Three servers that are killed, lose power and are isolated, one at a time: clients of any of them find each
// acknowledged change, the ephemeral znodes of live sessions, and no refused change.
import assert from 'node:assert/strict'
import { createPrng, type Prng } from '@odradek/base'
import { sweepSeeds } from '@odradek/testkit'
import type { World } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { ZooKeeperClient, ZooKeeperError } from '../src/client.ts'
import { serviceSettingsFrom, ZooKeeperServer } from '../src/index.ts'

const IDS = [1, 2, 3]
/** Files for containers name their own server 0.0.0.0. */
const settingsOf = (own: number) =>
  serviceSettingsFrom(
    new Map([
      ['dataDir', '/data'],
      ['tickTime', '2000'],
      ['snapCount', '20'],
      ...IDS.map((id): [string, string] => [`server.${id}`, id === own ? '0.0.0.0:2888:3888' : `zk${id}:2888:3888`])
    ])
  )

interface Counter {
  /** The highest number that a client has seen. */
  seen: number
  asked: number
}

sweepSeeds('an ensemble keeps every acknowledged change while its servers fail', { seeds: 5 }, async (sim, seed) => {
  const random = createPrng(seed)
  const servers = IDS.map((id) => sim.node(`zk${id}`))
  for (const [index, node] of servers.entries()) serve(sim, node, node.world, IDS[index])
  const counters = new Map<string, Counter>()
  const state = { isOver: false }
  const clients = IDS.map((id) => sim.node(`client${id}`))
  const done = clients.map((node, index) => work(node.world, createPrng(`${seed} ${index}`), index, counters, state))
  for (const work of done) work.catch((error: unknown) => sim.fail(error))
  for (let fault = 0; fault < 5; fault++) {
    await sim.advance(random.between(500, 8000))
    const index = random.below(3)
    const node = servers[index]
    if (random.below(3) === 0) {
      const others = servers.flatMap((other) => (other === node ? [] : [other.name]))
      sim.network.partition(node.name, others)
      await sim.advance(random.between(500, 8000))
      for (const other of others) sim.network.heal(node.name, other)
    } else {
      if (random.below(2) === 0) node.kill()
      else node.losePower()
      await sim.advance(random.between(10, 6000))
      serve(sim, node, node.restart(), IDS[index])
    }
  }
  state.isOver = true
  await sim.complete(Promise.all(done))
  const reader = await sim.complete(connect(clients[0].world, 'zk1,zk2,zk3'))
  await sim.complete(reader.sync('/'))
  assert.ok(counters.size > 10, `only ${counters.size} znodes`)
  for (const [path, { seen, asked }] of counters) {
    const stat = await sim.complete(reader.exists(path))
    const value = stat === undefined ? -1 : Number((await sim.complete(reader.getData(path))).data?.toString())
    assert.ok(value >= seen && value <= asked, `${path} is ${value}, ${seen} was seen and ${asked} asked for`)
  }
})

function serve(sim: Simulation, node: SimNode, world: World, id: number): void {
  const open = world.network.connect.bind(world.network)
  world.network.connect = (options) => {
    if (options.host === '0.0.0.0') sim.fail(new Error(`server ${id} connects to a wildcard`))
    return open(options)
  }
  const start = async (): Promise<void> => {
    await world.disk.mkdir('/data')
    await world.disk.writeFileAtomic('/data/myid', Buffer.from(`${id}\n`))
    await ZooKeeperServer.start({ world, settings: settingsOf(id) })
  }
  start().catch((error: unknown) => {
    if (node.isAlive) sim.fail(error)
  })
}

async function connect(world: World, servers: string, session?: ZooKeeperClient['session']): Promise<ZooKeeperClient> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await ZooKeeperClient.connect({ world, servers, session, timeoutMs: 40_000 })
    } catch (error) {
      if (attempt === 600 || /expired/.test(String(error))) throw error
      await new Promise<void>((resolve) => world.timers.schedule(100, resolve))
    }
  }
}

/** Counts in znodes, and goes on with its session when its server is gone. */
async function work(
  world: World,
  random: Prng,
  index: number,
  counters: Map<string, Counter>,
  state: { isOver: boolean }
): Promise<void> {
  const servers = random.shuffle(['zk1', 'zk2', 'zk3']).join(',')
  let client = await connect(world, servers)
  await client.create(`/live-${index}`, null, { flags: 1 }).catch(lost)
  for (let next = 0; !state.isOver; next++) {
    const path = `/n-${index}-${next}`
    const counter = { seen: -1, asked: 0 }
    counters.set(path, counter)
    try {
      await client.create(path, Buffer.from('0'))
      counter.seen = 0
      for (let count = 1; count < 4; count++) {
        counter.asked = count
        await client.setData(path, Buffer.from(String(count)))
        counter.seen = count
        assert.equal((await client.getData(path)).data?.toString(), String(count))
      }
      await new Promise<void>((resolve) => world.timers.schedule(random.below(1000), resolve))
    } catch (error) {
      lost(error)
      client.abandon()
      client = await connect(world, servers, client.session)
    }
  }
}

function lost(error: unknown): void {
  if (!(error instanceof ZooKeeperError)) throw error
}
