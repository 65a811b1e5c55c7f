// Applies the faults of a scenario, which may overlap, and knows which of them last.
import assert from 'node:assert/strict'
import { CONTROLLER_PORT } from '@odradek/testkit/broker'
import { attempt } from '../loads/clients.ts'
import { hostOf, PORT, type SimServer } from '../sim-cluster.ts'
import { ACTIVE, type Fault, type FaultKind } from './scenario.ts'
import { CLIENT_HOST, type ShapedCluster } from './shaped-cluster.ts'

/** A fault with the id of the active controller filled in. */
type BegunFault = Fault & Required<Pick<Fault, 'others'>>

export class Faults {
  readonly #cluster: ShapedCluster
  readonly #lasting: BegunFault[] = []
  readonly #cuts = new Set<BegunFault>()
  readonly #paused = new Set<number>()
  #activeId = -1

  constructor(cluster: ShapedCluster) {
    this.#cluster = cluster
  }

  begin(drawn: Fault): void {
    const { sim, servers } = this.#cluster
    const active = servers.find(({ node, server }) => node.isAlive && server?.metadata.isLeader)
    this.#activeId = active?.id ?? this.#activeId
    assert.ok(this.#activeId >= 0, 'no controller')
    const resolve = (ids: readonly number[] = []) => [
      ...new Set(ids.map((id) => (id === ACTIVE ? this.#activeId : id)))
    ]
    const victims = resolve(drawn.victims)
    const fault = { ...drawn, victims, others: resolve(drawn.others).filter((id) => !victims.includes(id)) }
    if (fault.durationMs === undefined) this.#lasting.push(fault)

    const message = `Fault: ${fault.kind} of ${victims} with ${fault.others}; the active controller is ${this.#activeId}`
    sim.node(CLIENT_HOST).world.logger.log('INFO', 'shapes', message)
    if (fault.kind === 'reassignment') void attempt(this.#cluster.reassign())
    else this.#apply(fault, fault.durationMs)
  }

  /** The nodes that have stopped or vanished for good. */
  get gone(): number[] {
    return this.#lasting.flatMap(({ kind, victims }) => (['exit', 'vanish', 'pause'].includes(kind) ? victims : []))
  }

  /** Both ends of a single link are equally faulty, until one of them turns out to have lost another link. */
  isFaulty(id: number): boolean {
    return this.#lasting.some(({ kind, victims, others }) => {
      if (others.length !== 1 || kind === 'data network') return victims.includes(id)
      if (others[0] === id) return victims.some((victim) => !this.#missesAnotherReplica(victim, id))
      return victims.includes(id) && !this.#missesAnotherReplica(others[0], id)
    })
  }

  /** Whether the broker can report that a lasting fault stops its replication with a second peer. */
  #missesAnotherReplica(id: number, firstPeer: number): boolean {
    const { image, scenario } = this.#cluster
    const isServing = (each: number): boolean => image.brokers.get(each)?.fenced === false
    if (!isServing(id) || scenario.plainNodes?.includes(id)) return false
    const peersOf = (end: number): number[] =>
      this.#lasting
        .filter(({ kind }) => kind === 'link' || kind === 'replication')
        .flatMap(({ victims, others }) => (victims.includes(end) ? others : others.includes(end) ? victims : []))
    if (peersOf(firstPeer).some((peer) => peer !== id)) return false

    const peers = peersOf(id).filter((peer) => peer !== firstPeer && isServing(peer))
    return [...image.topics()].some(({ partitions }) =>
      [...partitions].some(({ leader, replicas }) =>
        peers.some((peer) => [id, peer].includes(leader) && replicas.includes(id) && replicas.includes(peer))
      )
    )
  }

  #apply(fault: BegunFault, leftMs: number | undefined): void {
    const { sim } = this.#cluster
    const { flap, lastAfterMs } = fault
    const victims = fault.victims.map((id) => this.#cluster.server(id))
    const last = lastAfterMs === undefined ? undefined : victims.pop()
    const cut = { ...fault, victims: victims.map(({ id }) => id) }
    this.#cuts.add(cut)
    this.#cut(cut)
    if (last !== undefined) {
      const rest = { ...fault, victims: [last.id], lastAfterMs: undefined }
      sim.at(lastAfterMs ?? 0, 'fail the last host', () => this.#apply(rest, undefined))
    }
    const undo = victims.map((server) => this.#breakNode(server, fault))
    if (leftMs === undefined) return

    sim.at(Math.min(leftMs, flap?.downMs ?? leftMs), 'end the fault', () => {
      this.#cuts.delete(cut)
      sim.network.heal()
      for (const other of this.#cuts) this.#cut(other)
      for (const each of undo) each?.()
    })
    const periodMs = flap === undefined ? Infinity : flap.downMs + flap.upMs
    if (periodMs < leftMs) sim.at(periodMs, 'repeat the fault', () => this.#apply(fault, leftMs - periodMs))
  }

  #cut({ kind, victims, others }: BegunFault): void {
    const { network } = this.#cluster.sim
    const [left, right] = [victims.map(hostOf), others.map(hostOf)]
    const isOneOf = (...kinds: FaultKind[]): boolean => kinds.includes(kind)

    if (kind === 'link') network.partition(left, right)
    if (kind === 'one-way link') network.cut(left, right)
    if (isOneOf('replication', 'data network')) network.cutPort(left, [...left, ...right], PORT)
    if (isOneOf('replication', 'broker port')) network.cutPort(right, left, PORT)
    if (kind === 'data network') network.cutPort([...right, CLIENT_HOST], left, PORT)
    if (kind === 'controller port') network.cutPort(left, right, CONTROLLER_PORT)
    for (const host of kind === 'vanish' ? left : []) network.isolate(host)
  }

  /** Returns the function that ends the fault, if healing the network does not. */
  #breakNode(server: SimServer, { kind, durationMs = 0 }: Fault): (() => void) | undefined {
    const { id, node } = server
    const { conditions } = node.storage
    if (kind === 'stalled disk') node.storage.stall(durationMs)
    if (kind === 'slow disk') {
      conditions.slowChance = 1
      return () => void Object.assign(conditions, { slowChance: 0 })
    }

    // A process has one fault at a time.
    if (!server.isUp || this.#paused.has(id)) return undefined
    if (kind === 'restart') server.restartCleanly(durationMs)
    if (kind === 'pause') {
      this.#paused.add(id)
      node.suspend()
      return () => {
        this.#paused.delete(id)
        node.resume()
      }
    }
    if (kind !== 'exit') return undefined
    node.kill()
    return () => server.boot(node.restart())
  }
}
