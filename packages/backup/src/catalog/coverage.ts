// What a backup covers: the topics that it was asked to copy, and whether it can replace an older backup.
import { SCHEMAS_TOPIC, setAsideTopic } from '@odradek/base'
import { COORDINATOR_TOPICS, type Manifest, mayLackTopic, type SavedTopic } from '../archive/manifest.ts'

export interface TopicChoice {
  /** Default: all topics. */
  readonly topics?: readonly string[]
  /** Patterns in which `*` matches any characters. */
  readonly excluded?: readonly string[]
}

export function matchesPattern(name: string, pattern: string): boolean {
  const literals = pattern.split(/\*+/).map((literal) => literal.replace(/\W/g, '\\$&'))
  return new RegExp(`^${literals.join('.*')}$`).test(name)
}

export function whyUnwanted(name: string, choice: TopicChoice): 'excluded' | 'notSelected' | undefined {
  if (COORDINATOR_TOPICS.includes(name)) return undefined
  if (choice.excluded?.some((pattern) => matchesPattern(name, pattern))) return 'excluded'

  const isSelected = choice.topics?.some((topic) => name === topic || name === setAsideTopic(topic)) ?? true
  return isSelected || name === SCHEMAS_TOPIC ? undefined : 'notSelected'
}

export const userTopics = ({ topics }: Manifest): SavedTopic[] =>
  topics.filter(({ name }) => !COORDINATOR_TOPICS.includes(name))

export const isFullyRead = ({ partitions }: SavedTopic): boolean => partitions.every(({ failure }) => !failure)

/** Whether the backup's --topic and --exclude options include a topic. */
export const wantsTopic = ({ leftOut }: Manifest, name: string): boolean =>
  whyUnwanted(name, { topics: leftOut?.selection, excluded: leftOut?.exclusions }) === undefined

/** Whether the backup would have the topic if the topic had existed. */
export const coversTopic = (manifest: Manifest, name: string): boolean =>
  wantsTopic(manifest, name) && !mayLackTopic(manifest.leftOut, name)

/** Whether the backup is known to have been made without --topic. */
export const isClusterWide = ({ leftOut }: Manifest): boolean => leftOut !== undefined && !leftOut.selection

/** Whether `later` covers every topic, partition and group that `old` has. */
export function replaces(later: Manifest, old: Manifest): boolean {
  if (later.leftOut?.selection !== undefined && isClusterWide(old)) return false
  if (later.leftOut?.groups.some(({ group }) => !old.leftOut?.groups.some((at) => at.group === group))) return false

  const byName = new Map(later.topics.map((topic) => [topic.name, topic]))
  return old.topics.every(({ name, partitions }) => {
    const copy = byName.get(name)
    if (copy === undefined) return coversTopic(later, name)
    return partitions.every(({ failure }, index) => failure || !copy.partitions.at(index)?.failure)
  })
}
