// Removes a running or dead node from the cluster: its replicas, its vote and its registration.
import { counted, topicPartitionKey } from '@odradek/base'
import { countMachines, machineId, planDrain } from '@odradek/placement'
import { sleep } from '@odradek/world'
import { untilPropagated } from '../cluster/propagation.ts'
import { Refusal } from '../refusal.ts'
import { planCordon } from './cordon.ts'
import { findGrowingTopics } from './growing-topics.ts'
import { type PartitionState, readBrokerSettings, readBrokers, readLayout, readMinimums, readStates } from './layout.ts'
import { moveSteps, withRunningMoves } from './move-step.ts'
import { type ClusterNode, findNode, type Membership, otherVoters, readMembership, unknownNodeError } from './nodes.ts'
import { applyMoves, sharingWarnings, type Target } from './sharing.ts'
import {
  ignoring,
  type Move,
  namePartitions,
  type Step,
  type Task,
  type TaskClients,
  type TaskOptions
} from './task.ts'
import { describeTolerance } from './tolerance.ts'

export interface Removal {
  readonly id: number
  /** The node that gets the replicas. Default: all others. */
  readonly successor?: number | undefined
}

const STOP_POLL_MS = 2000

export async function planRemoval(clients: TaskClients, removal: Removal): Promise<Task> {
  const { id } = removal
  const membership = await readMembership(clients)
  checkSuccessor(membership, removal)

  // A broker that was unregistered too early is known only by its replicas.
  const node = membership.nodes.find((one) => one.id === id)
  const canDropVote = node?.vote !== undefined && (await checkVote(clients, membership, node))
  const moves = await planNodeDrain(clients, removal)
  if (node === undefined && moves.length === 0) throw unknownNodeError(membership, id)

  const steps = orderSteps(clients, removal, { node, moves, canDropVote })
  const warnings = [...voterWarnings(membership, node), ...sharingWarnings(moves, await readBrokers(clients.admin))]
  const targets = applyMoves(await readStates(clients.admin), moves)
  const growing = await findGrowingTopics(
    clients.admin,
    targets.map(({ topic }) => topic)
  )
  const isShort = ({ topic, to }: Target): boolean => to.length < (growing.get(topic)?.replicas ?? 0)
  // With fewer than three replicas, the controller takes back the minimum ISR that it has raised.
  const lowered = targets.filter(({ topic, to }) => to.length < 3 && growing.get(topic)?.minIsr !== undefined)
  const note = await describeSpareNodes(clients, targets, new Set(lowered.map(({ topic }) => topic)))
  const task = { moves, steps, warnings, note, result: `Node ${id} is removed.` }

  const isLeaving = (broker: number) => machineId(broker) === id
  const cordon = await planCordon(clients, {
    isLeaving,
    targets,
    isLasting: false,
    hasGrowingTopics: targets.some(isShort)
  })
  if (cordon === undefined) return task

  // The controller drops the cordon when it unregisters the broker, so only an unfinished removal must lift it.
  const setCordon = { text: `Keep new replicas off node ${id}`, run: cordon.set }
  return { ...task, steps: [setCordon, ...steps], cleanUp: cordon.lift }
}

function checkSuccessor(membership: Membership, { id, successor }: Removal): void {
  if (successor === undefined) return

  const isUsable = findNode(membership, successor).isRunning && successor !== id
  if (!isUsable) throw new Refusal('CONFLICT', `Node ${id} can only be replaced with another running node`)
}

function orderSteps(
  clients: TaskClients,
  removal: Removal,
  { node, moves, canDropVote }: { node: ClusterNode | undefined; moves: readonly Move[]; canDropVote: boolean }
): Step[] {
  const copies = moveSteps(clients, moves, () => planNodeDrain(clients, removal))
  if (node === undefined) return copies

  const { id } = node
  const dropVote = node.vote ? [{ text: `Remove node ${id} from the voters`, run: () => removeVote(clients, id) }] : []
  const awaitStop = stopStep(clients, removal)
  const last = { text: `Unregister node ${id}`, run: () => unregister(clients, node) }

  // Remove a dead voter first, because it would raise the required majority while replicas are being copied.
  if (!node.isRunning) return [...dropVote, ...copies, last]
  return canDropVote ? [...copies, ...dropVote, awaitStop, last] : [...copies, awaitStop, ...dropVote, last]
}

