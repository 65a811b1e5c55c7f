// Requests an OAuth 2 access token for the HTTP sink.

import { parseJsonFields } from '@odradek/base'
import type { Settings } from '@odradek/connect'
import { RetriableError } from '@odradek/connect'
import { encodeTokenRequest, parseTokenResponse } from '@odradek/transport'
import type { HttpResponse, World } from '@odradek/world'
import { exchange, type Request } from '../http-client.ts'

type Connection = Pick<Request, 'tls' | 'timeoutMs' | 'proxy'>

/** The statuses with which an endpoint refuses a client's credentials. */
const REFUSALS = [400, 401]

const formEncode = (text = ''): string => new URLSearchParams({ '': text }).toString().slice(1)

/**
 * Returns a function that requests the value of the Authorization header. RFC 6749 form-encodes the Basic credentials,
 * but many servers do not decode them. So a refused spelling is followed by the other, and the accepted one is kept.
 */
export function createTokenSource(world: World, settings: Settings, connection: Connection): () => Promise<string> {
  const { 'oauth2.client.id': id, 'oauth2.client.secret': secret } = settings
  const isInForm = settings['oauth2.client.authorization.mode'] === 'URL'
  const spellings = isInForm
    ? [undefined]
    : [...new Set([`${id}:${secret ?? ''}`, `${formEncode(id)}:${formEncode(secret)}`])]

  return async () => {
    let response = await requestToken(world, settings, { connection, basicCredentials: spellings[0] })
    if (REFUSALS.includes(response.status) && spellings.length > 1) {
      spellings.reverse()
      response = await requestToken(world, settings, { connection, basicCredentials: spellings[0] })
    }
    return toAuthorization(response, settings['oauth2.response.token.property'])
  }
}

function requestToken(
  world: World,
  settings: Settings,
  { connection, basicCredentials }: { connection: Connection; basicCredentials: string | undefined }
): Promise<HttpResponse> {
  const { 'oauth2.client.id': id, 'oauth2.client.secret': secret, 'oauth2.client.scope': scope } = settings
  const form = {
    [settings['oauth2.request.grant.type.property']]: settings['oauth2.grant.type'],
    ...(scope !== undefined && { scope }),
    ...(basicCredentials === undefined && {
      [settings['oauth2.request.client.id.property']]: id,
      [settings['oauth2.request.client.secret.property']]: secret
    })
  }

  return exchange(world, {
    ...connection,
    url: settings['oauth2.access.token.url'],
    ...encodeTokenRequest({ form, basicCredentials })
  }).catch((error: RetriableError) => {
    // Drop the status, because a 500 from the token endpoint is never a record's fault.
    throw new RetriableError(`no token: ${error.message}`, { cause: error, retryAfterMs: error.retryAfterMs })
  })
}

function toAuthorization(response: HttpResponse, field: string): string {
  if (response.status >= 300) {
    // Only a code is shown, because free text may repeat the credentials.
    const { error } = parseJsonFields(response.body.toString())
    const code = typeof error === 'string' && /^[a-z]+(_[a-z]+)+$/.test(error) ? `, ${error}` : ''
    throw new Error(`the OAuth token endpoint rejects the client (HTTP ${response.status}${code})`)
  }

  const token = parseTokenResponse(response, field)
  if (token === undefined) throw new Error(`the response from the OAuth token endpoint has no field ${field}`)
  // The token's type is case-insensitive, but some servers accept only this spelling of the scheme.
  return `${token.type.replace(/^bearer$/i, 'Bearer')} ${token.value}`
}
