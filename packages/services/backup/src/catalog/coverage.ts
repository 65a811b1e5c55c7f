// What a backup covers: the topics that it was asked to copy, and whether it can replace an older backup.
import { SCHEMAS_TOPIC, setAsideTopic } from '@odradek/base'
import { COORDINATOR_TOPICS, type Manifest, mayLackTopic, type SavedTopic } from '../archive/manifest.ts'
import { describeFinding, type Finding } from '../findings/findings.ts'

export interface TopicChoice {
  /** Default: all topics. */
  readonly topics?: readonly string[]
  /** Patterns in which `*` matches any characters. */
  readonly excluded?: readonly string[]
}

export function matchesPattern(name: string, pattern: string): boolean {
  const literals = pattern.split(/\*+/).map(RegExp.escape)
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
const isClusterWide = ({ leftOut }: Manifest): boolean => leftOut !== undefined && !leftOut.selection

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

/** The data that is missing from the backup. Any gap makes the backup partial. */
export function findGaps({ topics, leftOut }: Manifest): Finding[] {
  const gaps: Finding[] = []
  for (const { name: topic, partitions } of topics) {
    for (const [partition, { failure }] of partitions.entries()) {
      if (failure) gaps.push({ code: 'SOURCE_PARTITION_UNREADABLE', topic, partition, problem: failure.reason })
    }
  }

  for (const { name: topic, reason } of leftOut?.topics ?? []) {
    if (reason === 'beingRestored') gaps.push({ code: 'SOURCE_TOPIC_RESTORING', topic })
    if (reason === 'noRight' && !COORDINATOR_TOPICS.includes(topic)) gaps.push({ code: 'SOURCE_TOPIC_DENIED', topic })
  }
  if (leftOut?.hiddenTopics === 'unknown' && !leftOut.selection) gaps.push({ code: 'SOURCE_TOPICS_HIDDEN' })
  for (const { group, reason } of leftOut?.groups ?? []) {
    gaps.push({ code: 'SOURCE_GROUP_UNREADABLE', group, problem: reason })
  }
  return gaps
}

/** Neither partial, nor made with --topic. */
export const isComplete = (manifest: Manifest): boolean => isClusterWide(manifest) && findGaps(manifest).length === 0

/** Whether the backup has fully copied every topic of `choice` that existed. */
export function coversChoice(manifest: Manifest, { topics, excluded = [] }: TopicChoice): boolean {
  const { leftOut } = manifest
  if (leftOut === undefined || findGaps(manifest).length > 0) return false

  const selectsAll = !leftOut.selection || topics?.every((name) => leftOut.selection?.includes(name)) === true
  return selectsAll && leftOut.exclusions.every((pattern) => excluded.includes(pattern))
}

/** A row of `odradek backup --list`. */
export function summarizeBackup(manifest: Manifest) {
  const { leftOut, clusterId } = manifest
  const problems = findGaps(manifest).map(describeFinding)
  let state = leftOut?.topics.some(({ name }) => !COORDINATOR_TOPICS.includes(name)) ? 'selection' : 'whole'
  if (leftOut === undefined) state = 'unknown'
  if (problems.length > 0) state = 'partial'
  return { state, clusterId, names: userTopics(manifest).map(({ name }) => name), leftOut: leftOut?.topics, problems }
}
