// Credentials for the S3 and Iceberg sinks: the keys in their settings or AWS's default provider chain, and optionally
// an assumed role.

import { type AwsCredentials, type AwsCredentialsOptions, AwsCredentialsSource } from '@odradek/aws'
import { RetriableError, required, type Settings } from '@odradek/connect'
import type { World } from '@odradek/world'
import { refuse } from '../sink-class.ts'

const PROVIDER = 's3.credentials.provider.class'
const STS = 's3.credentials.provider.sts'
const ROLE_PROVIDER = 'io.confluent.connect.s3.auth.AwsAssumeRoleCredentialsProvider'
/** The providers of both Java SDKs that are part of the default chain. */
const CHAIN_PROVIDERS =
  /^(com\.amazonaws|software\.amazon\.awssdk)\.auth\.(\w+\.)?(Default(AWS)?|EnvironmentVariable|Profile|WebIdentityToken(File)?|(EC2)?Container|InstanceProfile)CredentialsProvider(Chain|Wrapper)?$/

export function checkProviderClass(settings: Settings, name: string): void {
  const provider = settings[name]
  if (provider !== undefined && !CHAIN_PROVIDERS.test(provider))
    refuse(name, "Java classes cannot be loaded; omit this setting to use AWS's default provider chain")
}

export function readCredentialsOptions(settings: Settings): AwsCredentialsOptions {
  const { 'aws.access.key.id': accessKeyId, 'aws.secret.access.key': secretAccessKey } = settings
  if (settings[PROVIDER] === ROLE_PROVIDER) required(settings, `${STS}.role.arn`)
  else checkProviderClass(settings, PROVIDER)
  const arn = settings[`${STS}.role.arn`]
  const role = {
    arn,
    sessionName: settings[`${STS}.role.session.name`] ?? 'odradek',
    externalId: settings[`${STS}.role.external.id`],
    stsRegion: settings[`${STS}.region`] ?? settings['s3.region']
  }
  const keys = { accessKeyId, secretAccessKey, sessionToken: settings['aws.session.token'] }
  return { ...(accessKeyId !== undefined && { keys }), ...(arn !== undefined && { role }) }
}

export class Credentials {
  readonly #source: AwsCredentialsSource
  #wasFound = false

  constructor(world: World, options: AwsCredentialsOptions) {
    this.#source = new AwsCredentialsSource(world, options)
  }

  get(): Promise<AwsCredentials> {
    return this.#await(this.#source.get())
  }

  renew(): Promise<AwsCredentials> {
    return this.#await(this.#source.renew())
  }

  /**
   * A task that never had credentials is misconfigured, and fails. A task that cannot renew its credentials retries.
   */
  async #await(search: Promise<AwsCredentials>): Promise<AwsCredentials> {
    try {
      const found = await search
      this.#wasFound = true
      return found
    } catch (error) {
      throw this.#wasFound ? new RetriableError((error as Error).message, { cause: error }) : error
    }
  }
}
