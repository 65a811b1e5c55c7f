// Heals, grows and balances the cluster in rounds. A round depends only on the current state: it reads one image, makes a
// plan, and starts ordinary Kafka reassignments for the free slots. The reassignments capture the entire intent, so the
// next controller continues them.
//
// Planning may take many event loop turns. `decide` then drops each move whose partition has changed in the meantime.

import { partitionKey, topicPartitionKey } from '@odradek/base'
import { GROWING_TOPICS } from '@odradek/config'
import { type Move, type MoveReason, type Plan, planSteps, Spread } from '@odradek/placement'
import type { BrokerHeartbeatRequest } from '@odradek/protocol'
import type { Steps } from '@odradek/world'
import {
  abbreviateNames,
  abbreviatePartitions,
  type ClusterEvent,
  info,
  warning,
  without
} from '../../events/cluster-event.ts'
import { noteRecord } from '../../events/notes.ts'
import { isActive } from '../../image/cluster.ts'
import type { MetadataImage } from '../../image/metadata-image.ts'
import type { MetadataRecord } from '../../records.ts'
import type { ControllerResult, ControllerState } from '../controller-state.ts'
import { findWantedReplicas, isAnyTopicGrowing } from '../growth.ts'
import { defaultDirectory, type PartitionAt, partitionChange } from '../leadership.ts'
import { partitionChangeRecord } from '../partition-change.ts'
import { ClusterLoad, Observations, STALL_MS } from './cluster-load.ts'
import { decodeLoadReport, REPORT_INTERVAL_MS, type ReceivedReport } from './load-reports.ts'

export interface Round extends Plan {
  readonly image: MetadataImage
  readonly clusterLoad: ClusterLoad
  readonly wantsBalance: boolean
}

/**
 * After a broker has joined or left, spreading and balancing wait this long for load reports and for further brokers.
 */
const SETTLE_MS = 3 * REPORT_INTERVAL_MS
const MOVES_MAX = 250

const PURPOSES: Record<Exclude<MoveReason, 'leaving'>, string> = {
  growth: 'their topics get a replica on each machine',
  machine: 'two replicas share a machine',
  rack: 'two replicas share a rack',
  space: 'the disks of a broker are more than 80% full',
  bytes: 'the brokers hold unequal bytes',
  traffic: 'the brokers have unequal traffic',
  replicas: 'the brokers hold unequal numbers of replicas',
  leaders: 'the brokers lead unequal numbers of partitions'
}

export class Healer {
  /** True while the end of a copy may free a slot. */
  isMoving = false
  readonly #reports = new Map<number, ReceivedReport>()
  #observed = new Observations()
  #calm: { readonly brokers: string; readonly sinceMs: number } | undefined
  /** The obstacles from the last round, which are not logged again. */
  #obstacles = new Set<string>()

  onHeartbeat({ image, now }: Pick<ControllerState, 'image' | 'now'>, request: BrokerHeartbeatRequest): void {
    const report = image.brokers.get(request.brokerId)?.epoch === request.brokerEpoch && decodeLoadReport(request, now)
    if (report) this.#reports.set(request.brokerId, report)
  }

