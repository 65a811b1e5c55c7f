// The failed jobs of the queues whose failed-jobs topic this broker leads.
import { FAILED_JOBS_SUFFIX } from '@odradek/protocol'
import type { ClusterView } from '../cluster/cluster-view.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { shareSettings } from '../share/share-settings.ts'
import type { Sharing } from '../share/sharing.ts'
import type { Sample } from './prometheus-text.ts'

/** A count that takes longer is left out, and the next scrape continues it. */
const TIMEOUT_MS = 2000

export async function failedJobSamples(
  broker: ClusterView & { readonly replicas: ReplicaManager; readonly sharing: Sharing }
): Promise<Sample[]> {
  const { clock, scheduler } = broker.world
  const deadlineMs = clock.monotonicMs() + TIMEOUT_MS
  const betweenSlices = scheduler.slices('offset lookups')
  const pause = async (): Promise<void> => {
    await betweenSlices()
    if (clock.monotonicMs() > deadlineMs) throw new Error('counting failed jobs timed out')
  }

  const samples: Sample[] = []
  for (const { name, partitions } of broker.replicas.topics()) {
    const [partition] = partitions
    if (!name.endsWith(FAILED_JOBS_SUFFIX) || partition?.isLeader !== true) continue

    // Ordinary topics may have such a name. A queue also has a share group that reads committed records.
    const queue = name.slice(0, -FAILED_JOBS_SUFFIX.length)
    if (!shareSettings(broker, `${queue}.jobs`).isCommitted) continue

    const failed = await broker.sharing.backlogs.failedJobs.count(partition, pause).catch(() => undefined)
    if (failed !== undefined) samples.push({ labels: { queue }, value: failed.count })
  }
  return samples
}
