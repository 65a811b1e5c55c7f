// Sticky assignment for members with different subscriptions. Members keep the partitions that they own, and each other
// partition goes to the least loaded member. Partitions then move one at a time while that improves the balance.
import { compareText, countWhile, topicPartitionKey } from '@odradek/base'
import type { TopicPartition } from '../../../types.ts'
import { PartitionMoves } from './partition-moves.ts'
import type { StickyInput, StickyResult } from './sticky-equal.ts'

export interface GeneralInput extends StickyInput {
  /** The existing topics of each member. */
  readonly wanted: ReadonlyMap<string, readonly string[]>
  /** The members that had the partitions in an earlier generation. */
  readonly previous: ReadonlyMap<string, string>
}

type Shares = Map<string, TopicPartition[]>

export function assignGeneral(input: GeneralInput): StickyResult {
  return new GeneralAssignment(input).build()
}

class GeneralAssignment {
  readonly #input: GeneralInput
  #shares: Shares = new Map()
  #owners = new Map<string, string>()
  readonly #takers = new Map<string, string[]>()
  readonly #counts = new Map<string, number>()
  readonly #wanted = new Map<string, ReadonlySet<string>>()
  /** The number of partitions in each member's topics. */
  readonly #partitionsMax = new Map<string, number>()
  readonly #moves = new PartitionMoves()
  /** The least loaded first, then by id. */
  #sorted: string[] = []
  #mustRevoke = false
  #hasFixed = false
  /** The result of `#isBalanced` since the last change. */
  #wasBalanced: boolean | undefined

  constructor(input: GeneralInput) {
    this.#input = input
    for (const { topic } of input.partitions) {
      this.#takers.set(topic, [])
      this.#counts.set(topic, (this.#counts.get(topic) ?? 0) + 1)
    }
    for (const [memberId, topics] of input.wanted) {
      this.#wanted.set(memberId, new Set(topics))
      this.#partitionsMax.set(
        memberId,
        topics.reduce((sum, topic) => sum + (this.#counts.get(topic) ?? 0), 0)
      )
      for (const topic of topics) this.#takers.get(topic)?.push(memberId)
    }
  }

  build(): StickyResult {
    const kept = this.#keep()
    const all = [...this.#input.partitions].sort(
      (a, b) =>
        this.#countSubscribers(a.topic) - this.#countSubscribers(b.topic) ||
        compareText(a.topic, b.topic) ||
        a.partition - b.partition
    )
    const unassigned = all.filter((each) => !kept.has(topicPartitionKey(each)))
    this.#sorted = [...this.#shares.keys()]
    this.#sorted.sort((a, b) => this.#compareLoads(a, b))
    this.#balance(all, unassigned)
    return { assignment: this.#shares }
  }

  #countSubscribers(topic: string): number {
    return this.#takers.get(topic)?.length ?? 0
  }

  #assignmentSize(memberId: string): number {
    return this.#shares.get(memberId)?.length ?? 0
  }

