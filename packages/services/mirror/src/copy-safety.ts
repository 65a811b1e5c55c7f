// Pure functions that choose the replication factor and the settings that make a target topic as durable as its source
// topic. findWeakenedSettings compares the values, and is shared with restore. This file adds MirrorMaker's exceptions.

import { findWeakenedSettings } from '@odradek/config'
import type { Settings } from '@odradek/connect'
import { patternMatcher } from './pair.ts'

export type Configs = Readonly<Record<string, string>>

export interface TopicFacts {
  readonly partitionCount: number
  readonly replicationFactor: number
  /** The effective settings. */
  readonly configs: Configs
  /** The names of the topic-level overrides. */
  readonly overrides: ReadonlySet<string>
}

export const MIN_ISR = 'min.insync.replicas'
const BATCH_LIMIT = 'max.message.bytes'
/** The default replication factor of Java's MirrorMaker. */
const REPLICAS_MIN = 2
/**
 * The default exclusion list keeps these settings out of the periodic sync, but a new target topic still needs them.
 */
const REPLICATION_SETTINGS = [MIN_ISR, 'unclean.leader.election.enable']

/** Allows one spare replica above min.insync.replicas, if the target has enough machines. */
export function chooseReplicationFactor(
  sourceFactor: number,
  target: { readonly machineCount: number; readonly defaultFactor: number; readonly minIsr: number }
): number {
  const wanted = Math.max(REPLICAS_MIN, sourceFactor, target.minIsr + 1)
  return Math.max(target.defaultFactor, Math.min(wanted, target.machineCount))
}

/**
 * Applies findWeakenedSettings, and also checks max.message.bytes, because a target topic must accept every record that
 * its source accepts.
 */
export function findUnsafeSettings(originals: Configs, offers: readonly Configs[] | 'unknown'): Configs {
  const limit = originals[BATCH_LIMIT]
  const isLower = offers === 'unknown' || offers.some((offer) => Number(offer[BATCH_LIMIT]) < Number(limit))
  return { ...findWeakenedSettings(originals, offers), ...(limit !== undefined && isLower && { [BATCH_LIMIT]: limit }) }
}

/** Returns the values that the target topic needs in order to be as durable as its source. */
export function findRequiredSettings({ source, copy }: { source: TopicFacts; copy: TopicFacts }): Configs {
  // The target topic preserves the source's timestamps only with CreateTime, regardless of the source's timestamp type.
  const wanted: Record<string, string> = { ...source.configs, 'message.timestamp.type': 'CreateTime' }
  if (MIN_ISR in wanted) {
    // A target topic with fewer replicas must keep accepting writes when one broker is down.
    const isSmaller = copy.replicationFactor < source.replicationFactor
    const limit = isSmaller ? Math.max(1, copy.replicationFactor - 1) : source.replicationFactor
    wanted[MIN_ISR] = String(Math.min(Number(wanted[MIN_ISR]), limit))
  }

  const required = findUnsafeSettings(wanted, [copy.configs])
  const isDeleting = copy.configs['cleanup.policy']?.includes('delete') || 'cleanup.policy' in required
  const matters = (name: string): boolean => name in copy.configs && (isDeleting || !name.startsWith('retention.'))
  return Object.fromEntries(Object.entries(required).filter(([name]) => matters(name)))
}

/** Whether the flow's properties let the target cluster determine a setting. */
export function isLeftToTarget(settings: Settings, name: string): boolean {
  if (settings['use.defaults.from']?.trim().toLowerCase() === 'target') return true
  if (REPLICATION_SETTINGS.includes(name) && !('config.properties.exclude' in settings)) return false
  return patternMatcher(settings, 'config.properties.exclude')(name)
}

/**
 * Returns the overrides to add to a new target topic. Explicit settings in the flow or on that topic are not changed.
 */
export function planOverrides(
  topics: { source: TopicFacts; copy: TopicFacts },
  settings: Settings
): [string, string][] {
  return Object.entries(findRequiredSettings(topics)).filter(
    ([name]) => !topics.copy.overrides.has(name) && !isLeftToTarget(settings, name)
  )
}
