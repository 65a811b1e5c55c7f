// Distinguishes a dead host from a busy broker. The active controller probes each silent broker with TCP connects,
// which the kernel answers even while the process is paused.
//
// It counts probes instead of measuring time. Each round is a separate turn of the event loop, so a controller that was
// paused itself reads the pending answers before it can reach a decision.

import type { TimerHandle, World } from '@odradek/world'
import type { ControllerOutcome, ControllerState } from './controller/controller-state.ts'
import { areOtherLinksSteady, collectLinks } from './controller/failover/broken-links.ts'
import { FAILOVER } from './controller/failover/thresholds.ts'
import { decideHostFencing, fenceUnreachableBroker, keepsMinIsr } from './controller/failover/unreachable-hosts.ts'
import { type BrokerProcess, probePort } from './process-watch.ts'
import type { QuorumMember } from './quorum-member.ts'

interface Owner {
  readonly quorum: Pick<QuorumMember, 'lastFetchTimes' | 'quorumSilenceMs'>
  /** The processes with a session whose port has accepted a probe from this controller. */
  probeable(): readonly BrokerProcess[]
  state(): ControllerState
  propose(handle: (state: ControllerState) => ControllerOutcome<unknown>): void
}

interface Contact {
  /** The time of the last fetch, heartbeat or answered probe. */
  readonly atMs: number
  unanswered: number
}

/** A healthy broker fetches the metadata log at least every 500 ms. */
const SILENCE_MS = 700
const APACHE_NODES_MAX = 10_000

export class HostWatch {
  readonly #world: World
  readonly #owner: Owner
  readonly #apacheNodes = new Set<number>()
  #contacts = new Map<number, Contact>()
  #timer: TimerHandle | undefined

  constructor(world: World, owner: Owner) {
    this.#world = world
    this.#owner = owner
  }

  /** Apache Kafka's quorum requests have the client id `raft-client-ID`, and Odradek's have `node-ID-quorum`. */
  onQuorumRequest(clientId: string): void {
    const match = /^(raft-client|node)-(\d+)/.exec(clientId)
    if (match === null) return
    const nodeId = Number(match[2])
    if (match[1] === 'node') this.#apacheNodes.delete(nodeId)
    else if (this.#apacheNodes.size < APACHE_NODES_MAX) this.#apacheNodes.add(nodeId)
  }

  onHeartbeat(brokerId: number): void {
    this.#onContact(brokerId)
    this.start()
  }

  /** The rounds stop when there is no broker to watch, so a single node has no timer. */
  start(): void {
    if (this.#timer !== undefined || this.#owner.probeable().length === 0) return
    this.#timer = this.#world.timers.schedule(FAILOVER.hostProbeIntervalMs, () => {
      this.#timer = undefined
      this.#runRound()
      this.start()
    })
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#contacts.clear()
  }

  #onContact(brokerId: number): void {
    if (this.#contacts.has(brokerId))
      this.#contacts.set(brokerId, { atMs: this.#world.clock.monotonicMs(), unanswered: 0 })
  }

  #runRound(): void {
    const { quorum, probeable, propose } = this.#owner
    const state = this.#owner.state()
    const fetchTimes = quorum.lastFetchTimes()
    const brokers = probeable()
      .filter(({ brokerId }) => state.image.brokers.get(brokerId)?.fenced === false)
      .map((process) => {
        const { atMs = -Infinity, unanswered = 0 } = this.#contacts.get(process.brokerId) ?? {}
        const lastMs = Math.max(atMs, fetchTimes.get(process.brokerId) ?? -Infinity)
        return { ...process, atMs: lastMs, unanswered: lastMs > atMs ? 0 : unanswered }
      })
    this.#contacts = new Map(brokers.map((broker) => [broker.brokerId, broker]))

    const idsOn = (host: string) => brokers.filter((broker) => broker.host === host).map(({ brokerId }) => brokerId)
    const decision = decideHostFencing({
      brokers,
      sessionTimeoutMs: state.options.brokerSessionTimeoutMs,
      quorumSilenceMs: quorum.quorumSilenceMs,
      voterCount: state.voters.length,
      hasApacheVoter: state.voters.some(({ id }) => this.#apacheNodes.has(id)),
      canSpare: (host) => keepsMinIsr(state, idsOn(host)) && areOtherLinksSteady(idsOn(host), collectLinks(state))
    })

    for (const broker of brokers) {
      if (decision.type === 'reset') broker.unanswered = 0
      if (decision.type === 'fence' && decision.host === broker.host) {
        propose((newest) => fenceUnreachableBroker(newest, broker))
      } else if (state.now - broker.atMs >= SILENCE_MS) {
        broker.unanswered++
        void this.#probe(broker)
      }
    }
  }

  async #probe(process: BrokerProcess): Promise<void> {
    if ((await probePort(this.#world, process)) !== 'silent') this.#onContact(process.brokerId)
  }
}
