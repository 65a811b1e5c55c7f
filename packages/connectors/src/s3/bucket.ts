// The two requests that the sink sends to S3. Redirections are not followed, so that records reach no other host.

import { hash } from 'node:crypto'
import { type S3Bucket, S3Client, s3ErrorKind } from '@odradek/aws'
import { RetriableError, type Settings, type SinkContext } from '@odradek/connect'
import type { HttpResponse, World } from '@odradek/world'
import { exchange, StatusError } from '../http-client.ts'
import { Credentials, readCredentialsOptions } from './credentials.ts'
import { readBucketProxy, readTags, s3Settings } from './settings.ts'

const LAST_OFFSET = 'x-amz-meta-last-offset'
const FIRST_TIMESTAMP = 'x-amz-meta-first-timestamp'
const TOPIC = 'x-amz-meta-topic'
/** An invalid tag, or no permission for tags. Only a request without them tells that from other causes. */
const TAG_REFUSALS = [400, 403]
const HEADER_SETTINGS = {
  's3.ssea.name': 'x-amz-server-side-encryption',
  's3.sse.kms.key.id': 'x-amz-server-side-encryption-aws-kms-key-id',
  's3.acl.canned': 'x-amz-acl'
}

/** The metadata of an object. Its first offset is in its name. */
export interface Extent {
  readonly lastOffset: number
  readonly firstTimestamp: number
  /** The topic that the records were read from; undefined in objects of earlier versions. */
  readonly topic?: string | undefined
}

export interface Bucket {
  /** Undefined when the object does not exist; NaN for the metadata of an object that another program wrote. */
  findExtent(key: string): Promise<Extent | undefined>
  /** Never replaces an object: throws a RetriableError when another task has created it meanwhile. */
  create(key: string, body: Buffer, extent: Extent, tags?: Readonly<Record<string, number>>): Promise<void>
  replace(key: string, body: Buffer, extent: Extent): Promise<void>
}

function readBucket(settings: Settings): S3Bucket {
  const { 's3.bucket.name': name, 's3.region': region, 'store.url': endpoint } = settings
  return { name, region, endpoint, usesPathStyle: s3Settings.get(settings, 's3.path.style.access.enabled') }
}

export async function openBucket(
  world: World,
  { settings, signal, log }: Pick<SinkContext, 'settings' | 'signal' | 'log'>
): Promise<Bucket> {
  const client = new S3Client({
    bucket: readBucket(settings),
    credentials: new Credentials(world, readCredentialsOptions(settings)),
    clock: world.clock,
    request: (request) => exchange(world, request).catch(unlessTemporary)
  })
  const proxy = readBucketProxy(settings)
  const isConditional = s3Settings.get(settings, 'enable.conditional.writes')
  const configured = Object.entries(HEADER_SETTINGS).flatMap(([setting, header]) =>
    settings[setting] ? [[header, settings[setting]]] : []
  )
  const commonTags = readTags(settings)
  const request = async (key: string, headers: Record<string, string> = {}, body?: Buffer): Promise<HttpResponse> => {
    signal.throwIfAborted()
    return client.send({ method: body === undefined ? 'HEAD' : 'PUT', key, headers, body, proxy })
  }
  const put =
    (isNew: boolean): Bucket['create'] =>
    async (key, body, { lastOffset, firstTimestamp, topic }, tags) => {
      const headers = {
        ...Object.fromEntries(configured),
        'content-type': 'application/octet-stream',
        // Buckets with Object Lock require a checksum.
        'content-md5': hash('md5', body, 'base64'),
        ...(isNew && isConditional && { 'if-none-match': '*' }),
        ...(topic !== undefined && { [TOPIC]: topic }),
        [LAST_OFFSET]: String(lastOffset),
        [FIRST_TIMESTAMP]: String(firstTimestamp)
      }
      const tagging = tags && commonTags && { 'x-amz-tagging': formatTags({ ...tags, ...commonTags }) }
      let response = await request(key, { ...headers, ...tagging }, body)
      if (
        tagging &&
        TAG_REFUSALS.includes(response.status) &&
        ['denied', 'final'].includes(s3ErrorKind(response)) &&
        s3Settings.get(settings, 's3.object.behavior.on.tagging.error') !== 'fail'
      ) {
        response = await request(key, headers, body)
        if (response.status === 200) log(`${key} is stored without its tags, which the bucket refuses`, 'WARN')
      }
      if (response.status === 409 || response.status === 412)
        throw new RetriableError(`another task has just written ${key}`)
      if (response.status !== 200) throw refusal(client, settings, response)
    }
  return {
    findExtent: async (key) => {
      const response = await request(key)
      if (response.status === 404) return undefined
      if (response.status !== 200) throw refusal(client, settings, response)
      return {
        lastOffset: Number(response.headers?.[LAST_OFFSET]),
        firstTimestamp: Number(response.headers?.[FIRST_TIMESTAMP]),
        topic: response.headers?.[TOPIC]?.toString()
      }
    },
    create: put(true),
    replace: put(false)
  }
}

export function formatTags(tags: Readonly<Record<string, string | number>>): string {
  return Object.entries(tags)
    .map((pair) => pair.map((part) => encodeURIComponent(part)).join('='))
    .join('&')
}

/** A status from 500 on may have a code that no retry cures. */
export function unlessTemporary(error: unknown): HttpResponse {
  if (error instanceof StatusError && s3ErrorKind(error.response) !== 'temporary') return error.response
  throw error
}

function refusal(client: S3Client, settings: Settings, response: HttpResponse): Error {
  const forTags = readTags(settings) === undefined ? '' : ' s3:PutObjectTagging,'
  const permissions = `s3:PutObject,${forTags} s3:GetObject and s3:ListBucket`
  const why = client.explain(response, { regionSetting: 's3.region', bucketSetting: 's3.bucket.name', permissions })
  const message = `the bucket ${settings['s3.bucket.name']} refuses a request ${why}`
  return s3ErrorKind(response) === 'temporary' ? new RetriableError(message) : new Error(message)
}
