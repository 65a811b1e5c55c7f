// The HTTP client of the sinks, and the classification of retriable responses.

import { RetriableError, type Settings } from '@odradek/connect'
import { loadTls, readTlsSettings } from '@odradek/transport'
import type { HttpRequest, HttpResponse, TlsOptions, World } from '@odradek/world'
import { refuse } from './sink-class.ts'

export const TIMEOUT_MS = 30_000
export const INVALID_HEADER_VALUE = /[^\t -~\xa0-\xff]/
const RESPONSE_BYTES_MAX = 64 * 1024 * 1024
const TEMPORARY_STATUSES = [408, 425, 429]

export type Request = Pick<HttpRequest, 'url' | 'headers'> &
  Partial<Pick<HttpRequest, 'method' | 'body' | 'timeoutMs' | 'tls' | 'proxy'>>

/** The server has responded, and the same request may succeed later. */
export class StatusError extends RetriableError {
  readonly response: HttpResponse

  constructor(url: string, response: HttpResponse, nowMs: number) {
    const { status, headers } = response
    super(`${publicHost(url)} responds with HTTP ${status}`, {
      retryAfterMs: parseRetryAfter(headers?.['retry-after'], nowMs)
    })
    this.response = response
  }
}

export function isTemporary(status: number): boolean {
  return TEMPORARY_STATUSES.includes(status) || status >= 500
}

/**
 * Sends a POST by default. Throws a RetriableError when the server is unavailable or busy. The caller handles other
 * statuses.
 */
export async function exchange(world: World, request: Request): Promise<HttpResponse> {
  let response: HttpResponse
  try {
    response = await world.network.request({
      method: 'POST',
      timeoutMs: TIMEOUT_MS,
      bodyBytesMax: RESPONSE_BYTES_MAX,
      keepsConnection: true,
      ...request
    })
  } catch (error) {
    const message = `${publicHost(request.url)} does not respond: ${(error as Error).message}`
    throw new RetriableError(message, { cause: error })
  }
  if (isTemporary(response.status)) throw new StatusError(request.url, response, world.clock.now())
  return response
}

/** Retry-After is either a number of seconds or a date. */
function parseRetryAfter(header: string | readonly string[] | undefined, nowMs: number): number | undefined {
  if (typeof header !== 'string') return undefined
  // The asctime form, which ends with the year, is in GMT like the others.
  const date = /:\d\d \d{4}$/.test(header) ? `${header} GMT` : header
  const waitMs = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(date) - nowMs
  return waitMs > 0 ? waitMs : undefined
}

export function checkHttpUrl(url: string, { setting }: { setting: string }): void {
  if (!/^https?:\/\//.test(url) || !URL.canParse(url)) refuse(setting, 'not a URL that starts with http:// or https://')
}

/**
 * Returns the URL of the sink's proxy, or undefined if no host is set. `names` gives the setting for each part of the
 * URL.
 */
export function readProxy(
  settings: Settings,
  names: { address: string; user?: string; password?: string },
  readPort = (): number => -1
): string | undefined {
  const address = settings[names.address]
  if (address === undefined) return undefined
  const proxy = URL.parse(address.includes('://') ? address : `http://${address}`)
  if (proxy === null || !/^https?:$/.test(proxy.protocol)) refuse(names.address, 'not the address of an HTTP proxy')
  const port = readPort()
  if (port > 0 && proxy.port === '') proxy.port = String(port)
  const [user, password] = [names.user, names.password].map((name) => name && settings[name])
  if (user) proxy.username = encodeURIComponent(user)
  if (password) proxy.password = encodeURIComponent(password)
  return proxy.href
}

/** Validates early, because Node would reject such a header on every request, with what looks like a network error. */
export function checkHeaderValue(value: string, { setting }: { setting: string }): void {
  if (INVALID_HEADER_VALUE.test(value)) refuse(setting, 'a header cannot contain line breaks or special characters')
}

/** Only the host, because the address may contain secrets. */
function publicHost(url: string): string {
  return new URL(url).host
}

export function basicAuthorization(user: string | undefined, password: string | undefined): Record<string, string> {
  return user === undefined
    ? {}
    : { authorization: `Basic ${Buffer.from(`${user}:${password ?? ''}`).toString('base64')}` }
}

/** `ssl` uses Kafka's client setting names, such as `ssl.truststore.location`. */
export async function loadHttpsOptions(
  { disk }: World,
  ssl: Settings,
  { trustsAll }: { trustsAll: boolean }
): Promise<TlsOptions> {
  const stores = Object.keys(ssl).length === 0 ? {} : await loadTls(readTlsSettings(ssl), (path) => disk.readFile(path))
  return trustsAll ? { ...stores, rejectUnauthorized: false } : stores
}