function voterWarnings(membership: Membership, node: ClusterNode | undefined): string[] {
  if (node === undefined) return []

  const { all } = otherVoters(membership, node.id)
  const advice = 'add one with odradek start --join HOST:PORT --voter'
  // A voter that was dropped by a quorum recovery is no longer a voter.
  const areTooFew = all === 2 || (all < 2 && node.vote !== undefined)
  return areTooFew
    ? [`With ${counted(all, 'voter')} left, the quorum cannot tolerate a controller failure: ${advice}.`]
    : []
}

async function describeSpareNodes(
  { admin }: TaskClients,
  targets: readonly Target[],
  lowered: ReadonlySet<string>
): Promise<string | undefined> {
  try {
    const minimums = await readMinimums(admin, new Set(targets.map(({ topic }) => topic)))
    const tolerance = describeTolerance(targets, (topic) => (lowered.has(topic) ? 1 : minimums.get(topic)?.minIsr))
    return tolerance && `After the removal: ${tolerance}`
  } catch (error) {
    // The removal itself does not need permission to read the minimum ISR settings.
    if (error instanceof Refusal)
      return `Cannot determine how many node failures the cluster will tolerate afterwards. ${error.message}.`
    throw error
  }
}

/** False if the node would rejoin the voters automatically while it is running. */
async function checkVote({ admin }: TaskClients, membership: Membership, node: ClusterNode): Promise<boolean> {
  const { id, isRunning, brokers } = node
  if (membership.isStatic)
    throw new Refusal(
      'CONFLICT',
      `Node ${id} is one of controller.quorum.voters, which are fixed. ` +
        (isRunning
          ? 'Make the quorum dynamic first: kafka-features upgrade --feature kraft.version=1'
          : `Give a new machine its address, and run there: odradek start --join HOST:PORT --replace ${id}`)
    )

  const settings = isRunning && brokers.includes(id) ? await readBrokerSettings(admin, id) : undefined
  const rejoins = settings?.get('controller.quorum.auto.join.enable')?.value === 'true'
  checkMajority(membership, id, rejoins)
  return !rejoins
}

function checkMajority(membership: Membership, id: number, isStillCounted = false): void {
  const { all, present } = otherVoters(membership, id)
  if (present <= (all + Number(isStillCounted)) / 2)
    throw new Refusal(
      'CONFLICT',
      `Without node ${id} the metadata quorum would have no majority: start or remove the voters that are down, or add one with odradek start --join HOST:PORT --voter`
    )
}

export async function removeVote(clients: TaskClients, id: number): Promise<void> {
  const membership = await readMembership(clients)
  const vote = membership.nodes.find((one) => one.id === id)?.vote
  if (vote === undefined) return
  checkMajority(membership, id)
  await clients.admin.removeRaftVoter(id, vote.directoryId).catch(ignoring('VOTER_NOT_FOUND'))
}

/** Advises only on the topics concerned, because `odradek cluster replicas` would end the growth of all others. */
function adviseOnStuck(stuck: readonly PartitionState[], machines: number): string {
  const add = 'start any node that is down, or add one with odradek start --join HOST:PORT'
  const topics = [...new Set(stuck.map(({ topic }) => topic))].join(' ')
  return machines === 0 ? add : `${add}, or keep fewer replicas with odradek topic replicas ${topics} ${machines}`
}

