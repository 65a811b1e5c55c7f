import { DecodeError } from '@odradek/base'
import { ConsumerProtocolSubscription } from '@odradek/protocol'

export const CONSUMER_PROTOCOL_TYPE = 'consumer'
/** A subscription is an opaque byte field of its request, so the request's decoding limits do not cover it. */
export const SUBSCRIPTION_LIMITS = { elementsMax: 100_000, textBytesMax: 1024 * 1024 }

/**
 * The topics of a consumer's subscription, read as version 0: every later version starts with the same bytes. Undefined
 * when the bytes have another format, which the protocol allows.
 */
export function decodeSubscribedTopics(subscription: Buffer): readonly string[] | undefined {
  if (subscription.length < 2 || subscription.readInt16BE(0) < 0) return undefined
  try {
    return ConsumerProtocolSubscription.decodeAt(subscription, 2, 0, SUBSCRIPTION_LIMITS).value.topics
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}