  /** Undefined while healing and balancing are off, and no topic grows. */
  *plan({ image, now, options }: ControllerState): Steps<Round | undefined> {
    const config = options.configRules.brokerConfig(image)
    const afterMs = config.get('odradek.heal.after.ms')
    const isBalancing = config.get('odradek.balance.enable')
    for (const id of this.#reports.keys()) {
      if (!image.brokers.has(id)) this.#reports.delete(id)
    }
    const onlyGrows = afterMs < 0 && !isBalancing
    if (onlyGrows && !isAnyTopicGrowing(image, config)) {
      this.#observed = new Observations()
      this.#calm = undefined
      this.isMoving = false
      return undefined
    }

    const brokers = [...image.brokers.values()]
      .filter(isActive)
      .map(({ epoch }) => epoch)
      .join()
    if (this.#calm?.brokers !== brokers) this.#calm = { brokers, sinceMs: now }
    const isCalm = now - this.#calm.sinceMs >= SETTLE_MS

    const healAfterMs = afterMs < 0 ? Infinity : afterMs
    const clusterLoad = new ClusterLoad({
      image,
      now,
      healAfterMs,
      reports: this.#reports,
      before: this.#observed,
      onlyGrows,
      findWanted: (topic) => findWantedReplicas(image, config, topic),
      // Brokers of Apache Kafka and of earlier releases never report sizes, and internal topics are small.
      needsSize: (topic) => !isCalm || !GROWING_TOPICS.has(topic.name)
    })
    yield* clusterLoad.read()
    this.#observed = clusterLoad.observed

    const wantsBalance = isBalancing && isCalm && clusterLoad.missing.size === 0
    const balances = wantsBalance && clusterLoad.unmeasured.length === 0
    // Spreading undoes the moves that healing made while a rack was down, so it does not depend on balancing.
    const maySpread = isBalancing || (!onlyGrows && config.get('odradek.heal.spread.enable'))
    const spreads = maySpread && isCalm && new Spread(clusterLoad.brokers()).hasDomains
    const round = { image, clusterLoad, wantsBalance }
    const hasWork = balances || spreads || clusterLoad.troubled.size > 0 || clusterLoad.isGrowing
    if (clusterLoad.isOutage || !hasWork) return { ...round, moves: [], blocked: [] }

    // Healing puts no second replica on a machine: acks=all would then be satisfied by that machine alone.
    const plan = yield* planSteps(clusterLoad.partitions, clusterLoad.brokers(), {
      balances,
      spreads,
      keepsMachines: true
    })
    return { ...round, ...plan }
  }

  decide(state: ControllerState, round: Round): ControllerResult<undefined> {
    const { image, clusterLoad } = round
    const changes: MetadataRecord[] = []
    const reasons: { readonly event: ClusterEvent; readonly name: string }[] = []
    const moves = image.brokers === state.image.brokers ? [...cancellations(round), ...round.moves] : []
    for (const move of moves.slice(0, MOVES_MAX)) {
      const topic = state.image.topic(move.topic)
      const partition = topic?.partitions.get(move.partition)
      if (topic === undefined || partition === undefined || partition !== image.partition(move.topic, move.partition))
        continue
      const record = moveRecord(state, { topic, partitionId: move.partition, partition }, move)
      if (record === undefined) continue
      changes.push(record)
      const name = topicPartitionKey(move)
      const event =
        move.reason === 'leaving'
          ? info('healing', `Replicas are replaced, because ${clusterLoad.troubled.get(name)?.causes.join(' and ')}`)
          : info('balancing', `Partitions move, because ${PURPOSES[move.reason]}`)
      reasons.push({ event, name })
      const removed = without(move.from, move.to)
      for (const id of removed) this.#observed.shedAtMs.set(id, state.now)
      if (removed.length === 0) continue
      const key = partitionKey(topic.id, move.partition)
      this.#observed.sizes.set(key, { bytes: move.bytes / removed.length, atMs: state.now })
      if (move.reason !== 'leaving') this.#observed.movedAtMs.set(key, state.now)
    }
    this.isMoving = moves.length + clusterLoad.copies.length > 0
    const notes = Array.from(
      Map.groupBy(reasons, ({ event }) => event.message),
      ([message, group]) => ({
        ...group[0].event,
        message: `${message}: ${abbreviatePartitions(
          group.map(({ name }) => name),
          MOVES_MAX
        )}`
      })
    )
    const obstacles = findObstacles(round)
    notes.push(...obstacles.filter(({ message }) => !this.#obstacles.has(message)))
    this.#obstacles = new Set(obstacles.map(({ message }) => message))
    return { records: [...notes.map(noteRecord), ...changes], response: undefined }
  }
}

/** Cancels each copy that would fill its disk and has no other destination. */
function cancellations({ clusterLoad, moves, blocked }: Round): Move[] {
  const moving = new Set(moves.map(topicPartitionKey))
  return blocked.flatMap(({ partition: one }) => {
    const partitionLoad = clusterLoad.troubled.get(topicPartitionKey(one))
    if (!partitionLoad?.isOverfilling || moving.has(topicPartitionKey(one))) return []
    const { replicas, addingReplicas, removingReplicas, isr } = partitionLoad.at.partition
    // New replicas that have caught up stay, and replace the same number of leaving replicas.
    const kept = without(one.replicas, without(addingReplicas, isr))
    const returning = removingReplicas.toSorted((a, b) => Number(isr.includes(b)) - Number(isr.includes(a)))
    const to = [...kept, ...returning].slice(0, Math.max(kept.length, replicas.length - addingReplicas.length))
    return [
      {
        topic: one.topic,
        partition: one.partition,
        from: one.replicas,
        to,
        bytes: 0,
        reason: 'leaving',
        disks: new Map()
      }
    ]
  })
}

/**
 * Unlike a second reassignment request, this record drops an unfinished copy immediately, which frees its disk space.
 */
function moveRecord(state: ControllerState, at: PartitionAt, { to, disks, reason }: Move): MetadataRecord | undefined {
  const { replicas, addingReplicas, isr } = at.partition
  const complete = without(replicas, without(addingReplicas, isr))
  const targetRemoving = without(complete, to)
  return partitionChangeRecord({
    ...partitionChange(state, at),
    election: reason === 'leaving' ? 'online' : 'preferred',
    targetReplicas: [...to, ...targetRemoving],
    targetAdding: without(to, without(replicas, addingReplicas)),
    targetRemoving,
    defaultDirectory: (id) => disks.get(id) ?? defaultDirectory(state.image, id)
  })
}

function findObstacles({ clusterLoad, blocked, wantsBalance }: Round): ClusterEvent[] {
  const lacking = (what: string) =>
    blocked.filter(({ lack }) => lack === what).map(({ partition }) => topicPartitionKey(partition))
  const isDue = clusterLoad.troubled.size + clusterLoad.leaderless.length > 0
  const missing = clusterLoad.isOutage && isDue ? [...clusterLoad.missing].sort((a, b) => a - b).map(String) : []
  const obstacles: [string, readonly string[]][] = [
    ['Healing waits, because more than 40% of the machines are missing; check the network to brokers', missing],
    ['Healing waits for a leader to copy from; start a broker that has', [...new Set(clusterLoad.leaderless)]],
    ['Healing waits, because no other broker can take a replica; add one for', lacking('broker')],
    ['Healing waits, because no disk has room; add space for', lacking('space')],
    ['Topics wait for more replicas, because no disk has room; add space for', lacking('room to grow')],
    [
      'Balancing waits, because no Odradek broker with odradek.balance.enable reports the size of',
      wantsBalance ? clusterLoad.unmeasured : []
    ],
    [
      `Replica moves have made no progress in ${STALL_MS / 1000} s; check the network, or raise odradek.move.bytes.per.second, for`,
      clusterLoad.stalled
    ]
  ]
  return obstacles
    .filter(([, names]) => names.length > 0)
    .map(([text, names]) => warning('move-blocked', `${text} ${abbreviateNames(names)}`))
}
