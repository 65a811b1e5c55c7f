// Logs unclean recoveries, and the reasons why partitions have no leader. Partitions with the same cause share a line,
// which is written when the cause appears and repeated every ten minutes.

import type { Logger } from '@odradek/world'
import { abbreviatePartitions } from '../events/cluster-event.ts'
import type { LeaderlessCause, RecoveryRound } from './unclean-recovery.ts'

const LOGGER = 'org.apache.kafka.controller.UncleanRecovery'
const NAMES_MAX = 10
const REPEAT_MS = 600_000
const ELECT = 'kafka-leader-election --election-type unclean'

export class RecoveryLog {
  readonly #logger: Logger
  readonly #timeoutMs: number
  /** The time of the last line about each cause that still exists. */
  #loggedMs = new Map<string, number>()

  constructor(logger: Logger, timeoutMs: number) {
    this.#logger = logger
    this.#timeoutMs = timeoutMs
  }

  write({ elected, leaderless }: RecoveryRound, nowMs: number): void {
    for (const [level, partitions] of Map.groupBy(elected, ({ isLossless }) => (isLossless ? 'INFO' : 'WARN'))) {
      for (const { name, leader, logs } of partitions.slice(0, NAMES_MAX))
        this.#logger.log(level, LOGGER, `Unclean recovery of ${name} elects broker ${leader}: ${logs}`)
      const rest = partitions.length - NAMES_MAX
      if (rest > 0) this.#logger.log(level, LOGGER, `Unclean recovery elects leaders for ${rest} more partitions`)
    }

    const loggedMs = new Map<string, number>()
    const groups = Map.groupBy(leaderless, ({ cause, isLasting }) => `${cause.kind} ${cause.brokers} ${isLasting}`)
    for (const [key, partitions] of groups) {
      const lastMs = this.#loggedMs.get(key) ?? Number.NEGATIVE_INFINITY
      const isDue = nowMs - lastMs >= REPEAT_MS
      loggedMs.set(key, isDue ? nowMs : lastMs)
      if (!isDue) continue
      const [{ cause, isLasting }] = partitions
      const names = partitions.map(({ name }) => name)
      const level = isLasting && cause.kind !== 'awaited' ? 'ERROR' : 'INFO'
      this.#logger.log(
        level,
        LOGGER,
        `No leader for ${abbreviatePartitions(names, NAMES_MAX)}: ${this.#explain(cause)}`
      )
    }
    this.#loggedMs = loggedMs
  }

  #explain({ kind, brokers }: LeaderlessCause): string {
    const named = `broker ${brokers.join(' or ')}`
    const remedy = `Start it with its log directories, or accept a loss of records with ${ELECT}`
    if (brokers.length === 0) return 'no replica is on a registered broker. Start one of them'
    switch (kind) {
      case 'eligible':
        return `only ${named} is known to have all committed records, and it is stopped or still starting, or its directory is offline. ${remedy}`
      case 'awaited':
        return `after an unclean stop the controller waits up to ${this.#timeoutMs} ms (odradek.unclean.recovery.timeout.ms) for ${named}, which may have the most complete log`
      case 'required':
        return `${named} may have committed records that the other replicas have lost, and has not reported its log. ${remedy}`
      case 'best':
        return `${named} has the most complete log, but is fenced or its directory is offline. ${remedy}`
      case 'silent':
        return `the last leader has lost its directory, and ${named} does not report its log, as Apache Kafka does not. Compare the logs with kafka-dump-log, stop the brokers with shorter ones, and run ${ELECT}`
    }
  }
}
