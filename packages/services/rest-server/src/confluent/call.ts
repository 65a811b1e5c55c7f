// A request to a route of Confluent's REST proxy, and helpers for its responses.

import { readHeader } from '@odradek/http'
import type { ServedResponse } from '@odradek/world'
import { type Call, jsonResponse, type Route } from '../call.ts'
import type { JsonStyle } from '../json/values.ts'
import { ProxyCode, ProxyError } from './errors.ts'
import { Fields, INT_MAX } from './fields.ts'
import { V2_JSON } from './formats.ts'
import type { Schemas } from './schemas.ts'
import type { ProxyTraits } from './traits.ts'

export interface ProxyCall extends Call {
  readonly traits: ProxyTraits
  readonly style: JsonStyle
  /** Aborted when the response is sent or the client has disconnected. */
  readonly signal: AbortSignal
  /** The URL prefix for links in a response. */
  readonly baseUrl: string
  /** Rejects when the service has no schema registry. */
  schemas(): Promise<Schemas>
}

export interface ProxyRoute extends Omit<Route, 'handle'> {
  handle(call: ProxyCall): Promise<ServedResponse>
}

export const NO_CONTENT: ServedResponse = { status: 204 }
const JSON_TYPES = /^application\/(json|vnd\.kafka\.(\w+\.)?v2\+json)\s*(;|$)/i

export const respondV2 = (value: unknown): ServedResponse => ({
  ...jsonResponse(200, value),
  headers: { 'content-type': V2_JSON }
})

export function requireJson({ request }: Call): void {
  if (JSON_TYPES.test(readHeader(request, 'content-type') ?? '')) return
  throw new ProxyError(ProxyCode.UNSUPPORTED_MEDIA_TYPE, `Content-Type must be application/json, or for v2 ${V2_JSON}`)
}

/** Undefined for a request without a body. */
export async function readOptionalFields(call: ProxyCall, names: readonly string[]): Promise<Fields | undefined> {
  const text = (await call.readText(call.settings.proxyRequestBytesMax)).replace(/^\ufeff/, '')
  if (text.trim() === '') return undefined
  if (readHeader(call.request, 'content-type') !== undefined) requireJson(call)
  return new Fields(await call.work.parse(text, ['key', 'value'], call.style), 'The request', names)
}

export async function readFields(call: ProxyCall, names: readonly string[]): Promise<Fields> {
  return (await readOptionalFields(call, names)) ?? new Fields(undefined, 'The request', names)
}

export function readPartition({ params: { partition } }: Call): number {
  if (/^\d+$/.test(partition) && Number(partition) <= INT_MAX) return Number(partition)
  throw new ProxyError(ProxyCode.PARTITION_NOT_FOUND, `Partition ${partition} not found`, {
    confluent: ProxyCode.NOT_FOUND
  })
}
