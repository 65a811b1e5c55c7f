// Files of tables in S3. The properties have the names of Iceberg's S3FileIO, and may come from the catalog.

import { hash } from 'node:crypto'
import {
  environmentSettings,
  S3Client,
  type S3Credentials,
  type S3Request,
  s3ErrorCode,
  s3ErrorKind
} from '@odradek/aws'
import { RetriableError, type Settings, withPrefix } from '@odradek/connect'
import type { HttpRequest, HttpResponse, World } from '@odradek/world'
import { exchange } from '../../http-client.ts'
import { formatTags, unlessTemporary } from '../../s3/bucket.ts'
import { Credentials } from '../../s3/credentials.ts'
import { type ByteRange, type Files, isInBucket, MissingFileError, retried } from './files.ts'

const FILE_BYTES_MAX = 1024 * 1024 * 1024
const PARTIAL_CONTENT = 206
const READ_TIMEOUT_MS = 120_000
const ENCRYPTIONS: Settings = { none: '', s3: 'AES256', kms: 'aws:kms', 'dsse-kms': 'aws:kms:dsse' }
const WORDING = {
  regionSetting: 'iceberg.catalog.client.region',
  bucketSetting: 'the location of the warehouse',
  permissions: 's3:PutObject, s3:GetObject, s3:DeleteObject and s3:ListBucket'
}

/** How the requests for some files are signed. */
export interface Access {
  readonly credentials: S3Credentials
  /** Replaces the signature. */
  sign?(request: HttpRequest): Promise<HttpRequest>
  /** For a request that is denied. */
  readonly advice?: string
}

export function awsRegion(properties: Settings): string {
  return properties['s3.region'] ?? properties['client.region'] ?? environmentSettings().region ?? 'us-east-1'
}

export function awsKeys(properties: Settings, prefix: 's3.' | 'rest.') {
  const { 'access-key-id': accessKeyId, ...others } = withPrefix(properties, prefix)
  if (!accessKeyId) return undefined
  return { accessKeyId, secretAccessKey: others['secret-access-key'], sessionToken: others['session-token'] }
}

export function awsCredentials(world: World, properties: Settings, prefix: 's3.' | 'rest.'): S3Credentials {
  const { arn, region, ...others } = withPrefix(properties, 'client.assume-role.')
  const role = {
    arn,
    sessionName: others['session-name'] ?? 'odradek',
    externalId: others['external-id'],
    stsRegion: region ?? awsRegion(properties)
  }
  return new Credentials(world, { keys: awsKeys(properties, prefix), ...(arn && { role }) })
}

function putHeaders(properties: Settings): Settings {
  const type = properties['s3.sse.type']?.toLowerCase() ?? 'none'
  if (!Object.hasOwn(ENCRYPTIONS, type)) throw new Error(`s3.sse.type=${type} is not supported`)
  const headers = {
    'content-type': 'application/octet-stream',
    'x-amz-server-side-encryption': ENCRYPTIONS[type],
    'x-amz-server-side-encryption-aws-kms-key-id': type.endsWith('kms') ? properties['s3.sse.key'] : '',
    'x-amz-acl': properties['s3.acl'],
    'x-amz-storage-class': properties['s3.write.storage-class'],
    'x-amz-tagging': formatTags(withPrefix(properties, 's3.write.tags.'))
  }
  return Object.fromEntries(Object.entries(headers).filter(([, value]) => value))
}

function parseLocation(location: string): { name: string; key: string } {
  if (!isInBucket(location)) throw new Error(`${location} is not in S3, as its table is`)
  const [, , name, ...key] = location.split('/')
  return { name, key: key.join('/') }
}

export class BucketFiles implements Files {
  readonly #world: World
  readonly #properties: Settings
  readonly #findAccess: (location: string) => Access
  readonly #headers: Settings
  /** By access and bucket. */
  readonly #clients = new Map<Access, Map<string, S3Client>>()

