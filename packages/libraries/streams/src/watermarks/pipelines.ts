// Finds the subtopologies that take part in watermarks. A pipeline is a connected set of them: those that need event
// time behind a repartition, and all that feed them. Pipelines do not wait for each other.
import { type Group, readGroups } from '../assignment/topics-plan.ts'
import { connectedStores } from '../processor/task.ts'
import { supplierTraits } from '../processor/types.ts'
import type { StoreBuilder } from '../state/state-store.ts'
import { storeTraits } from '../topology/store-traits.ts'
import type { TopologyBuilder, TopologyNode } from '../topology/topology-builder.ts'

const BUFFER_KINDS: ReadonlySet<string | undefined> = new Set(['suppress', 'outer-join', 'join-buffer'])

export interface Pipeline {
  readonly groups: readonly Group[]
  /** The topics between its subtopologies, upstream ones first. */
  readonly links: readonly string[]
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

/**
 * Returns the internal links that lead to a user's processor, directly or through further such links. Only the task
 * that runs a processor learns whether it has a punctuator. A user's topic has other readers, so it gets no sort times.
 */
export function findSortableLinks(topology: TopologyBuilder, applicationId: string): string[] {
  const groups = readSubtopologies(topology, applicationId)
  const internal = new Set(Array.from(topology.internalTopics.keys(), (name) => `${applicationId}-${name}`))
  const links = findLinks(groups).filter((topic) => internal.has(topic))
  const linksInto = (readers: readonly Group[]): string[] =>
    links.filter((topic) => readers.some(({ sources }) => sources.has(topic)))

  const isUserProcessor = (node: TopologyNode): boolean =>
    node.kind === 'processor' && supplierTraits(node.supplier).role === 'processor'
  const ids = topology.groups().flatMap(({ id, nodes }) => (nodes.some(isUserProcessor) ? [id] : []))
  const direct = linksInto(groups.filter(({ id }) => ids.includes(id)))
  return [...reachable(direct, (topic) => linksInto(groups.filter(({ sinks }) => sinks.has(topic))))]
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
      links: links.filter((topic) => own.some(({ sources }) => sources.has(topic)))
    })
  }
  return pipelines
}

/** Returns the ids of the subtopologies with an operator that holds its results back until their time has passed. */
export function findDelayingSubtopologies(topology: TopologyBuilder): Set<number> {
  const emitsFinal = (node: TopologyNode): boolean =>
    node.kind === 'processor' && 'emitsFinal' in node.supplier && node.supplier.emitsFinal === true
  const isBuffer = (store: StoreBuilder): boolean => BUFFER_KINDS.has(storeTraits(store)?.kind)
  const delaying = topology
    .groups()
    .filter(({ nodes }) => nodes.some(emitsFinal) || connectedStores(topology, nodes).values().some(isBuffer))
  return new Set(delaying.map(({ id }) => id))
}

function reachable<T>(start: readonly T[], next: (item: T) => readonly T[]): Set<T> {
  const found = new Set(start)
  for (const item of found) {
    for (const each of next(item)) found.add(each)
  }
  return found
}
