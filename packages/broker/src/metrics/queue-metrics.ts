// The failures, pauses and limits of the queues whose topics this broker leads.
import { CONFIG_RESOURCE_TOPIC } from '@odradek/metadata'
import {
  classifyCandidate,
  findActivePause,
  findQueueCandidate,
  HOLD_REASONS,
  readQueueSettings
} from '@odradek/protocol'
import type { ClusterView } from '../cluster/cluster-view.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { shareSettings } from '../share/share-settings.ts'
import type { Sharing } from '../share/sharing.ts'
import type { Family, Sample } from './prometheus-text.ts'

/** A count that takes longer is left out, and the next scrape continues it. */
const TIMEOUT_MS = 2000

/** The leader of partition 0 reports a queue. Only `odradek_queue_paused` exists for a queue without limits. */
export function* queueLimitFamilies(
  broker: ClusterView & { readonly replicas: ReplicaManager; readonly sharing: Sharing }
): Generator<Family> {
  const [paused, concurrencies, jobs, windows, held]: Sample[][] = [[], [], [], [], []]
  for (const { name, partitions } of broker.replicas.topics()) {
    const names = findQueueCandidate(name)
    if (names?.topic !== name || !partitions[0]?.isLeader) continue

    const labels = { queue: names.name }
    const settings = readQueueSettings(broker.image.configs(CONFIG_RESOURCE_TOPIC, name))
    const { concurrency, rate } = settings
    const isPaused = findActivePause(settings, broker.world.clock.now()) !== undefined
    paused.push({ labels, value: Number(isPaused) })
    if (concurrency !== undefined) concurrencies.push({ labels, value: concurrency })
    if (rate !== undefined) {
      jobs.push({ labels, value: rate.jobs })
      windows.push({ labels, value: rate.perMs / 1000 })
    }
    if (!isPaused && concurrency === undefined && rate === undefined) continue

    const heldBy = isPaused ? 'pause' : broker.sharing.partitions.findHoldReason(name)
    for (const reason of HOLD_REASONS) held.push({ labels: { ...labels, reason }, value: Number(reason === heldBy) })
  }

  yield { name: 'odradek_queue_paused', type: 'gauge', samples: paused }
  yield { name: 'odradek_queue_concurrency_limit', type: 'gauge', samples: concurrencies }
  yield { name: 'odradek_queue_rate_limit_jobs', type: 'gauge', samples: jobs }
  yield { name: 'odradek_queue_rate_limit_window_seconds', type: 'gauge', samples: windows }
  yield { name: 'odradek_queue_held_back', type: 'gauge', samples: held }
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
