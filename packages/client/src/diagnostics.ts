// Events of clients on the `node:diagnostics_channel` channels `odradek:<event>`. A message is only created when there
// is a subscriber.
import { type Channel, channel } from 'node:diagnostics_channel'

const events = [
  /** A connection is open, has closed, has failed, or is authenticated. */
  'connection:open',
  'connection:close',
  'connection:error',
  'connection:authenticate',
  /** A request was sent, has received its response, or has timed out. */
  'network:request',
  'network:response',
  'network:timeout',
  /** The known brokers and topics have changed. */
  'network:metadata',
  /** A record was accepted, a request was sent, a batch succeeded or failed. */
  'producer:send',
  'producer:request',
  'producer:acknowledge',
  'producer:error',
  /** Records were delivered; partitions were assigned or revoked; offsets were committed. */
  'consumer:records',
  'consumer:assign',
  'consumer:revoke',
  'consumer:lose',
  'consumer:commit'
] as const

export type ClientEvent = (typeof events)[number]

const channels = Object.fromEntries(events.map((event) => [event, channel(`odradek:${event}`)])) as Readonly<
  Record<ClientEvent, Channel>
>

/** For hot paths: tells whether the event has subscribers. */
export function hasSubscribers(event: ClientEvent): boolean {
  return channels[event].hasSubscribers
}

export function publish(event: ClientEvent, message: () => object): void {
  const target = channels[event]
  if (target.hasSubscribers) target.publish(message())
}
