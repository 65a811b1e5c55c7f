// Applies quotas to a response, by recording its bytes and its request's processing time. A client that exceeds its
// quota receives a throttle time, and its connection is muted for that long (KIP-219). Produced bytes are recorded
// earlier, when the request starts.
import { type ApiInfo, ApiKey, type FetchResponse, type Input } from '@odradek/protocol'
import { NO_RESPONSE, type RequestContext } from '../request/handler.ts'
import type { ClientQuotas } from './client-quotas.ts'

export interface Served {
  readonly handler: { readonly api: ApiInfo }
  readonly request: unknown
  readonly response: unknown
  readonly context: RequestContext
  /** The time in the event loop until the request was answered or had to wait, ms. */
  readonly handledMs: number
  readonly nowMs: number
}

/** One ms is this percentage of a second of a thread. */
const PERCENT_PER_MS = 0.1

/**
 * Records a Produce request, and mutes its connection immediately if it is over the quota. Produce requests overlap, so
 * muting only at the response would let all pipelined requests through.
 */
export function countProduced(
  quotas: ClientQuotas,
  context: RequestContext,
  used: { amount: number; nowMs: number }
): void {
  context.pause(quotas.record('producer_byte_rate', context.identity, context.clientId, used))
}

/** The time in ms for which the client must pause after the response. */
export function throttleMs(quotas: ClientQuotas, served: Served): number {
  const { handler, response, context, handledMs, nowMs } = served
  const { identity, clientId } = context
  const threadTime = { amount: (handledMs + (context.laterWorkMs ?? 0)) * PERCENT_PER_MS, nowMs }
  if (isExempt(served)) {
    quotas.recordExempt(threadTime)
    return 0
  }

  const requestMs = quotas.record('request_percentage', identity, clientId, threadTime)
  const isFetch = handler.api.key === ApiKey.FETCH || handler.api.key === ApiKey.SHARE_FETCH
  if (!isFetch) return requestMs

  const fetchMs = quotas.record('consumer_byte_rate', identity, clientId, { amount: fetchedBytes(response), nowMs })
  return Math.max(requestMs, fetchMs)
}

/** Clients that log in have no principal yet, and would all share the quota of the anonymous one. */
function isExempt({ handler: { api }, request, response, context }: Served): boolean {
  if (response === NO_RESPONSE || context.isLoggingIn) return true
  return (api.clusterAction || isOfFollower(api.key, request)) && context.refusals === 0
}

function isOfFollower(apiKey: number, request: unknown): boolean {
  if (apiKey !== ApiKey.FETCH) return false
  const { replicaId, replicaState } = request as { replicaId: number; replicaState?: { replicaId: number } }
  return Math.max(replicaId, replicaState?.replicaId ?? -1) >= 0
}

function fetchedBytes(response: unknown): number {
  let bytes = 0
  for (const { partitions = [] } of (response as Input<FetchResponse>).responses ?? []) {
    for (const { records } of partitions) bytes += recordsSize(records)
  }
  return bytes
}

function recordsSize(records: Buffer | readonly Buffer[] | null | undefined): number {
  if (records === null || records === undefined) return 0
  if (Buffer.isBuffer(records)) return records.length
  let bytes = 0
  for (const buffer of records) bytes += buffer.length
  return bytes
}
