// A sink reads only committed records, so a transaction that never ends stalls its partition without an error.

import { topicPartitionKey } from '@odradek/base'
import type { Consumer } from '@odradek/client'

/** Several times the default transaction timeout, so that ordinary transactions are not reported. */
const WAIT_MS = 300_000

export class OpenTransactionWatch {
  #waits = new Map<string, { offset: number; sinceMs: number; isReported: boolean }>()

  /** Returns one warning for each partition that has waited too long at the same offset. */
  check(consumer: Consumer, nowMs: number): string[] {
    const before = this.#waits
    this.#waits = new Map()
    const warnings: string[] = []
    for (const { offset, ...partition } of consumer.consumedOffsets()) {
      const isAtEnd = (isolation: 'read_committed' | 'read_uncommitted'): boolean =>
        Number.isFinite(consumer.caughtUpAgoMs(partition, isolation))
      if (!isAtEnd('read_committed') || isAtEnd('read_uncommitted')) continue

      const key = topicPartitionKey(partition)
      const known = before.get(key)
      const wait = known?.offset === offset ? known : { offset, sinceMs: nowMs, isReported: false }
      this.#waits.set(key, wait)
      if (wait.isReported || nowMs - wait.sinceMs < WAIT_MS) continue

      wait.isReported = true
      warnings.push(
        `${key} has waited at offset ${offset} for ${WAIT_MS / 60_000} minutes, because a transaction is still open. ` +
          'If its producer is gone, find it with kafka-transactions find-hanging, and abort it'
      )
    }
    return warnings
  }
}
