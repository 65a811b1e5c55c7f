// Counts partitions that got a leader which was not in sync. Only the active controller counts, so that the sum over
// all nodes is right.
import { type MetadataDelta, type MetadataImage, RECOVERING } from '@odradek/metadata'

export class Elections {
  readonly name = 'elections'
  /** Elections that may have lost records. */
  unclean = 0
  /** Elections of an eligible leader replica, which has all committed records (KIP-966). */
  ofEligible = 0
  readonly #isActive: () => boolean

  constructor(isActive: () => boolean) {
    this.#isActive = isActive
  }

  onImage(delta: MetadataDelta, image: MetadataImage): void {
    if (!this.#isActive()) return
    for (const { id, before, changedPartitions } of delta.changedTopics.values()) {
      const partitions = image.topicsById.get(id)?.partitions
      for (const index of changedPartitions) {
        const old = before?.partitions.get(index)
        const now = partitions?.get(index)
        if (old === undefined || now === undefined) continue
        const isNew = old.leader !== now.leader
        if (now.leaderRecoveryState === RECOVERING && (isNew || old.leaderRecoveryState !== RECOVERING)) this.unclean++
        else if (isNew && old.elr.includes(now.leader)) this.ofEligible++
      }
    }
  }
}