  constructor(world: World, properties: Settings, findAccess: (location: string) => Access) {
    this.#world = world
    this.#properties = properties
    this.#findAccess = findAccess
    this.#headers = putHeaders(properties)
  }

  async read(location: string, range?: ByteRange): Promise<Buffer> {
    const headers: Settings = range ? { range: `bytes=${range.start}-${range.end - 1}` } : {}
    const request = { method: 'GET', headers, bodyBytesMax: FILE_BYTES_MAX, timeoutMs: READ_TIMEOUT_MS } as const
    const { status, body } = await this.#send(location, request, 404)
    if (status === 404) throw new MissingFileError(location)
    return range && status !== PARTIAL_CONTENT ? body.subarray(range.start, range.end) : body
  }

  async write(location: string, bytes: Buffer): Promise<void> {
    await this.#send(location, this.#put(bytes))
  }

  async create(location: string, bytes: Buffer): Promise<boolean> {
    return (await this.#send(location, this.#put(bytes, { 'if-none-match': '*' }), 412)).status !== 412
  }

  replace(location: string, bytes: Buffer): Promise<void> {
    return this.write(location, bytes)
  }

  async remove(location: string): Promise<void> {
    if (this.#properties['s3.delete-enabled']?.toLowerCase() === 'false') return
    await this.#send(location, { method: 'DELETE' }, 404)
  }

  async list(prefix: string): Promise<string[]> {
    const { name, key } = parseLocation(prefix)
    const folder = key.slice(0, key.lastIndexOf('/') + 1)
    const names: string[] = []
    for (;;) {
      const query = { 'list-type': '2', prefix: key, ...(names.length > 0 && { 'start-after': folder + names.at(-1) }) }
      const page = String((await this.#send(`s3://${name}`, { method: 'GET', query })).body)
      const found = Array.from(page.matchAll(/([^/>]+)<\/Key>/g), (match) => match[1])
      if (found.length > 0 && found.at(-1) === names.at(-1)) throw new Error(`the bucket ${name} ignores start-after`)
      names.push(...found)
      if (found.length === 0 || !page.includes('<IsTruncated>true')) return names
    }
  }

  #put(body: Buffer, condition: Settings = {}): Omit<S3Request, 'key'> {
    const headers = { ...this.#headers, ...condition, 'content-md5': hash('md5', body, 'base64') }
    return { method: 'PUT', body, headers }
  }

  #send(location: string, request: Omit<S3Request, 'key'>, expectedStatus?: number): Promise<HttpResponse> {
    const { name, key } = parseLocation(location)
    const access = this.#findAccess(location)
    const clients = this.#clients.get(access) ?? new Map<string, S3Client>()
    const client = clients.get(name) ?? this.#createClient(name, access)
    this.#clients.set(access, clients.set(name, client))

    return retried(this.#world, async () => {
      const response = await client.send({ ...request, key })
      const { status } = response
      if (status < 300 || (status === expectedStatus && s3ErrorCode(response) !== 'NoSuchBucket')) return response
      const advice = status === 403 && access.advice ? `; ${access.advice}` : ''
      const message = `the bucket ${name} refuses a request ${client.explain(response, WORDING)}${advice}`
      throw status === 409 || s3ErrorKind(response) === 'temporary' ? new RetriableError(message) : new Error(message)
    })
  }

  #createClient(name: string, { credentials, sign }: Access): S3Client {
    const endpoint = this.#properties['s3.endpoint'] ?? environmentSettings().s3Endpoint
    const style = this.#properties['s3.path-style-access']?.toLowerCase()
    const usesPathStyle = style === undefined ? endpoint !== undefined || name.includes('.') : style === 'true'
    return new S3Client({
      bucket: { name, region: awsRegion(this.#properties), adoptsRegion: true, endpoint, usesPathStyle },
      credentials,
      clock: this.#world.clock,
      request: async (request) => exchange(this.#world, (await sign?.(request)) ?? request).catch(unlessTemporary)
    })
  }
}