  #compareLoads(a: string, b: string): number {
    return this.#assignmentSize(a) - this.#assignmentSize(b) || compareText(a, b)
  }

  /** Restores the order after the loads of these members have changed. */
  #reorder(...memberIds: string[]): void {
    const sorted = this.#sorted
    const moving = memberIds.filter((memberId) => {
      const at = sorted.indexOf(memberId)
      return at >= 0 && sorted.splice(at, 1).length > 0
    })
    for (const memberId of moving) {
      const index = countWhile(sorted.length, (at) => this.#compareLoads(sorted[at], memberId) < 0)
      sorted.splice(index, 0, memberId)
    }
    this.#wasBalanced = undefined
  }

  #wants(memberId: string, topic: string): boolean {
    return this.#wanted.get(memberId)?.has(topic) === true
  }

  #keep(): Set<string> {
    const kept = new Set<string>()
    for (const [memberId, owned] of this.#input.owned) {
      const mine: TopicPartition[] = []
      for (const each of owned) {
        if (!this.#takers.has(each.topic)) continue
        this.#owners.set(topicPartitionKey(each), memberId)
        if (!this.#wants(memberId, each.topic) || this.#input.racks.mismatch(memberId, each)) this.#mustRevoke = true
        else {
          mine.push(each)
          kept.add(topicPartitionKey(each))
        }
      }
      this.#shares.set(memberId, mine)
    }
    return kept
  }

  #balance(all: readonly TopicPartition[], unassigned: readonly TopicPartition[]): void {
    const isInitial = this.#assignmentSize(this.#sorted[this.#sorted.length - 1]) === 0
    this.#assignAll(unassigned)
    const movable = ({ topic }: TopicPartition): boolean => this.#countSubscribers(topic) >= 2
    const fixed: Shares = new Map()
    for (const memberId of this.#input.wanted.keys()) {
      if (this.#canTakePart(memberId)) continue
      fixed.set(memberId, this.#shares.get(memberId) ?? [])
      this.#shares.delete(memberId)
      this.#sorted = this.#sorted.filter((each) => each !== memberId)
    }
    this.#hasFixed = fixed.size > 0
    const before: Shares = new Map([...this.#shares].map(([memberId, mine]) => [memberId, [...mine]]))
    const ownersBefore = new Map(this.#owners)
    if (!this.#mustRevoke) this.#reassign(unassigned.filter(movable))
    const hasMoved = this.#reassign(all.filter(movable))
    if (!isInitial && hasMoved && score(this.#shares) >= score(before)) {
      this.#shares = before
      this.#owners = ownersBefore
    }
    for (const [memberId, mine] of fixed) this.#shares.set(memberId, mine)
  }

  #assignAll(unassigned: readonly TopicPartition[]): void {
    let left = unassigned
    const { racks } = this.#input
    if (racks.matter) left = left.filter((each) => !this.#assign(each, (memberId) => racks.isNear(memberId, each)))
    for (const each of left) this.#assign(each, () => true)
  }

  #assign(each: TopicPartition, may: (memberId: string) => boolean): boolean {
    const memberId = this.#sorted.find((candidate) => this.#wants(candidate, each.topic) && may(candidate))
    if (memberId === undefined) return false
    this.#shares.get(memberId)?.push(each)
    this.#owners.set(topicPartitionKey(each), memberId)
    this.#reorder(memberId)
    return true
  }

  #most(memberId: string): number {
    return this.#partitionsMax.get(memberId) ?? 0
  }

  #canTakePart(memberId: string): boolean {
    if (this.#assignmentSize(memberId) < this.#most(memberId)) return true
    return (this.#shares.get(memberId) ?? []).some(({ topic }) => this.#countSubscribers(topic) >= 2)
  }

  #reassign(partitions: readonly TopicPartition[]): boolean {
    let hasMoved = false
    for (let isModified = true; isModified;) {
      isModified = false
      for (const each of partitions) {
        this.#wasBalanced ??= this.#isBalanced()
        if (this.#wasBalanced) break
        if (!this.#improve(each)) continue
        isModified = true
        hasMoved = true
      }
    }
    return hasMoved
  }

  #improve(each: TopicPartition): boolean {
    const owner = this.#owners.get(topicPartitionKey(each))
    if (owner === undefined) return false
    const { previous } = this.#input
    const earlier = previous.get(topicPartitionKey(each))
    const size = this.#assignmentSize(owner)
    if (earlier !== undefined && this.#shares.has(earlier) && size > this.#assignmentSize(earlier) + 1) {
      this.#move(each, owner, earlier)
      return true
    }
    const takers = this.#takers.get(each.topic) ?? []
    // A member that does not take part has no entry in `#shares`, and counts as empty.
    const hasLightTaker = this.#hasFixed || size > this.#assignmentSize(this.#sorted[0]) + 1
    if (!hasLightTaker || !takers.some((taker) => size > this.#assignmentSize(taker) + 1)) return false
    const least = this.#sorted.find((memberId) => this.#wants(memberId, each.topic))
    if (least === undefined) return false
    this.#move(each, owner, least)
    return true
  }

  #move(each: TopicPartition, from: string, to: string): void {
    const moved = this.#moves.actual(each, from, to)
    const owner = this.#owners.get(topicPartitionKey(moved)) as string
    this.#moves.record(moved, owner, to)
    const mine = this.#shares.get(owner) as TopicPartition[]
    const at = mine.findIndex((other) => other.partition === moved.partition && other.topic === moved.topic)
    mine.splice(at, 1)
    this.#shares.get(to)?.push(moved)
    this.#owners.set(topicPartitionKey(moved), to)
    this.#reorder(owner, to)
  }

  #isBalanced(): boolean {
    if (this.#sorted.length === 0) return true
    const min = this.#assignmentSize(this.#sorted[0])
    const max = this.#assignmentSize(this.#sorted[this.#sorted.length - 1])
    if (min >= max - 1) return true

    // A member is underloaded if one of its topics has an owner with at least two partitions more.
    const underloaded = this.#sorted.filter((memberId) => this.#assignmentSize(memberId) + 1 < max)
    for (const memberId of underloaded) {
      const size = this.#assignmentSize(memberId)
      if (size === this.#most(memberId)) continue
      for (const owner of this.#sorted.toReversed()) {
        if (size + 1 >= this.#assignmentSize(owner)) break
        if (this.#shares.get(owner)?.some((each) => this.#mayTake(memberId, owner, each))) return false
      }
    }
    return true
  }

  /** A member may claim a partition that does not exist, or that another member owns. */
  #mayTake(memberId: string, owner: string, each: TopicPartition): boolean {
    if (!this.#wants(memberId, each.topic)) return false
    const exists = each.partition >= 0 && each.partition < (this.#counts.get(each.topic) ?? 0)
    return exists && this.#owners.get(topicPartitionKey(each)) === owner
  }
}

/** Measures the imbalance as the sum of the differences between all pairs of members. */
function score(shares: Shares): number {
  const sizes = [...shares.values()].map(({ length }) => length)
  let sum = 0
  for (let i = 0; i < sizes.length; i++) {
    for (let j = i + 1; j < sizes.length; j++) sum += Math.abs(sizes[i] - sizes[j])
  }
  return sum
}
