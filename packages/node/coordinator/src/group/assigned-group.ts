// The base class of groups whose assignment the coordinator computes. It holds the members, the target assignment, and
// the epochs of both, in timeline collections that only replay changes.
import { type SnapshotRegistry, TimelineCell, TimelineMap } from '@odradek/base'

/** Epochs begin at 1, because a joining member sends 0. */
export const FIRST_EPOCH = 1

export abstract class AssignedGroup<Member, Target> {
  readonly groupId: string
  readonly members: TimelineMap<string, Member>
  readonly targets: TimelineMap<string, Target>
  /** `targetTimestampMs` on the monotonic clock. The group store sets it during replay. */
  readonly assignedAtMs: TimelineCell<number>
  readonly #epoch: TimelineCell<number>
  readonly #metadataHash: TimelineCell<bigint>
  readonly #targetEpoch: TimelineCell<number>
  readonly #targetTimestampMs: TimelineCell<number>

  constructor(registry: SnapshotRegistry, groupId: string) {
    this.groupId = groupId
    this.members = new TimelineMap(registry)
    this.targets = new TimelineMap(registry)
    this.assignedAtMs = new TimelineCell(registry, -Infinity)
    this.#epoch = new TimelineCell(registry, FIRST_EPOCH)
    this.#metadataHash = new TimelineCell(registry, 0n)
    this.#targetEpoch = new TimelineCell(registry, FIRST_EPOCH)
    this.#targetTimestampMs = new TimelineCell(registry, 0)
  }

  get epoch(): number {
    return this.#epoch.get()
  }

  /** The hash of the topics that the epoch was created for. */
  get metadataHash(): bigint {
    return this.#metadataHash.get()
  }

  get targetEpoch(): number {
    return this.#targetEpoch.get()
  }

  /** The time of the last target assignment; 0 when there was none or the time is unknown. */
  get targetTimestampMs(): number {
    return this.#targetTimestampMs.get()
  }

  epochAt(offset: number | undefined): number {
    return this.#epoch.get(offset)
  }

  targetEpochAt(offset: number | undefined): number {
    return this.#targetEpoch.get(offset)
  }

  isEmpty(offset?: number): boolean {
    return (offset === undefined ? this.members.size : this.members.sizeAt(offset)) === 0
  }

  protected replayEpoch({ epoch, metadataHash }: { readonly epoch: number; readonly metadataHash: bigint }): void {
    this.#epoch.set(epoch)
    this.#metadataHash.set(metadataHash)
  }

  /** A tombstone only resets the target epoch. The group is deleted by its own tombstone, which comes last. */
  protected replayTargetEpoch(
    value: { readonly assignmentEpoch: number; readonly assignmentTimestamp: number } | null
  ): void {
    this.#targetEpoch.set(value?.assignmentEpoch ?? FIRST_EPOCH)
    this.#targetTimestampMs.set(value?.assignmentTimestamp ?? 0)
  }
}
