// This broker's part in job queues and delayed delivery (docs/internals/queue.md). It extends share groups through
// `QueueHooks`, and partitions through `Partition.clientLog`.
import type { HoldReason } from '@odradek/protocol'
import type { ClusterView } from '../cluster/cluster-view.ts'
import type { Partition } from '../replica/partition.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import type { SharePartitions } from '../share/share-partitions.ts'
import type { Sharing } from '../share/sharing.ts'
import { Backlogs } from './backlog/backlogs.ts'
import { FailedJobCleanups } from './backlog/failed-cleanups.ts'
import { LogAges } from './backlog/log-ages.ts'
import { ShareLags } from './backlog/share-lags.ts'
import { UnreadRecords } from './backlog/unread-records.ts'
import { Deliveries, findDelivery } from './delivery/deliveries.ts'
import { QueueLimiters } from './limits/queue-limiters.ts'

interface QueuesOptions {
  readonly cluster: ClusterView
  readonly replicas: ReplicaManager
  readonly sharing: Sharing
}

export class Queues {
  /** The owner of the replicas closes these, when replication stops. */
  readonly deliveries: Deliveries
  readonly failedCleanups: FailedJobCleanups
  readonly limiters: QueueLimiters
  readonly backlogs: Backlogs
  readonly lags: ShareLags
  readonly ages: LogAges
  readonly unread: UnreadRecords
  readonly #cluster: ClusterView
  readonly #replicas: ReplicaManager
  readonly #partitions: SharePartitions

  constructor({ cluster, replicas, sharing: { partitions, state: store } }: QueuesOptions) {
    this.#cluster = cluster
    this.#replicas = replicas
    this.#partitions = partitions
    this.deliveries = new Deliveries(cluster.world)
    this.limiters = new QueueLimiters({ cluster, replicas, partitions, store })
    this.backlogs = new Backlogs({ cluster, partitions, limiters: this.limiters, store })
    this.failedCleanups = new FailedJobCleanups(cluster, this.backlogs.failedJobs)
    this.ages = new LogAges(cluster)
    this.unread = new UnreadRecords(cluster.world)
    this.lags = new ShareLags({ cluster, replicas, backlogs: this.backlogs })

    partitions.queues = {
      openLimiter: (partition) => this.limiters.open(partition),
      findReleases: (partition) => findDelivery(partition)?.releases,
      listCancelled: (partition) => findDelivery(partition)?.listCancelled() ?? [],
      onOpened: (partition, workers) => {
        // The leader of a queue drops the retries of records that its workers have finished.
        const delivery = findDelivery(partition)
        if (delivery !== undefined) delivery.workers = workers
      }
    }
  }

  /** Called whenever the role or the settings of a partition may have changed. */
  onRole(partition: Partition): void {
    this.deliveries.updatePartition(partition)
    this.limiters.onRole(partition)
    this.failedCleanups.onRole(partition)
  }

  /** The pause or limit that keeps a waiting job from starting, if this broker leads partition 0 and has workers. */
  findHoldReason(topic: string): HoldReason | undefined {
    const partition = this.#replicas.get(topic, 0)
    const shared = partition?.isLeader ? this.#partitions.find(topic, partition) : undefined
    if (partition === undefined || shared === undefined) return undefined

    const nowMs = this.#cluster.world.clock.now()
    const jobs = findDelivery(partition)?.jobs
    const hasDueJob = (jobs?.findNextJobMs(nowMs) ?? Infinity) <= nowMs
    if (hasDueJob || shared.countAvailable(partition.log.lastStableOffset) > 0) return shared.heldBy
    return jobs?.isHeldByGroup(nowMs) ? (shared.heldBy ?? 'group') : undefined
  }

  close(): void {
    this.limiters.close()
    this.lags.close()
  }
}
