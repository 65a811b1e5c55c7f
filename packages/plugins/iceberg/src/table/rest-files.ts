// The files of a table in a REST catalog. A request to S3 has the first of these: the keys that the catalog vends for
// its location, the sink's own keys, or a signature by the catalog.

import type { AwsCredentials, S3Credentials } from '@odradek/aws'
import { errorText } from '@odradek/base'
import { RetriableError, type Settings } from '@odradek/connect'
import type { HttpRequest, World } from '@odradek/world'
import { type Access, awsKeys, awsRegion, BucketFiles } from './bucket-files.ts'
import type { TableMetadata } from './metadata.ts'
import { parseResponse, type RestSession } from './rest-session.ts'

export const DELEGATION = 'X-Iceberg-Access-Delegation'
export const REMOTE_SIGNING = 's3.remote-signing-enabled'
/** The client signs with these, and the catalog's signature replaces that. */
const NO_KEYS = { accessKeyId: 'none', secretAccessKey: 'none' }
const SIGNATURE_HEADERS = /^(authorization|x-amz-date|x-amz-content-sha256)$/

type Headers = Readonly<Record<string, readonly string[]>>

export interface TableResponse {
  readonly metadata: TableMetadata
  readonly 'metadata-location': string
  readonly config?: Settings
  readonly 'storage-credentials'?: readonly { readonly prefix: string; readonly config: Settings }[]
  readonly 'remote-signing-config'?: { readonly properties?: Settings; readonly headers?: Headers }
}

export interface RestTable {
  /** The catalog's properties. */
  readonly properties: Settings
  readonly url: string
  readonly session: RestSession
  /** Undefined where the catalog signs. */
  readonly ownKeys: S3Credentials | undefined
  /** The last response, which `reload` replaces. */
  readonly response: TableResponse
  reload(): Promise<void>
}

const plainScheme = (location: string): string => location.replace(/^s3[an](?=:|$)/, 's3')

/** The longest prefix wins. A file outside of all prefixes gets what the table's location has. */
function findVended(table: TableResponse, location = `${table.metadata.location}/`) {
  const byLength = (table['storage-credentials'] ?? []).toSorted((a, b) => b.prefix.length - a.prefix.length)
  const find = (path: string) => byLength.find(({ prefix }) => plainScheme(path).startsWith(plainScheme(prefix)))
  const found = find(location) ?? find(`${table.metadata.location}/`)
  return { prefix: found?.prefix ?? '', properties: { ...table.config, ...found?.config } }
}

export function hasVendedKeys(table: TableResponse): boolean {
  const configs = [table.config ?? {}, ...(table['storage-credentials'] ?? []).map(({ config }) => config)]
  return configs.some((config) => awsKeys(config, 's3.') !== undefined)
}

export function openRestFiles(world: World, table: RestTable): BucketFiles {
  const properties = { ...table.properties, ...findVended(table.response).properties }
  const byPrefix = new Map<string, Access>()
  return new BucketFiles(world, properties, (location) => {
    const { prefix } = findVended(table.response, location)
    return byPrefix.getOrInsertComputed(prefix, () => createAccess(table, location))
  })
}

function createAccess(table: RestTable, location: string): Access {
  const vended = () => awsKeys(findVended(table.response, location).properties, 's3.')
  const first = vended()
  if (first !== undefined) {
    const get = async (): Promise<AwsCredentials> => vended() ?? (await table.ownKeys?.get()) ?? first
    return { credentials: { get, renew: () => table.reload().then(get) } }
  }

  const { ownKeys } = table
  if (ownKeys === undefined) {
    const get = async () => NO_KEYS
    return { credentials: { get, renew: get }, sign: (request) => signRemotely(table, request) }
  }

  const vending = table.session.advise([`iceberg.catalog.header.${DELEGATION}`, 'vended-credentials'])
  const signing = table.session.advise([`iceberg.catalog.${REMOTE_SIGNING}`, 'true'])
  const advice = `if the catalog should provide the credentials, ${vending} or ${signing}`
  const withAdvice = (error: unknown): never => {
    throw error instanceof RetriableError ? error : new Error(`${errorText(error)}; ${advice}`, { cause: error })
  }
  return { credentials: { get: () => ownKeys.get().catch(withAdvice), renew: () => ownKeys.renew() }, advice }
}

/** Versions of Iceberg up to 1.10 have these properties with the prefix `s3.`. */
function signerUrl({ properties, response, url }: RestTable): string {
  const all = { ...properties, ...response.config }
  const [base, endpoint] = ['uri', 'endpoint'].map((name) => all[`signer.${name}`] ?? all[`s3.signer.${name}`])
  if (endpoint === undefined) return base === undefined ? `${url}/sign` : `${base.replace(/\/+$/, '')}/v1/aws/s3/sign`
  return new URL(endpoint.replace(/^\/+/, ''), (base ?? all.uri).replace(/\/*$/, '/')).href
}

const joinValues = (headers: Headers = {}): Settings =>
  Object.fromEntries(Object.entries(headers).map(([name, values]) => [name.toLowerCase(), values.join(', ')]))

async function signRemotely(table: RestTable, request: HttpRequest): Promise<HttpRequest> {
  const own = Object.entries(request.headers).filter(([name]) => !SIGNATURE_HEADERS.test(name))
  const ask = () => {
    const { config, 'remote-signing-config': signing } = table.response
    const body = {
      region: awsRegion({ ...table.properties, ...config }),
      uri: request.url,
      method: request.method,
      headers: Object.fromEntries(own.map(([name, value]) => [name, [value]])),
      properties: signing?.properties ?? {}
    }
    return table.session.send(signerUrl(table), body, { config, headers: joinValues(signing?.headers) })
  }

  // The address of the signer, or the table's token, may have expired.
  let response = await ask()
  if (response.status >= 400) response = await table.reload().then(ask)

  const signed = parseResponse<{ uri: string; headers: Headers }>(response, `sign a ${request.method} for S3`)
  const { host: _, 'cache-control': __, ...headers } = joinValues(signed.headers)
  return { ...request, url: signed.uri, headers: { ...Object.fromEntries(own), ...headers } }
}
