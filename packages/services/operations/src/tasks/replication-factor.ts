// Changes the replication factor of some topics, or of the whole cluster with its internal and future topics.

import { counted } from '@odradek/base'
import { coreNumber, countMachines, planReplicaCount } from '@odradek/placement'
import { CommandSetting, RECORDED_GROWTH } from '@odradek/protocol'
import { INTERNAL_TOPICS } from '../checkup/partitions.ts'
import { readExtensions } from '../cluster/extensions.ts'
import { Refusal } from '../refusal.ts'
import { findGrowingTopics } from './growing-topics.ts'
import { listVisibleTopics, MIN_ISR, readBrokerSettings, readLayout, readMinimums } from './layout.ts'
import { moveSteps, withRunningMoves } from './move-step.ts'
import { applyMoves, sharingWarnings } from './sharing.ts'
import { ignoring, namePartitions, type Step, type Task, type TaskClients } from './task.ts'
import { describeTolerance } from './tolerance.ts'

export interface ReplicationChange {
  readonly factor: number
  /** Default: all topics, including future topics. */
  readonly topics?: readonly string[] | undefined
  /** Default: internal topics get a minimum ISR that suits the factor, and other topics keep their value. */
  readonly minIsr?: number | undefined
  /** With false, topics that follow the number of nodes continue to do so. Default: true. */
  readonly isChoice?: boolean
}

const DEFAULT_FACTOR = CommandSetting.DEFAULT_FACTOR
/** A placeholder for future topics. It cannot collide, because topic names have no spaces. */
const NEW_TOPICS = 'new topics'
const TOPICS_PER_REQUEST = 1000
const isInternal = (topic: string): boolean =>
  INTERNAL_TOPICS.has(topic) || topic === '__remote_log_metadata' || topic === '_schemas'

export async function planReplicationFactor(clients: TaskClients, change: ReplicationChange): Promise<Task> {
  const { factor, minIsr = 1, isChoice = true } = change
  if (!(factor >= 1)) throw new Refusal('USAGE', 'The replication factor must be a positive integer')
  if (!(minIsr >= 1 && minIsr <= factor))
    throw new Refusal('USAGE', `The minimum ISR must be from 1 to the replication factor ${factor}, not ${minIsr}`)

  const copies = await planCopies(clients, change)
  const { moves, topics, brokers, usable } = copies
  const endGrowth = isChoice ? await planEndOfGrowth(clients, topics) : []
  const { before, after, warnings, minimums } = await planSettings(clients, change, topics, usable[0].id)

  const fewer = moves.filter(({ from }) => from.length > factor)
  if (fewer.length > 0)
    warnings.push(`Replicas of ${namePartitions(fewer)} are deleted, so fewer broker failures can be tolerated.`)
  if (countMachines(usable) < factor) warnings.push('Some replicas will share a machine, and fail together.')
  else warnings.push(...sharingWarnings(moves, brokers))
  const replan = async () => (await planCopies(clients, change)).moves
  return {
    moves,
    steps: [...endGrowth, ...before, ...moveSteps(clients, moves, replan, { isChoice }), ...after],
    warnings,
    note: describeSpareNodes(copies, minimums, factor),
    result: `Every partition${change.topics ? ` of ${change.topics.join(', ')}` : ''} has ${counted(factor, 'replica')}.`
  }
}

/** A reassignment to another number of replicas has the same effect, so a user without AlterConfigs can continue. */
async function planEndOfGrowth({ admin }: TaskClients, topics: Iterable<string>): Promise<Step[]> {
  const growing = [...(await findGrowingTopics(admin, topics)).keys()]
  if (growing.length === 0) return []

  const ops = [{ name: RECORDED_GROWTH, op: 'DELETE' as const }]
  const run = async (): Promise<void> => {
    for (let start = 0; start < growing.length; start += TOPICS_PER_REQUEST) {
      const changes = growing
        .slice(start, start + TOPICS_PER_REQUEST)
        .map((name) => ({ type: 'TOPIC' as const, name, ops }))
      const { errors } = await admin.incrementalAlterConfigs(changes).outcomes()
      for (const error of errors.values()) ignoring('TOPIC_AUTHORIZATION_FAILED', 'UNKNOWN_TOPIC_OR_PARTITION')(error)
    }
  }
  return [{ text: `Stop ${counted(growing.length, 'topic')} from following the number of nodes`, run }]
}

