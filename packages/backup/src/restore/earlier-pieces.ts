// The last piece of a restore gives a new cluster its settings. The topics of earlier pieces were checked against the
// settings before, so they keep each value that would become less safe.
import type { Configs } from '../archive/manifest.ts'
import type { Job } from '../job.ts'
import { type Brokers, DEFAULT_FACTOR } from './brokers.ts'
import { type Additions, addConfigs } from './cluster-settings.ts'
import { findExisting } from './marks.ts'
import { listSettings } from './targets.ts'
import { findAtRisk } from './topic-settings.ts'

/** Names the topics with fewer replicas than new ones will get, such as an earlier piece from before a growth. */
export async function warnOfFewReplicas(job: Job, topics: readonly string[], future: Brokers): Promise<void> {
  const usual = future.highest(DEFAULT_FACTOR)

  for (const { name, partitions } of (await findExisting(job, topics)).values()) {
    if (partitions[0].replicas.length >= usual) continue
    job.reporter.warn(
      `${name} has fewer replicas than new topics. For as many, run: odradek topic replicas ${name} ${usual}`
    )
  }
}

/** The settings that `topics` need as their own before the brokers change from `present` to `future`. */
export async function planEarlierPieces(
  job: Job,
  topics: readonly string[],
  { present, future }: { readonly present: Brokers; readonly future: Brokers }
): Promise<Additions['configs']> {
  const [inherited] = present.inherited
  const isChanged = ([name]: [string, string]): boolean => future.inherited[0][name] !== inherited[name]
  const atRisk = Object.entries(findAtRisk(inherited, future)).filter(isChanged)
  if (atRisk.length === 0) return []

  const changes = []
  for (const { name, ownSettings } of (await findExisting(job, topics)).values()) {
    const configs: Configs = Object.fromEntries(atRisk.filter(([setting]) => !ownSettings.includes(setting)))
    if (Object.keys(configs).length === 0) continue

    const command = `odradek config unset topic ${name} ${Object.keys(configs).join(' ')}`
    job.reporter.warn(
      `${name} keeps ${listSettings(configs)} as its own, because it could lose records by the restored settings of all brokers. For those, run: ${command}`
    )
    changes.push({ type: 'TOPIC' as const, name, configs })
  }

  await addConfigs(job, { configs: changes }, { validateOnly: true })
  return changes
}
