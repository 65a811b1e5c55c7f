// Decides which backups a retention policy keeps, and why. A backup is removed only if there is no reason to keep it.
import { isDeepStrictEqual } from 'node:util'
import { OdradekError } from '@odradek/base'
import type { Manifest } from '../archive/manifest.ts'
import type { Backup, Catalog } from '../catalog/catalog.ts'
import { isComplete, replaces } from '../catalog/coverage.ts'

/** With both limits, a backup is kept if either one keeps it. */
export interface Keep {
  /** Keeps a backup until this many newer backups replace it. Default 1. */
  readonly count?: number
  readonly ageMs?: number
}

export interface Policy extends Keep {
  readonly nowMs: number
  /** Limits the policy to the backups that a job with these --topic options replaces. */
  readonly topics?: readonly string[]
}

export type KeepReason =
  /** Fewer than `count` newer backups replace it. */
  | 'count'
  | 'age'
  /** It is outside the policy's `topics`. */
  | 'other-job'
  /** It has records that the cluster has lost. */
  | 'held'
  /** It contains data that every newer backup omits, or a missing topic whose deletion is unproven. */
  | 'last-copy'

export interface PruneDecision {
  readonly backup: Backup
  readonly keep: boolean
  readonly reasons: readonly KeepReason[]
}

export function checkKeep({ count, ageMs }: Keep): void {
  const limits = [count, ageMs].filter((limit) => limit !== undefined)
  if (limits.length === 0 || !limits.every((limit) => Number.isSafeInteger(limit) && limit > 0))
    throw new OdradekError('USAGE', '--keep needs a number of backups or an age above 0, such as 7 or 30d.')
}

/** One decision for each backup, oldest first. */
export function planPrune(catalog: Catalog, policy: Policy): PruneDecision[] {
  const { count = 1, ageMs = -Infinity, nowMs, topics } = policy
  const isOfJob = ({ manifest }: Backup) => isDeepStrictEqual(new Set(manifest.leftOut?.selection), new Set(topics))
  const newestOfJob = catalog.backups.findLast(isOfJob)?.manifest
  const kept: Manifest[] = []
  const released: Manifest[] = []
  const decisions: PruneDecision[] = []

  for (const backup of catalog.backups.toReversed()) {
    const { manifest } = backup
    if (backup.isReleased) released.push(manifest)

    const reasons: KeepReason[] = []
    if (topics !== undefined && !(newestOfJob && replaces(newestOfJob, manifest))) reasons.push('other-job')
    if (nowMs - manifest.timeMs <= ageMs) reasons.push('age')
    const reason = reasons.length === 0 ? whyNotReplaced(catalog, manifest, { kept, released, count }) : undefined
    if (reason !== undefined) reasons.push(reason)
    if (backup.isHeld) reasons.push('held')

    if (reasons.length > 0) kept.push(manifest)
    decisions.push({ backup, keep: reasons.length > 0, reasons })
  }
  return decisions.reverse()
}

function whyNotReplaced(
  catalog: Catalog,
  old: Manifest,
  { kept, released, count }: { kept: readonly Manifest[]; released: readonly Manifest[]; count: number }
): KeepReason | undefined {
  // A release also applies to older copies of the same data, or each of them would become the last copy in turn.
  const isReleased = released.some((each) => replaces(each, old))
  const isReplacement = (later: Manifest): boolean => replaces(later, old) || (isReleased && isComplete(later))
  const replacements = kept.values().filter(isReplacement).take(count).toArray().length
  if (replacements >= count) {
    return catalog.findVanished(old, [...kept, ...released]).length > 0 ? 'last-copy' : undefined
  }

  const isOverdue = kept.filter(({ leftOut }) => leftOut?.selection === undefined).length >= count
  return replacements === 0 && isOverdue && !isReleased ? 'last-copy' : 'count'
}
