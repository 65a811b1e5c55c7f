// All writers that retry, remove or move failed jobs use the same transactional id, and read the jobs only after
// acquiring it, so a writer with a stale view is fenced.
import type { Producer } from '@odradek/client'
import { backoffMs, sleep } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import { ANY_SIZE, explainDenial, hasErrorCode, type QueueContext } from '../context.ts'
import type { Pacing } from './pacing.ts'

interface Writing {
  readonly pacing: Pacing
  readonly compressionType?: 'none' | 'gzip'
  readonly signal: AbortSignal
}

const CLOSE_TIMEOUT_MS = 2000
/** A fenced writer backs off exponentially, so that the other one can finish. */
const FENCED_BACKOFF = { initialMs: 200, maxMs: 10_000 }
const FENCED = [ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.INVALID_TXN_STATE]

/** Repeats until the signal aborts. */
export async function repeatIfFenced(context: QueueContext, signal: AbortSignal, write: () => Promise<void>) {
  const { world } = context.cluster
  for (let failures = 0; ; failures++) {
    try {
      return await write()
    } catch (error) {
      if (!hasErrorCode(error, ...FENCED)) throw error
    }
    await sleep(world, backoffMs(FENCED_BACKOFF, failures, world), signal)
  }
}

export async function withTransactionalId(
  context: QueueContext,
  { pacing: { transactionTimeoutMs }, compressionType = 'none', signal }: Writing,
  write: (producer: Producer) => Promise<void>
): Promise<void> {
  const { transactionalId } = context.layout
  const producer = context.clients.producer({ ...ANY_SIZE, transactionalId, transactionTimeoutMs, compressionType })
  try {
    const permission = `Write on the transactional id ${transactionalId}`
    await explainDenial(context, permission, producer.initTransactions({ signal }))
    await write(producer)
  } finally {
    await producer.close({ timeoutMs: CLOSE_TIMEOUT_MS })
  }
}
