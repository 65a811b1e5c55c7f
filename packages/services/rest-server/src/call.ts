// A request as a route handler sees it, and the interface between the service and an API (ours or Confluent's).
import type { RoutePermission } from '@odradek/operations'
import type { ServedRequest, ServedResponse, World } from '@odradek/world'
import type { Caller } from './callers.ts'
import type { Failure } from './failure.ts'
import type { Work } from './limits/work.ts'
import type { Principal } from './principals.ts'
import type { RestSettings } from './settings.ts'

export interface Call {
  readonly request: ServedRequest
  /** The segments for `{name}` in the path of the route, decoded. */
  readonly params: Readonly<Record<string, string>>
  readonly query: URLSearchParams
  readonly caller: Caller
  /** The caller's Kafka clients, which stay open until the response has finished. */
  readonly principal: Principal
  readonly settings: RestSettings
  readonly world: World
  readonly work: Work
  /** For a route that reads `request.body` itself: counts bytes against the rate limit. */
  chargeBytes(bytes: number): void
  /** Counts a further record of a streamed body as a request. Throws status 429. */
  chargeRequest(): void
  /**
   * Reads the whole body, by default up to `request.max.bytes`. It counts against the request memory budget until the
   * response.
   */
  readText(bytesMax?: number): Promise<string>
  /** Throws if the credentials are no longer valid. Long-running responses call it periodically. */
  checkAgain(): Promise<unknown>
}

export interface Route {
  readonly method: string
  /** As for `Router`. */
  readonly path: string
  readonly permission: RoutePermission
  handle(call: Call): Promise<ServedResponse>
}

/** The routes of one API. */
export interface Api {
  readonly routes: readonly Omit<Route, 'handle'>[]
  /** Throws an HttpError for an unknown path or method. */
  find(method: string, segments: readonly string[]): { readonly route: Route; readonly params: Call['params'] }
  /** A signed token is accepted only by an API whose routes check `caller.grants`. */
  readonly checksGrants?: boolean
  /** `error` is what was thrown. */
  toResponse(failure: Failure, error: unknown, request: ServedRequest): ServedResponse
  /** Ends streams and consumers. Called before the clients are closed, and possibly more than once. */
  close?(): Promise<void>
}

export const jsonResponse = (status: number, value: unknown): ServedResponse => ({
  status,
  headers: { 'content-type': 'application/json' },
  body: JSON.stringify(value)
})
