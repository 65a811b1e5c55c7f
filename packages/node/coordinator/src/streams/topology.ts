// Resolves the topology of a streams application against the topics of the cluster: how many tasks each subtopology
// has, and which internal topics (repartition topics and changelogs) the broker has to create, with how many
// partitions.
import { shorten } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import type { CreateTopicsRequest, Input, StreamsGroupTopologyValue } from '@odradek/protocol'

type Subtopology = StreamsGroupTopologyValue['subtopologies'][number]
type TopicInfo = Subtopology['stateChangelogTopics'][number]
type PartitionCount = (topic: string) => number | undefined
export type NewTopic = NonNullable<Input<CreateTopicsRequest>['topics']>[number]

/** The status in the response to a member; the codes are those of StreamsGroupHeartbeat. */
export const StreamsStatus = {
  STALE_TOPOLOGY: 0,
  MISSING_SOURCE_TOPICS: 1,
  INCORRECTLY_PARTITIONED_TOPICS: 2,
  MISSING_INTERNAL_TOPICS: 3,
  SHUTDOWN_APPLICATION: 4,
  ASSIGNMENT_DELAYED: 5,
  MISSING_CLIENT_TAGS: 6
} as const

export interface Status {
  readonly statusCode: number
  readonly statusDetail: string
}

export interface ConfiguredSubtopology {
  readonly subtopologyId: string
  readonly taskCount: number
  readonly isStateful: boolean
  /** The topics that the tasks read: external ones and repartition topics of the application. */
  readonly sources: readonly string[]
}

export interface ConfiguredTopology {
  /** Sorted by id; undefined while topics are missing or have unsuitable partition counts. */
  readonly subtopologies: readonly ConfiguredSubtopology[] | undefined
  readonly byId: ReadonlyMap<string, ConfiguredSubtopology>
  readonly newTopics: readonly NewTopic[]
  /** The reason why no tasks are assigned yet. */
  readonly problem: Status | undefined
  partitionCount(internalTopic: string): number
}

/** The limits are far above the needs of applications and keep the work for one request small. */
const SUBTOPOLOGIES_MAX = 1_000
const TOPICS_MAX = 10_000
const TASKS_MAX = 50_000
/** Each task reads a partition of each of its sources, and responses list them. */
const TASK_SOURCES_MAX = 500_000
const BROKER_DEFAULT = -1
const NAMES_LISTED_MAX = 3
const DETAIL_LENGTH_MAX = 2_000

/** The reason why the topology cannot run in any cluster. */
export function topologyProblem(topology: StreamsGroupTopologyValue): string | undefined {
  const { epoch, subtopologies } = topology
  if (epoch < 0) return `${epoch} is not a topology epoch.`
  const topicCount = subtopologies.reduce(
    (sum, subtopology) => sum + subtopologyTopics(subtopology).length + subtopology.repartitionSinkTopics.length,
    0
  )
  if (subtopologies.length > SUBTOPOLOGIES_MAX || topicCount > TOPICS_MAX)
    return `A topology has at most ${SUBTOPOLOGIES_MAX} subtopologies and ${TOPICS_MAX} topics.`
  const ids = new Set<string>()
  for (const subtopology of subtopologies) {
    const problem = ids.has(subtopology.subtopologyId) ? 'is listed twice' : subtopologyProblem(subtopology)
    if (problem !== undefined) return `Subtopology ${subtopology.subtopologyId} ${problem}.`
    ids.add(subtopology.subtopologyId)
  }
  if (repartitionCounts(subtopologies, () => 1) !== undefined) return undefined
  return 'The number of partitions of a repartition topic cannot be determined: no subtopology writes to it, or it depends on itself.'
}

function subtopologyProblem(subtopology: Subtopology): string | undefined {
  const { sourceTopics, repartitionSourceTopics, stateChangelogTopics, copartitionGroups } = subtopology
  if (sourceTopics.length + repartitionSourceTopics.length === 0) return 'has no source topics'
  const changelog = stateChangelogTopics.find(({ partitions }) => partitions !== 0)
  if (changelog !== undefined)
    return `sets a number of partitions for the changelog ${changelog.name}, which follows from its sources`
  const negative = repartitionSourceTopics.find(({ partitions }) => partitions < 0)
  if (negative !== undefined) return `requests ${negative.partitions} partitions for ${negative.name}`
  const isWithin = (indexes: readonly number[], { length }: readonly unknown[]): boolean =>
    indexes.every((index) => index >= 0 && index < length)
  const isWhole = copartitionGroups.every(
    (group) =>
      isWithin(group.sourceTopics, sourceTopics) && isWithin(group.repartitionSourceTopics, repartitionSourceTopics)
  )
  return isWhole ? undefined : 'has a copartition group with topics other than its sources'
}

