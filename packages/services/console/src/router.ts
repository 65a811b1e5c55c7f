// Routes a request to its handler. A path may contain `{name}` parameters, whose values are passed decoded.
import type { Router } from '@odradek/http'
import type { Clients, RoutePermission } from '@odradek/operations'
import { type ConsoleRequest, HttpError } from './http.ts'

export interface Call {
  readonly clients: Clients
  readonly params: Readonly<Record<string, string>>
  readonly query: URLSearchParams
  readonly request: ConsoleRequest
  readonly isReadOnly?: boolean | undefined
}

export interface Route<T> {
  readonly method: 'GET' | 'POST' | 'PATCH' | 'DELETE'
  readonly path: string
  readonly permission: RoutePermission
  run(call: Call): T | Promise<T>
}

export function findRoute<R extends Omit<Route<unknown>, 'run'>>(
  router: Router<R>,
  { method, path }: { method: string; path: string }
): { readonly route: R; readonly params: Readonly<Record<string, string>> } {
  // Node also accepts a path such as `*/topics`, which would bypass the path-based limits.
  if (!path.startsWith('/')) throw new HttpError(404, `There is nothing at ${path}`)
  const segments = path.split('/').slice(1)
  const found = router.find(method, segments)
  if (found === undefined) {
    const methods = router.methods(segments)
    if (methods.length === 0) throw new HttpError(404, `There is nothing at ${path}`)
    throw new HttpError(405, `${path} accepts ${methods.join(', ')}, not ${method}`)
  }
  const params = Object.entries(found.params).map(([name, segment]) => [name, decoded(segment)])
  return { route: found.route, params: Object.fromEntries(params) }
}

function decoded(step: string): string {
  try {
    return decodeURIComponent(step)
  } catch {
    throw new HttpError(400, `${step} is not a valid part of an address: a % is written %25`)
  }
}
