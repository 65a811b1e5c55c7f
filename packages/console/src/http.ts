// Requests and responses of the console, independent of the server (packages/server/src/console/server.ts).
import { type Credentials, HttpError, parseBasicCredentials } from '@odradek/http'

export interface ConsoleRequest {
  readonly method: string
  /** Path and query, as in the first line of the request. */
  readonly url: string
  /** By names in lower case. */
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>
  readonly body: string
  /** The limit of the server, if the body is longer and has been dropped. */
  readonly exceededBytes?: number
  /** True for the handshake of a WebSocket: each piece of the response is then one message. */
  readonly isSocket?: boolean
  /** The IP address of the client. */
  readonly address?: string | undefined
  /** Aborted when the client has disconnected. */
  readonly signal: AbortSignal
}

export interface ConsoleResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  /** The next piece is requested when the client has read the previous one. */
  readonly body: string | AsyncIterable<string>
}

export { HttpError }

export const readHeader = ({ headers }: ConsoleRequest, name: string): string | undefined => {
  const value = headers[name]
  return typeof value === 'string' ? value : undefined
}

const IP_ADDRESS = /^(\d+\.\d+\.\d+\.\d+|\[[\da-f:.]+\])$/i

/**
 * A page of another site can make a browser send requests here. It cannot choose the Host, unless its own name points here, and it cannot
 * hide the Origin or the browser's verdict in Sec-Fetch-Site. Such a page may only link to a page of the console.
 */
export function requireOwnPage(request: ConsoleRequest, hostNames: readonly string[]): void {
  const host = readHeader(request, 'host') ?? ''
  const name = host.replace(/:\d+$/, '').toLowerCase()
  if (name !== 'localhost' && !IP_ADDRESS.test(name) && !hostNames.includes(name))
    throw new HttpError(
      421,
      `This console does not serve ${name || 'this host name'}: use localhost or an IP address, or run odradek console --host-name ${name || 'NAME'}`
    )
  const origin = readHeader(request, 'origin')
  const site = readHeader(request, 'sec-fetch-site') ?? 'none'
  // A proxy may replace the Host, and no page can forge the browser's own verdict.
  if (site === 'same-origin') return
  const isLink =
    request.method === 'GET' && request.isSocket !== true && readHeader(request, 'sec-fetch-dest') === 'document'
  if ((origin !== undefined && origin.replace(/^https?:\/\//, '') !== host) || (site !== 'none' && !isLink))
    throw new HttpError(
      403,
      'Pages of other sites may not use this console. A proxy must pass on the Host header with its port'
    )
}

/** The pages print 83,340. Other commas stay, because 1,5 may be a fraction. */
export const withoutSeparators = (text: string): string =>
  /^[1-9]\d{0,2}(,\d{3})+(\.\d+)?$/.test(text) ? text.replaceAll(',', '') : text

/** A whole number of the query or of a form; `undefined` when there is none. */
export function wholeNumber(
  text: string | null | undefined,
  name: string,
  { least = 0, most = Number.MAX_SAFE_INTEGER } = {}
): number | undefined {
  if (text === null || text === undefined || text.trim() === '') return undefined
  const digits = withoutSeparators(text.trim())
  const value = Number(digits)
  if (!/^\d+$/.test(digits) || value < least || value > most)
    throw new HttpError(
      400,
      `${name} must be a whole number from ${least}${most === Number.MAX_SAFE_INTEGER ? ' on' : ` to ${most}`}, not ${text}`
    )
  return value
}

/** A switch of the query; a checkbox without a value of its own sends `on`. */
export function readFlag(query: URLSearchParams, name: string): boolean {
  const text = query.get(name) ?? 'false'
  if (!['true', 'on', 'false'].includes(text))
    throw new HttpError(400, `${name} must be true or false, not ${text || 'empty'}`)
  return text !== 'false'
}

const ISO_TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)?$/

/** ms since 1970, or ISO 8601, in UTC if it has no zone, because browser and console may be in different zones. */
export function parseTime(text: string, name: string): number {
  const given = text.trim().replace(/^(\d{4}-\d\d-\d\d)( |$)/, (_, day, blank) => `${day}T${blank ? '' : '00:00'}`)
  if (/^\d{12,13}$/.test(given)) return Number(given)
  const time = ISO_TIME.test(given) ? Date.parse(/(Z|[+-]\d\d:\d\d)$/.test(given) ? given : `${given}Z`) : Number.NaN
  // JavaScript reads 30 February as a day in March.
  const day = given.slice(0, 10)
  if (Number.isNaN(time) || !new Date(day).toISOString().startsWith(day))
    throw new HttpError(400, `${name} must be a time like 2026-11-21T10:00:00Z or in ms since 1970, not ${text}`)
  return time
}

export type { Credentials }

/** Only those that SASL can carry. */
export function readCredentials(request: ConsoleRequest): Credentials | undefined {
  const given = parseBasicCredentials(request.headers.authorization)
  return given && [given.username, given.password].every((text) => /^[^\0]+$/.test(text)) ? given : undefined
}
