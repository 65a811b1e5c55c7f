// A service whose machine is killed or loses power at any effect, also during its start or a snapshot. After every
// crash each acknowledged change exists, each other one exists completely or not at all, and no client has read a lost
// change.
import assert from 'node:assert/strict'
import { createPrng } from '@odradek/base'
import { sweepSeeds } from '@odradek/testkit'
import type { World } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { ZooKeeperClient, ZooKeeperError } from '../src/client.ts'
import { serviceSettingsFrom, ZooKeeperServer } from '../src/index.ts'

interface Model {
  /** By path: the highest number that a client has seen, and the highest requested one. */
  readonly counters: Map<string, { seen: number; asked: number }>
  readonly deleted: Set<string>
  next: number
  /** Clients that still wait for the service begin no more. */
  isOver: boolean
}

const settings = serviceSettingsFrom(
  new Map(
    [
      ['dataDir', '/data'],
      ['snapCount', '7'],
      ['tickTime', '500']
    ].map(([name, value]) => [name, value])
  )
)

sweepSeeds(
  'a service keeps every acknowledged change through any crash',
  { seeds: 40, seedsOnAnySystem: 6 },
  async (sim, seed) => {
    const random = createPrng(seed)
    const service = sim.node('service')
    const client = sim.node('client')
    const model: Model = { counters: new Map(), deleted: new Set(), next: 0, isOver: false }
    for (let life = 0; life < 6; life++) {
      const world = life === 0 ? service.world : service.restart()
      service.crashAtEffect(random.between(1, 250), random.pick(['kill', 'power-loss']))
      serve(sim, service, world)
      void work(client.world, model).catch((error: unknown) => {
        if (!(error instanceof ZooKeeperError) && (error as { code?: string }).code !== 'CONNECTION_FAILED')
          sim.fail(error)
      })
      await sim.run({ until: () => !service.isAlive, maxVirtualMs: 600_000 })
    }
    model.isOver = true
    serve(sim, service, service.restart())
    const reader = await sim.complete(connect(client.world))
    await sim.complete(check(reader, model))
  }
)

function serve(sim: Simulation, node: SimNode, world: World): void {
  ZooKeeperServer.start({ world, settings }).catch((error: unknown) => {
    if (node.isAlive) sim.fail(error)
  })
}

async function connect(world: World): Promise<ZooKeeperClient> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await ZooKeeperClient.connect({ world, servers: 'service:2181' })
    } catch (error) {
      if (attempt === 200) throw error
      await new Promise<void>((resolve) => world.timers.schedule(50, resolve))
    }
  }
}

/** Counts in znodes until the service is gone. */
async function work(world: World, model: Model): Promise<void> {
  const [writer, reader] = [await connect(world), await connect(world)]
  while (!model.isOver) {
    const path = `/n-${model.next++}`
    const counter = { seen: -1, asked: 0 }
    model.counters.set(path, counter)
    await writer.create(path, Buffer.from('0'))
    counter.seen = 0
    for (let count = 1; count < 4; count++) {
      counter.asked = count
      const written = writer.setData(path, Buffer.from(String(count)))
      written.catch(() => undefined)
      // another client may read it before it is acknowledged: then it must stay as well
      const { data } = await reader.getData(path)
      counter.seen = Math.max(counter.seen, Number(data?.toString()))
      await written
      counter.seen = count
    }
    if (model.next % 3 !== 0) continue
    model.counters.delete(path)
    await writer.delete(path)
    model.deleted.add(path)
  }
}

async function check(reader: ZooKeeperClient, { counters, deleted }: Model): Promise<void> {
  for (const path of deleted) assert.equal(await reader.exists(path), undefined, `${path} is back`)
  for (const [path, { seen, asked }] of counters) {
    const stat = await reader.exists(path)
    if (stat === undefined) {
      assert.equal(seen, -1, `${path} is lost`)
      continue
    }
    const value = Number((await reader.getData(path)).data?.toString())
    assert.ok(value >= seen && value <= asked, `${path} is ${value}, ${seen} was seen and ${asked} asked for`)
    assert.equal(stat.version, value)
  }
}
