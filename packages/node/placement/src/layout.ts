// The replicas of a cluster while a plan is made, with the loads that they put on brokers and disks.
import type { Steps } from '@odradek/world'
import type { Disk } from './space.ts'
import { type FailureDomain, Spread } from './spread.ts'

export interface BalancedBroker {
  readonly id: number
  readonly rack?: string | undefined
  /** The disks that accept replicas. Without any, space is unlimited. */
  readonly disks?: readonly Disk[] | undefined
  /** The broker receives no replicas, and gives replicas away only to relieve its disks. */
  readonly isClosed?: boolean
  /** Its disks still hold logs that have moved away, so they look fuller than they will be. */
  readonly isShedding?: boolean
  /** The number of new replica copies to this broker that may start. Default: unlimited. */
  readonly slots?: number
}

export interface BalancedPartition {
  readonly topic: string
  readonly partition: number
  /** For a partition that is being reassigned, the target replicas. */
  readonly replicas: readonly number[]
  readonly bytes: number
  /** Bytes per second from producers, and to consumers. */
  readonly writeRate?: number | undefined
  readonly readRate?: number | undefined
  /** Replicas that need another broker. */
  readonly leaving?: readonly number[]
  /** The partition needs a replica on a further machine. */
  readonly isGrowing?: boolean
  /** Brokers that must not receive this partition. */
  readonly barred?: readonly number[]
  /** The number of replicas in sync. Partitions with the fewest go first. */
  readonly inSync?: number
  /** The partition counts as load, but only its leaving replicas move. */
  readonly isPinned?: boolean
  /** Replicas that share a machine or a rack may be separated. Default: true unless `isPinned`. */
  readonly maySpread?: boolean
}

export const NO_BROKER = -1

export const MEASURES = ['bytes', 'traffic', 'replicas', 'leaders'] as const
export type MoveReason = 'leaving' | 'growth' | FailureDomain | 'space' | (typeof MEASURES)[number]

export interface Move {
  readonly topic: string
  readonly partition: number
  readonly from: readonly number[]
  readonly to: readonly number[]
  /** The bytes to copy, for all brokers that get a replica. */
  readonly bytes: number
  readonly reason: MoveReason
  /** The disk with room on each broker that gets a replica, where disks are known. */
  readonly disks: ReadonlyMap<number, string>
}

export interface Placed {
  readonly source: BalancedPartition
  replicas: readonly number[]
}

export class Holder {
  readonly broker: BalancedBroker
  readonly id: number
  /** In the order of MEASURES. */
  readonly loads = new Float64Array(MEASURES.length)
  readonly held: Placed[] = []
  readonly byTopic = new Map<string, number>()
  /** The one with the most room comes first. */
  disks: readonly Disk[]
  slots: number
  /** The position in `held` at which the next search begins. */
  cursor = 0
  /** No replica in `held` is smaller. */
  bytesMin = Infinity

  constructor(broker: BalancedBroker) {
    this.broker = broker
    this.id = broker.id
    this.disks = byRoom(broker.disks ?? [])
    this.slots = broker.slots ?? Infinity
  }
}

const room = ({ freeBytes, totalBytes }: Disk): number => freeBytes - totalBytes / 4
const byRoom = (disks: readonly Disk[]): Disk[] => disks.toSorted((a, b) => room(b) - room(a))

/** What a leader sends to consumers and followers. Every replica also receives the writes. */
export const leaderTraffic = ({ writeRate = 0, readRate = 0, replicas }: BalancedPartition): number =>
  readRate + writeRate * (replicas.length - 1)

export class Layout {
  readonly holders: ReadonlyMap<number, Holder>
  readonly open: readonly Holder[]
  readonly spread: Spread
  readonly placed: Placed[] = []
  readonly #changes = new Map<Placed, { reason: MoveReason; disks: Map<number, string> }>()

  constructor(brokers: readonly BalancedBroker[]) {
    this.holders = new Map(brokers.toSorted((a, b) => a.id - b.id).map((broker) => [broker.id, new Holder(broker)]))
    this.open = [...this.holders.values()].filter(({ broker }) => !broker.isClosed)
    this.spread = new Spread(brokers)
  }

  add(source: BalancedPartition): void {
    const placed = { source, replicas: source.replicas }
    this.placed.push(placed)
    for (const id of placed.replicas) this.holders.get(id)?.held.push(placed)
    this.#count(placed, 1)
  }

  /** Balancing never makes the spread of a partition's replicas worse. */
  mayMove({ source, replicas }: Placed, from: number, to: number): boolean {
    if (source.isPinned || replicas.includes(to)) return false

    const others = replicas.filter((id) => id !== from)
    return this.spread.crowding(to, others) <= this.spread.crowding(from, others)
  }

  keepsRacks(replicas: readonly number[], from: number, to: number): boolean {
    const others = replicas.filter((id) => id !== from)
    return this.spread.countInRack(to, others) <= this.spread.countInRack(from, others)
  }

  /** Adds a replica if `from` is NO_BROKER. */
  move(placed: Placed, from: number, to: Holder, reason: MoveReason): void {
    const { replicas } = placed
    const target = from === NO_BROKER ? [...replicas, to.id] : replicas.with(replicas.indexOf(from), to.id)
    const disks = this.change(placed, target, reason)
    const held = this.holders.get(from)?.held
    held?.splice(held.indexOf(placed), 1)
    to.held.push(placed)
    to.slots--
    if (to.disks.length === 0) return
    const [disk] = to.disks
    disks.set(to.id, disk.id)
    to.disks = byRoom(to.disks.with(0, { ...disk, freeBytes: disk.freeBytes - placed.source.bytes }))
  }

  change(placed: Placed, replicas: readonly number[], reason: MoveReason): Map<number, string> {
    this.#count(placed, -1)
    placed.replicas = replicas
    this.#count(placed, 1)
    const change = this.#changes.getOrInsertComputed(placed, () => ({ reason, disks: new Map() }))
    return change.disks
  }

  /** In the order of the decisions. */
  *moves(): Steps<Move[]> {
    const moves: Move[] = []
    for (const [{ source, replicas: to }, change] of this.#changes) {
      const { topic, partition, replicas: from } = source
      const bytes = source.bytes * to.filter((id) => !from.includes(id)).length
      if (from.join() !== to.join()) moves.push({ topic, partition, from, to, bytes, ...change })
      yield
    }
    return moves
  }

  #count({ source, replicas }: Placed, sign: number): void {
    for (const id of replicas) {
      const holder = this.holders.get(id)
      if (holder === undefined) continue
      const leads = Number(id === replicas[0])
      holder.loads[0] += sign * source.bytes
      holder.loads[1] += sign * ((source.writeRate ?? 0) + leads * leaderTraffic(source))
      holder.bytesMin = Math.min(holder.bytesMin, source.bytes)
      holder.loads[2] += sign
      holder.loads[3] += sign * leads
      holder.byTopic.set(source.topic, (holder.byTopic.get(source.topic) ?? 0) + sign)
    }
  }
}
