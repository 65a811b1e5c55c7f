// Executes moves as Kafka partition reassignments. A limited number run at a time, and the next starts when one
// completes.

import { counted, topicPartitionKey } from '@odradek/base'
import { growing } from '@odradek/client/internal'
import { sleep } from '@odradek/world'
import { sizeText } from '../checkup/brokers.ts'
import { untilPropagated } from '../cluster/propagation.ts'
import { listReassignments, type Reassignment } from '../cluster/reassignments.ts'
import { Refusal } from '../refusal.ts'
import { type PartitionState, readStates, withoutDeleted } from './layout.ts'
import { type Move, namePartitions, type Step, type TaskClients, type TaskOptions, timeLeftMs } from './task.ts'
import { Throttle } from './throttle.ts'

const RUNNING_MAX = 20
const ROUNDS_MAX = 10
export const POLL_MS = 500
const STALL_MS = 30_000
/** A nominal size per move for progress estimates, because even an empty partition takes time. */
const MOVE_BYTES = 1024

/** Adds the moves that an interrupted task left running, so that this task waits for them. */
export function withRunningMoves(moves: readonly Move[], partitions: readonly PartitionState[]): Move[] {
  const planned = new Set(moves.map(topicPartitionKey))
  const running = partitions.filter((one) => one.isMoving && !planned.has(topicPartitionKey(one)))
  return [
    ...running.map(({ topic, partition, replicas, bytes }) => ({
      topic,
      partition,
      from: replicas,
      to: replicas,
      bytes
    })),
    ...moves
  ]
}

/**
 * `replan` finds the remaining moves afterwards: new partitions, and partitions that someone else has moved meanwhile.
 * Unless the moves are an operator's choice of a replication factor, their topics keep following the cluster.
 */
export function moveSteps(
  clients: TaskClients,
  moves: readonly Move[],
  replan?: () => Promise<readonly Move[]>,
  { isChoice = false } = {}
): Step[] {
  if (moves.length === 0) return []
  const bytes = moves.reduce((sum, move) => sum + move.bytes, 0)
  const text = `Reassign ${counted(moves.length, 'partition')}, with ${sizeText(bytes)} to copy`
  const run = async (options: TaskOptions): Promise<void> => {
    for (let round = 0, left = moves; left.length > 0; round++, left = (await replan?.()) ?? []) {
      if (round === ROUNDS_MAX)
        throw new Refusal('CONFLICT', `Another tool or the controller keeps changing ${namePartitions(left)}`)
      await new Mover(clients, options, { step: text, isChoice }).run(left)
    }
  }
  return [{ text, run }]
}

export const weigh = (moves: readonly Pick<Move, 'bytes'>[]): number =>
  moves.reduce((sum, { bytes }) => sum + bytes + MOVE_BYTES, 0)

class Mover {
  readonly #clients: TaskClients
  readonly #options: TaskOptions
  readonly #step: string
  readonly #call: object
  readonly #throttle: Throttle
  readonly #started: Move[] = []
  #running: Move[] = []

  constructor(clients: TaskClients, options: TaskOptions, { step, isChoice }: { step: string; isChoice: boolean }) {
    this.#call = isChoice ? {} : growing()
    this.#clients = clients
    this.#options = options
    this.#step = step
    this.#throttle = new Throttle(clients.admin, options.throttle)
  }

  async run(moves: readonly Move[]): Promise<void> {
    try {
      await this.#moveAll([...moves])
    } catch (error) {
      if (this.#options.signal.aborted) await this.#cancel()
      throw error
    } finally {
      await this.#throttle.remove()
    }
    let unmoved: Move[] = []
    await untilPropagated(this.#clients, async () => {
      const replicas = await this.#readReplicas(this.#started)
      const elsewhere = this.#started.filter((move) => replicas(move).join() !== move.to.join())
      unmoved = elsewhere.filter((move) => replicas(move).join() === move.from.join())
      // A broker with stale metadata still lists both old and new replicas, and the next plan would keep that replica
      // count.
      return !elsewhere.some((move) => move.from.every((id) => replicas(move).includes(id)))
    })
    if (unmoved.length > 0)
      throw new Refusal('CONFLICT', `Somebody has cancelled the move of ${namePartitions(unmoved)}`)
  }

