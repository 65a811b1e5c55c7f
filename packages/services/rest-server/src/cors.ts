// Decides which web pages may call the service. No response permits cookies or other ambient browser credentials.
import { isRebindable } from '@odradek/base'
import { HttpError, OriginGuard, readHeader } from '@odradek/http'
import type { ServedRequest, ServedResponse } from '@odradek/world'
import type { RestSettings } from './settings.ts'

const PREFLIGHT_SECONDS = '7200'

export function createOriginGuard(settings: RestSettings): OriginGuard {
  const advertised = settings['advertised.listeners'].split(',').flatMap((url) => URL.parse(url)?.hostname ?? [])
  const names = new Set([...settings['host.names'], ...advertised, settings.address.host.toLowerCase()])
  const isOwnName = (name: string) => names.has(name) || !isRebindable(name)
  // DNS rebinding gains nothing where requests need credentials.
  const servesHost = settings.takesAnonymous ? isOwnName : undefined
  return new OriginGuard({ origins: settings['access.control.allow.origin'], servesHost })
}

/** Throws for a foreign page. Returns the headers that let a listed origin read the response. */
export function admitOrigin(guard: OriginGuard, request: ServedRequest): Record<string, string> | undefined {
  const { kind, hostName, origin = 'other sites' } = guard.classify(request)
  if (kind === 'own' || kind === 'extension') return undefined
  if (kind === 'listed')
    return { 'access-control-allow-origin': origin, 'access-control-expose-headers': 'retry-after' }
  if (kind === 'unknown-host')
    throw new HttpError(421, `This service does not serve ${hostName.slice(0, 200)}: add the name to host.names`)
  const remedy = 'list their origin in access.control.allow.origin'
  throw new HttpError(403, `Pages of ${origin.slice(0, 200)} may not use this service: ${remedy}`)
}

/** The response to a CORS preflight request. */
export function preflight(request: ServedRequest): ServedResponse {
  const names = readHeader(request, 'access-control-request-headers')?.match(/[\w-]+/g) ?? []
  const headers = {
    'access-control-allow-methods': 'GET, HEAD, POST, DELETE',
    'access-control-allow-headers': names.join(', '),
    'access-control-max-age': PREFLIGHT_SECONDS
  }
  return { status: 204, headers }
}
