// The single planner of replica moves, used by the controller, a broker's disk balancing, the CLI and the console. It
// is pure, and needs no running cluster.
//
// It first replaces leaving replicas and adds one to each growing partition, and then spreads replicas over machines
// and racks. When balancing, it also relieves nearly full disks and evens out the load.

import { assert, OdradekError } from '@odradek/base'
import { runAtOnce, type Steps } from '@odradek/world'
import {
  type BalancedBroker,
  type BalancedPartition,
  type Holder,
  Layout,
  type Move,
  NO_BROKER,
  type Placed
} from './layout.ts'
import { Levelling } from './levelling.ts'
import { countBeside, machineId } from './machines.ts'
import { type Disk, isNegligible, USED, usedShare } from './space.ts'

export interface Plan {
  /** The most urgent first. */
  readonly moves: Move[]
  /** Partitions with a leaving or missing replica that no broker can take, and the missing resource. */
  readonly blocked: { readonly partition: BalancedPartition; readonly lack: 'broker' | 'space' | 'room to grow' }[]
}

interface PlanOptions {
  readonly balances: boolean
  /** Separates replicas that share a machine or a rack. Default: the value of `balances`. */
  readonly spreads?: boolean
  /** Blocks a leaving replica whose only possible target is on the same machine as another replica. */
  readonly keepsMachines?: boolean
}

export function* planSteps(
  partitions: Iterable<BalancedPartition>,
  brokers: readonly BalancedBroker[],
  { balances, spreads = balances, keepsMachines = false }: PlanOptions
): Steps<Plan> {
  const layout = new Layout(brokers)
  const byUrgency: Placed[][] = []
  for (const partition of partitions) {
    layout.add(partition)
    const { leaving, isGrowing, inSync = 0 } = partition
    byUrgency[inSync] ??= []
    if (leaving?.length || isGrowing) byUrgency[inSync].push(layout.placed[layout.placed.length - 1])
    if (layout.placed.length % 256 === 0) yield
  }

  const blocked: Plan['blocked'] = []
  for (const placed of byUrgency.flat()) {
    const lack = placed.source.isGrowing ? addReplica(layout, placed) : replaceLeaving(layout, placed, keepsMachines)
    if (lack !== undefined) blocked.push({ partition: placed.source, lack })
    yield
  }

  if (spreads && layout.spread.hasDomains) yield* spreadReplicas(layout)

  if (balances && layout.open.length > 0) {
    for (const holder of layout.holders.values()) yield* relieve(layout, holder)
    yield* new Levelling(layout).run()
  }
  return { moves: yield* layout.moves(), blocked }
}

/** `staying` are the remaining brokers. Replicas on other brokers move to them, or the plan is refused. */
export function balanceSteps(
  partitions: readonly BalancedPartition[],
  staying: readonly BalancedBroker[]
): Steps<Move[]> {
  const ids = new Set(staying.map(({ id }) => id))
  return planWhole(partitions, staying, { balances: true, isLeaving: (id) => !ids.has(id) })
}

export const planBalance = (...input: Parameters<typeof balanceSteps>): Move[] => runAtOnce(balanceSteps(...input))

/** Moves only the replicas of the brokers that leave. */
export function planDrain(
  partitions: readonly BalancedPartition[],
  staying: readonly BalancedBroker[],
  leaving: readonly number[]
): Move[] {
  return runAtOnce(planWhole(partitions, staying, { balances: false, isLeaving: (id) => leaving.includes(id) }))
}

function* planWhole(
  partitions: readonly BalancedPartition[],
  staying: readonly BalancedBroker[],
  options: { readonly balances: boolean; isLeaving(id: number): boolean }
): Steps<Move[]> {
  const marked = partitions
    .values()
    .map((one) =>
      one.replicas.some(options.isLeaving) ? { ...one, leaving: one.replicas.filter(options.isLeaving) } : one
    )
  const { moves, blocked } = yield* planSteps(marked, staying, options)
  if (blocked.length === 0) return moves
  const { topic, partition, replicas, bytes } = blocked[0].partition
  const open = staying.filter(({ isClosed }) => !isClosed).length
  throw new OdradekError(
    'USAGE',
    blocked[0].lack === 'space'
      ? `No remaining broker has room for the ${bytes} bytes of ${topic}-${partition}: add a broker or a disk, or lower the retention`
      : `${topic}-${partition} has ${replicas.length} replicas, and only ${open} of the brokers would stay: start another broker, or give the topic fewer replicas with kafka-reassign-partitions`
  )
}

export interface DiskMove extends Pick<Move, 'topic' | 'partition' | 'bytes' | 'reason'> {
  readonly from: string
  readonly to: string
}

/** Balances the disks of one broker like brokers that hold single replicas. */
export function* planDisks(
  logs: readonly (Omit<BalancedPartition, 'replicas'> & { readonly disk: string })[],
  disks: readonly (Disk & Pick<BalancedBroker, 'isClosed' | 'isShedding' | 'slots'>)[]
): Steps<DiskMove[]> {
  const { moves } = yield* planSteps(
    logs.values().map((log) => ({ ...log, replicas: [disks.findIndex(({ id }) => id === log.disk)] })),
    disks.map((disk, id) => ({ ...disk, id, disks: [disk] })),
    { balances: true }
  )
  return moves.map(({ topic, partition, bytes, reason, from, to }) => {
    return { topic, partition, bytes, reason, from: disks[from[0]].id, to: disks[to[0]].id }
  })
}

