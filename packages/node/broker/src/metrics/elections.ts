// Counts partitions that got a leader which was not in sync. Only the active controller counts, so that the sum over
// all nodes is right. Every node remembers the time of the last one, so that an alert outlives that controller.
import { listLosslessRecoveries, type MetadataDelta, type MetadataImage, RECOVERING } from '@odradek/metadata'

export class Elections {
  readonly name = 'elections'
  /** Elections that may have lost records. */
  unclean = 0
  /** Elections of an eligible leader replica, which has all committed records (KIP-966). */
  ofEligible = 0
  /** The time of the last unclean election of a partition with several replicas that may have lost records. */
  lastUncleanMs: number | undefined
  readonly #isActive: () => boolean

  constructor(isActive: () => boolean) {
    this.#isActive = isActive
  }

  onImage(delta: MetadataDelta, image: MetadataImage): void {
    const count = Number(this.#isActive())
    const lossless = listLosslessRecoveries(delta.notes)
    for (const { id, name, before, changedPartitions } of delta.changedTopics.values()) {
      const partitions = image.topicsById.get(id)?.partitions
      for (const index of changedPartitions) {
        const old = before?.partitions.get(index)
        const now = partitions?.get(index)
        if (old === undefined || now === undefined) continue
        const isNew = old.leader !== now.leader
        if (now.leaderRecoveryState === RECOVERING && (isNew || old.leaderRecoveryState !== RECOVERING)) {
          this.unclean += count
          // A sole replica is elected in this way after every crash, and no other replica has more records.
          if (old.replicas.length > 1 && !lossless.has(`${name}-${index}`))
            this.lastUncleanMs = image.provenance.timestampMs
        } else if (isNew && old.elr.includes(now.leader)) this.ofEligible += count
      }
    }
  }
}
