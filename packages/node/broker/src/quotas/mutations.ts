// `controller_mutation_rate` (KIP-599): the number of partitions that a client may create or delete per second. Over
// the quota, newer clients get THROTTLING_QUOTA_EXCEEDED. Older clients are served, and throttled afterwards.

import type { BrokerConfig } from '@odradek/config'
import type { MetadataImage } from '@odradek/metadata'
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { withRefused } from '../access/access.ts'
import type { RequestContext } from '../request/handler.ts'
import type { ClientQuotas } from './client-quotas.ts'

export interface MutatingNode {
  readonly world: World
  readonly config: BrokerConfig
  readonly image: MetadataImage
  readonly quotas: ClientQuotas
}

export interface Mutations<Q> {
  /** The lists of the request whose items are created or deleted. */
  readonly lists: readonly (keyof Q)[]
  /** The number of partitions that an item creates or deletes; 0 for one that will fail. */
  readonly countMutations: (item: never, node: MutatingNode) => number
  /** Clients know THROTTLING_QUOTA_EXCEEDED from this version on. */
  readonly strictVersion: number
}

interface MutationRequest<Q> {
  readonly node: MutatingNode
  readonly context: RequestContext
  readonly mutations: Mutations<Q>
}

interface Result {
  readonly name?: string | null
  readonly topicId?: string
  readonly errorCode?: number
}

/** The name of a topic in a request or its response, or its id if it has none. */
function topicKey(topic: string | Result): string | undefined {
  return typeof topic === 'string' ? topic : (topic.name ?? topic.topicId)
}

export async function withinQuota<Q extends object>(
  { node, context, mutations: { lists, countMutations, strictVersion } }: MutationRequest<Q>,
  request: Q,
  { forward, refuse }: { readonly forward: (admitted: Q) => Promise<object>; readonly refuse: (refused: Q) => object }
): Promise<object> {
  const quota = node.quotas.mutations(context.identity, context.clientId, node.world.clock.monotonicMs())
  if (quota === undefined) return forward(request)
  const isStrict = context.apiVersion >= strictVersion
  const admitted = { ...request }
  const refused = { ...request }
  let refusedCount = 0
  const taken = new Map<string | undefined, number>()
  for (const list of lists) {
    const items = request[list] as readonly never[]
    const isAdmitted = items.map((item) => {
      const count = countMutations(item, node)
      if (isStrict && count > 0 && quota.delayMs() > 0) return false
      taken.set(topicKey(item), (taken.get(topicKey(item)) ?? 0) + count)
      quota.take(count)
      return true
    })
    admitted[list] = items.filter((_, index) => isAdmitted[index]) as never
    refused[list] = items.filter((_, index) => !isAdmitted[index]) as never
    refusedCount += isAdmitted.filter((is) => !is).length
  }
  const isNothingLeft = lists.every((list) => (admitted[list] as readonly unknown[]).length === 0)
  const response = refusedCount > 0 && isNothingLeft ? undefined : await forward(admitted)
  for (const result of Object.values(response ?? {})
    .filter(Array.isArray)
    .flat() as Result[]) {
    if (!result.errorCode || result.errorCode === ErrorCode.REQUEST_TIMED_OUT) continue
    // A topic that the controller has refused costs nothing.
    quota.take(-(taken.get(topicKey(result)) ?? 0))
    taken.delete(topicKey(result))
  }
  const whole = refusedCount === 0 ? response : withRefused(response, refuse(refused))
  // A client that understands the error is throttled only after a rejection.
  const ownMs = refusedCount > 0 || (!isStrict && taken.values().some((count) => count > 0)) ? quota.delayMs() : 0
  // The controller counts the requests that come through all brokers.
  const throttleTimeMs = Math.max(ownMs, (response as { throttleTimeMs?: number } | undefined)?.throttleTimeMs ?? 0)
  return { ...(whole as object), throttleTimeMs }
}
