// The inputs that all planners share. The files in this folder do no I/O.
import type { Uuid } from '@odradek/base'
import type { Manifest } from '../../archive/manifest.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { Finding } from '../../findings/findings.ts'
import type { RestoreOptions } from '../options.ts'
import type { Brokers } from './brokers.ts'

export interface ExistingTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly partitionCount: number
  readonly replicationFactor: number
  /** The names of its topic-level overrides. */
  readonly overrides: readonly string[]
  /** Set while the topic is being restored. */
  readonly sentinel: number | undefined
}

export interface ClusterSnapshot {
  readonly nowMs: number
  readonly brokers: Brokers
  /** Both counts include brokers that are down, because those also get replicas of new topics. */
  readonly registeredCount: number
  readonly machineCount: number
  /** The ids of all visible topics, by name. */
  readonly topicIds: ReadonlyMap<string, Uuid>
  /** The topics that the restore could affect. */
  readonly topics: ReadonlyMap<string, ExistingTopic>
}

export interface Inputs {
  readonly catalog: Catalog
  readonly cluster: ClusterSnapshot
  readonly options: RestoreOptions
}

/** The steps of a planner append to `findings`, which the planner returns. */
export interface Context extends Inputs {
  readonly findings: Finding[]
}

/** A shared topic id proves that the backup is of this cluster. A cluster id does not: the image has a fixed one. */
export function sharesTopic({ topicIds }: ClusterSnapshot, { topics }: Manifest): boolean {
  return topics.some(({ name, topicId }) => topicIds.get(name) === topicId)
}
