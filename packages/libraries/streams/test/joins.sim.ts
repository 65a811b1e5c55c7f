// Joins and sessions give the results of a plain model, whatever is cached and whenever instances are killed.
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { sweepSeeds } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { JoinWindows, SessionWindows } from '../src/dsl/windows.ts'
import type { StreamsOptions } from '../src/runtime/options.ts'
import { startAnyCluster } from './restricted.ts'
import { exactlyOnce, type Program, SESSION_MS, type SimulatedCluster, text } from './simulated.ts'

type Rows = Record<string, string>

/** Starts two instances. The returned function kills one, and starts it again at once or after its session. */
async function startInstances(cluster: SimulatedCluster, program: Program, options: StreamsOptions) {
  const { sim } = cluster
  const random = sim.prng.fork('kills')
  const start = (name: string): Promise<void> => {
    const streams = cluster.instance(name, program, options)
    streams.onStateChange((state) => state === 'PENDING_ERROR' && sim.fail(streams.error))
    return streams.start().catch((error) => sim.fail(error))
  }
  await Promise.all(['a', 'b'].map(start))
  return async (): Promise<void> => {
    const name = random.pick(['a', 'b'])
    sim.node(name).kill()
    await cluster.sleep(random.pick([0, 2 * SESSION_MS]))
    sim.node(name).restart()
    void start(name)
  }
}

async function reaches<T>(cluster: SimulatedCluster, read: () => T, expected: T): Promise<void> {
  await cluster.until(() => isDeepStrictEqual(read(), expected)).catch(() => {})
  assert.deepEqual(read(), expected)
}

function latest(records: readonly string[]): Rows {
  const rows = new Map(records.map((record) => record.split('=') as [string, string]))
  return Object.fromEntries([...rows].filter(([, value]) => value !== 'null'))
}

const ownerOf = (item: string): string | null => item.split(':')[0] || null
const isOpen = (owner: string): boolean => Number(owner) % 4 !== 0
const pair = (left: string, right: string | null): string => `${left}+${right}`

function joinedTables({ items, owners, prices }: Record<string, Rows>): Rows {
  const rows: Rows = {}
  for (const [key, item] of Object.entries(items)) {
    const owner = owners[ownerOf(item) ?? ''] ?? null
    rows[`left ${key}`] = pair(item, owner)
    if (owner !== null && isOpen(owner)) rows[`inner ${key}`] = pair(item, owner)
    if (!(key in prices)) continue
    rows[`priced ${key}`] = pair(item, prices[key])
    rows.count = String(Number(rows.count ?? 0) + 1)
  }
  return rows
}

async function joinTables(sim: Simulation): Promise<void> {
  const cluster = await startAnyCluster(sim, { items: 2, owners: 2, prices: 2 }, { out: 1 })
  const random = sim.prng.fork('tables')
  const tables: Record<string, Rows> = { items: {}, owners: {}, prices: {} }
  const stores = Object.keys(tables).map((store) => ({ store, ...text, caching: random.below(3) > 0 }))
  const program: Program = (builder) => {
    const [items, owners, prices] = stores.map((options) => builder.table(options.store, options))
    const open = owners.filter((_, owner) => isOpen(owner))
    const joins = {
      inner: items.join(open, (_, item) => ownerOf(item), pair),
      left: items.leftJoin(owners, (_, item) => ownerOf(item), pair),
      priced: items.join(prices, pair)
    }
    for (const [name, table] of Object.entries(joins)) table.toStream((key) => `${name} ${key}`).to('out', text)
    items
      .join(prices, pair)
      .groupBy((key) => ['count', key], text)
      .count()
      .toStream()
      .mapValues((_, count) => (count === 0 ? 'null' : String(count)))
      .to('out', text)
  }
  const results = cluster.follow('out')
  const producer = cluster.kafka.producer()
  const run = async (): Promise<void> => {
    const kill = await startInstances(cluster, program, { ...exactlyOnce, commitIntervalMs: 400 })
    for (let version = 1; version <= 400; version++) {
      const topic = random.pick(['items', 'items', 'owners', 'prices'])
      const key = `k${random.below(4)}`
      const present = topic === 'items' ? `${random.pick(['k0', 'k1', 'k2', 'nobody', ''])}:${version}` : `${version}`
      const value = random.below(3) === 0 ? null : present
      if (value === null) delete tables[topic][key]
      else tables[topic][key] = value
      await producer.send(topic, { key, value })
      await cluster.sleep(random.below(120))
      if (random.below(130) === 0) await kill()
      if (version % 20 === 0) await reaches(cluster, () => latest(results), joinedTables(tables))
    }
  }
  await sim.complete(run())
}

const payments: Program = (builder) => {
  const orders = builder.stream('orders', text)
  orders.leftJoin(builder.stream('payments', text), pair, new JoinWindows(1000, { graceMs: 500 })).to('out', text)
  builder
    .stream('visits', text)
    .groupByKey()
    .windowedBy(new SessionWindows(30_000, { graceMs: 500 }))
    .emitStrategy('onWindowClose')
    .count()
    .toStream()
    .map(({ key, window }) => [key, `${window.start}-${window.end}`])
    .to('out', text)
}

/** Kills come long after the last commit, but with no record on its way: at_least_once promises no more. */
async function replayWindows(sim: Simulation): Promise<void> {
  const cluster = await startAnyCluster(sim, { orders: 1, payments: 1, visits: 1 }, { out: 1 })
  const random = sim.prng.fork('windows')
  const results = cluster.follow('out')
  const producer = cluster.kafka.producer()
  const startMs = sim.node('client').world.clock.now() - 3_600_000
  const expected = new Set<string>()
  const run = async (): Promise<void> => {
    const options = {
      processingGuarantee: 'at_least_once' as const,
      commitIntervalMs: random.pick([8000, 30_000]),
      numStandbyReplicas: random.below(2)
    }
    const kill = await startInstances(cluster, payments, options)
    for (let at = 1; at <= 30; at++) {
      const [key, timestamp, isPaid] = [`k${at}`, startMs + at * 50_000, at === 30 || random.below(4) > 0]
      await producer.send('orders', { key, value: 'order', timestamp })
      if (isPaid) await producer.send('payments', { key, value: 'paid', timestamp: timestamp + 100 })
      for (const laterMs of [0, 9000]) await producer.send('visits', { key, value: '', timestamp: timestamp + laterMs })
      expected.add(`${key}=order+${isPaid ? 'paid' : null}`)
      if (at < 30) expected.add(`${key}=${timestamp}-${timestamp + 9000}`)
      await cluster.sleep(1200)
      if (at % 7 === 0 && at < 25) await kill()
    }
    await reaches(cluster, () => new Set(results), expected)
  }
  await sim.complete(run())
}

sweepSeeds('joins of tables equal the joins of their rows, with exactly_once_v2 and kills', { seeds: 2 }, joinTables)
sweepSeeds('at_least_once repeats results of left joins and sessions, and invents none', { seeds: 3 }, replayWindows)