async function planNodeDrain({ admin }: TaskClients, { id, successor }: Removal): Promise<Move[]> {
  const { partitions, brokers, usable } = await readLayout(admin)
  const isLeaving = (broker: number): boolean => machineId(broker) === id
  const held = partitions.filter(({ holders }) => holders.some(isLeaving))

  const offline = held.filter(({ leader }) => leader === undefined)
  if (offline.length > 0)
    throw new Refusal(
      'CONFLICT',
      `There is no leader to copy ${namePartitions(offline)} from, and node ${id} may have the only copy. Start it; if it is lost, elect another replica (kafka-leader-election --election-type unclean) or delete the topic`
    )

  const staying = usable.filter((broker) => !isLeaving(broker.id))
  const fits = (replicas: readonly number[], brokers: typeof usable): boolean =>
    brokers.filter((broker) => !replicas.includes(broker.id)).length >= replicas.filter(isLeaving).length
  const crowded = held.filter(({ replicas }) => !fits(replicas, staying))
  const shrinking = await planShrinking(admin, held, { isLeaving, staying })
  const shrinkingKeys = new Set(shrinking.map(topicPartitionKey))
  const isShrinking = (one: PartitionState): boolean => shrinkingKeys.has(topicPartitionKey(one))
  const stuck = crowded.filter((one) => !isShrinking(one))
  if (stuck.length > 0)
    throw new Refusal('CONFLICT', `No other broker can take the replicas of ${namePartitions(stuck)}`, {
      command: adviseOnStuck(stuck, countMachines(staying)),
      page: 'add a node or change the replication factor, on the Nodes page'
    })

  // The successor takes each partition of which it has no replica yet, if it has enough brokers for it.
  const isOfSuccessor = (broker: number): boolean => machineId(broker) === successor
  const ofSuccessor = staying.filter((broker) => isOfSuccessor(broker.id))
  const goesToSuccessor = ({ replicas }: PartitionState): boolean =>
    replicas.some(isLeaving) && fits(replicas, ofSuccessor) && !replicas.some(isOfSuccessor)
  const inherited = partitions.filter(goesToSuccessor)
  const spread = partitions.filter((one) => !goesToSuccessor(one) && !isShrinking(one))

  // The planner also gets the brokers that take no replica, because it has to know their racks.
  const onto = (open: typeof usable) =>
    brokers.map((broker) => ({ ...broker, isClosed: !open.some((one) => one.id === broker.id) }))
  const leaving = [...new Set(held.flatMap(({ holders }) => holders.filter(isLeaving)))]
  const moves = [...planDrain(inherited, onto(ofSuccessor), leaving), ...planDrain(spread, onto(staying), leaving)]
  return withRunningMoves([...shrinking, ...moves], held)
}

/**
 * A topic that grows with the machines shrinks with them, if no other machine can take the replica. Its other replicas
 * must be in sync or running. The controller removes the replica only when all of them are in sync.
 */
async function planShrinking(
  admin: TaskClients['admin'],
  held: readonly PartitionState[],
  { isLeaving, staying }: { isLeaving(broker: number): boolean; readonly staying: readonly { readonly id: number }[] }
): Promise<Move[]> {
  const partitions = held.filter(({ replicas }) => {
    const machines = replicas.map(machineId)
    return staying.every(({ id }) => machines.includes(machineId(id)))
  })
  const growing = await findGrowingTopics(
    admin,
    partitions.map(({ topic }) => topic)
  )
  return partitions.flatMap(({ topic, partition, replicas: from, isr }) => {
    const to = from.filter((broker) => !isLeaving(broker))
    const mayCatchUp = (broker: number): boolean => isr.includes(broker) || staying.some(({ id }) => id === broker)
    const isSafe = growing.has(topic) && to.length > 0 && to.every(mayCatchUp)
    return isSafe ? { topic, partition, from, to, bytes: 0 } : []
  })
}

/** New topics may still get replicas on the node while this waits, and those replicas are moved too. */
function stopStep(clients: TaskClients, removal: Removal): Step {
  const text = `Wait until node ${removal.id} has stopped`
  const run = async (options: TaskOptions): Promise<void> => {
    for (;;) {
      const node = (await readMembership(clients)).nodes.find(({ id }) => id === removal.id)
      const [more] = moveSteps(clients, await planNodeDrain(clients, removal))
      if (more !== undefined) await more.run(options)
      else if (!node?.isRunning) return
      else options.onProgress({ step: text, obstacle: `Node ${removal.id} has no replicas left: stop it now.` })
      await sleep(clients.world, STOP_POLL_MS, options.signal)
    }
  }
  return { text, run }
}

async function unregister(clients: TaskClients, { id, brokers }: ClusterNode): Promise<void> {
  const { admin } = clients
  // A controller-only node does not report whether it auto-joins, so it may have become a voter again.
  await removeVote(clients, id)
  for (const broker of brokers) await admin.unregisterBroker(broker).catch(ignoring('BROKER_ID_NOT_REGISTERED'))
  await admin.unregisterController(id).catch(ignoring('UNSUPPORTED_VERSION', 'CONTROLLER_ID_NOT_REGISTERED'))
  await untilPropagated(clients, async () => (await readMembership(clients)).nodes.every((one) => one.id !== id))
}
