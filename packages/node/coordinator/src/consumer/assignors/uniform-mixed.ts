// The `uniform` assignor for members with different subscriptions. Topics with the most partitions per subscriber are
// assigned first, each partition to its least loaded subscriber. Partitions then move from the most loaded to the least
// loaded subscribers of each topic, until a full pass moves no partition.
import { type Uuid, writeUuid } from '@odradek/base'
import type { Assignment, GroupToAssign } from './assignor.ts'

const ROUNDS_MAX = 16
const FREE = -1

interface Topic {
  readonly id: Uuid
  /** Members by their index, ascending. */
  readonly subscribers: number[]
  /** For each partition, the index of its owner, or FREE. */
  readonly owners: Int32Array
}

export function assignByLoad({ members, partitionCount }: GroupToAssign): Assignment {
  const topics = new Map<Uuid, Topic>()
  const loads = new Int32Array(members.length)
  members.forEach(({ topicIds }, index) => {
    for (const id of topicIds) {
      const topic = topics.get(id)
      if (topic === undefined)
        topics.set(id, { id, subscribers: [index], owners: new Int32Array(partitionCount(id)).fill(FREE) })
      else topic.subscribers.push(index)
    }
  })
  members.forEach(({ current }, index) => {
    for (const [id, partitions] of current) {
      const topic = topics.get(id)
      const owners = topic?.subscribers.includes(index) ? topic.owners : undefined
      for (const partition of partitions) {
        if (owners === undefined || partition >= owners.length || owners[partition] !== FREE) continue
        owners[partition] = index
        loads[index]++
      }
    }
  })
  const ordered = inAssignmentOrder([...topics.values()])
  for (const topic of ordered) assignFreePartitions(topic, loads)
  balance(
    ordered.filter(({ subscribers }) => subscribers.length > 1),
    loads
  )
  return toAssignment(members, ordered)
}

/** Sorted by partitions per subscriber, descending; then fewer subscribers first; then by id in Kafka's order. */
function inAssignmentOrder(topics: readonly Topic[]): Topic[] {
  const keyed = topics.map((topic) => {
    const bytes = Buffer.alloc(16)
    writeUuid(bytes, 0, topic.id)
    return {
      topic,
      ratio: topic.owners.length / topic.subscribers.length,
      high: bytes.readBigInt64BE(0),
      low: bytes.readBigInt64BE(8)
    }
  })
  keyed.sort(
    (a, b) =>
      b.ratio - a.ratio ||
      a.topic.subscribers.length - b.topic.subscribers.length ||
      Number(a.high > b.high) - Number(a.high < b.high) ||
      Number(a.low > b.low) - Number(a.low < b.low)
  )
  return keyed.map(({ topic }) => topic)
}

function assignFreePartitions({ subscribers, owners }: Topic, loads: Int32Array): void {
  const receivers = byLoad(subscribers, loads, 1)
  for (let partition = 0; partition < owners.length; partition++) {
    if (owners[partition] !== FREE) continue
    const receiver = receivers.next().value as number
    owners[partition] = receiver
    loads[receiver]++
  }
}

function balance(topics: readonly Topic[], loads: Int32Array): void {
  let sinceMove = 0
  for (let round = 0; round < ROUNDS_MAX; round++) {
    for (const topic of topics) {
      sinceMove = balanceTopic(topic, loads) ? 1 : sinceMove + 1
      if (sinceMove > topics.length) return
    }
  }
}

/** Balances one topic among its subscribers. Returns false if no partition moved. */
function balanceTopic({ subscribers, owners }: Topic, loads: Int32Array): boolean {
  const owned = new Map<number, number[]>()
  owners.forEach((owner, partition) => {
    const partitions = owned.get(owner)
    if (partitions === undefined) owned.set(owner, [partition])
    else partitions.push(partition)
  })
  const givers = byLoad(
    [...owned.keys()].sort((a, b) => b - a),
    loads,
    -1,
    (member) => owned.get(member)?.length !== 0
  )
  const receivers = byLoad(subscribers, loads, 1)
  let hasMoved = false
  for (const giver of givers) {
    const { value: receiver } = receivers.next()
    if (receiver === undefined || loads[giver] - loads[receiver] <= 1) break
    owners[owned.get(giver)?.pop() as number] = receiver
    loads[giver]--
    loads[receiver]++
    hasMoved = true
  }
  return hasMoved
}

/**
 * Repeatedly yields the least loaded (direction 1) or most loaded (direction -1) eligible member. Each yield is assumed
 * to change that member's load by one in that direction. Stops when no member is eligible.
 */
function* byLoad(
  members: readonly number[],
  loads: Int32Array,
  direction: 1 | -1,
  canTakeTurn: (member: number) => boolean = () => true
): Generator<number, undefined> {
  // Members are admitted level by level instead of being sorted, because most callers stop within the first level.
  const levels = members.map((member) => loads[member] * direction)
  const admitted: number[] = []
  let nextLevel = levels.reduce((least, level) => Math.min(least, level))
  for (let level = nextLevel; ;) {
    if (level === nextLevel) nextLevel = admitLevel(members, levels, level, admitted)
    let turns = 0
    for (const member of admitted) {
      if (!canTakeTurn(member)) continue
      turns++
      yield member
    }
    if (turns > 0) level++
    else if (admitted.length === members.length) return undefined
    else level = nextLevel
  }
}

/** Appends the members of this level to `admitted`, and returns the next higher level. */
function admitLevel(members: readonly number[], levels: readonly number[], level: number, admitted: number[]): number {
  let nextLevel = Number.POSITIVE_INFINITY
  for (let index = 0; index < members.length; index++) {
    if (levels[index] === level) admitted.push(members[index])
    else if (levels[index] > level && levels[index] < nextLevel) nextLevel = levels[index]
  }
  return nextLevel
}

function toAssignment(members: GroupToAssign['members'], topics: readonly Topic[]): Assignment {
  const assignments = members.map(() => new Map<Uuid, Set<number>>())
  for (const { id, owners } of topics) {
    owners.forEach((owner, partition) => {
      const partitions = assignments[owner].get(id)
      if (partitions === undefined) assignments[owner].set(id, new Set([partition]))
      else partitions.add(partition)
    })
  }
  return new Map(members.map(({ memberId }, index) => [memberId, assignments[index]]))
}
