// Events of clients on the `node:diagnostics_channel` channels `odradek:<event>`. `publish` is for frequent events, and
// creates a message only when there is a subscriber. `trace` also writes its event to the client's debug log.
import { type Channel, channel } from 'node:diagnostics_channel'
import { isError, OdradekError } from '@odradek/base'
import type { World } from '@odradek/world'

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
  /** A call has failed, and is repeated. */
  'network:retry',
  /** The known brokers and topics have changed. */
  'network:metadata',
  /** A record was accepted, a request was sent, a batch succeeded or failed. */
  'producer:send',
  'producer:request',
  'producer:acknowledge',
  'producer:error',
  /** A batch is sent again; the state of a transactional producer has changed. */
  'producer:retry',
  'producer:transaction',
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

const LOGGER = 'odradek.client.Events'
const LISTED_MAX = 20

interface Position {
  readonly topic: string
  readonly partition: number
  readonly offset?: number
}

interface Traced {
  readonly clientId: string
  /** Published, but not logged. */
  readonly kafka?: object
  readonly error?: unknown
  readonly partitions?: readonly Position[]
  readonly offsets?: readonly Position[]
  /** Of the other fields, only strings, numbers and booleans are logged. */
  readonly [field: string]: unknown
}

/** Publishes an event, and logs it at the debug level. The message must not contain credentials or parts of records. */
export function trace({ logger }: Pick<World, 'logger'>, event: ClientEvent, message: Traced): void {
  publish(event, () => message)
  if (logger.isEnabled('DEBUG', LOGGER)) logger.log('DEBUG', LOGGER, describeEvent(event, message))
}

function describeEvent(event: ClientEvent, { error, partitions, offsets, ...rest }: Traced): string {
  const positions = partitions ?? offsets
  const fields = {
    ...rest,
    partitions: positions && describePositions(positions),
    error: error === undefined ? undefined : error instanceof OdradekError ? error.code : 'other',
    // Other errors can come from a serializer, whose message may quote a record.
    reason: event.startsWith('connection:') && isError(error) ? error.message : undefined
  }
  const pairs = Object.entries(fields)
    .filter(([, value]) => ['string', 'number', 'boolean'].includes(typeof value))
    .map(([name, value]) => `${name}=${/^[\w.:@,-]+$/.test(String(value)) ? value : JSON.stringify(value)}`)
  return [event, ...pairs].join(' ')
}

function describePositions(positions: readonly Position[]): string {
  const listed = positions
    .slice(0, LISTED_MAX)
    .map(({ topic, partition, offset }) => `${topic}-${partition}${offset === undefined ? '' : `@${offset}`}`)
  return listed.join() + (positions.length > LISTED_MAX ? ` and ${positions.length - LISTED_MAX} more` : '')
}
