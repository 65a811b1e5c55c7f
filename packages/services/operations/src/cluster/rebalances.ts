// Reconstructs a group's rebalances and their causes from the coordinator's records in __consumer_offsets. The log has
// the same format in Apache Kafka, and survives restarts. It shows that a member is gone, but not whether the member
// left or its session expired.
import { javaStringHash, topicPartitionKey } from '@odradek/base'
import { readRanges } from '@odradek/client/internal'
import { type CoordinatorRecord, coordinatorRecordReader, decodeConsumerSubscription } from '@odradek/protocol'
import { BRIEFLY } from '../briefly.ts'
import type { Clients } from './clients.ts'
import { firstCause, memberName } from './groups.ts'

export interface Rebalance {
  /** Epoch milliseconds. */
  readonly timestamp: number
  /** The generation of a classic group, or the group epoch of any other type. */
  readonly epoch: number
  readonly causes: readonly string[]
}

export interface Rebalances {
  /** The newest first. */
  readonly rebalances: readonly Rebalance[]
  /** The time of the first record that was read, if the log has earlier ones. */
  readonly sinceMs: number | undefined
  /** True if the leader stopped responding before the end of the log, so the newest rebalances may be missing. */
  readonly isPartial?: boolean | undefined
}

const TOPIC = '__consumer_offsets'
const SCANNED_MAX = 1_000_000
const REBALANCES_MAX = 200
const CAUSES_MAX = 10
/** Lower record types are offset commits. */
const FIRST_GROUP_TYPE = 2
/** The first record of a new group has epoch 1 or 2, depending on the protocol and the release. */
const FIRST_EPOCH_MAX = 2

export async function readRebalances(
  { openConsumer }: Clients,
  groupId: string,
  signal: AbortSignal
): Promise<Rebalances> {
  await using consumer = openConsumer({ 'max.poll.records': 10_000 })
  const { length } = await consumer.partitionsFor(TOPIC)
  if (length === 0) return { rebalances: [], sinceMs: undefined }
  const one = { topic: TOPIC, partition: (Math.abs(javaStringHash(groupId)) & 0x7fffffff) % length }
  const [first, end] = [await consumer.beginningOffsets([one]), await consumer.endOffsets([one])].map(
    (found) => found.get(topicPartitionKey(one)) ?? 0
  )
  const start = Math.max(first, end - SCANNED_MAX)
  const read = coordinatorRecordReader(TOPIC)
  const timeline = new Timeline()
  let firstMs: number | undefined
  let isPartial = false
  try {
    for await (const records of readRanges(consumer, [{ ...one, start, end }], { ...BRIEFLY, signal })) {
      for (const { key, value, timestamp } of records) {
        firstMs ??= timestamp
        if (key === null || key[1] < FIRST_GROUP_TYPE || !key.includes(groupId)) continue
        const found = read?.(key, value)
        const named = found?.key as Key | undefined
        if (found !== undefined && (named?.groupId ?? named?.group) === groupId) timeline.replay(found, timestamp)
      }
    }
  } catch (error) {
    if (firstCause(error).code !== 'REQUEST_TIMED_OUT') throw error
    isPartial = true
  }
  return {
    rebalances: timeline.rebalances.toReversed(),
    sinceMs: start > first ? firstMs : undefined,
    ...(isPartial && { isPartial })
  }
}

type Key = { readonly group?: string; readonly groupId?: string; readonly memberId?: string }

/** The fields of a member in the records of any group type. */
type MemberValue = {
  readonly clientId: string
  readonly clientHost: string
  readonly instanceId?: string | null
  readonly groupInstanceId?: string | null
  readonly subscribedTopicNames?: readonly string[]
  readonly subscribedTopicRegex?: string | null
  /** base64 */
  readonly subscription?: string
}

type ClassicValue = {
  readonly generation: number
  readonly protocolType: string
  readonly members: readonly (MemberValue & { readonly memberId: string })[]
}

type EpochValue = { readonly epoch: number; readonly metadataHash?: number | bigint }

interface Member {
  readonly name: string
  readonly instanceId: string | undefined
  readonly topics: string
}

