// KIP-951: a "not leader" error response includes the current leader, which saves the client a Metadata request.

import { ErrorCode } from '@odradek/protocol'
import type { RequestContext } from '../request/handler.ts'
import type { Endpoints } from './endpoints.ts'
import { advertisedEndpoint, type ClientEndpoint } from './endpoints.ts'

export interface CurrentLeader {
  readonly leaderId: number
  readonly leaderEpoch: number
}

/** True for errors that a leader change can cause. */
export function isLeaderError(errorCode: number): boolean {
  return errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER || errorCode === ErrorCode.FENCED_LEADER_EPOCH
}

export function currentLeader(
  broker: Pick<Endpoints, 'image'>,
  topic: string,
  partition: number
): CurrentLeader | undefined {
  const registration = broker.image.partition(topic, partition)
  return registration === undefined
    ? undefined
    : { leaderId: registration.leader, leaderEpoch: registration.leaderEpoch }
}

/** The endpoints of the leaders named in a response, each once. */
export function leaderEndpoints(
  broker: Endpoints,
  leaderIds: Iterable<number>,
  context: RequestContext
): ClientEndpoint[] {
  return [...new Set(leaderIds)].flatMap((id) => {
    const registration = broker.image.brokers.get(id)
    const endpoint =
      registration === undefined || registration.fenced ? undefined : advertisedEndpoint(broker, registration, context)
    return endpoint === undefined ? [] : [endpoint]
  })
}
