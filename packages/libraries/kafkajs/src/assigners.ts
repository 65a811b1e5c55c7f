// Encodes the subscriptions and assignments that group members exchange, and adapts kafkajs assigners to the native
// client.
import { FieldReader, FieldWriter } from '@odradek/base'
import type { AssignorInput, ConsumerAssignor } from '@odradek/client'
import type { Assignment, Cluster, Logger, PartitionAssigner } from './types.ts'

export interface MemberMetadata {
  version: number
  topics: string[]
  userData: Buffer
}

export interface MemberAssignment {
  version: number
  assignment: Assignment
  userData: Buffer
}

const empty = Buffer.alloc(0)

/** Members may omit their user data. */
const readUserData = (reader: FieldReader): Buffer =>
  reader.isAtEnd ? empty : reader.take(Math.max(0, reader.int32()))

type Given<T extends { userData: Buffer }> = Omit<T, 'userData'> & { userData?: Buffer }

export const AssignerProtocol = {
  MemberMetadata: {
    encode({ version, topics, userData = empty }: Given<MemberMetadata>): Buffer {
      const writer = new FieldWriter().int16(version).int32(topics.length)
      for (const topic of topics) writer.text(topic)
      return writer.bytes(userData).end()
    },
    decode(buffer: Buffer): MemberMetadata | null {
      const reader = new FieldReader(buffer)
      return { version: reader.int16(), topics: reader.list(() => reader.text()), userData: readUserData(reader) }
    }
  },
  MemberAssignment: {
    encode({ version, assignment, userData = empty }: Given<MemberAssignment>): Buffer {
      const topics = Object.entries(assignment)
      const writer = new FieldWriter().int16(version).int32(topics.length)
      for (const [topic, partitions] of topics) {
        writer.text(topic).int32(partitions.length)
        for (const partition of partitions) writer.int32(partition)
      }
      return writer.bytes(userData).end()
    },
    decode(buffer: Buffer): MemberAssignment | null {
      // The member has no assignment yet.
      if (buffer.length === 0) return null
      const reader = new FieldReader(buffer)
      const version = reader.int16()
      const topics = reader.list((): [string, number[]] => [reader.text(), reader.list(() => reader.int32())])
      return { version, assignment: Object.fromEntries(topics), userData: readUserData(reader) }
    }
  }
}

/** Assigns partitions round-robin to the subscribed members. */
const roundRobin: PartitionAssigner = ({ cluster }) => ({
  name: 'RoundRobinAssigner',
  version: 0,
  protocol: ({ topics }) => ({
    name: 'RoundRobinAssigner',
    metadata: AssignerProtocol.MemberMetadata.encode({ version: 0, topics })
  }),
  assign: async ({ members, topics }) => {
    const order = members
      .map(({ memberId, memberMetadata }) => ({
        memberId,
        topics: new Set(AssignerProtocol.MemberMetadata.decode(memberMetadata)?.topics)
      }))
      .sort((a, b) => (a.memberId < b.memberId ? -1 : 1))
    const assigned = new Map(order.map(({ memberId }): [string, Assignment] => [memberId, {}]))
    let turn = 0
    for (const topic of topics) {
      const subscribers = order.filter((member) => member.topics.has(topic))
      if (subscribers.length === 0) continue
      for (const { partitionId } of cluster.findTopicPartitionMetadata(topic)) {
        const assignment = assigned.get(subscribers[turn++ % subscribers.length].memberId) as Assignment
        assignment[topic] ??= []
        assignment[topic].push(partitionId)
      }
    }
    return [...assigned].map(([memberId, assignment]) => ({
      memberId,
      memberAssignment: AssignerProtocol.MemberAssignment.encode({ version: 0, assignment })
    }))
  }
})

export const PartitionAssigners = { roundRobin } as const

/** What a member learns about its role when it joins, for the GROUP_JOIN event. */
export interface GroupRole {
  isLeader: boolean
  protocol: string
}

interface AssignerContext {
  readonly groupId: string
  readonly logger: Logger
  readonly role: GroupRole
}

/**
 * Wraps kafkajs assigners as native assignors. They keep their names and wire format, so that members that use kafkajs
 * and members that use this package can share a group.
 */
export function nativeAssignors(
  assigners: readonly PartitionAssigner[] = [roundRobin],
  { groupId, logger, role }: AssignerContext
) {
  let known: AssignorInput['partitions'] = new Map()
  const cluster: Cluster = {
    findTopicPartitionMetadata: (topic) => (known.get(topic) ?? []).map(({ partition }) => ({ partitionId: partition }))
  }
  const { MemberMetadata: metadata, MemberAssignment: assignment } = AssignerProtocol
  return assigners.map((create): ConsumerAssignor => {
    const assigner = create({ cluster, groupId, logger })
    return {
      name: assigner.name,
      userData: (topics) => metadata.decode(assigner.protocol({ topics: [...topics] }).metadata)?.userData ?? null,
      assign: async ({ partitions, members }) => {
        known = partitions
        role.isLeader = true
        const given = [...members.values()].map(({ memberId, topics, userData }) => ({
          memberId,
          memberMetadata: metadata.encode({
            version: assigner.version,
            topics: [...topics],
            userData: userData ?? empty
          })
        }))
        const assigned = await assigner.assign({ members: given, topics: [...partitions.keys()] })
        return new Map(
          assigned.map(({ memberId, memberAssignment }) => {
            const decoded = assignment.decode(memberAssignment)
            const list = Object.entries(decoded?.assignment ?? {})
            return [
              memberId,
              {
                partitions: list.flatMap(([topic, ids]) => ids.map((partition) => ({ topic, partition }))),
                userData: decoded?.userData
              }
            ]
          })
        )
      },
      onAssignment: () => {
        role.protocol = assigner.name
      }
    }
  })
}
