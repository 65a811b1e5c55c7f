// The limiters of the queues that this broker leads: one for each partition and leader epoch.
import type { ShareStateStore } from '@odradek/coordinator'
import { CONFIG_RESOURCE_TOPIC, type MetadataDelta } from '@odradek/metadata'
import { ErrorCode, findActivePause, parseRate, QUEUE_SETTINGS, QueueSetting } from '@odradek/protocol'
import type { ClusterView } from '../../cluster/cluster-view.ts'
import type { Partition } from '../../replica/partition.ts'
import type { ReplicaManager } from '../../replica/replica-manager.ts'
import type { SharePartitions } from '../../share/share-partitions.ts'
import { findDelivery } from '../delivery/deliveries.ts'
import { QueueLimiter } from './queue-limiter.ts'

interface QueueLimitersOptions {
  readonly cluster: ClusterView
  readonly replicas: ReplicaManager
  readonly partitions: SharePartitions
  readonly store: ShareStateStore
}

export class QueueLimiters {
  readonly #cluster: ClusterView
  readonly #replicas: ReplicaManager
  readonly #partitions: SharePartitions
  readonly #store: ShareStateStore
  readonly #limiters = new WeakMap<Partition, QueueLimiter>()
  #isClosed = false

  constructor({ cluster, replicas, partitions, store }: QueueLimitersOptions) {
    this.#cluster = cluster
    this.#replicas = replicas
    this.#partitions = partitions
    this.#store = store
    cluster.imageListeners?.add(this.#onImage)
  }

  /** Also without members. */
  isPaused(groupId: string, partition: Partition): boolean {
    const settings = groupId === partition.topic ? this.open(partition).settings : undefined
    return settings !== undefined && findActivePause(settings, this.#cluster.world.clock.now()) !== undefined
  }

  /**
   * Call it before the group's state is read with the leader's epoch. Resolves to false if the coordinator is
   * unavailable.
   */
  async loadRate(groupId: string, partition: Partition): Promise<boolean> {
    const limiter = groupId === partition.topic ? this.open(partition) : undefined
    return limiter?.needsLoad ? limiter.load() : true
  }

  /** The first leader of a queue stores that its rate is unused, because no worker may arrive before a restart. */
  onRole(partition: Partition): void {
    if (!partition.isLeader || partition.leaderEpoch > 0) return

    const hasRate = this.#cluster.image.configs(CONFIG_RESOURCE_TOPIC, partition.topic).has(QueueSetting.RATE)
    if (hasRate) void this.loadRate(partition.topic, partition)
  }

  open(partition: Partition): QueueLimiter {
    const known = this.#limiters.get(partition)
    if (known?.leaderEpoch === partition.leaderEpoch) return known

    const { leaderEpoch } = partition
    const limiter = new QueueLimiter({
      cluster: this.#cluster,
      partition,
      store: this.#store,
      isCurrent: () => !this.#isClosed && partition.checkLeader(leaderEpoch) === ErrorCode.NONE,
      countReady: (countMax) =>
        findDelivery(partition)?.jobs?.countReady(this.#cluster.world.clock.now(), countMax) ?? 0,
      wake: () => this.#partitions.find(partition.topic, partition)?.wake()
    })
    this.#limiters.set(partition, limiter)
    return limiter
  }

  /** Lets the waiting fetches of a queue see its changed pause or limits. */
  readonly #onImage = ({ base, changedConfigs }: MetadataDelta): void => {
    for (const { type, name } of changedConfigs.values()) {
      const [before, after] = [base, this.#cluster.image].map((image) => image.configs(type, name))
      if (type !== CONFIG_RESOURCE_TOPIC || QUEUE_SETTINGS.every((key) => before.get(key) === after.get(key))) continue

      const partition = this.#replicas.get(name, 0)
      const hasLedBefore = partition?.isLeader && partition.leaderEpoch === base.partition(name, 0)?.leaderEpoch
      if (hasLedBefore && before.get(QueueSetting.RATE) !== after.get(QueueSetting.RATE)) {
        this.open(partition).onRateChanged({
          isNew: parseRate(before.get(QueueSetting.RATE) ?? '') === undefined
        })
      }
      this.#partitions.wake(name)
    }
  }

  close(): void {
    this.#isClosed = true
    this.#cluster.imageListeners?.delete(this.#onImage)
  }
}
