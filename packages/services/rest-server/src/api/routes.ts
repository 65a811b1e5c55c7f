// Odradek's own routes, below /api. They keep no session, so any instance can serve any request.
import { HttpError, Router, readHeader } from '@odradek/http'
import { type Api, jsonResponse, type Route } from '../call.ts'
import type { ClientOptions } from '../principals.ts'
import { follow } from './follow.ts'
import { describeApi, listParameters } from './openapi.ts'
import { read } from './read.ts'
import { requireParameters } from './read-query.ts'
import { Readers } from './readers.ts'
import { Sender } from './send.ts'

export function createOwnApi({ settings, world, brokerClock }: ClientOptions): Api {
  const sender = new Sender(settings, world.clock)
  const readers = new Readers(settings, brokerClock)
  const routes: Route[] = [
    {
      method: 'POST',
      path: '/api/topics/{topic}/records',
      permission: 'broker: Write topic',
      handle: (call) => sender.send(call)
    },
    {
      method: 'GET',
      path: '/api/topics/{topic}/records',
      permission: 'broker: Read topic',
      handle: (call) => read(call, readers)
    },
    {
      method: 'GET',
      path: '/api/topics/{topic}/events',
      permission: 'broker: Read topic',
      handle: (call) => follow(call, readers)
    },
    {
      method: 'GET',
      path: '/api/openapi.json',
      permission: 'none',
      handle: async () => jsonResponse(200, describeApi())
    }
  ]
  const router = new Router(routes.map(withDescribedParameters))
  const names = routes.map(({ method, path }) => `${method} ${path}`).join(', ')

  return {
    routes,
    find(method, segments) {
      const match = router.find(method, segments)
      if (match !== undefined) return match
      const message = `The routes below /api are ${names}`
      if (router.methods(segments).length === 0) throw new HttpError(404, message)
      throw new HttpError(405, message, router.allowHeader(segments))
    },
    checksGrants: true,
    toResponse({ status, code, message }, _error, request) {
      // An EventSource gives up on any error status, but reconnects after a stream has ended.
      const isReconnect = readHeader(request, 'last-event-id') !== undefined && /^[^?]*\/events(\?|$)/.test(request.url)
      if (isReconnect && (status === 429 || status === 503)) {
        const body = `event: end\ndata: ${JSON.stringify({ type: 'end', status, code, message })}\n\n`
        return { status: 200, headers: { 'content-type': 'text/event-stream' }, body }
      }

      // A gateway returns these statuses too, but only the service can guarantee that nothing was stored.
      const stored = request.method === 'POST' && status > 500 ? 'no' : undefined
      return jsonResponse(status, { code, message, stored })
    },
    close: async () => readers.close()
  }
}

/** Rejects query parameters that the route's OpenAPI description does not list. */
function withDescribedParameters(route: Route): Route {
  const known = listParameters(route)
  return {
    ...route,
    handle(call) {
      if (call.query.size > 0) requireParameters(call.query, known)
      return route.handle(call)
    }
  }
}
