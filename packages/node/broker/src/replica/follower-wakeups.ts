// A follower adds a partition to its fetch only after the leader has responded to the previous fetch, which takes
// `replica.fetch.wait.max.ms` if the other partitions are idle. Producers with acks=all would wait that long after each
// election and each new topic. A new leader therefore completes its followers' waiting fetches early, and repeats that
// a few times, because a follower may learn of the election later.
import { ErrorCode } from '@odradek/protocol'
import type { TimerHandle, World } from '@odradek/world'
import type { Partition } from './partition.ts'
import type { ReplicaManager } from './replica-manager.ts'

/** The pauses before the responses, counted from the last election. */
const DELAYS_MS = [10, 20, 40, 40, 80, 160]

export class FollowerWakeups {
  readonly #timers: World['timers']
  readonly #replicas: Pick<ReplicaManager, 'completeFollowerFetches'>
  readonly #unfetched = new Set<Partition>()
  #timer: TimerHandle | undefined
  #step = 0

  constructor(timers: World['timers'], replicas: Pick<ReplicaManager, 'completeFollowerFetches'>) {
    this.#timers = timers
    this.#replicas = replicas
  }

  /** Called when the role of the partition may have changed. */
  updatePartition(partition: Partition): void {
    if (!awaitsFollower(partition)) return
    this.#unfetched.add(partition)
    if (this.#timer !== undefined && this.#step === 0) return
    this.#timer?.cancel()
    this.#schedule(0)
  }

  close(): void {
    this.#timer?.cancel()
  }

  #schedule(step: number): void {
    this.#step = step
    this.#timer = this.#timers.schedule(DELAYS_MS[step], () => {
      this.#timer = undefined
      const isAwaited = this.#unfetched.values().some(awaitsFollower)
      if (isAwaited && step + 1 < DELAYS_MS.length) this.#schedule(step + 1)
      else this.#unfetched.clear()
      if (isAwaited) this.#replicas.completeFollowerFetches()
    })
  }
}

/** True for a leader that an in-sync replica has not fetched from in its epoch. */
function awaitsFollower(partition: Partition): boolean {
  return (
    partition.errorCode === ErrorCode.NONE &&
    partition.isr.some((id) => partition.replicaProgress(id)?.endOffset === -1)
  )
}
