// The type of a request handler. Each API has one file in handlers/, named by its key; ApiVersions advertises the table
// of all handlers. A handler returns plain data and never uses a socket.

import { assert } from '@odradek/base'
import type { Input, MessageCodec } from '@odradek/protocol'
import { type ApiInfo, apiKeys, errorByCode } from '@odradek/protocol'
import type { FileRegion } from '@odradek/world'
import type { PARKED } from './parking.ts'
import type { RequestContext } from './request-context.ts'
import type { Access } from './verdict.ts'

export type { RequestContext }

/** Special handler results: send nothing (acks=0), or close the connection (an error with acks=0). */
export const NO_RESPONSE = Symbol('no response')
export const CLOSE_CONNECTION = Symbol('close connection')
export type HandlerResponse<R> = Input<R, FileRegion> | typeof NO_RESPONSE | typeof CLOSE_CONNECTION | typeof PARKED

export type Handle<B, Q, R> = (
  broker: B,
  request: Q,
  context: RequestContext
) => HandlerResponse<R> | Promise<HandlerResponse<R>>

export interface HandlerOptions<B, Q, R> {
  /** The permissions that the request needs, checked when the node has an authorizer. */
  readonly access: Access<B, Q, Input<R>>
  /**
   * The response when the handler failed unexpectedly. Default: the top-level error code where the response has one,
   * else the connection closes.
   */
  readonly failure?: (request: Q, errorCode: number, context: RequestContext) => Input<R> | undefined
  /**
   * True when the next request of the same API on the connection may start as soon as this one has released its bytes,
   * without waiting for its response.
   */
  readonly mayOverlap?: boolean
  /** True when the handler may return PARKED. Such a request does not overlap, and `access` refuses no part of it. */
  readonly mayPark?: boolean
  /**
   * A cheap estimate of the list elements in the response, for an API where a small request can get a large response.
   * Above LARGE_RESPONSE_ELEMENTS, the request is treated as a large one: it waits for a permit, and runs in slices.
   */
  readonly responseElements?: (broker: B, request: Q, apiVersion: number) => number
  /** False for requests that are served but not advertised by ApiVersions. */
  readonly isAdvertised?: boolean | ((broker: B) => boolean)
  /** The response to an unsupported version, encoded as version 0. Without it the connection is closed. */
  readonly unsupportedVersion?: () => Input<R>
}

/** A handler without its generic types, for the dispatcher. */
export interface Handler<B> {
  readonly api: ApiInfo
  /** The highest supported version; unstable ones above `advertisedMax` are not supported. */
  readonly maxVersion: number
  readonly request: MessageCodec<unknown>
  readonly response: MessageCodec<unknown>
  readonly handle: Handle<B, unknown, unknown>
  readonly access: Access<B, unknown, unknown>
  readonly failure: (request: unknown, errorCode: number, context: RequestContext) => object | undefined
  readonly unsupportedVersion: (() => object) | undefined
  readonly responseElements: ((broker: B, request: unknown, apiVersion: number) => number) | undefined
  readonly mayOverlap: boolean
  readonly mayPark: boolean
  readonly isAdvertised: (broker: B) => boolean
}

export function defineHandler<B, Q, R>(
  request: MessageCodec<Q>,
  response: MessageCodec<R>,
  handle: Handle<B, Q, R>,
  options: HandlerOptions<B, Q, R>
): Handler<B> {
  const api = request.apiKey === undefined ? undefined : apiKeys.get(request.apiKey)
  assert(api !== undefined, `${request.name} is not a request`)
  return {
    api,
    maxVersion: api.advertisedMax,
    request: request as MessageCodec<unknown>,
    response: response as MessageCodec<unknown>,
    handle: handle as Handle<B, unknown, unknown>,
    access: options.access as Access<B, unknown, unknown>,
    failure: (options.failure ?? ((_, errorCode) => topLevelError(response, errorCode))) as Handler<B>['failure'],
    unsupportedVersion: options.unsupportedVersion as Handler<B>['unsupportedVersion'],
    responseElements: options.responseElements as Handler<B>['responseElements'],
    mayOverlap: options.mayOverlap ?? false,
    mayPark: options.mayPark ?? false,
    isAdvertised:
      typeof options.isAdvertised === 'function' ? options.isAdvertised : () => options.isAdvertised !== false
  }
}

/** Undefined when the response cannot say that the whole request failed. */
function topLevelError<R>(response: MessageCodec<R>, errorCode: number): Input<R> | undefined {
  const empty = response.create() as object
  if (!('errorCode' in empty)) return undefined
  return {
    ...empty,
    errorCode,
    ...('errorMessage' in empty ? { errorMessage: errorByCode(errorCode).message } : {})
  } as Input<R>
}

export type HandlerTable<B> = ReadonlyMap<number, Handler<B>>

export function handlerTable<B>(handlers: readonly Handler<B>[]): HandlerTable<B> {
  return new Map(handlers.map((handler) => [handler.api.key, handler]))
}
