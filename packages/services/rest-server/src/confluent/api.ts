// The API of Confluent's REST proxy, which serves all paths outside /api. The v3 routes also exist below /kafka.

import { FairShare, REQUESTS } from '@odradek/base'
import type { KafkaOptions } from '@odradek/client'
import { HttpError, Router, readHeader } from '@odradek/http'
import type { RegistryAuth } from '@odradek/schema-registry'
import type { Api, Call } from '../call.ts'
import type { ClientOptions, Principal } from '../principals.ts'
import type { ProxyCall, ProxyRoute } from './call.ts'
import { Consumers } from './consumers.ts'
import { ProxyCode, ProxyError, toProxyError } from './errors.ts'
import { V2_JSON } from './formats.ts'
import { listRoutes } from './lists.ts'
import type { Schemas } from './schemas.ts'
import { sendV2 } from './send-v2.ts'
import { sendV3 } from './send-v3.ts'
import { proxyTraits } from './traits.ts'

/** Confluent's routes that this service lacks, by their path below /v3/clusters/ID. */
const UNSUPPORTED: readonly (readonly [RegExp, string])[] = [
  [/^acls/, 'ACLs: use kafka-acls'],
  [/^consumer-groups/, 'consumer groups and their lags: use kafka-consumer-groups'],
  [/^(broker-configs|(brokers|topics)\/[^/]+\/(default-)?configs)/, 'settings: use kafka-configs'],
  [/\/reassignments?$/, 'reassignments: use kafka-reassign-partitions'],
  [/\/(partition-)?replicas(\/|$)/, 'replicas: use GET /topics/TOPIC/partitions'],
  [/\/offset$/, 'offsets in v3: use GET /topics/TOPIC/partitions/PARTITION/offsets'],
  [/\/records:batch$/, 'records:batch: send the records one after the other in one request to records'],
  [/^topics(\/[^/]+)?$/, 'creating, changing and deleting topics: use kafka-topics']
]

export function createConfluentApi(options: ClientOptions): Api {
  const { settings, world } = options
  const traits = proxyTraits(settings['match.confluent'])
  const consumers = new Consumers({
    world,
    idleMs: settings['consumer.instance.timeout.ms'],
    waitMs: settings['consumer.request.timeout.ms']
  })
  const streamMemory = new FairShare(() => REQUESTS.bytesMax)
  const routes: readonly ProxyRoute[] = [
    { method: 'POST', path: '/topics/{topic}', permission: 'broker: Write topic', handle: sendV2 },
    {
      method: 'POST',
      path: '/topics/{topic}/partitions/{partition}',
      permission: 'broker: Write topic',
      handle: sendV2
    },
    {
      method: 'POST',
      path: '/v3/clusters/{cluster}/topics/{topic}/records',
      permission: 'broker: Write topic',
      handle: (call) => sendV3(call, streamMemory)
    },
    ...listRoutes,
    ...consumers.routes
  ]
  const router = new Router(routes)

  const schemas = new WeakMap<Principal, Promise<Schemas>>()
  const findSchemas = ({ principal, caller }: Call): Promise<Schemas> => {
    return schemas.getOrInsertComputed(principal, () => openSchemas(options, caller.client, principal))
  }

  return {
    routes,
    find(method, given) {
      const isBelowKafka = given[0] === 'kafka' && given[1] === 'v3'
      const segments = isBelowKafka ? given.slice(1) : given
      const { route, params } = router.find(method, segments) ?? refuse(router, method, segments)
      const extend = (call: Call): ProxyCall => ({
        ...call,
        traits,
        style: traits.style,
        signal: call.request.signal,
        get baseUrl() {
          return findBaseUrl(call) + (isBelowKafka ? '/kafka' : '')
        },
        schemas: () => findSchemas(call)
      })
      const handle = (call: Call) => {
        if (traits.checksAcceptHeader && !/^\/(v3|consumers)\//.test(route.path)) requireV2Accepted(call)
        return route.handle(extend(call))
      }
      return { route: { ...route, handle }, params }
    },
    toResponse(failure, error, { url }) {
      const own = failure.code === 'UNEXPECTED' ? new ProxyError(500, failure.message) : toProxyError(error)
      const known = traits.hasConfluentErrors ? own.asConfluent() : own
      const type = /^(\/kafka)?\/v3\//.test(url) ? 'application/json' : V2_JSON
      return { status: known.status, headers: { 'content-type': type }, body: JSON.stringify(known) }
    },
    close: () => consumers.close()
  }
}

function refuse(router: Router<ProxyRoute>, method: string, segments: readonly string[]): never {
  const path = `/${segments.join('/')}`
  const [, rest = ''] = /^\/v3\/clusters\/[^/]+\/(.+)/.exec(path) ?? []
  const isV1 = /^\/(consumers\/[^/]+\/instances\/[^/]+\/topics\/[^/]+|topics\/.+\/messages)$/.test(path)
  const what = isV1 ? 'v1: use the consumers of v2' : UNSUPPORTED.find(([pattern]) => pattern.test(rest))?.[1]
  if (what !== undefined)
    throw new ProxyError(501, `${method} ${path} is not supported. This service leaves out ${what}`)

  const methods = router.methods(segments)
  if (methods.length === 0) throw new ProxyError(ProxyCode.NOT_FOUND, 'HTTP 404 Not Found')
  throw new HttpError(405, `HTTP 405 Method Not Allowed: use ${methods.join(' or ')}`, router.allowHeader(segments))
}

function requireV2Accepted({ request }: Call): void {
  if (/(\*|application)\/(\*|vnd\.kafka\.v2\+json)/i.test(readHeader(request, 'accept') || '*/*')) return
  throw new ProxyError(ProxyCode.NOT_ACCEPTABLE, `Accept must include ${V2_JSON}`)
}

/** Without advertised.listeners, links use the address from the client's request. */
function findBaseUrl({ settings, request }: Call): string {
  const [advertised] = settings['advertised.listeners'].split(',')
  if (advertised !== '') return advertised.trim().replace(/\/$/, '')
  return `${settings.address.hasTls ? 'https' : 'http'}://${readHeader(request, 'host') ?? 'localhost'}`
}

async function openSchemas(options: ClientOptions, client: KafkaOptions, principal: Principal): Promise<Schemas> {
  const { registry, world } = options
  if (registry === undefined)
    throw new ProxyError(ProxyCode.SERIALIZATION_FAILED, 'This service has no schema registry: set schema.registry.url')

  const { inheritsLogin, ...access } = registry
  const auth = (inheritsLogin ? await readLogin(client) : undefined) ?? access.auth
  const { Schemas } = await import('./schemas.ts')
  return new Schemas({ ...access, auth, world }, options, principal)
}

async function readLogin({ sasl }: KafkaOptions): Promise<RegistryAuth | undefined> {
  if (sasl === undefined) return undefined
  if ('username' in sasl && 'password' in sasl) return { username: sasl.username, password: sasl.password }
  const token = 'token' in sasl && typeof sasl.token === 'function' ? await sasl.token() : undefined
  return typeof token === 'string' ? { bearer: token } : undefined
}
