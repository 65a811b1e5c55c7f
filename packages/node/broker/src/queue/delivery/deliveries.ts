// The partitions with `odradek.deliver.at.enable` that this broker leads.
import { ErrorCode } from '@odradek/protocol'
import { mayHaveDelayedRecords } from '@odradek/storage'
import type { World } from '@odradek/world'
import type { Partition } from '../../replica/partition.ts'
import { PartitionDelivery } from './partition-delivery.ts'

/** Undefined unless this broker leads the partition and it may have delayed records. */
export function findDelivery({ clientLog }: Partition): PartitionDelivery | undefined {
  return clientLog instanceof PartitionDelivery ? clientLog : undefined
}

export class Deliveries {
  readonly #world: World
  readonly #running = new Map<Partition, PartitionDelivery>()

  constructor(world: World) {
    this.#world = world
  }

  /** Called whenever the role or the settings of a partition may have changed. */
  updatePartition(partition: Partition): void {
    const isWanted =
      partition.isLeader && partition.errorCode === ErrorCode.NONE && mayHaveDelayedRecords(partition.log.config)
    const running = this.#running.get(partition)
    if (isWanted === (running !== undefined)) return
    if (running === undefined) {
      const delivery = new PartitionDelivery(this.#world, partition)
      this.#running.set(partition, delivery)
      partition.clientLog = delivery
      return
    }

    running.close()
    this.#running.delete(partition)
    partition.clientLog = partition
  }

  close(): void {
    for (const delivery of this.#running.values()) delivery.close()
    this.#running.clear()
  }
}
