// Chooses the idle transactional ids that expire when memory is short (docs/operate/monitor/limits.md).
//
// Two kinds of id are still needed: a reused id, whose producer would fail, and the last commits of a series. A series
// is the ids PREFIX-SUBTASK-CHECKPOINT of one subtask of Flink, which repeats its last commits when it restores a job.
// A shard sees only a part of each series, so it keeps more ids, never fewer.
//
// A choice scans the shard, so it always returns a full share: the next new id must not need another scan.
import type { TransactionMetadata } from './transaction-metadata.ts'

export interface IdleId extends Pick<TransactionMetadata, 'state' | 'producerEpoch' | 'updatedMs'> {
  readonly transactionalId: string
}

/** The fraction of the candidates that expires in one write. */
const EXPIRED_SHARE = 1 / 32
const EXPIRED_MAX = 500
/** The number of ids that one choice compares, among those used once and among the reused ones. */
const CANDIDATES_MAX = 16_000
/** One checkpoint can include the commits of earlier checkpoints that were not confirmed. */
const LAST_COMMITS = 3
const SERIES_SUFFIX = /-\d{1,10}-\d{1,19}$/

/** `idle` is in the order of creation. */
export function chooseEarlyExpirations(idle: Iterable<IdleId>): IdleId[] {
  const candidates = takeCandidates(idle).sort((a, b) => a.updatedMs - b.updatedMs)
  const count = Math.min(EXPIRED_MAX, Math.ceil(candidates.length * EXPIRED_SHARE))
  const laterCommits = countLaterCommits(candidates)
  const others = candidates.filter((id) => (laterCommits.get(id) ?? LAST_COMMITS) >= LAST_COMMITS)
  if (2 * others.length >= candidates.length) {
    return others.sort((a, b) => Number(wasReused(a)) - Number(wasReused(b))).slice(0, count)
  }

  // Last commits are the majority, so they have caused the shortage. They must not displace a producer that is merely
  // idle: the most outdated commits expire first, and then the oldest ids. A reused id may only look like part of a
  // series, so it is kept unless reused ids are the majority too.
  const areMostReused = 2 * candidates.filter(wasReused).length > candidates.length
  return candidates
    .filter((id) => !wasReused(id) || (areMostReused && laterCommits.has(id)))
    .sort((a, b) => (laterCommits.get(b) ?? 0) - (laterCommits.get(a) ?? 0))
    .slice(0, count)
}

function takeCandidates(idle: Iterable<IdleId>): IdleId[] {
  const usedOnce: IdleId[] = []
  const reused: IdleId[] = []
  for (const id of idle) {
    const kind = wasReused(id) ? reused : usedOnce
    if (kind.length < CANDIDATES_MAX) kind.push(id)
    if (usedOnce.length === CANDIDATES_MAX) break
  }
  return [...usedOnce, ...reused]
}

/** For each commit of a series, the number of commits that followed it. */
function countLaterCommits(oldestFirst: readonly IdleId[]): Map<IdleId, number> {
  const commitsBySeries = new Map<string, number>()
  const laterCommits = new Map<IdleId, number>()
  for (const id of oldestFirst.toReversed()) {
    const { state, transactionalId } = id
    if (state !== 'CompleteCommit' || !SERIES_SUFFIX.test(transactionalId)) continue

    const series = transactionalId.slice(0, transactionalId.lastIndexOf('-'))
    const later = commitsBySeries.get(series) ?? 0
    commitsBySeries.set(series, later + 1)
    laterCommits.set(id, later)
  }
  return laterCommits
}

/** The end of the first transaction may already increase the epoch to 1. */
function wasReused({ producerEpoch }: IdleId): boolean {
  return producerEpoch > 1
}