export function configureTopology(
  { subtopologies }: StreamsGroupTopologyValue,
  image: MetadataImage
): ConfiguredTopology {
  const existing: PartitionCount = (topic) => image.topic(topic)?.partitions.size
  const internal = new Set(
    subtopologies.flatMap(({ repartitionSourceTopics }) => repartitionSourceTopics.map(({ name }) => name))
  )
  const absent = subtopologies.flatMap(({ sourceTopics }) =>
    sourceTopics.filter((name) => !internal.has(name) && existing(name) === undefined)
  )
  if (absent.length > 0)
    return unusableTopology(StreamsStatus.MISSING_SOURCE_TOPICS, `Source topics are missing: ${summary(absent)}`)
  const decided = repartitionCounts(subtopologies, existing) ?? new Map<string, number>()
  const partitionCount = (topic: string): number => existing(topic) ?? decided.get(topic) ?? 0
  const sourceCount = (subtopology: Subtopology): number => Math.max(...sourceTopics(subtopology).map(partitionCount))
  const fixed = fixedCounts(subtopologies)
  for (const subtopology of subtopologies) {
    for (const names of copartitionGroups(subtopology)) {
      const problem = copartition(names, fixed, decided, partitionCount)
      if (problem !== undefined) return unusableTopology(StreamsStatus.INCORRECTLY_PARTITIONED_TOPICS, problem)
    }
  }
  for (const subtopology of subtopologies) {
    const count = sourceCount(subtopology)
    for (const { name } of subtopology.stateChangelogTopics) decided.set(name, count)
  }
  const newTopics = new Map<string, NewTopic>()
  for (const topic of subtopologies.flatMap((each) => [
    ...each.repartitionSourceTopics,
    ...each.stateChangelogTopics
  ])) {
    const wanted = decided.get(topic.name) ?? topic.partitions
    const count = existing(topic.name)
    if (count === undefined) newTopics.set(topic.name, newTopic(topic, wanted))
    else if (count !== wanted)
      return unusableTopology(
        StreamsStatus.INCORRECTLY_PARTITIONED_TOPICS,
        `The topic ${topic.name} has ${count} partitions, and needs ${wanted}`
      )
  }
  const configured = subtopologies.map((subtopology) => ({
    subtopologyId: subtopology.subtopologyId,
    taskCount: sourceCount(subtopology),
    isStateful: subtopology.stateChangelogTopics.length > 0,
    sources: sourceTopics(subtopology)
  }))
  const excess = sizeProblem(configured)
  if (excess !== undefined) return unusableTopology(StreamsStatus.INCORRECTLY_PARTITIONED_TOPICS, excess)
  return {
    subtopologies: configured.sort((a, b) => (a.subtopologyId < b.subtopologyId ? -1 : 1)),
    byId: new Map(configured.map((subtopology) => [subtopology.subtopologyId, subtopology])),
    newTopics: [...newTopics.values()],
    problem:
      newTopics.size === 0
        ? undefined
        : {
            statusCode: StreamsStatus.MISSING_INTERNAL_TOPICS,
            statusDetail: `Internal topics are missing: ${summary([...newTopics.keys()])}`
          },
    partitionCount: partitionCount
  }
}

function sizeProblem(subtopologies: readonly ConfiguredSubtopology[]): string | undefined {
  const tasks = subtopologies.reduce((sum, { taskCount }) => sum + taskCount, 0)
  const taskSources = subtopologies.reduce((sum, { taskCount, sources }) => sum + taskCount * sources.length, 0)
  if (tasks <= TASKS_MAX && taskSources <= TASK_SOURCES_MAX) return undefined
  return `The topology has ${tasks} tasks with ${taskSources} sources; the limits are ${TASKS_MAX} and ${TASK_SOURCES_MAX}`
}

function unusableTopology(statusCode: number, statusDetail: string): ConfiguredTopology {
  return {
    subtopologies: undefined,
    byId: new Map(),
    newTopics: [],
    problem: { statusCode, statusDetail },
    partitionCount: () => 0
  }
}

/**
 * A repartition topic has the partition count that the application sets, or else the count of the largest source of the
 * subtopology that writes to it. That source may itself be a repartition topic. Returns undefined if any count remains
 * unknown.
 */
