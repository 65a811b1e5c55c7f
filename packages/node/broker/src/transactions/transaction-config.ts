import type { BrokerConfig } from '@odradek/config'
import type { TransactionCoordinatorConfig } from '@odradek/coordinator'
import { heapLimit } from '../request/heap-limit.ts'

/** The most responses that may wait for the log at once; a working node stays far below it. */
const PENDING_WRITES_MAX = 100_000
/** A batch ends with the current turn of the event loop. */
const LINGER_OF_THE_TURN = -1

export function transactionConfigFrom(config: BrokerConfig): TransactionCoordinatorConfig {
  return {
    maxTimeoutMs: config.get('transaction.max.timeout.ms'),
    abortIntervalMs: config.get('transaction.abort.timed.out.transaction.cleanup.interval.ms'),
    get idExpirationMs() {
      if (config.mayBeOutdated('transactional.id.expiration.ms')) return Number.POSITIVE_INFINITY
      return config.get('transactional.id.expiration.ms')
    },
    expirationIntervalMs: config.get('transaction.remove.expired.transaction.cleanup.interval.ms'),
    isTwoPhaseCommitEnabled: config.get('transaction.two.phase.commit.enable'),
    fencesLateRequests: config.get('odradek.transaction.fence.enable'),
    stateBytesMax: heapLimit('transactions'),
    runtime: {
      appendLingerMs: LINGER_OF_THE_TURN,
      writeTimeoutMs: config.get('request.timeout.ms'),
      compression: 'none',
      loadBufferBytes: config.get('transaction.state.log.load.buffer.size'),
      maxPendingWrites: PENDING_WRITES_MAX
    }
  }
}
