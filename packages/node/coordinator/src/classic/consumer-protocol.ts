import { DecodeError } from '@odradek/base'
import { ConsumerProtocolSubscription } from '@odradek/protocol'

export const CONSUMER_PROTOCOL_TYPE = 'consumer'
/** A subscription is an opaque byte field of its request, so the request's decoding limits do not cover it. */
export const SUBSCRIPTION_LIMITS = { elementsMax: 100_000, textBytesMax: 1024 * 1024 }

const TOPICS_START = 2
const RECENT_PREFIXES_MAX = 8
const NO_TOPICS_PREFIX = Buffer.alloc(TOPICS_START + 4)

/**
 * The topics of all these subscriptions, or undefined if one has another format. Members usually send the same bytes
 * for their topics, which are then decoded only once.
 */
export function unionOfSubscriptions(subscriptions: readonly Buffer[]): ReadonlySet<string> | undefined {
  const topics = new Set<string>()
  const recent: Buffer[] = []
  for (const subscription of subscriptions) {
    const end = findEndOfTopics(subscription)
    if (end === undefined) return undefined
    const prefix = subscription.subarray(0, end)
    const isKnown = recent.some((known) => known.equals(prefix))
    // The bytes after the topics must be valid too.
    const unread = isKnown ? Buffer.concat([NO_TOPICS_PREFIX, subscription.subarray(end)]) : subscription
    const subscribed = decodeSubscribedTopics(unread)
    if (subscribed === undefined) return undefined
    if (!isKnown && recent.push(prefix) > RECENT_PREFIXES_MAX) recent.shift()
    for (const topic of subscribed) topics.add(topic)
  }
  return topics
}

function findEndOfTopics(subscription: Buffer): number | undefined {
  let at = NO_TOPICS_PREFIX.length
  if (at > subscription.length) return undefined
  for (let count = subscription.readInt32BE(TOPICS_START); count > 0; count--) {
    if (at + 2 > subscription.length) return undefined
    at += 2 + subscription.readUInt16BE(at)
  }
  return at > subscription.length ? undefined : at
}

/**
 * The topics of a consumer's subscription, read as version 0: every later version starts with the same bytes. Undefined
 * when the bytes have another format, which the protocol allows.
 */
function decodeSubscribedTopics(subscription: Buffer): readonly string[] | undefined {
  if (subscription.length < 2 || subscription.readInt16BE(0) < 0) return undefined
  try {
    return ConsumerProtocolSubscription.decodeAt(subscription, TOPICS_START, 0, SUBSCRIPTION_LIMITS).value.topics
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}
