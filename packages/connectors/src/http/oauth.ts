// Requests an OAuth 2 access token for the HTTP sink.

import type { Settings } from '@odradek/connect'
import { RetriableError } from '@odradek/connect'
import { encodeTokenRequest, parseTokenResponse } from '@odradek/transport'
import type { World } from '@odradek/world'
import { exchange, type Request } from '../http-client.ts'

/** Returns the value of the Authorization header. */
export async function requestToken(
  world: World,
  settings: Settings,
  connection: Pick<Request, 'tls' | 'timeoutMs' | 'proxy'>
): Promise<string> {
  const { 'oauth2.client.id': id, 'oauth2.client.secret': secret, 'oauth2.client.scope': scope } = settings
  const isInForm = settings['oauth2.client.authorization.mode'] === 'URL'
  const form = {
    [settings['oauth2.request.grant.type.property']]: settings['oauth2.grant.type'],
    ...(scope !== undefined && { scope }),
    ...(isInForm && {
      [settings['oauth2.request.client.id.property']]: id,
      [settings['oauth2.request.client.secret.property']]: secret
    })
  }

  const response = await exchange(world, {
    ...connection,
    url: settings['oauth2.access.token.url'],
    ...encodeTokenRequest({ form, basicCredentials: isInForm ? undefined : `${id}:${secret ?? ''}` })
  }).catch((error: RetriableError) => {
    // Drop the status, because a 500 from the token endpoint is never a record's fault.
    throw new RetriableError(`no token: ${error.message}`, { cause: error, retryAfterMs: error.retryAfterMs })
  })
  if (response.status >= 300) throw new Error(`the OAuth token endpoint rejects the client (HTTP ${response.status})`)

  const field = settings['oauth2.response.token.property']
  const token = parseTokenResponse(response, field)
  if (token === undefined) throw new Error(`the response from the OAuth token endpoint has no field ${field}`)
  return `${token.type} ${token.value}`
}
