// Exactly-once never falls back to at-least-once, so startup fails quickly if the cluster cannot provide transactions.
import { type Admin, KafkaError } from '@odradek/client'
import { PROBE_TRANSACTIONS } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'

/** The first lookup of a coordinator creates the transaction log, which may take this long. */
const CREATION_MS = 10_000
const RETRY_MS = 100
const TRANSACTION_LOG = '__transaction_state'

interface TransactionsHost {
  readonly admin: Admin
  readonly world: World
  readonly applicationId: string
}

/** Rejects with the reason TRANSACTIONS_UNAVAILABLE. An outage is left to the threads, which retry. */
export async function requireTransactions(
  { admin, world, applicationId }: TransactionsHost,
  transactionalId: string
): Promise<void> {
  const probe = () => admin[PROBE_TRANSACTIONS](transactionalId).catch(explainDenial)
  let state = await probe()
  // A cluster that is still starting has no group coordinator either, so wait for that one first.
  if (state === 'no-coordinator') await admin.listConsumerGroupOffsets([applicationId])

  for (const endMs = world.clock.monotonicMs() + CREATION_MS; state === 'no-coordinator'; state = await probe()) {
    if (world.clock.monotonicMs() >= endMs) {
      const { values } = await admin.describeTopics([TRANSACTION_LOG]).outcomes()
      if (values.size > 0) return
      throw unavailable(
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        'The cluster has no transaction coordinator. With fewer than three brokers, set transaction.state.log.replication.factor and transaction.state.log.min.isr to at most their number'
      )
    }
    await new Promise<void>((resolve) => void world.timers.schedule(RETRY_MS, resolve))
  }
  if (state === 'unsupported')
    throw unavailable(ErrorCode.UNSUPPORTED_VERSION, 'Upgrade the brokers to Kafka 2.5 or later')
}

/** Rethrows the error, with the remedies if it denies the transactional id, or all transactions. */
export function explainDenial(error: unknown): never {
  if (!(error instanceof KafkaError)) throw error
  if (error.errorCode === ErrorCode.INVALID_REQUEST)
    throw unavailable(
      ErrorCode.INVALID_REQUEST,
      `The brokers refuse transactions (${error.message}). Use a service tier that has them`
    )
  if (error.code !== 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED') throw error
  throw unavailable(
    ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    `A transactional id was denied (${error.message}). Grant Write on all transactional ids that start with the application id and a hyphen, as the role streams-application does`
  )
}

function unavailable(errorCode: ErrorCode, remedy: string): KafkaError {
  return new KafkaError(errorCode, {
    message: `The application needs transactions for exactly_once_v2, which is the default for a topology with a store. ${remedy}. Alternatively, set processingGuarantee: 'at_least_once', with which a crash can count records twice`,
    retriable: false,
    reason: 'TRANSACTIONS_UNAVAILABLE',
    details: {}
  })
}
