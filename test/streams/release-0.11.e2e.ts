// An application of release 0.11 rolls to the current sources and back while its input continues. It runs in virtual
// time, with the upgrade step of docs/upgrading.md.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { KafkaStreams, StreamsOptions } from '@odradek/streams'
import { simulate } from '@odradek/testkit'
import { CALM } from '@odradek/testkit/cluster'
import { SimulatedCluster } from '../../packages/streams/test/simulated.ts'
import { installCommit, loadEntryPoint } from '../release/previous/checkout.ts'
import { hasCommit } from '../release/previous/overlay.ts'
import { ROOT } from '../release/releases.ts'

const COMMIT = '1ec3121e'
const WINDOW_MS = 2000
/** Instances of 0.11 drop records that are later than this, so it covers the pause of a rebalance. */
const GRACE_MS = 8000
const STEP_MS = 7000
const PAGES = Array.from({ length: 7 }, (_, at) => `page${at}`)

type Release = ReturnType<typeof loadRelease>

const loadRelease = (checkout: string, { isOld }: { isOld: boolean }) => ({
  isOld,
  client: () => loadEntryPoint<typeof import('odradek')>(checkout, 'odradek'),
  streams: () => loadEntryPoint<typeof import('@odradek/streams')>(checkout, 'odradek/streams')
})

/** Writes the total of each page, and one final count for each of its windows. */
function buildTopology(release: Release) {
  const { string } = release.client()
  const { StreamsBuilder, TimeWindows } = release.streams()
  const text = { key: string(), value: string() }
  const builder = new StreamsBuilder()
  const pages = builder.stream('clicks', text).groupBy((_, page) => page, { name: 'pages', ...text })
  pages
    .count({ store: 'totals' })
    .toStream()
    .mapValues((_, count) => String(count))
    .to('totals', text)
  pages
    .windowedBy(new TimeWindows(WINDOW_MS, { graceMs: GRACE_MS }))
    .count({ store: 'windows' })
    .suppress({ untilWindowCloses: true, name: 'final' })
    .toStream()
    .map(({ key, window }, count) => [`${key}@${window.start}`, String(count)])
    .to('windows', text)
  return builder.build()
}

/** Sends a click for every page each 100 ms, and counts them. */
class Load {
  readonly totals = new Map<string, number>()
  readonly windows = new Map<string, number>()
  readonly #sending: Promise<void>
  #isStopped = false

  constructor(cluster: SimulatedCluster) {
    this.#sending = this.#send(cluster)
  }

  /** The last clicks close all windows. */
  stop(): Promise<void> {
    this.#isStopped = true
    return this.#sending
  }

  async #send(cluster: SimulatedCluster): Promise<void> {
    await using producer = cluster.kafka.producer({ lingerMs: 0 })
    const { clock } = cluster.sim.node('client').world
    const add = (counts: Map<string, number>, key: string) => counts.set(key, (counts.get(key) ?? 0) + 1)
    for (let round = 0, isLast = false; !isLast; round++) {
      isLast = this.#isStopped
      await cluster.sleep(isLast ? WINDOW_MS + GRACE_MS : 100)
      const timestamp = clock.now()
      const clicks = PAGES.map((page, at) => ({ key: `user${(round + at) % 20}`, value: page, timestamp }))
      await producer.sendBatch('clicks', clicks)
      for (const page of PAGES) {
        add(this.totals, page)
        if (!isLast) add(this.windows, `${page}@${timestamp - (timestamp % WINDOW_MS)}`)
      }
    }
  }
}

async function roll(cluster: SimulatedCluster, { oldOptions, isKilled }: Setup): Promise<void> {
  const old = loadRelease(installCommit(COMMIT), { isOld: true })
  const current = loadRelease(ROOT, { isOld: false })
  const [totals, windows] = [cluster.follow('totals'), cluster.follow('windows')]
  const load = new Load(cluster)

  let hostCount = 0
  const start = async (release: Release) => {
    const node = cluster.sim.node(`instance${hostCount++}`)
    const options = release.isOld ? oldOptions : {}
    const streams: KafkaStreams = new (release.streams().KafkaStreams)(buildTopology(release), {
      applicationId: 'app',
      ...cluster.login(node.world),
      ...options,
      consumer: { sessionTimeoutMs: 3000, heartbeatIntervalMs: 500, ...options.consumer }
    })
    await streams.start()
    return { node, streams }
  }

  const instances = await Promise.all([start(old), start(old)])
  for (const release of [current, old, current]) {
    for (const [at, { node, streams }] of instances.entries()) {
      await cluster.sleep(STEP_MS)
      assert.ifError(streams.error)
      await (isKilled ? node.kill() : streams.close())
      instances[at] = await start(release)
    }
  }
  await cluster.sleep(STEP_MS)
  await load.stop()
  await cluster.sleep(STEP_MS)

  const format = (counts: Map<string, unknown>) => [...counts].map(([key, count]) => `${key}=${count}`).sort()
  const lastTotals = new Map(totals.map((line) => line.split('=') as [string, string]))
  assert.deepEqual(format(lastTotals), format(load.totals))
  assert.deepEqual(windows.toSorted(), format(load.windows))
}

interface Setup {
  readonly oldOptions: StreamsOptions
  readonly isKilled: boolean
}

const SETUPS: Record<string, Setup> = {
  'at least once': { oldOptions: { consumer: { isolationLevel: 'read_committed' } }, isKilled: false },
  'exactly once, with kills': { oldOptions: { processingGuarantee: 'exactly_once_v2' }, isKilled: true }
}

for (const [name, setup] of Object.entries(SETUPS)) {
  const options = { skip: !hasCommit(COMMIT) && 'no git history' }
  const title = `an application of 0.11 rolls forward, back and forward, and counts each record once (${name})`
  test(title, options, async () => {
    await simulate(CALM, async (sim) => {
      const cluster = await SimulatedCluster.start(sim, { clicks: 3, totals: 1, windows: 1 })
      await sim.complete(roll(cluster, setup), { maxVirtualMs: 600_000 })
    })
  })
}
