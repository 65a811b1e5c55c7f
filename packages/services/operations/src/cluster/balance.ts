// Reads the replicas of a cluster, and plans the moves that balance them. It uses only standard Kafka requests, which
// do not report traffic per partition, so traffic is estimated from log growth between two measurements.
import { OdradekError, topicPartitionKey } from '@odradek/base'
import type { Admin, LogDirDescription } from '@odradek/client'
import { type BalancedBroker, balanceSteps, machineId, planDisks } from '@odradek/placement'
import { runInSlices, sleep, type World } from '@odradek/world'
import { BRIEFLY } from '../briefly.ts'
import { Refusal } from '../refusal.ts'
import type { BalancePlan } from '../tasks/balance-plan.ts'
import { firstCause } from './groups.ts'
import { listAllTopics } from './whole-lists.ts'

export interface BalanceOptions {
  /** The brokers to drain. A node id includes all of the node's per-core brokers. */
  readonly without?: ReadonlySet<number>
  /** The time between the two measurements. With 0, traffic is ignored. */
  readonly measureMs: number
  readonly signal?: AbortSignal
}

interface Cluster {
  readonly admin: Admin
  readonly world: Pick<World, 'clock' | 'timers' | 'scheduler'>
}

/** Together, these attempts outlast the session timeout of a killed broker. */
const BRIEF_ATTEMPTS = 3

export const isDrained = ({ without }: BalanceOptions, brokerId: number): boolean =>
  without !== undefined && (without.has(brokerId) || without.has(machineId(brokerId)))

export async function planMoves(cluster: Cluster, options: BalanceOptions): Promise<BalancePlan> {
  const { admin, world } = cluster
  const { without = new Set<number>() } = options
  const { nodes, directories, loads } = await measureRunning(cluster, options)
  const alive = new Set(nodes.map(({ id }) => id))
  // List reassignments first. Otherwise one that completes in between would seem to keep its old and new replicas.
  const running = await admin.listPartitionReassignments()
  const topics = await admin.describeTopics(await listAllTopics(admin))
  const partitions = [...topics.values()].flatMap(({ name: topic, partitions: own }) =>
    own.map(({ partition, replicas, isr }) => {
      const key = topicPartitionKey({ topic, partition })
      const target = replicas.map(({ id }) => id).filter((id) => !running.get(key)?.removingReplicas.includes(id))
      return { topic, partition, replicas: target, inSync: isr.length, isPinned: running.has(key), ...loads(key) }
    })
  )

  const holders = new Set(partitions.flatMap(({ replicas }) => replicas))
  for (const id of without) {
    if (!alive.has(id) && !holders.has(id)) await checkRegistered(admin, id)
  }
  const away = [...holders].find((id) => !alive.has(id) && !isDrained(options, id))
  if (away !== undefined)
    throw new Refusal('USAGE', `Broker ${away} is down and has replicas`, {
      command: `start it, or move them to the others with --without ${away}`,
      page: 'start it, or remove its node on the Nodes page'
    })

  const staying = nodes.filter(({ id }) => !isDrained(options, id))
  const brokers = staying.map(({ id, rack }) => ({ id, rack: rack ?? undefined, ...describeCapacity(directories(id)) }))
  const pause = world.scheduler.slices('balance')
  const moves = await runInSlices(balanceSteps(partitions, brokers), pause)

  const targets = new Map(moves.map((move) => [topicPartitionKey(move), move.to]))
  const diskMoves: BalancePlan['diskMoves'][number][] = []
  for (const { id: brokerId } of staying.filter(({ id }) => directories(id).length > 1)) {
    const logs = listLogs(directories(brokerId))
      .filter(({ key }) => targets.get(key)?.includes(brokerId) !== false)
      .map((log) => ({ ...log, ...loads(log.key) }))
    for (const move of await runInSlices(planDisks(logs, directories(brokerId).map(toDisk)), pause))
      diskMoves.push({ ...move, brokerId })
  }
  return { moves, diskMoves, hasSeveralDisks: staying.some(({ id }) => directories(id).length > 1) }
}

