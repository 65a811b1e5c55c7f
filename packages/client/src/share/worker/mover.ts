// Decides which of a worker's jobs are set aside (aside.ts), and exchanges their locks.
import { describeRecord } from '../../failures/failures.ts'
import type { Cluster } from '../../network/cluster.ts'
import { endsWithin } from '../../network/retry.ts'
import { type ParkingLot, ParkedLock } from './apache/parking-lot.ts'
import type { GroupRules } from './group-rules.ts'
import { isLocked, type Job, type Jobs, LOGGER } from './job.ts'
import { findFullWindows } from './apache/window-watch.ts'

interface MoverOptions {
  readonly cluster: Cluster
  readonly groupId: string
  readonly jobs: Jobs
  readonly aside: ParkingLot | undefined
  readonly wake: () => void
}

interface Situation {
  readonly rules: GroupRules
  readonly passesFinished: boolean
  readonly isStarved: boolean
  readonly signal: AbortSignal
}

/** How often the windows are checked, and how long a job has had its lock before it counts. */
const CHECK_MS = 2000
const PAUSE_AFTER_FAILURE_MS = 30_000
/** The longest time for which no handler begins because an endangered job has no copy yet. */
const GUARD_MS = 10_000

export function isAside({ partition }: Pick<Job, 'partition'>): boolean {
  return partition instanceof ParkedLock
}

export class Mover {
  readonly #options: MoverOptions
  readonly #moves = new Map<Job, Promise<void>>()
  #guards = 0
  #checkAtMs = 0

  constructor(options: MoverOptions) {
    this.#options = options
  }

  /** True while a crash would cost a job a delivery that it cannot spare. */
  get isGuarding(): boolean {
    return this.#guards > 0
  }

  /** Undefined when no job is being moved. */
  get moves(): Promise<unknown> | undefined {
    return this.#moves.size === 0 ? undefined : Promise.allSettled(this.#moves.values())
  }

  /**
   * Sets a job aside that cannot afford a crash, and lets no handler begin meanwhile. The next worker counts on from
   * `deliveryCount`.
   */
  guard(job: Job, deliveryCount = job.deliveryCount): void {
    const { cluster, wake } = this.#options
    const moved = this.#move(job, deliveryCount).catch((error) => {
      this.#warn(`The job ${describeRecord(job.record)} has few deliveries left, and could not be set aside`, error)
    })

    this.#guards++
    void endsWithin(cluster.world, moved, GUARD_MS).finally(() => {
      this.#guards--
      wake()
    })
  }

  /** Now and then sets aside the jobs that keep newer ones from being delivered. Never rejects. */
  async relieveWindows({ rules, passesFinished, isStarved, signal }: Situation): Promise<void> {
    const { cluster, groupId, jobs } = this.#options
    const { clock } = cluster.world
    const nowMs = clock.monotonicMs()
    if (nowMs < this.#checkAtMs) return
    this.#checkAtMs = Number.POSITIVE_INFINITY

    const isOld = (job: Job) => nowMs - job.arrivedAtMs >= CHECK_MS && !isAside(job) && isLocked(job)
    const query = { groupId, locksMax: rules.locksMax, passesFinished, isStarved, signal }
    const newestOffset = ({ partition }: Job) => jobs.newestOffset(partition)
    const finding = findFullWindows(cluster, { ...query, jobs: jobs.all().filter(isOld), newestOffset })

    let pauseMs = CHECK_MS
    for (const window of await finding.catch(() => [])) {
      try {
        // The broker could not write the dead letter of a job that it counts as accepted.
        if (rules.hasBrokerDeadLetters)
          throw new Error('Jobs stay in a group that has a dead letter topic on the broker')
        if (!signal.aborted) await Promise.all(window.jobs.map((job) => this.#move(job, job.deliveryCount)))
      } catch (error) {
        pauseMs = PAUSE_AFTER_FAILURE_MS
        this.#warn(window.warning, error)
      }
    }
    this.#checkAtMs = clock.monotonicMs() + pauseMs
  }

  /** The moves of one job take turns. */
  #move(job: Job, deliveryCount: number): Promise<void> {
    const exchange = () => this.#exchangeLock(job, deliveryCount)
    const move = (this.#moves.get(job)?.then(exchange, exchange) ?? exchange()).finally(() => {
      if (this.#moves.get(job) === move) this.#moves.delete(job)
    })
    this.#moves.set(job, move)
    return move
  }

  async #exchangeLock(job: Job, deliveryCount: number): Promise<void> {
    const { aside, wake } = this.#options
    const isWanted = () => job.state !== 'finished' && (!isAside(job) || deliveryCount < job.deliveryCount)
    if (aside === undefined) throw new Error('Only a consumer of a Kafka object can set jobs aside')
    if (!isWanted()) return

    const lock = await aside.put({ ...job, deliveryCount })
    const { offset } = job.record
    if (!isWanted()) {
      lock.acknowledge(offset, 'accept')
      return
    }

    if (isLocked(job)) job.partition.acknowledge(offset, 'accept')
    job.partition = lock
    wake()
  }

  #warn(message: string, error: unknown): void {
    this.#options.cluster.world.logger.log('WARN', LOGGER, message, error)
  }
}
