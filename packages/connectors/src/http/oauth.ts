// Asks an OAuth 2 server for the token of the HTTP sink.

import { parseJsonFields } from '@odradek/base'
import type { Settings } from '@odradek/connect'
import { RetriableError } from '@odradek/connect'
import type { World } from '@odradek/world'
import { basicAuthorization, exchange, type Request } from '../http-client.ts'

/** Returns the value of the header Authorization. */
export async function requestToken(
  world: World,
  settings: Settings,
  connection: Pick<Request, 'tls' | 'timeoutMs' | 'proxy'>
): Promise<string> {
  const { 'oauth2.client.id': id, 'oauth2.client.secret': secret, 'oauth2.client.scope': scope } = settings
  const isInForm = settings['oauth2.client.authorization.mode'] === 'URL'
  const form = new URLSearchParams({
    [settings['oauth2.request.grant.type.property']]: settings['oauth2.grant.type'],
    ...(scope !== undefined && { scope }),
    ...(isInForm && {
      [settings['oauth2.request.client.id.property']]: id,
      [settings['oauth2.request.client.secret.property']]: secret
    })
  })
  const { status, body } = await exchange(world, {
    ...connection,
    url: settings['oauth2.access.token.url'],
    headers: { 'content-type': 'application/x-www-form-urlencoded', ...(!isInForm && basicAuthorization(id, secret)) },
    body: form.toString()
  }).catch((error: RetriableError) => {
    // The status is dropped, because a 500 of this server is never the fault of a record.
    throw new RetriableError(`no token: ${error.message}`, { cause: error, retryAfterMs: error.retryAfterMs })
  })
  if (status >= 300) throw new Error(`the server of tokens refuses the client (HTTP ${status})`)
  const field = settings['oauth2.response.token.property']
  const { [field]: token, token_type: type = 'Bearer' } = parseObject(body)
  if (typeof token !== 'string') throw new Error(`the response of the server of tokens has no field ${field}`)
  return `${type} ${token}`
}

/** The error of the parser would show a part of the token. */
export function parseObject(body: Buffer): Record<string, unknown> {
  return parseJsonFields(body.toString())
}