function replaceLeaving(layout: Layout, placed: Placed, keepsMachines: boolean): 'broker' | 'space' | undefined {
  for (const from of placed.source.leaving ?? []) {
    const others = placed.replicas.filter((id) => id !== from)
    const isAllowed = (to: number): boolean => !keepsMachines || countBeside(to, others) <= countBeside(from, others)

    const target = findTarget(layout, placed, from, isAllowed)
    if (typeof target === 'string') return target
    if (target.slots > 0) layout.move(placed, from, target, 'leaving')
  }
  return undefined
}

/** Growth waits silently for a machine that is down or closed. */
function addReplica(layout: Layout, placed: Placed): 'room to grow' | undefined {
  const target = findTarget(layout, placed, NO_BROKER, (to) => countBeside(to, placed.replicas) === 0)
  if (typeof target === 'string') return target === 'space' ? 'room to grow' : undefined

  const extraSlots = placed.source.bytes < SMALL_BYTES ? SMALL_COPIES_MAX : 0
  if (target.slots + extraSlots > 0) layout.move(placed, NO_BROKER, target, 'growth')
  return undefined
}

/** Small partitions grow in larger numbers, because their copies spend most of their time waiting for a round trip. */
const SMALL_COPIES_MAX = 100

/** Returns the best broker for the replica on `from`, or the missing resource. */
function findTarget(
  layout: Layout,
  { source, replicas }: Placed,
  from: number,
  isAllowed: (to: number) => boolean
): Holder | 'broker' | 'space' {
  const { bytes, leaving = [], barred = [] } = source
  const others = replicas.filter((id) => id !== from && !leaving.includes(id))
  const used = ({ disks }: Holder): number => usedShare(disks.slice(0, 1), bytes)

  const taken = [...replicas, ...leaving, ...barred]
  const free = layout.open.filter(({ id }) => !taken.includes(id) && isAllowed(id))
  let best = free.filter((holder) => used(holder) <= USED.healing || isNegligible(holder.disks[0], bytes))
  if (best.length === 0) return free.length === 0 ? 'broker' : 'space'

  // Another core of the same machine keeps the spread as it is, and the copy needs no network.
  const staysAloneOnMachine = (id: number): boolean =>
    machineId(id) === machineId(from) && countBeside(id, others) === 0

  // The lowest value wins, and each following line breaks ties.
  const preferences: ((holder: Holder) => number | boolean)[] = [
    ({ id }) => !staysAloneOnMachine(id),
    ({ id }) => layout.spread.crowding(id, others),
    ({ id }) => machineId(id) !== machineId(from),
    (holder) => used(holder) > USED.balancing,
    ({ slots }) => slots <= 0,
    ({ loads: [heldBytes, , count] }) => (bytes < SMALL_BYTES ? count : heldBytes)
  ]
  for (const preference of preferences) {
    const values = best.map((holder) => Number(preference(holder)))
    const lowest = Math.min(...values)
    best = best.filter((_, at) => values[at] === lowest)
  }
  return best[0]
}

/** Smaller partitions are spread by their number, because they would all go to the emptiest broker. */
const SMALL_BYTES = 1_000_000

function* spreadReplicas(layout: Layout): Steps {
  for (const placed of layout.placed) {
    const { isPinned, maySpread = !isPinned } = placed.source
    // The loop ends, because each move leaves fewer pairs of replicas together.
    while (maySpread && spreadOneReplica(layout, placed)) yield
    yield
  }
}

/** Moves one replica away from a machine or rack that it shares. False when no move makes the partition safer. */
function spreadOneReplica(layout: Layout, placed: Placed): boolean {
  const { spread, holders } = layout
  const { replicas } = placed

  // The most crowded replica goes first, and of those the one on the fullest broker. Among equals the leader stays.
  const countHeld = (id: number): number => holders.get(id)?.held.length ?? 0
  const sharing = spread
    .findSharing(replicas)
    .toReversed()
    .sort((a, b) => spread.crowding(b, replicas) - spread.crowding(a, replicas) || countHeld(b) - countHeld(a))

  for (const from of sharing) {
    const gain = (to: number) => spread.gain(replicas, { from, to })
    const target = findTarget(layout, placed, from, (to) => gain(to) !== undefined)
    if (typeof target === 'string' || target.slots <= 0) continue

    const domain = gain(target.id)
    assert(domain !== undefined, 'the target makes the partition safer')
    layout.move(placed, from, target, domain)
    return true
  }
  return false
}

/** The largest replicas go first, each to the emptiest broker that may take it. */
function* relieve(layout: Layout, from: Holder): Steps {
  if (from.broker.isShedding || usedShare(from.disks) <= USED.relief) return
  let freedBytes = 0
  for (const placed of from.held.toSorted((a, b) => b.source.bytes - a.source.bytes)) {
    const { bytes } = placed.source
    if (bytes === 0 || usedShare(from.disks, -freedBytes) <= USED.relief) return
    const used = ({ disks }: Holder): number => Math.max(usedShare(disks, bytes), usedShare(disks.slice(0, 1), bytes))
    const [to] = layout.open
      .filter((each) => each.slots > 0 && each.disks.length > 0 && used(each) <= USED.balancing)
      .filter(({ id }) => layout.mayMove(placed, from.id, id))
      .sort((a, b) => used(a) - used(b))
    yield
    if (to === undefined) continue
    layout.move(placed, from.id, to, 'space')
    freedBytes += bytes
  }
}
