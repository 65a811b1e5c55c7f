// Files of tables in S3. The properties have the names of Iceberg's S3FileIO, and may come from the catalog.

import { Bucket, BucketRefusal, environmentSettings, needsPathStyle, type S3Credentials } from '@odradek/aws'
import { RetriableError, type Settings, withPrefix } from '@odradek/connect'
import { Credentials, exchange, formatTags, unlessTemporary } from '@odradek/connectors/shared'
import type { HttpRequest, World } from '@odradek/world'
import { type ByteRange, type Files, isInBucket, MissingFileError, retried } from './files.ts'

const FILE_BYTES_MAX = 1024 * 1024 * 1024
const CONFLICT = 409
const PRECONDITION_FAILED = 412
const READ_TIMEOUT_MS = 120_000
const ENCRYPTIONS: Settings = { none: '', s3: 'AES256', kms: 'aws:kms', 'dsse-kms': 'aws:kms:dsse' }
const WORDING = {
  regionSetting: 'iceberg.catalog.client.region',
  bucketSetting: 'the location of the warehouse',
  permissions: 's3:PutObject, s3:GetObject, s3:DeleteObject and s3:ListBucket',
  encryptionSetting: 'iceberg.catalog.s3.sse.type',
  withoutConditionalWrites: 'a store without conditional writes needs a catalog, such as a REST catalog'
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
  readonly #buckets = new Map<Access, Map<string, Bucket>>()

  constructor(world: World, properties: Settings, findAccess: (location: string) => Access) {
    this.#world = world
    this.#properties = properties
    this.#findAccess = findAccess
    this.#headers = putHeaders(properties)
  }

  async read(location: string, range?: ByteRange): Promise<Buffer> {
    const { bucket, key } = this.#locate(location)
    const timeoutMs = READ_TIMEOUT_MS
    const wanted = range && { position: range.start, length: range.end - range.start }
    const bytes = wanted
      ? await bucket.getRange(key, wanted, { wholeBytesMax: FILE_BYTES_MAX, timeoutMs })
      : await bucket.get(key, { bodyBytesMax: FILE_BYTES_MAX, timeoutMs })
    if (bytes === undefined) throw new MissingFileError(location)
    return bytes
  }

  async write(location: string, bytes: Buffer): Promise<void> {
    const { bucket, key } = this.#locate(location)
    await bucket.put(key, bytes, { headers: this.#headers })
  }

  async create(location: string, bytes: Buffer): Promise<boolean> {
    const { bucket, key } = this.#locate(location)
    const headers = { ...this.#headers, 'if-none-match': '*' }
    const { status } = await bucket.put(key, bytes, { headers, accepts: [PRECONDITION_FAILED] })
    return status !== PRECONDITION_FAILED
  }

  replace(location: string, bytes: Buffer): Promise<void> {
    return this.write(location, bytes)
  }

  async remove(location: string): Promise<void> {
    if (this.#properties['s3.delete-enabled']?.toLowerCase() === 'false') return
    const { bucket, key } = this.#locate(location)
    await bucket.delete(key)
  }

  async list(prefix: string): Promise<string[]> {
    const { name, key } = parseLocation(prefix)
    return await this.#locate(`s3://${name}`).bucket.list(key)
  }

  #locate(location: string): { bucket: Bucket; key: string } {
    const { name, key } = parseLocation(location)
    const access = this.#findAccess(location)
    const buckets = this.#buckets.get(access) ?? new Map<string, Bucket>()
    const bucket = buckets.get(name) ?? this.#openBucket(name, access)
    this.#buckets.set(access, buckets.set(name, bucket))
    return { bucket, key }
  }

  #openBucket(name: string, { credentials, sign, advice }: Access): Bucket {
    const world = this.#world
    const endpoint = this.#properties['s3.endpoint'] ?? environmentSettings().s3Endpoint
    const style = this.#properties['s3.path-style-access']?.toLowerCase()
    const usesPathStyle = style === undefined ? needsPathStyle(name, endpoint) : style === 'true'

    const rethrow = (error: unknown): never => {
      if (!(error instanceof BucketRefusal)) throw error
      const { status } = error.response
      const message = `the bucket ${name} refuses a request ${error.message}${status === 403 && advice ? `; ${advice}` : ''}`
      throw status === CONFLICT || error.isTemporary ? new RetriableError(message) : new Error(message)
    }

    return new Bucket(
      {
        bucket: { name, region: awsRegion(this.#properties), adoptsRegion: true, endpoint, usesPathStyle },
        credentials,
        clock: world.clock,
        request: async (request) => exchange(world, (await sign?.(request)) ?? request).catch(unlessTemporary)
      },
      {
        wording: WORDING,
        perform: (request, attempt) => retried(world, () => attempt(request).catch(rethrow)),
        malformedError: (problem) => new RetriableError(`the bucket ${name} ${problem}`)
      }
    )
  }
}
