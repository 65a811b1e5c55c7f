// The failures of the queues whose topics this broker leads.
import { classifyCandidate, findQueueCandidate, JOB_ID_PARTITION } from '@odradek/protocol'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { findDelivery } from '../delivery/deliveries.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { shareSettings } from '../share/share-settings.ts'
import type { Sharing } from '../share/sharing.ts'
import type { Sample } from './prometheus-text.ts'

/** A count that takes longer is left out, and the next scrape continues it. */
const TIMEOUT_MS = 2000

/** Includes the queues without such failures, because an alert can detect only the increase of an existing series. */
export function supersededFailureSamples(replicas: ReplicaManager): Sample[] {
  const samples: Sample[] = []
  for (const { name, partitions } of replicas.topics()) {
    const partition = partitions[JOB_ID_PARTITION]
    const delivery = partition && findDelivery(partition)
    const queue = delivery?.releases && findQueueCandidate(name)?.name
    if (delivery && queue !== undefined) samples.push({ labels: { queue }, value: delivery.supersededFailures })
  }
  return samples
}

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
    const names = findQueueCandidate(name)
    if (names?.failedTopic !== name || partition?.isLeader !== true) continue

    // The topics' settings are left unknown, so that a changed retention never silences an alert on this metric.
    const hasGroupIsolation = shareSettings(broker, names.groupId).isCommitted
    if (classifyCandidate({ hasGroupIsolation, topics: [undefined] }) !== 'queue') continue

    const failed = await broker.sharing.backlogs.failedJobs.count(partition, pause).catch(() => undefined)
    if (failed !== undefined) samples.push({ labels: { queue: names.name }, value: failed.count })
  }
  return samples
}