class Timeline {
  readonly rebalances: Rebalance[] = []
  readonly #members = new Map<string, Member>()
  /** The members that have changed since the last epoch, as they were in that epoch. */
  readonly #before = new Map<string, Member | undefined>()
  #last: EpochValue | undefined
  /** False while the group may have members whose records were not read. */
  #hasAllMembers = false

  replay({ name, key, value }: CoordinatorRecord, timestamp: number): void {
    if (name.endsWith('GroupMemberMetadata'))
      this.#put((key as Key).memberId ?? '', value === null ? undefined : toMember(value as MemberValue))
    else if (!name.endsWith('GroupMetadata')) return
    else if (value === null) this.#last = undefined
    else if (name === 'GroupMetadata') this.#replayClassic(value as ClassicValue, timestamp)
    else {
      const next = value as EpochValue
      const isSame = next.metadataHash === this.#last?.metadataHash
      this.#advanceEpoch(
        next,
        timestamp,
        isSame ? 'The settings of the group or of a member changed' : 'Subscribed topics or their partitions changed'
      )
    }
  }

  #replayClassic({ generation, protocolType, members }: ClassicValue, timestamp: number): void {
    for (const id of [...this.#members.keys()]) this.#put(id, undefined)
    for (const one of members)
      this.#put(
        one.memberId,
        toMember({
          ...one,
          subscribedTopicNames: protocolType === 'consumer' ? subscribedTopics(one.subscription) : []
        })
      )
    this.#advanceEpoch(
      { epoch: generation },
      timestamp,
      'A member joined again: for new partitions, to hand partitions over, or on request'
    )
    this.#hasAllMembers = true
  }

  #put(id: string, member: Member | undefined): void {
    if (!this.#before.has(id)) this.#before.set(id, this.#members.get(id))
    if (member === undefined) this.#members.delete(id)
    else this.#members.set(id, member)
  }

  #advanceEpoch(next: EpochValue, timestamp: number, otherwise: string): void {
    const { epoch } = next
    if (epoch <= FIRST_EPOCH_MAX) this.#hasAllMembers = true
    const isKnown = this.#hasAllMembers || this.#last !== undefined
    const causes = isKnown ? this.#causes() : ['Unknown: the earlier records are compacted or too old']
    if (causes.length === 0) causes.push(otherwise)
    if (causes.length > CAUSES_MAX) causes.push(`and ${causes.splice(CAUSES_MAX).length} more`)
    if (epoch > 0 && epoch !== this.#last?.epoch) this.rebalances.push({ timestamp, epoch, causes })
    if (this.rebalances.length > REBALANCES_MAX) this.rebalances.shift()
    this.#before.clear()
    this.#last = next
  }

  #causes(): string[] {
    // A static member that restarts gets a new member id, which by itself causes no rebalance.
    const changes = new Map<string, { readonly before?: Member; readonly now?: Member }>()
    for (const [id, before] of this.#before) {
      const now = this.#members.get(id)
      const identity = (now ?? before)?.instanceId ?? id
      const known = changes.get(identity)
      changes.set(identity, { before: before ?? known?.before, now: now ?? known?.now })
    }
    return [...changes].flatMap(([id, { before, now }]) => {
      if (before === undefined && now === undefined && this.#hasAllMembers) return []
      if (now === undefined) return [`${before?.name ?? id} left or timed out`]
      if (before === undefined)
        return [`${now.name} ${this.#hasAllMembers ? 'joined' : 'joined or changed its subscription'}`]
      return before.topics === now.topics ? [] : [`${now.name} subscribed to ${now.topics || 'nothing'}`]
    })
  }
}

function toMember(value: MemberValue): Member {
  const { clientId, clientHost, subscribedTopicNames = [], subscribedTopicRegex: regex } = value
  return {
    name: memberName(clientId, clientHost),
    instanceId: value.instanceId ?? value.groupInstanceId ?? undefined,
    topics: [...subscribedTopicNames.toSorted(), ...(regex ? [`/${regex}/`] : [])].join(', ')
  }
}

function subscribedTopics(subscription = ''): readonly string[] {
  try {
    return decodeConsumerSubscription(Buffer.from(subscription, 'base64')).value.topics
  } catch {
    // The coordinator stores any bytes that a member sends.
    return []
  }
}
