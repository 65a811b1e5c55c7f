// The sink's S3 requests. Redirects are not followed, so that records are never sent to another host.

import { Bucket, BucketRefusal, type S3Bucket, s3ErrorKind } from '@odradek/aws'
import { RetriableError, type Settings, type SinkContext } from '@odradek/connect'
import type { HttpResponse, World } from '@odradek/world'
import { exchange, StatusError } from '../http-client.ts'
import { Credentials, readCredentialsOptions } from './credentials.ts'
import { readBucketProxy, readTags, s3Settings } from './settings.ts'

const LAST_OFFSET = 'x-amz-meta-last-offset'
const FIRST_TIMESTAMP = 'x-amz-meta-first-timestamp'
const TOPIC = 'x-amz-meta-topic'
/** These may mean an invalid tag or no tagging permission. Only a retry without tags rules out other causes. */
const TAG_ERROR_STATUSES = [400, 403]
/** A concurrent write to the same key is in progress, or has already created the object. */
const WRITE_CONFLICT_STATUSES = [409, 412]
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

export interface SinkBucket {
  hasObjects(prefix: string): Promise<boolean>
  /** Resolves to undefined if the object does not exist. The numbers are NaN if another program wrote the object. */
  findExtent(key: string): Promise<Extent | undefined>
  /** Never replaces an object: throws a RetriableError when another task has created it meanwhile. */
  create(key: string, body: Buffer, extent: Extent, tags?: Readonly<Record<string, number>>): Promise<void>
  replace(key: string, body: Buffer, extent: Extent): Promise<void>
}

function readBucket(settings: Settings): S3Bucket {
  const { 's3.bucket.name': name, 's3.region': region, 'store.url': endpoint } = settings
  return { name, region, endpoint, usesPathStyle: s3Settings.get(settings, 's3.path.style.access.enabled') }
}

function connect(world: World, { settings, signal }: Pick<SinkContext, 'settings' | 'signal'>): Bucket {
  const name = settings['s3.bucket.name']
  const proxy = readBucketProxy(settings)
  const forTags = readTags(settings) === undefined ? '' : ' s3:PutObjectTagging,'
  const permissions = `s3:PutObject,${forTags} s3:GetObject and s3:ListBucket`

  return new Bucket(
    {
      bucket: readBucket(settings),
      credentials: new Credentials(world, readCredentialsOptions(settings)),
      clock: world.clock,
      request: (request) => exchange(world, request).catch(unlessTemporary)
    },
    {
      wording: {
        regionSetting: 's3.region',
        bucketSetting: 's3.bucket.name',
        encryptionSetting: 's3.ssea.name',
        permissions,
        withoutConditionalWrites: 'if the store has no conditional writes, set enable.conditional.writes=false'
      },
      malformedError: (problem) => new RetriableError(`the bucket ${name} ${problem}`),
      // Each request is attempted once, because the task retries after a RetriableError.
      perform: async (request, attempt) => {
        signal.throwIfAborted()
        return await attempt({ ...request, proxy }).catch((error: unknown) => {
          if (!(error instanceof BucketRefusal)) throw error
          const message = `the bucket ${name} refuses a request ${error.message}`
          throw error.isTemporary ? new RetriableError(message) : new FatalBucketError(message, error.response)
        })
      }
    }
  )
}

class FatalBucketError extends Error {
  readonly mayBeTagError: boolean

  constructor(message: string, response: HttpResponse) {
    super(message)
    this.mayBeTagError =
      TAG_ERROR_STATUSES.includes(response.status) && ['denied', 'final'].includes(s3ErrorKind(response))
  }
}

export async function openBucket(
  world: World,
  { settings, signal, log }: Pick<SinkContext, 'settings' | 'signal' | 'log'>
): Promise<SinkBucket> {
  const bucket = connect(world, { settings, signal })
  const isConditional = s3Settings.get(settings, 'enable.conditional.writes')
  const needsTags = s3Settings.get(settings, 's3.object.behavior.on.tagging.error') === 'fail'
  const commonTags = readTags(settings)
  const configured = Object.entries(HEADER_SETTINGS).flatMap(([setting, header]) =>
    settings[setting] ? [[header, settings[setting]]] : []
  )

  const send = async (key: string, body: Buffer, headers: Settings): Promise<void> => {
    const { status } = await bucket.put(key, body, { headers, accepts: WRITE_CONFLICT_STATUSES })
    if (WRITE_CONFLICT_STATUSES.includes(status)) throw new RetriableError(`another task has just written ${key}`)
  }

  const put =
    (isNew: boolean): SinkBucket['create'] =>
    async (key, body, { lastOffset, firstTimestamp, topic }, tags) => {
      const headers = {
        ...Object.fromEntries(configured),
        'content-type': 'application/octet-stream',
        ...(isNew && isConditional && { 'if-none-match': '*' }),
        ...(topic !== undefined && { [TOPIC]: topic }),
        [LAST_OFFSET]: String(lastOffset),
        [FIRST_TIMESTAMP]: String(firstTimestamp)
      }
      if (tags === undefined || commonTags === undefined) return await send(key, body, headers)

      try {
        await send(key, body, { ...headers, 'x-amz-tagging': formatTags({ ...tags, ...commonTags }) })
      } catch (error) {
        if (needsTags || !(error instanceof FatalBucketError && error.mayBeTagError)) throw error
        await send(key, body, headers)
        log(`${key} is stored without its tags, which the bucket refuses`, 'WARN')
      }
    }

  return {
    hasObjects: (prefix) => bucket.hasObjects(prefix),
    findExtent: async (key) => {
      const headers = await bucket.head(key)
      if (headers === undefined) return undefined
      return {
        lastOffset: Number(headers[LAST_OFFSET]),
        firstTimestamp: Number(headers[FIRST_TIMESTAMP]),
        topic: headers[TOPIC]?.toString()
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

/** A 5xx response may have an S3 error code that is not retriable. */
export function unlessTemporary(error: unknown): HttpResponse {
  if (error instanceof StatusError && s3ErrorKind(error.response) !== 'temporary') return error.response
  throw error
}