async function planCopies(clients: TaskClients, change: ReplicationChange) {
  const { factor } = change
  const visible = change.topics && (await listVisibleTopics(clients.admin))
  const { partitions, brokers, usable } = await readLayout(clients.admin, visible)
  const existing = new Set(partitions.map(({ topic }) => topic))
  const topics = new Set(change.topics ?? existing)
  for (const topic of topics) {
    if (!existing.has(topic)) throw new Refusal('NOT_FOUND', `There is no topic ${topic}`)
  }
  if (usable.length < factor)
    throw new Refusal(
      'CONFLICT',
      `${factor} replicas need ${factor} brokers that are running and accept replicas, and the cluster has ${usable.length}`,
      { command: 'add one with odradek start --join', page: 'add a node as described on the Nodes page' }
    )
  const chosen = partitions.filter(({ topic }) => topics.has(topic))
  const offline = chosen.filter(({ leader, replicas }) => leader === undefined && replicas.length !== factor)
  if (offline.length > 0)
    throw new Refusal('CONFLICT', `There is no leader for ${namePartitions(offline)}`, {
      command: 'run odradek doctor to see how to fix this',
      page: 'the checkup on the Cluster page shows how to fix this'
    })
  const moves = withRunningMoves(planReplicaCount({ partitions, topics, count: factor, brokers }), chosen)
  return { moves, chosen, topics, brokers, usable }
}

/** `minimums` has the minimum ISR of each topic after the task. */
function describeSpareNodes(
  { chosen, moves, usable }: Awaited<ReturnType<typeof planCopies>>,
  minimums: ReadonlyMap<string, number>,
  factor: number
): string | undefined {
  const targets = applyMoves(chosen, moves)
  if (minimums.has(NEW_TOPICS)) {
    // A new topic gets one broker of each machine before it gets a second.
    const ids = usable.map(({ id }) => id).sort((a, b) => coreNumber(a) - coreNumber(b))
    targets.push({ topic: NEW_TOPICS, partition: 0, to: ids.slice(0, factor) })
  }

  return describeTolerance(targets, (topic) => minimums.get(topic))
}

/** Lower the minimum ISR before removing replicas, and raise it after adding them, so that writes keep working. */
async function planSettings(clients: TaskClients, change: ReplicationChange, topics: Set<string>, brokerId: number) {
  const { admin } = clients
  const { factor, minIsr } = change
  const [before, after, warnings]: [Step[], Step[], string[]] = [[], [], []]
  const set = (topic: string, name: string, value: number): Step => ({
    text: `Set ${name} of ${topic || 'the cluster'} to ${value}`,
    run: async () =>
      await admin.incrementalAlterConfigs([{ type: topic ? 'TOPIC' : 'BROKER', name: topic, ops: [{ name, value }] }])
  })
  const setMinimum = (topic: string, current: number, wanted = current): void => {
    if (wanted > factor)
      throw new Refusal(
        'CONFLICT',
        `${topic || 'The cluster'} has ${MIN_ISR}=${current}, which is more than ${counted(factor, 'replica')}`,
        { command: 'also specify a lower minimum ISR (--min-isr)', page: 'also enter a lower Minimum ISR' }
      )

    const step = set(topic, MIN_ISR, wanted)
    if (wanted < current) before.push({ ...step, text: `${step.text} (it was ${current})` })
    if (wanted > current) after.push(step)
  }

  const minimums = new Map<string, number>()
  const isAll = change.topics === undefined
  for (const [topic, { minIsr: current, isOwn }] of await readMinimums(admin, topics)) {
    const suitable = Math.max(1, Math.min(Math.max(current, 2), factor - 1))
    const wanted = minIsr ?? (isInternal(topic) ? suitable : current)
    minimums.set(topic, wanted)

    const followsCluster = isAll && minIsr !== undefined && !isOwn
    if (!followsCluster) setMinimum(topic, current, wanted)
  }

  if (isAll) {
    const settings = await readBrokerSettings(admin, brokerId)
    const clusterMinimum = Number(settings.get(MIN_ISR)?.value ?? 1)
    setMinimum('', clusterMinimum, minIsr)
    minimums.set(NEW_TOPICS, minIsr ?? clusterMinimum)

    const extensions = await readExtensions(admin, brokerId)
    if (!extensions.has(DEFAULT_FACTOR)) {
      warnings.push(`For new topics, set default.replication.factor=${factor} in the properties file of each node.`)
    } else if (settings.get(DEFAULT_FACTOR)?.value !== String(factor)) {
      before.push(set('', DEFAULT_FACTOR, factor))
    }
  }
  return { before, after, warnings, minimums }
}
