// Configures the remote store's S3 bucket: its settings, retries and error mapping.

import {
  AwsCredentialsSource,
  Bucket,
  BucketRefusal,
  type BucketRequest,
  environmentSettings,
  needsPathStyle,
  type S3Credentials
} from '@odradek/aws'
import { errorText } from '@odradek/base'
import { parseProperties, type S3Settings } from '@odradek/config'
import { backoffMs, type HttpResponse, sleep, unlessAborted, type World } from '@odradek/world'
import { remoteCorrupt, remoteUnavailable } from '../remote-storage.ts'
import { objectName } from './object-store.ts'

const ATTEMPTS_MAX = 3
const BACKOFF = { initialMs: 150, maxMs: 250 }
const CREDENTIALS_FILE_MS = 10_000
const WORDING = {
  regionSetting: 'storage.s3.region',
  bucketSetting: 'its name',
  permissions: 's3:PutObject, s3:GetObject, s3:DeleteObject, s3:ListBucket and s3:AbortMultipartUpload'
}

export function openBucket(world: World, settings: S3Settings): Bucket {
  const environment = environmentSettings()
  const { bucket: name, keys, credentialsFile, endpoint = environment.s3Endpoint } = settings
  const region = settings.region ?? environment.region ?? 'us-east-1'
  const usesPathStyle = settings.usesPathStyle ?? needsPathStyle(name, endpoint)
  const tls = settings.checksCertificate ? undefined : { rejectUnauthorized: false }
  const credentials =
    credentialsFile === undefined ? new AwsCredentialsSource(world, { keys }) : fileCredentials(world, credentialsFile)

  return new Bucket(
    {
      bucket: { name, region, endpoint, usesPathStyle, adoptsRegion: settings.region === undefined },
      credentials,
      clock: world.clock,
      request: (signed) => world.network.request({ ...signed, tls })
    },
    {
      wording: WORDING,
      malformedError: (problem) => remoteCorrupt(`s3://${name} ${problem}`),
      perform: async (request, attempt) => {
        checkEndpoint(endpoint)
        return await performWithRetries(world, settings, request, attempt)
      }
    }
  )
}

/** Only an endpoint from the environment can fail here, because a configured endpoint was validated at startup. */
function checkEndpoint(endpoint: string | undefined): void {
  if (endpoint === undefined || (/^https?:\/\//i.test(endpoint) && URL.canParse(endpoint))) return
  throw remoteUnavailable('AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL is not a URL that starts with http:// or https://')
}

async function performWithRetries(
  world: World,
  { bucket, attemptTimeoutMs: timeoutMs, callTimeoutMs = Infinity }: S3Settings,
  request: BucketRequest,
  attempt: (request: BucketRequest) => Promise<HttpResponse>
): Promise<HttpResponse> {
  const { method, key, signal } = request
  const deadlineMs = world.clock.monotonicMs() + callTimeoutMs

  for (let failures = 0; ; failures++) {
    signal?.throwIfAborted()
    try {
      const response = await unlessAborted(attempt({ ...request, timeoutMs, deadlineMs }), signal)
      signal?.throwIfAborted()
      return response
    } catch (error) {
      signal?.throwIfAborted()
      const isLast = failures + 1 === ATTEMPTS_MAX || world.clock.monotonicMs() >= deadlineMs
      if (error instanceof BucketRefusal && (isLast || !error.isTemporary))
        throw remoteUnavailable(`The bucket ${bucket} refuses ${method} ${objectName(key)} ${error.message}`)
      if (isLast) throw remoteUnavailable(`The bucket ${bucket} cannot be reached: ${errorText(error)}`, error)
    }
    await sleep(world, backoffMs(BACKOFF, failures, world), signal)
  }
}

/** A properties file that is replaced when its keys change. */
function fileCredentials({ clock, disk, machineDisk = disk }: World, path: string): S3Credentials {
  let texts: ReadonlyMap<string, string> = new Map()
  let validUntilMs = -Infinity
  const text = (name: string) => (texts.get(`rsm.config.storage.aws.${name}`) ?? texts.get(`aws.${name}`))?.trim()
  return {
    async get() {
      if (clock.monotonicMs() >= validUntilMs) texts = parseProperties(String(await machineDisk.readFile(path)))
      const [accessKeyId, secretAccessKey] = [text('access.key.id'), text('secret.access.key')]
      if (!accessKeyId || !secretAccessKey) throw new Error(`${path} lacks aws.access.key.id or aws.secret.access.key`)
      if (clock.monotonicMs() >= validUntilMs) validUntilMs = clock.monotonicMs() + CREDENTIALS_FILE_MS
      return { accessKeyId, secretAccessKey, sessionToken: text('session.token') }
    },
    renew() {
      validUntilMs = -Infinity
      return this.get()
    }
  }
}
