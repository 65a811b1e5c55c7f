// Declared topics that a queue, a registry or Connect owns. A declaration may not contradict the owner's requirements,
// and a new topic gets the required settings that its declaration omits.

import { counted } from '@odradek/base'
import { findQueues } from '@odradek/queue/internal'
import { findOwnerRequirements, type OwnerRequirements } from '../cluster/topic-owners.ts'
import { type DeclaredTopic, fieldPlace, type Problem } from './declarations.ts'

export interface Obstacle {
  readonly field?: string
  /** The part of the message that follows the topic name. */
  readonly cause: string
}

/** `wanted` contains only the values that a run would write. */
export function findUnmetRequirements(
  needs: OwnerRequirements,
  wanted: Pick<DeclaredTopic, 'partitions' | 'configs'>
): Obstacle[] {
  const belongs = `${needs.isGuess ? 'may belong' : 'belongs'} to ${needs.owner}, which needs`
  const unmet = Object.entries(needs.configs)
    .filter(([name, value]) => Object.hasOwn(wanted.configs, name) && wanted.configs[name] !== value)
    .map(([field, value]) => ({ field, cause: `${belongs} ${field}=${value}` }))

  const { partitions } = needs
  if (partitions === undefined || (wanted.partitions ?? partitions) === partitions) return unmet
  return [{ field: 'partitions', cause: `${belongs} ${counted(partitions, 'partition')}` }, ...unmet]
}

/** `names` are the topics that will exist. YAML has no kind for queues, so a pair of topic names declares one. */
export function completeNewTopics(topics: readonly DeclaredTopic[], names: Iterable<string>) {
  const queues = new Set(findQueues(names))

  return topics.map((topic): { topic: DeclaredTopic; problems: Problem[]; warnings: string[] } => {
    const queue = /^(.+)\.jobs(\.failed)?$/.exec(topic.name)?.[1]
    const needs = findOwnerRequirements(topic.name, {
      queue: queue !== undefined && queues.has(queue) ? queue : undefined
    })
    if (needs === undefined) return { topic, problems: [], warnings: [] }

    if (needs.isGuess) {
      const unmet = findUnmetRequirements(needs, { ...topic, configs: { 'cleanup.policy': null, ...topic.configs } })
      return { topic, problems: [], warnings: unmet.map(({ cause }) => `the topic ${cause}`) }
    }
    const problems = findUnmetRequirements(needs, topic).map(({ field, cause }) => {
      return { place: fieldPlace(topic, field), text: `the topic ${topic.name} ${cause}` }
    })
    const partitions = topic.partitions ?? needs.partitions
    return {
      topic: { ...topic, partitions, configs: { ...needs.defaults, ...needs.configs, ...topic.configs } },
      problems,
      warnings: []
    }
  })
}
