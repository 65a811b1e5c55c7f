// The active controller's periodic tasks: writing a NoOpRecord when idle (which shows that the leader is alive),
// fencing brokers whose sessions have expired, electing preferred leaders, unclean elections, and removing leftover
// throttles and ended pauses.

import type { BrokerConfig } from '@odradek/config'
import type { TimerHandle, World } from '@odradek/world'
import type { BrokerSessions } from './controller/broker-sessions.ts'
import { fenceStaleBroker } from './controller/cluster-control.ts'
import type { ControllerOutcome, ControllerState } from './controller/controller-state.ts'
import { removeExpiredTokens } from './controller/delegation-tokens.ts'
import { makeQuorumDynamic } from './controller/dynamic-quorum.ts'
import { balanceLeaders, electUncleanLeaders, MAX_ELECTIONS } from './controller/elections.ts'
import { FAILOVER } from './controller/failover/thresholds.ts'
import { removeEndedPauses } from './controller/healing/ended-pauses.ts'
import { LeftoverThrottles, THROTTLE_CHECK_MS } from './controller/healing/leftover-throttles.ts'
import { metadataRecord } from './records.ts'

export interface ControllerTasksOptions {
  readonly world: World
  readonly config: BrokerConfig
  readonly sessions: BrokerSessions
  propose(handle: (state: ControllerState) => ControllerOutcome<unknown>): void
  /** Called once the brokers have had time to learn that another one was fenced because its session expired. */
  onExpired?(): void
}

/** The pause between two batches of elections. */
const BATCH_PAUSE_MS = 10
const QUORUM_CHECK_MS = 2000

export class ControllerTasks {
  readonly #options: ControllerTasksOptions
  readonly #timers = new Map<string, TimerHandle>()
  #isRunning = false
  #lastAppendMs = 0

  constructor(options: ControllerTasksOptions) {
    this.#options = options
  }

  start(): void {
    const { config, world, propose } = this.#options
    this.#isRunning = true
    this.#lastAppendMs = world.clock.monotonicMs()
    if (config.get('metadata.max.idle.interval.ms') > 0) this.#scheduleNoOp()
    this.#scheduleFencing()
    const balanceMs = config.get('leader.imbalance.check.interval.seconds') * 1000
    if (config.get('auto.leader.rebalance.enable'))
      this.#every('balance', balanceMs, () => this.#elect('more balance', balanceLeaders))
    this.#every('unclean', config.get('unclean.leader.election.interval.ms'), () =>
      this.#elect('more unclean', electUncleanLeaders)
    )
    const throttles = new LeftoverThrottles()
    this.#every('throttles', THROTTLE_CHECK_MS, () =>
      propose((state) => ({
        records: [...throttles.check(state.image), ...removeEndedPauses(state)],
        response: undefined
      }))
    )
    if (config.get('odradek.quorum.dynamic.enable')) {
      // A single voter is ready at once. If it stops before the upgrade, it cannot start without its list of voters.
      this.#once('new quorum', 0, () => propose(makeQuorumDynamic))
      this.#every('quorum', QUORUM_CHECK_MS, () => propose(makeQuorumDynamic))
    }
    if (config.get('delegation.token.secret.key'))
      this.#every('tokens', config.get('delegation.token.expiry.check.interval.ms'), () =>
        this.#options.propose(removeExpiredTokens)
      )
  }

  stop(): void {
    this.#isRunning = false
    for (const timer of this.#timers.values()) timer.cancel()
    this.#timers.clear()
  }

  onAppend(): void {
    this.#lastAppendMs = this.#options.world.clock.monotonicMs()
  }

  /** Called after each controller call, which may have created the first broker session. */
  onCall(): void {
    if (this.#isRunning && !this.#timers.has('fence')) this.#scheduleFencing()
  }

  #scheduleNoOp(): void {
    const { config, world, propose } = this.#options
    const idleMs = config.get('metadata.max.idle.interval.ms')
    const dueMs = this.#lastAppendMs + idleMs - world.clock.monotonicMs()
    this.#once('noOp', Math.max(dueMs, 1), () => {
      if (world.clock.monotonicMs() - this.#lastAppendMs >= idleMs)
        propose(() => ({ records: [metadataRecord('NoOpRecord', 0, {})], response: undefined }))
      this.#scheduleNoOp()
    })
  }

  #scheduleFencing(): void {
    const { sessions, world, propose } = this.#options
    const next = sessions.nextExpiryMs
    if (next === undefined) return
    this.#once('fence', Math.max(next - world.clock.monotonicMs(), 1), () => {
      let hasFenced = false
      propose((state) => {
        const outcome = fenceStaleBroker(state)
        hasFenced = 'records' in outcome && outcome.records.length > 0
        return outcome
      })
      if (hasFenced) {
        this.#timers.get('expired')?.cancel()
        this.#once('expired', FAILOVER.announceMs, () => this.#options.onExpired?.())
      }
      this.#scheduleFencing()
    })
  }

  /** A full batch is followed by another batch, so that a large cluster does not need many intervals. */
  #elect(name: string, elect: typeof balanceLeaders): void {
    if (this.#timers.has(name)) return
    this.#options.propose((state) => {
      const outcome = elect(state)
      if ('records' in outcome && outcome.records.length >= MAX_ELECTIONS)
        this.#once(name, BATCH_PAUSE_MS, () => this.#elect(name, elect))
      return outcome
    })
  }

  #every(name: string, intervalMs: number, run: () => void): void {
    this.#once(name, intervalMs, () => {
      run()
      this.#every(name, intervalMs, run)
    })
  }

  #once(name: string, delayMs: number, run: () => void): void {
    const timer = this.#options.world.timers.schedule(delayMs, () => {
      this.#timers.delete(name)
      this.#options.world.stalls?.begin(`controller task: ${name}`)
      if (this.#isRunning) run()
    })
    this.#timers.set(name, timer)
  }
}
