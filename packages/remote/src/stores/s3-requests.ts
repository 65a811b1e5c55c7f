// Requests of the remote store to its bucket: its settings, a few retries, and the errors of a store.
import {
  AwsCredentialsSource,
  environmentSettings,
  isS3Success,
  S3Client,
  type S3Credentials,
  type S3Request,
  s3ErrorCode,
  s3ErrorKind
} from '@odradek/aws'
import { parseProperties, type S3Settings } from '@odradek/config'
import { type HttpResponse, sleep, unlessAborted, type World } from '@odradek/world'
import { remoteNotFound, remoteUnavailable } from '../remote-storage.ts'
import { objectName } from './object-store.ts'

const ATTEMPTS_MAX = 3
const BACKOFF_MS = 100
const CREDENTIALS_FILE_MS = 10_000
const WORDING = {
  regionSetting: 'storage.s3.region',
  bucketSetting: 'its name',
  permissions: 's3:PutObject, s3:GetObject, s3:DeleteObject, s3:ListBucket and s3:AbortMultipartUpload'
}

export type BucketRequest = Omit<S3Request, 'timeoutMs' | 'signal'> & {
  readonly signal: AbortSignal
  /** Statuses that are returned like those of success. */
  readonly accepts?: readonly number[]
  /** The code of an error that is returned like success. */
  readonly acceptsCode?: string
}

export class S3Requests {
  readonly #world: World
  readonly #settings: S3Settings
  readonly #client: S3Client
  readonly #endpoint: string | undefined

  constructor(world: World, settings: S3Settings) {
    const environment = environmentSettings()
    const { bucket: name, keys, credentialsFile, endpoint = environment.s3Endpoint } = settings
    const region = settings.region ?? environment.region ?? 'us-east-1'
    // Other stores seldom have host names for buckets, and Amazon's certificate covers only simple names.
    const usesPathStyle = settings.usesPathStyle ?? (endpoint !== undefined || !/^[a-z0-9-]+$/.test(name))
    const tls = settings.checksCertificate ? undefined : { rejectUnauthorized: false }
    this.#world = world
    this.#settings = settings
    this.#endpoint = endpoint
    this.#client = new S3Client({
      bucket: { name, region, endpoint, usesPathStyle, adoptsRegion: settings.region === undefined },
      credentials:
        credentialsFile === undefined
          ? new AwsCredentialsSource(world, { keys })
          : fileCredentials(world, credentialsFile),
      clock: world.clock,
      request: (signed) => world.network.request({ ...signed, tls })
    })
  }

  /** Resolves to a response of success. */
  async send({ accepts = [], acceptsCode, ...request }: BucketRequest): Promise<HttpResponse> {
    const { clock, timers, random } = this.#world
    const { bucket, attemptTimeoutMs: timeoutMs, callTimeoutMs = Infinity } = this.#settings
    const deadlineMs = clock.monotonicMs() + callTimeoutMs
    for (let attempt = 1; ; attempt++) {
      request.signal.throwIfAborted()
      const outcome = await this.#attempt({ ...request, timeoutMs, deadlineMs })
      request.signal.throwIfAborted()
      const isLast = attempt === ATTEMPTS_MAX || clock.monotonicMs() >= deadlineMs
      if (outcome instanceof Error) {
        if (isLast) throw remoteUnavailable(`The bucket ${bucket} cannot be reached: ${outcome.message}`, outcome)
      } else {
        if (isS3Success(request, outcome) || accepts.includes(outcome.status)) return outcome
        if (acceptsCode !== undefined && s3ErrorCode(outcome) === acceptsCode) return outcome
        if (isLast || s3ErrorKind(outcome) !== 'temporary') throw this.#refusal(request, outcome)
      }
      await sleep({ timers }, BACKOFF_MS * attempt + random.below(BACKOFF_MS), request.signal)
    }
  }

  #attempt(request: S3Request & { signal: AbortSignal }): Promise<HttpResponse | Error> {
    const endpoint = this.#endpoint
    // That of the settings was checked at the start.
    if (endpoint !== undefined && !(/^https?:\/\//i.test(endpoint) && URL.canParse(endpoint)))
      throw remoteUnavailable(
        'AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL is not a URL that starts with http:// or https://'
      )
    return unlessAborted(this.#client.send(request), request.signal).catch((error: unknown) =>
      error instanceof Error ? error : new Error(String(error))
    )
  }

  #refusal({ method, key }: Pick<S3Request, 'method' | 'key'>, response: HttpResponse): Error {
    const { bucket } = this.#settings
    const code = s3ErrorCode(response)
    if (method === 'GET' && code === 'NoSuchKey') return remoteNotFound(`${objectName(key)} in the bucket ${bucket}`)
    return remoteUnavailable(
      `The bucket ${bucket} refuses ${method} ${objectName(key)} ${this.#client.explain(response, WORDING)}`
    )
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
