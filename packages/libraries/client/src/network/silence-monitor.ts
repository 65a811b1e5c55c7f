// Detects a broker whose host has disappeared without closing its connections.
//
// A broker is silent while a response or a connection attempt is overdue. Silence alone proves nothing, so the monitor
// asks another broker, the witness, for the list of brokers. Only a silent broker that the cluster has replaced is
// disconnected, after which every client recovers as it does from a killed process. There is one timer, at most one
// probe per witness in flight, and no traffic while responses arrive on time.
import { formatAddress, OdradekError } from '@odradek/base'
import type { TimerHandle, World } from '@odradek/world'
import { type Endpoint, isSameAddress } from './bootstrap.ts'
import type { Broker, ConnectionPool } from './connection-pool.ts'
import type { ClusterMetadata } from './metadata.ts'
import { shuffled } from './metadata-loader.ts'

export interface MonitorOptions {
  readonly world: World
  readonly pool: ConnectionPool
  readonly usesControllers: boolean
  readonly bootstrap: readonly Endpoint[]
  readonly known: () => ClusterMetadata
  /** Resolves to the known metadata merged with the witness's response, without applying it. */
  readonly probe: (witness: Endpoint, topics: readonly string[]) => Promise<ClusterMetadata>
  readonly onReplaced: (brokers: readonly Broker[], metadata: ClusterMetadata, witness: Endpoint) => void
}

const PROBE_INTERVAL_MS = 400
/** A broker that is still registered after this much silence is probably alive, as in a long rebalance. */
const LONG_SILENCE_MS = 30_000
const LONG_SILENCE_PROBE_INTERVAL_MS = 3_000
/** Witnesses take turns, because one may be cut off from the controller and have stale metadata. */
const WITNESS_COUNT = 2

export class SilenceMonitor {
  readonly #options: MonitorOptions
  /** The addresses of the witnesses with a probe in flight. */
  readonly #probing = new Set<string>()
  #timer: TimerHandle | undefined
  #timerAtMs = Infinity
  #probedAtMs = -Infinity
  #turn = 0
  #isClosed = false

  constructor(options: MonitorOptions) {
    this.#options = options
  }

  /** Schedules a check for this monotonic time, unless an earlier one is scheduled. */
  checkAt(atMs: number): void {
    if (atMs >= this.#timerAtMs || this.#isClosed) return
    const { timers, clock } = this.#options.world
    this.#timer?.cancel()
    this.#timerAtMs = atMs
    // Deferring lets the sockets be read first, in case this process was the one that stalled.
    const delayMs = Math.max(1, Math.ceil(atMs - clock.monotonicMs()))
    this.#timer = timers.schedule(delayMs, () => timers.defer(() => this.#check()))
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #check(): void {
    this.#timerAtMs = Infinity
    const { world, pool } = this.#options
    const now = world.clock.monotonicMs()
    const awaited = pool.awaitedBrokers()
    const nextProbeAtMs = (): number =>
      Math.min(...awaited.map(({ silentAtMs }) => probeDueAtMs({ silentAtMs, probedAtMs: this.#probedAtMs })))

    if (nextProbeAtMs() <= now) {
      this.#probedAtMs = now
      const witness = this.#chooseWitness()
      if (witness !== undefined) void this.#consult(witness)
    }
    this.checkAt(nextProbeAtMs())
  }

  #silentBrokers(): Broker[] {
    const { world, pool } = this.#options
    const now = world.clock.monotonicMs()
    return pool.awaitedBrokers().flatMap(({ broker, silentAtMs }) => (silentAtMs <= now ? [broker] : []))
  }

  /** A silent broker can be the witness for another: with acks=all, healthy leaders wait for a lost follower. */
  #chooseWitness(): Endpoint | undefined {
    const { world, pool, known, bootstrap } = this.#options
    const silent = this.#silentBrokers()
    // Metadata from a time when the other brokers were fenced lists no witness.
    const { nodes } = known()
    const addresses = nodes.size === 1 && bootstrap.length > 1 ? bootstrap : nodes.values()
    const candidates = shuffled([...addresses], world)
      .filter(
        (node) => !this.#probing.has(formatAddress(node)) && silent.some((broker) => !isSameAddress(broker, node))
      )
      .sort((a, b) => pool.rank(a, 'probe') - pool.rank(b, 'probe'))
    return candidates[this.#turn++ % WITNESS_COUNT] ?? candidates[0]
  }

  async #consult(witness: Endpoint): Promise<void> {
    const { known, probe, onReplaced, usesControllers } = this.#options
    this.#probing.add(formatAddress(witness))
    try {
      let reported = await probe(witness, [])
      const unlisted = this.#silentBrokers().filter((broker) => !isListed(broker, reported))
      const topics = unlisted.flatMap((broker) => topicsLedBy(broker, reported))
      if (topics.length > 0) reported = await probe(witness, topics)

      const views = { known: known(), reported, usesControllers }
      const replaced = this.#silentBrokers().filter((broker) => isReplaced(broker, views))
      if (replaced.length > 0) onReplaced(replaced, reported, witness)
    } catch (error) {
      // A failed probe is no evidence. The next check asks again.
      if (!(error instanceof OdradekError)) throw error
    } finally {
      this.#probing.delete(formatAddress(witness))
    }
  }
}

function probeDueAtMs({ silentAtMs, probedAtMs }: { silentAtMs: number; probedAtMs: number }): number {
  const intervalMs = probedAtMs - silentAtMs < LONG_SILENCE_MS ? PROBE_INTERVAL_MS : LONG_SILENCE_PROBE_INTERVAL_MS
  return Math.max(silentAtMs, probedAtMs + intervalMs)
}

/** Decides whether to stop waiting for a silent broker. */
export function isReplaced(
  broker: Broker,
  { known, reported, usesControllers }: { known: ClusterMetadata; reported: ClusterMetadata; usesControllers: boolean }
): boolean {
  // Controllers stay registered while they are down.
  if (usesControllers) {
    return known.controllerId === broker.id && reported.controllerId >= 0 && reported.controllerId !== broker.id
  }
  if (reported.nodes.has(broker.id)) return !isListed(broker, reported)

  // A lagging witness may not know a broker that has just started. Merging has then kept the newer leader epochs.
  return topicsLedBy(broker, reported).length === 0
}

function isListed(broker: Broker, { nodes }: ClusterMetadata): boolean {
  const node = nodes.get(broker.id)
  return node !== undefined && isSameAddress(node, broker)
}

function topicsLedBy({ id }: Broker, { topics }: ClusterMetadata): string[] {
  return [...topics.values()]
    .filter(({ partitions }) => partitions.some(({ leaderId }) => leaderId === id))
    .map(({ name }) => name)
}
