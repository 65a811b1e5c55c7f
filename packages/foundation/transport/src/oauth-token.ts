// Encodes and parses OAuth 2 token requests (RFC 6749), for SASL, the HTTP sink and Iceberg catalogs. Each caller has
// its own settings, and sends and retries requests itself.
import { parseJsonFields } from '@odradek/base'
import type { HttpResponse } from '@odradek/world'

export interface TokenRequest {
  /** The grant and its parameters. */
  readonly form: Readonly<Record<string, string>>
  /** `id:secret` for the Basic scheme, where the form does not have them. */
  readonly basicCredentials?: string | undefined
  /** Additional headers, with lowercase names. */
  readonly headers?: Readonly<Record<string, string>>
}

export interface GrantedToken {
  readonly value: string
  readonly type: string
  readonly lifetimeSeconds: number | undefined
}

/** The headers and the body of the POST. */
export function encodeTokenRequest({ form, basicCredentials, headers }: TokenRequest) {
  return {
    headers: {
      // Some servers respond with a form unless they are asked for JSON.
      accept: 'application/json',
      ...(basicCredentials && { authorization: `Basic ${Buffer.from(basicCredentials).toString('base64')}` }),
      ...headers,
      'content-type': 'application/x-www-form-urlencoded'
    },
    body: new URLSearchParams(form).toString()
  }
}

/** Undefined for a refusal, and for a response whose `field` is missing or blank. */
export function parseTokenResponse({ status, body }: HttpResponse, field = 'access_token'): GrantedToken | undefined {
  const { [field]: token, token_type: type, expires_in: seconds } = parseJsonFields(body.toString())
  const value = typeof token === 'string' && token.trim()
  if (status >= 300 || !value) return undefined
  return { value, type: String(type ?? 'Bearer'), lifetimeSeconds: Number(seconds) || undefined }
}