function repartitionCounts(
  subtopologies: readonly Subtopology[],
  existing: PartitionCount
): Map<string, number> | undefined {
  const counts = fixedCounts(subtopologies)
  let open = subtopologies.filter(({ repartitionSinkTopics }) =>
    repartitionSinkTopics.some((name) => !counts.has(name))
  )
  const readers = Map.groupBy(
    open.flatMap((subtopology) => subtopology.repartitionSourceTopics.map(({ name }) => ({ name, subtopology }))),
    ({ name }) => name
  )
  // A long chain needs many passes, so a subtopology is re-examined only when the count of one of its sources becomes
  // known.
  const due = new Set(open)
  const decide = (topic: string, count: number): void => {
    counts.set(topic, count)
    for (const { subtopology } of readers.get(topic) ?? []) due.add(subtopology)
  }
  while (open.length > 0) {
    const rest = open.filter((subtopology) => {
      if (!due.delete(subtopology)) return true
      const known = subtopology.repartitionSourceTopics.map(({ name }) => counts.get(name) ?? 0)
      const count = Math.max(0, ...known, ...subtopology.sourceTopics.map((name) => existing(name) ?? 0))
      if (count === 0) return true
      for (const name of subtopology.repartitionSinkTopics) {
        if (!counts.has(name)) decide(name, count)
      }
      return false
    })
    if (rest.length === open.length) return undefined
    open = rest
  }
  const isWhole = subtopologies.every(({ repartitionSourceTopics }) =>
    repartitionSourceTopics.every(({ name }) => counts.has(name))
  )
  return isWhole ? counts : undefined
}

function fixedCounts(subtopologies: readonly Subtopology[]): Map<string, number> {
  const topics = subtopologies.flatMap(({ repartitionSourceTopics }) => repartitionSourceTopics)
  return new Map(topics.filter(({ partitions }) => partitions !== 0).map(({ name, partitions }) => [name, partitions]))
}

/**
 * Joined topics need equal partition counts, and repartition topics adopt the count of the other topics. Returns the
 * reason if that is impossible.
 */
function copartition(
  names: readonly string[],
  fixed: ReadonlyMap<string, number>,
  decided: Map<string, number>,
  partitionCount: (topic: string) => number
): string | undefined {
  const isFlexible = (name: string): boolean => decided.has(name) && !fixed.has(name)
  const flexible = names.filter(isFlexible)
  const given = names.filter((name) => !isFlexible(name))
  const counts = new Set(given.map(partitionCount))
  if (counts.size > 1) {
    const list = given.map((name) => `${name} ${partitionCount(name)}`).join(', ')
    return `Joined topics have different numbers of partitions: ${shorten(list, DETAIL_LENGTH_MAX)}`
  }
  const count = Math.max(...(counts.size === 1 ? counts : flexible.map(partitionCount)))
  for (const name of flexible) decided.set(name, count)
  return undefined
}

function copartitionGroups({ sourceTopics, repartitionSourceTopics, copartitionGroups }: Subtopology): string[][] {
  return copartitionGroups
    .map((group) => [
      ...group.sourceTopics.map((index) => sourceTopics[index]),
      ...group.repartitionSourceTopics.map((index) => repartitionSourceTopics[index].name)
    ])
    .filter(({ length }) => length > 0)
}

export interface TopologyTopics {
  readonly topics: readonly string[]
  /** The id of the first subtopology that reads each source topic. */
  readonly readers: ReadonlyMap<string, string>
}

export function indexTopics({ subtopologies }: StreamsGroupTopologyValue): TopologyTopics {
  const readers = new Map<string, string>()
  for (const subtopology of subtopologies.toReversed()) {
    for (const topic of sourceTopics(subtopology)) readers.set(topic, subtopology.subtopologyId)
  }
  return { topics: subtopologies.flatMap(subtopologyTopics), readers }
}

function sourceTopics({ sourceTopics, repartitionSourceTopics }: Subtopology): string[] {
  return [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)]
}

/** All topics of a subtopology. */
function subtopologyTopics(subtopology: Subtopology): string[] {
  return [...sourceTopics(subtopology), ...subtopology.stateChangelogTopics.map(({ name }) => name)]
}

function newTopic({ name, replicationFactor, topicConfigs }: TopicInfo, numPartitions: number): NewTopic {
  return {
    name,
    numPartitions,
    replicationFactor: replicationFactor === 0 ? BROKER_DEFAULT : replicationFactor,
    assignments: [],
    configs: topicConfigs.map(({ key, value }) => ({ name: key, value }))
  }
}

function summary(names: readonly string[]): string {
  const lines = [...new Set(names)].sort()
  const more = lines.length - NAMES_LISTED_MAX
  return `${lines.slice(0, NAMES_LISTED_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}