  async #moveAll(waiting: Move[]): Promise<void> {
    const { world } = this.#clients
    const { signal, onProgress } = this.#options
    const [total, startMs] = [weigh(waiting), world.clock.monotonicMs()]
    let best = { share: 0, atMs: startMs }
    while (waiting.length + this.#running.length > 0) {
      signal.throwIfAborted()
      await this.#start(waiting.splice(0, RUNNING_MAX - this.#running.length))
      const listed = new Map((await listReassignments(this.#clients)).map((one) => [topicPartitionKey(one), one]))
      this.#running = this.#running.filter((move) => listed.has(topicPartitionKey(move)))
      let left = weigh(waiting) + weigh(this.#running)
      for (const move of this.#running) left -= move.bytes * copiedShare(listed.get(topicPartitionKey(move)))
      const nowMs = world.clock.monotonicMs()
      if (1 - left / total > best.share) best = { share: 1 - left / total, atMs: nowMs }
      const { share } = best
      const obstacle = await this.#findObstacle(nowMs - best.atMs >= STALL_MS)
      const leftMs = obstacle === undefined ? timeLeftMs(share, nowMs - startMs) : undefined
      onProgress({ step: this.#step, share, leftMs, obstacle })
      if (this.#running.length >= (waiting.length > 0 ? RUNNING_MAX : 1)) await sleep(world, POLL_MS, signal)
    }
  }

  /** A plan may be hours old, and must not undo what the controller has healed since. */
  async #start(planned: readonly Move[]): Promise<void> {
    const replicas = await this.#readReplicas(planned)
    const moves = planned.filter((move) => replicas(move).join() === move.from.join())
    this.#running.push(...moves)
    this.#started.push(...moves)
    await this.#throttle.limit(this.#running)
    const targets = moves.map(({ topic, partition, to }) => ({ topic, partition, targetReplicas: to }))
    if (targets.length > 0)
      withoutDeleted(await this.#clients.admin.alterPartitionReassignments(targets, this.#call).outcomes())
  }

  /** A deleted partition has no replicas. */
  async #readReplicas(moves: readonly Move[]): Promise<(move: Move) => readonly number[]> {
    if (moves.length === 0) return () => []
    const states = await readStates(this.#clients.admin, [...new Set(moves.map(({ topic }) => topic))])
    const current = new Map(states.map((one) => [topicPartitionKey(one), one.replicas]))
    return (move) => current.get(topicPartitionKey(move)) ?? []
  }

  async #findObstacle(isStalled: boolean): Promise<string | undefined> {
    const alive = new Set((await this.#clients.admin.describeCluster()).nodes.map(({ id }) => id))
    const needed = this.#running.flatMap(({ from, to }) => to.filter((id) => isStalled || !from.includes(id)))
    const down = needed.find((id) => !alive.has(id))
    if (down !== undefined) return `Broker ${down} is down: start it, or cancel and rerun the task to plan without it.`
    if (!isStalled) return undefined
    return `Replication of ${namePartitions(this.#running)} is not making progress. Check that any throttle is above the produce rate, and run odradek doctor to find other causes.`
  }

  async #cancel(): Promise<void> {
    const targets = this.#running.map(({ topic, partition }) => ({ topic, partition, targetReplicas: null }))
    const { errors } = await this.#clients.admin.alterPartitionReassignments(targets, this.#call).outcomes()
    for (const [name, { code, message }] of errors) {
      if (code !== 'NO_REASSIGNMENT_IN_PROGRESS' && code !== 'UNKNOWN_TOPIC_OR_PARTITION') {
        throw new Refusal('CONFLICT', `The move of ${name} continues: ${message}`)
      }
    }
  }
}

const copiedShare = (move: Reassignment | undefined): number =>
  move?.bytes ? Math.min(1, (move.copiedBytes ?? 0) / move.bytes) : 0
