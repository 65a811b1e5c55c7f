// Reads the state of any number of declared topics in a few requests. An unreadable topic is never treated as missing
// or as different.
import { topicPartitionKey } from '@odradek/base'
import type { Admin, ConfigEntry, TopicDescription } from '@odradek/client'
import { ownSettings } from '@odradek/client/internal'
import { isRestoreMark } from '@odradek/protocol'
import type { Declared } from '../declarations.ts'
import { type Draft, operational } from './draft.ts'

export interface TopicState extends TopicDescription {
  readonly entries: ReadonlyMap<string, ConfigEntry>
  readonly own: ReadonlyMap<string, ConfigEntry>
}

export interface Replicas {
  /** The distinct replica counts of the partitions, after their reassignments. */
  readonly counts: readonly number[]
  /** Like `counts`, excluding the replicas that are still being copied. */
  readonly presentCounts: readonly number[]
  /** The target replica counts of the running reassignments. */
  readonly movingCounts: readonly number[]
}

export const MISSING = 'missing'

export const toResource = ({ name }: { readonly name: string }) => ({ type: 'TOPIC', name }) as const

export const isBeingRestored = ({ entries }: Pick<TopicState, 'entries'>): boolean =>
  isRestoreMark(Number(entries.get('retention.ms')?.value))

/** An unreadable topic has no entry in the result, and its error is added to the draft. */
export async function readTopicStates(
  draft: Draft,
  topics: readonly Declared[]
): Promise<Map<string, TopicState | typeof MISSING>> {
  const { admin } = draft.clients
  const names = topics.map(({ name }) => name)
  const includeAuthorizedOperations = topics.some(({ isDeleted }) => isDeleted)
  const described = await admin.describeTopics(names, { includeAuthorizedOperations }).outcomes()
  const configs = await admin.describeConfigs([...described.values.values()].map(toResource)).outcomes()

  const states = new Map<string, TopicState | typeof MISSING>()
  for (const topic of topics) {
    const { name } = topic
    const [description, config] = [described.values.get(name), configs.values.get(`TOPIC:${name}`)]
    const error = described.errors.get(name) ?? configs.errors.get(`TOPIC:${name}`)
    const right = description === undefined ? 'Describe' : 'DescribeConfigs'

    if (description !== undefined && config !== undefined) {
      states.set(name, { ...description, entries: config.entries, own: ownSettings(config) })
    } else if (description === undefined && error?.code === 'UNKNOWN_TOPIC_OR_PARTITION') {
      states.set(name, MISSING)
    } else if (error?.code === 'TOPIC_AUTHORIZATION_FAILED') {
      draft.refuse(topic, `cannot read the topic ${name}: this user needs the permission ${right} on it`)
    } else {
      draft.fail(topic, `cannot read the topic ${name}`, error)
    }
  }
  return states
}

/** Returns a function that looks up a topic's replica counts, and the error if reassignments cannot be listed. */
export async function readReplicas(admin: Admin) {
  const moves = await admin.listPartitionReassignments().catch(operational)

  const find = ({ name: topic, partitions }: TopicDescription): Replicas => {
    const ofTopic = partitions.map(({ partition, replicas }) => {
      const move = moves instanceof Error ? undefined : moves.get(topicPartitionKey({ topic, partition }))
      if (move === undefined) return { isMoving: false, present: replicas.length, after: replicas.length }

      const { length } = move.replicas
      return {
        isMoving: true,
        present: length - move.addingReplicas.length,
        after: length - move.removingReplicas.length
      }
    })
    return {
      counts: distinct(ofTopic.map(({ after }) => after)),
      presentCounts: distinct(ofTopic.map(({ present }) => present)),
      movingCounts: distinct(ofTopic.flatMap(({ isMoving, after }) => (isMoving ? after : [])))
    }
  }
  return { find, error: moves instanceof Error ? moves : undefined }
}

const distinct = (counts: readonly number[]): number[] => [...new Set(counts)].sort((a, b) => a - b)
