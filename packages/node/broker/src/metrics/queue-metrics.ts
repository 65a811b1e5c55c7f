// The failures, pauses and limits of the queues whose topics this broker leads.
import { CONFIG_RESOURCE_TOPIC } from '@odradek/metadata'
import {
  classifyCandidate,
  findActivePause,
  findQueueCandidate,
  HOLD_REASONS,
  JOB_ID_PARTITION,
  readQueueSettings
} from '@odradek/protocol'
import type { ClusterView } from '../cluster/cluster-view.ts'
import type { Family, Sample } from '../instruments/prometheus-text.ts'
import { findDelivery } from '../queue/delivery/deliveries.ts'
import type { Queues } from '../queue/queues.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { shareSettings } from '../share/share-settings.ts'

/** A count that takes longer is left out, and the next scrape continues it. */
const TIMEOUT_MS = 2000

/** The leader of partition 0 reports a queue. Only `odradek_queue_paused` exists for a queue without limits. */
export function* queueLimitFamilies(
  broker: ClusterView & { readonly replicas: ReplicaManager; readonly queues: Queues }
): Generator<Family> {
  const [paused, concurrencies, perGroup, jobs, windows, held]: Sample[][] = [[], [], [], [], [], []]
  for (const { name, partitions } of broker.replicas.topics()) {
    const names = findQueueCandidate(name)
    if (names?.topic !== name || !partitions[0]?.isLeader) continue

    const labels = { queue: names.name }
    const settings = readQueueSettings(broker.image.configs(CONFIG_RESOURCE_TOPIC, name))
    const { concurrency, concurrencyPerGroup, rate } = settings
    const isPaused = findActivePause(settings, broker.world.clock.now()) !== undefined
    paused.push({ labels, value: Number(isPaused) })
    if (concurrency !== undefined) concurrencies.push({ labels, value: concurrency })
    if (concurrencyPerGroup !== undefined) perGroup.push({ labels, value: concurrencyPerGroup })
    if (rate !== undefined) {
      jobs.push({ labels, value: rate.jobs })
      windows.push({ labels, value: rate.perMs / 1000 })
    }
    if (!isPaused && (concurrency ?? concurrencyPerGroup ?? rate ?? settings.groups) === undefined) continue

    const heldBy = isPaused ? 'pause' : broker.queues.findHoldReason(name)
    for (const reason of HOLD_REASONS) held.push({ labels: { ...labels, reason }, value: Number(reason === heldBy) })
  }

  yield { name: 'odradek_queue_paused', type: 'gauge', samples: paused }
  yield { name: 'odradek_queue_concurrency_limit', type: 'gauge', samples: concurrencies }
  yield { name: 'odradek_queue_group_concurrency_limit', type: 'gauge', samples: perGroup }
  yield { name: 'odradek_queue_rate_limit_jobs', type: 'gauge', samples: jobs }
  yield { name: 'odradek_queue_rate_limit_window_seconds', type: 'gauge', samples: windows }
  yield { name: 'odradek_queue_held_back', type: 'gauge', samples: held }
}

/** Only for queues that have such jobs now. No label has a group's name, because their number is unbounded. */
export function* queueOrderFamilies(
  broker: Pick<ClusterView, 'world'> & { readonly replicas: ReplicaManager }
): Generator<Family> {
  const [byPriority, groupCounts, largest]: Sample[][] = [[], [], []]
  for (const { name, partitions } of broker.replicas.topics()) {
    const partition = partitions[JOB_ID_PARTITION]
    const held = partition && findDelivery(partition)?.held
    const queue = findQueueCandidate(name)?.name
    if (queue === undefined || held?.jobs.isEmpty !== false) continue

    const due = held.index.breakDownDue(broker.world.clock.now())
    for (const [priority, value] of due.byPriority.entries()) {
      if (priority > 0 && value > 0) byPriority.push({ labels: { queue, priority: String(priority) }, value })
    }

    const [group] = due.byGroup.listLargest(1)
    if (group === undefined) continue
    groupCounts.push({ labels: { queue }, value: due.byGroup.groupCount })
    largest.push({ labels: { queue }, value: due.byGroup.get(group) })
  }

  yield { name: 'odradek_queue_priority_waiting_jobs', type: 'gauge', samples: byPriority }
  yield { name: 'odradek_queue_waiting_groups', type: 'gauge', samples: groupCounts }
  yield { name: 'odradek_queue_largest_group_waiting_jobs', type: 'gauge', samples: largest }
}

export async function failedJobSamples(
  broker: ClusterView & { readonly replicas: ReplicaManager; readonly queues: Queues }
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

    const failed = await broker.queues.backlogs.failedJobs.count(partition, pause).catch(() => undefined)
    if (failed !== undefined) samples.push({ labels: { queue: names.name }, value: failed.count })
  }
  return samples
}
