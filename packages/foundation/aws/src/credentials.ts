// AWS credentials for Amazon MSK and S3. AWS's provider package resolves them (files, SSO, web identities, containers,
// instances) and makes its own network requests. It is an optional peer dependency, loaded on first use. Keys in the
// environment work without it.
import { errorText, OdradekError } from '@odradek/base'
import type { World } from '@odradek/world'
import { createNodeProviderSources, processTrust } from '@odradek/world/node'

export interface AwsCredentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string
  readonly expiration?: Date
}

export interface AwsCredentialsOptions {
  /** Static keys, used instead of the provider chain. */
  readonly keys?: AwsCredentials
  /** A profile of ~/.aws/credentials or ~/.aws/config. Default: AWS's chain of providers. */
  readonly profile?: string
  /** A role to assume with the credentials that were given or found. */
  readonly role?: {
    readonly arn: string
    readonly sessionName: string
    readonly externalId?: string
    readonly stsRegion?: string
    readonly usesFips?: boolean
  }
}

type Provider = () => Promise<AwsCredentials>

interface CredentialProviders {
  fromIni(options: object): Provider
  fromNodeProviderChain(options: object): Provider
  fromTemporaryCredentials(options: object): Provider
}

const PACKAGE = '@aws-sdk/credential-providers'
/**
 * Credentials are renewed this long before they expire. Credentials without an expiry are reloaded at this interval,
 * because their files may be replaced.
 */
const RENEWAL_MS = 300_000
const SEARCH_MS = 30_000

/** The region and the endpoint of S3 that AWS's environment variables name. */
export function environmentSettings(): { region: string | undefined; s3Endpoint: string | undefined } {
  const { env } = createNodeProviderSources()
  return {
    region: env.AWS_REGION || env.AWS_DEFAULT_REGION || undefined,
    s3Endpoint: env.AWS_ENDPOINT_URL_S3 || env.AWS_ENDPOINT_URL || undefined
  }
}

export class AwsCredentialsSource {
  readonly #world: Pick<World, 'clock' | 'timers'>
  readonly #options: AwsCredentialsOptions
  #known: AwsCredentials | undefined
  #renewAtMs = 0
  #searching: Promise<AwsCredentials> | undefined

  constructor(world: Pick<World, 'clock' | 'timers'>, options: AwsCredentialsOptions = {}) {
    this.#world = world
    this.#options = options
  }

  /** Cheap enough for every request. Rejects with AWS_CREDENTIALS_MISSING. */
  async get(): Promise<AwsCredentials> {
    const { clock } = this.#world
    if (this.#known !== undefined && clock.now() < this.#renewAtMs) return this.#known
    try {
      return await this.renew()
    } catch (error) {
      if (this.#known !== undefined && clock.now() < (this.#known.expiration?.getTime() ?? 0)) return this.#known
      throw error
    }
  }

  /** Resolves the credentials again now. If that fails, the cached credentials stay in use. */
  renew(): Promise<AwsCredentials> {
    this.#searching ??= this.#search().finally(() => {
      this.#searching = undefined
    })
    return this.#searching
  }

  /** Drops credentials that AWS has rejected, so that the next call resolves them again. */
  forget(): void {
    this.#known = undefined
  }

  async #search(): Promise<AwsCredentials> {
    const { clock, timers } = this.#world
    const { promise: timeout, reject } = Promise.withResolvers<never>()
    const timer = timers.schedule(SEARCH_MS, () =>
      reject(new Error(`the credential providers did not respond within ${SEARCH_MS} ms`))
    )
    try {
      const found = await Promise.race([search(this.#options), timeout])
      const expiresAtMs = found.expiration?.getTime()
      this.#renewAtMs = expiresAtMs === undefined ? clock.now() + RENEWAL_MS : expiresAtMs - RENEWAL_MS
      this.#known = found
      return found
    } catch (cause) {
      const reason = errorText(cause)
      throw new OdradekError('AWS_CREDENTIALS_MISSING', `No credentials for AWS: ${reason}`, { cause })
    } finally {
      timer.cancel()
    }
  }
}

/** Whether these credentials can only be found with AWS's package. */
export function needsProviders({ keys, profile, role }: AwsCredentialsOptions): boolean {
  return role !== undefined || (keys === undefined && (profile !== undefined || environmentKeys() === undefined))
}

async function search({ keys, profile, role }: AwsCredentialsOptions): Promise<AwsCredentials> {
  const given = keys ?? (profile === undefined ? environmentKeys() : undefined)
  if (given !== undefined && role === undefined) return given
  const providers = await loadProviders()
  const find = profile === undefined ? providers.fromNodeProviderChain : providers.fromIni
  const httpsAgent = await processTrust()
  const trusting = httpsAgent && { clientConfig: { requestHandler: { httpsAgent } } }
  const masterCredentials = given ?? (await find({ profile, ignoreCache: true, ...trusting })())
  if (role === undefined) return masterCredentials
  return providers.fromTemporaryCredentials({
    masterCredentials,
    params: { RoleArn: role.arn, RoleSessionName: role.sessionName, ExternalId: role.externalId },
    clientConfig: { ...trusting?.clientConfig, region: role.stsRegion, useFipsEndpoint: role.usesFips }
  })()
}

function environmentKeys(): AwsCredentials | undefined {
  const {
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    AWS_SESSION_TOKEN
  } = createNodeProviderSources().env
  if (!accessKeyId || !secretAccessKey) return undefined
  return { accessKeyId, secretAccessKey, sessionToken: AWS_SESSION_TOKEN || undefined }
}

async function loadProviders(): Promise<CredentialProviders> {
  try {
    return await import(/* webpackIgnore: true */ PACKAGE)
  } catch (cause) {
    if ((cause as { code?: string }).code !== 'ERR_MODULE_NOT_FOUND') throw cause
    throw new Error(`set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or run "npm install ${PACKAGE}"`, { cause })
  }
}
