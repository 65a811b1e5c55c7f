// A minimal consumer of the classic protocol. It is cooperative: it keeps consuming its remaining partitions while it
// joins again.
import {
  decodeConsumerAssignment,
  ErrorCode,
  encodeConsumerAssignment,
  encodeConsumerSubscription,
  type JoinGroupResponse
} from '@odradek/protocol'
import type { GroupBench, Reply } from './group-bench.ts'

const PROTOCOL = 'cooperative-sticky'

export class ClassicConsumer {
  readonly #bench: GroupBench
  readonly #topics: string[]
  readonly #instanceId: string | null
  memberId = ''
  generationId = -1
  owned = new Set<string>()
  #joining: Reply<JoinGroupResponse> | undefined

  constructor(bench: GroupBench, topics: string[], instanceId: string | null = null) {
    this.#bench = bench
    this.#topics = topics
    this.#instanceId = instanceId
  }

  /** Sends the next request of a client. False when it has to wait for others. */
  async step(): Promise<boolean> {
    if (this.#joining !== undefined) return this.#onJoined()
    if (this.generationId < 0) return this.join()
    const { errorCode } = await this.#bench
      .group()
      .heartbeat(this.memberId, this.generationId, this.#instanceId)
      .value()
    if (errorCode === ErrorCode.REBALANCE_IN_PROGRESS) return this.join()
    if (errorCode !== ErrorCode.NONE) this.#lose()
    return true
  }

  async join(): Promise<boolean> {
    const metadata = encodeConsumerSubscription({
      topics: this.#topics,
      ownedPartitions: byTopic(this.owned),
      generationId: this.generationId
    })
    this.#joining = this.#bench
      .group()
      .join(this.memberId, { groupInstanceId: this.#instanceId, protocols: [{ name: PROTOCOL, metadata }] })
    await this.#bench.advance(0)
    return this.#onJoined()
  }

  async leave(): Promise<void> {
    await this.#bench.group().leave({ memberId: this.memberId }).expect({ errorCode: 0 })
    this.#lose()
  }

  #lose(): void {
    this.memberId = ''
    this.generationId = -1
    this.owned.clear()
  }

  async #onJoined(): Promise<boolean> {
    let response: JoinGroupResponse | undefined
    this.#joining?.whenCome((value) => {
      response = value
    })
    if (response === undefined) return false
    this.#joining = undefined
    const { errorCode, memberId, generationId, leader, members } = response
    if (errorCode === ErrorCode.MEMBER_ID_REQUIRED) {
      this.memberId = memberId
      return this.join()
    }
    if (errorCode !== ErrorCode.NONE) {
      if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID) this.#lose()
      return true
    }
    this.memberId = memberId
    this.generationId = generationId
    const assignments = memberId === leader ? this.#assign(members.map((member) => member.memberId)) : []
    const sync = this.#bench
      .group()
      .sync(memberId, generationId, {}, { assignments, protocolName: PROTOCOL, groupInstanceId: this.#instanceId })
    sync.whenCome(({ errorCode: code, assignment }) => {
      if (code === ErrorCode.NONE)
        this.owned = new Set(
          assignment.length === 0 ? [] : named(decodeConsumerAssignment(assignment).value.assignedPartitions)
        )
    })
    await this.#bench.advance(0)
    return true
  }

  /** As the leader of a classic group: assigns the partitions to the members in turn. */
  #assign(memberIds: string[]): { memberId: string; assignment: Buffer }[] {
    const partitions = this.#topics.flatMap((topic) =>
      Array.from(
        { length: this.#bench.image.topic(topic)?.partitions.size ?? 0 },
        (_, partition) => `${topic} ${partition}`
      )
    )
    return memberIds.map((memberId, index) => ({
      memberId,
      assignment: encodeConsumerAssignment({
        assignedPartitions: byTopic(new Set(partitions.filter((_, at) => at % memberIds.length === index)))
      })
    }))
  }
}

const named = (topics: readonly { topic: string; partitions: readonly number[] }[]): string[] =>
  topics.flatMap(({ topic, partitions }) => partitions.map((partition) => `${topic} ${partition}`))

function byTopic(owned: ReadonlySet<string>): { topic: string; partitions: number[] }[] {
  const topics = Map.groupBy([...owned], (name) => name.slice(0, name.lastIndexOf(' ')))
  return Array.from(topics, ([topic, of]) => ({
    topic,
    partitions: of.map((each) => Number(each.slice(each.lastIndexOf(' ') + 1)))
  }))
}