/** A log that is moving between directories is counted in its destination directory. */
function listLogs(directories: readonly LogDirDescription[]) {
  const all = directories.flatMap(({ path: disk, replicas }) =>
    Array.from(replicas.values(), (log) => ({ ...log, key: topicPartitionKey(log), disk, isPinned: log.isFuture }))
  )
  const moving = new Set(all.filter(({ isFuture }) => isFuture).map(({ key }) => key))
  return all.filter(({ key, isFuture }) => isFuture || !moving.has(key))
}

function toDisk({ path, totalBytes = 0, usableBytes = 0, isCordoned }: LogDirDescription) {
  return { id: path, totalBytes, freeBytes: usableBytes, isClosed: isCordoned }
}

/** A request cannot choose the directory of a new replica, so assume the directory with the least free space. */
function describeCapacity(directories: readonly LogDirDescription[]): Omit<BalancedBroker, 'id'> {
  const all = directories.map(toDisk).sort((a, b) => a.freeBytes - b.freeBytes)
  const open = all.filter(({ isClosed }) => !isClosed)
  if (open.length === 0) return { disks: all, isClosed: all.length > 0 }
  // A broker with several disks is relieved by moves between its disks.
  return { disks: open.slice(0, 1), isShedding: open.length > 1 }
}

/**
 * Without this check, a mistyped id would report success, and the operator would stop a broker that still has replicas.
 */
async function checkRegistered(admin: Admin, id: number): Promise<void> {
  const ids = (await admin.describeCluster({ includeFencedBrokers: true })).nodes
    .map((node) => node.id)
    .sort((a, b) => a - b)
  if (!ids.includes(id))
    throw new Refusal('USAGE', `--without ${id}: the cluster has no such broker, only ${ids.join(', ')}`)
}

/** Measures the running brokers. A broker that has just stopped is still listed for a while, so this retries. */
async function measureRunning(cluster: Cluster, options: BalanceOptions) {
  for (let attempt = 1; ; attempt++) {
    const nodes = (await cluster.admin.describeCluster()).nodes.filter(({ isFenced }) => !isFenced)
    const brokerIds = nodes.map(({ id }) => id)

    // Only the last attempt uses the long timeout that a slow broker needs.
    const isLast = attempt > BRIEF_ATTEMPTS
    try {
      return { nodes, ...(await measure(cluster, brokerIds, { ...options, call: isLast ? {} : BRIEFLY })) }
    } catch (error) {
      const hasTimedOut = error instanceof OdradekError && firstCause(error).code === 'REQUEST_TIMED_OUT'
      if (isLast || !hasTimedOut) throw error
    }
  }
}

async function measure(
  { admin, world }: Cluster,
  brokers: readonly number[],
  { measureMs, signal, call }: BalanceOptions & { readonly call: { readonly timeoutMs?: number } }
) {
  const read = async () => {
    const described = await admin.describeLogDirs(brokers, { ...call, signal })
    const sizes = new Map<string, number>()
    const all = [...described.values()].flat()
    // The largest replica gives the size of its partition.
    for (const { replicas } of all) {
      for (const [key, { size }] of replicas) sizes.set(key, Math.max(size, sizes.get(key) ?? 0))
    }
    return { described, sizes, hasChoice: all.length > 1, atMs: world.clock.monotonicMs() }
  }
  const first = await read()
  const last = measureMs > 0 && first.hasChoice ? await sleep(world, measureMs, signal).then(read) : first
  return {
    directories: (id: number) => last.described.get(String(id))?.filter(({ error }) => error === undefined) ?? [],
    loads(key: string) {
      const bytes = last.sizes.get(key) ?? 0
      const grownBytes = Math.max(0, bytes - (first.sizes.get(key) ?? bytes))
      return { bytes, writeRate: (grownBytes * 1000) / Math.max(1, last.atMs - first.atMs) }
    }
  }
}
