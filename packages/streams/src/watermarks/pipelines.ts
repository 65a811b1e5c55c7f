// Finds the subtopologies that take part in watermarks. A pipeline is a connected set of them: those that need event
// time behind a repartition, and all that feed them. Pipelines do not wait for each other.
import { type Group, readGroups } from '../assignment/topics-plan.ts'
import type { TopologyBuilder } from '../topology/topology-builder.ts'

export interface Pipeline {
  readonly groups: readonly Group[]
  /** The topics between its subtopologies, upstream ones first. */
  readonly links: readonly string[]
  /** True if a subtopology reads one link and writes another. */
  readonly hasSeries: boolean
}

/** A pattern may match a topic that the application writes, even if that topic does not exist yet. */
export function readSubtopologies(topology: TopologyBuilder, applicationId: string, existing: string[] = []): Group[] {
  const written = [...topology.nodes.values()].flatMap((node) =>
    node.kind === 'sink' && typeof node.topic === 'string' && !topology.internalTopics.has(node.topic) ? node.topic : []
  )
  return readGroups(topology, applicationId, [...written, ...existing])
}

/**
 * Returns the topics that one subtopology writes and another reads, upstream ones first. Topics on a cycle, as in a
 * foreign-key join, would wait for each other, so they count as external input.
 */
export function findLinks(groups: readonly Group[]): string[] {
  const inputs = (topic: string): string[] =>
    groups.flatMap(({ sources, sinks }) => (sinks.has(topic) ? [...sources] : []))
  return groups
    .flatMap(({ sources }) => [...sources])
    .map((topic) => ({ topic, ancestors: reachable(inputs(topic), inputs) }))
    .filter(({ topic, ancestors }) => groups.some(({ sinks }) => sinks.has(topic)) && !ancestors.has(topic))
    .sort((a, b) => a.ancestors.size - b.ancestors.size)
    .map(({ topic }) => topic)
}

export function planPipelines(groups: readonly Group[], needsTime: (group: Group) => boolean): Pipeline[] {
  const links = findLinks(groups)
  const linksInto = ({ sources }: Group): string[] => links.filter((topic) => sources.has(topic))
  const writers = (reader: Group): Group[] =>
    groups.filter(({ sinks }) => linksInto(reader).some((topic) => sinks.has(topic)))
  const readers = groups.filter((group) => needsTime(group) && linksInto(group).length > 0)
  const members = [...reachable(readers, writers)]
  const neighbours = (group: Group): Group[] =>
    writers(group).concat(members.filter((other) => writers(other).includes(group)))

  const pipelines: Pipeline[] = []
  for (const member of members) {
    if (pipelines.some((pipeline) => pipeline.groups.includes(member))) continue
    const own = [...reachable([member], neighbours)]
    pipelines.push({
      groups: own,
      links: links.filter((topic) => own.some(({ sources }) => sources.has(topic))),
      hasSeries: own.flatMap(writers).some((writer) => linksInto(writer).length > 0)
    })
  }
  return pipelines
}

function reachable<T>(start: readonly T[], next: (item: T) => readonly T[]): Set<T> {
  const found = new Set(start)
  for (const item of found) {
    for (const each of next(item)) found.add(each)
  }
  return found
}
