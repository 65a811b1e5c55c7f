// The types for the permissions that a handler declares. access/access.ts has the combinators that build such declarations.

import type { RequestContext } from '../request/request-context.ts'

/** The permissions of the request's client. `AuthorizerGate` describes the methods. */
export interface Gate {
  codeFor(operation: number, type: number, name: string | null | undefined): number
  shows(operation: number, type: number, name: string | null | undefined): boolean
  allowsSome(operation: number, type: number): boolean
}

export interface AccessContext<B> {
  readonly gate: Gate
  readonly node: B
  readonly context: RequestContext
}

interface Refused<Q, R> {
  /** The request reduced to the refused resources. */
  readonly request: Q
  readonly errorCode: number
  /** The response for removed resources. Default: `failure` of the handler. */
  readonly response?: R
}

export interface Verdict<Q, R> {
  /** The authorized part of the request, for the handler. Undefined if nothing is left. */
  readonly rest: Q | undefined
  readonly refused: readonly Refused<Q, R>[]
  /** Removes resources from the response that the client may not see. */
  readonly filter?: (response: R) => R
}

/** Returns undefined when the client has all permissions for the request. */
export type Access<B, Q, R> = (request: Q, asked: AccessContext<B>) => Verdict<Q, R> | undefined
