// One request as a route sees it, and what an interface gives the service.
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
  /** It stays open until the response has ended. */
  readonly principal: Principal
  readonly settings: RestSettings
  readonly world: World
  readonly work: Work
  /** For a route that reads `request.body` itself: counts bytes against the rate limit. */
  chargeBytes(bytes: number): void
  /** Counts a further record of a streamed body as a request. Throws status 429. */
  chargeRequest(): void
  /** The whole body, within `request.max.bytes`. It counts against the memory for requests until the response. */
  readText(): Promise<string>
  /** Throws when the credentials are no longer valid. For a response that takes long. */
  checkAgain(): Promise<unknown>
}

export interface Route {
  readonly method: string
  /** As for `Router`. */
  readonly path: string
  handle(call: Call): Promise<ServedResponse>
}

/** The routes of one interface. */
export interface Api {
  /** Throws an HttpError for a path or a method that the interface does not have. */
  find(method: string, segments: readonly string[]): { readonly route: Route; readonly params: Call['params'] }
  /** Only an interface whose routes check `caller.grants` may be called with a signed token. */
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
