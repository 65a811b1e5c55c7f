// Delegation tokens (KIP-48). Brokers reject these requests on unauthenticated connections.
import type { DurationInput } from '@odradek/base'
import {
  CreateDelegationTokenRequest,
  CreateDelegationTokenResponse,
  DescribeDelegationTokenRequest,
  DescribeDelegationTokenResponse,
  ExpireDelegationTokenRequest,
  ExpireDelegationTokenResponse,
  RenewDelegationTokenRequest,
  RenewDelegationTokenResponse
} from '@odradek/protocol'
import { errorForCode } from '../errors.ts'
import type { Cluster, Target } from '../network/cluster.ts'
import { readDuration } from '../options.ts'
import type { CallOptions } from '../types.ts'
import { SingleWrite } from './writes.ts'

export interface DelegationToken {
  readonly tokenId: string
  readonly hmac: Buffer
  /** The principal, for example `User:alice`. */
  readonly owner: string
  readonly requester: string
  readonly renewers: readonly string[]
  /** The three timestamps are in ms since the epoch. */
  readonly issueTimestamp: number
  readonly expiryTimestamp: number
  readonly maxTimestamp: number
}

const any: Target = { anyNode: true }
const code = ({ errorCode }: { errorCode: number }) => errorForCode(errorCode)

function principalParts(principal: string): { principalType: string; principalName: string } {
  const at = principal.indexOf(':')
  return at < 0
    ? { principalType: 'User', principalName: principal }
    : { principalType: principal.slice(0, at), principalName: principal.slice(at + 1) }
}

export async function createDelegationToken(
  cluster: Cluster,
  options: CallOptions & {
    readonly owner?: string
    readonly renewers?: readonly string[]
    readonly maxLifetimeMs?: DurationInput
  } = {}
): Promise<DelegationToken> {
  const { owner, renewers = [], maxLifetimeMs = -1 } = options
  const parts = owner === undefined ? undefined : principalParts(owner)
  const body = (version: number) => ({
    ...(version >= 3
      ? { ownerPrincipalType: parts?.principalType ?? null, ownerPrincipalName: parts?.principalName ?? null }
      : {}),
    renewers: renewers.map(principalParts),
    maxLifetimeMs: readDuration('maxLifetimeMs', maxLifetimeMs)
  })
  const minVersion = owner === undefined ? undefined : 3
  const token = await new SingleWrite(cluster).call(
    any,
    CreateDelegationTokenRequest,
    CreateDelegationTokenResponse,
    body,
    {
      ...options,
      minVersion,
      findError: code
    }
  )
  const { tokenId, hmac, issueTimestampMs, expiryTimestampMs, maxTimestampMs } = token
  return {
    tokenId,
    hmac,
    owner: `${token.principalType}:${token.principalName}`,
    requester: `${token.tokenRequesterPrincipalType}:${token.tokenRequesterPrincipalName}`,
    renewers,
    issueTimestamp: issueTimestampMs,
    expiryTimestamp: expiryTimestampMs,
    maxTimestamp: maxTimestampMs
  }
}

/** Resolves to the new expiry, ms since the epoch. */
export async function renewDelegationToken(
  cluster: Cluster,
  hmac: Buffer,
  options: CallOptions & { readonly renewPeriodMs?: DurationInput } = {}
): Promise<number> {
  const body = { hmac, renewPeriodMs: readDuration('renewPeriodMs', options.renewPeriodMs ?? -1) }
  const response = await new SingleWrite(cluster).call(
    any,
    RenewDelegationTokenRequest,
    RenewDelegationTokenResponse,
    body,
    {
      ...options,
      findError: code
    }
  )
  return response.expiryTimestampMs
}

/** A negative value, the default, expires the token immediately. Resolves to the new expiry. */
export async function expireDelegationToken(
  cluster: Cluster,
  hmac: Buffer,
  options: CallOptions & { readonly expiryPeriodMs?: DurationInput } = {}
): Promise<number> {
  const body = { hmac, expiryTimePeriodMs: readDuration('expiryPeriodMs', options.expiryPeriodMs ?? -1) }
  const response = await new SingleWrite(cluster).call(
    any,
    ExpireDelegationTokenRequest,
    ExpireDelegationTokenResponse,
    body,
    {
      ...options,
      findError: code
    }
  )
  return response.expiryTimestampMs
}

export async function describeDelegationToken(
  cluster: Cluster,
  options: CallOptions & { readonly owners?: readonly string[] } = {}
): Promise<readonly DelegationToken[]> {
  const body = { owners: options.owners?.map(principalParts) ?? null }
  const response = await cluster.call(any, DescribeDelegationTokenRequest, DescribeDelegationTokenResponse, body, {
    ...options,
    findError: code
  })
  return response.tokens.map((token) => ({
    tokenId: token.tokenId,
    hmac: token.hmac,
    owner: `${token.principalType}:${token.principalName}`,
    requester: `${token.tokenRequesterPrincipalType}:${token.tokenRequesterPrincipalName}`,
    renewers: token.renewers.map(({ principalType, principalName }) => `${principalType}:${principalName}`),
    issueTimestamp: token.issueTimestamp,
    expiryTimestamp: token.expiryTimestamp,
    maxTimestamp: token.maxTimestamp
  }))
}
