// IAM authentication for Amazon MSK, with the same settings as AWS's Java library: the mechanism AWS_MSK_IAM, or
// OAUTHBEARER with AWS's callback handler. Each authentication is signed anew, so only the credentials are cached.

import { type AwsCredentials, type AwsCredentialsOptions, AwsCredentialsSource } from '@odradek/aws'
import { OdradekError, parseJsonFields } from '@odradek/base'
import {
  authenticationFailed,
  type JaasEntry,
  oauthBearerMechanism,
  type SaslExchange,
  type SaslMechanism
} from '@odradek/transport'
import type { World } from '@odradek/world'
import { createNodeProviderSources } from '@odradek/world/node'
import { requireNames } from '../call-checks.ts'
import { backoffMs, sleep } from '../network/retry.ts'
import { invalidConfig } from '../options.ts'
import { iamPayload, iamToken, PAYLOAD_VERSION } from './msk-signature.ts'

export const IAM_HANDLER = 'software.amazon.msk.auth.iam.IAMClientCallbackHandler'
export const IAM_OAUTH_HANDLER = 'software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler'

type Options = JaasEntry['options']

const optionNames = {
  awsProfileName: true,
  awsRoleArn: true,
  awsRoleSessionName: true,
  awsRoleExternalId: true,
  awsRoleAccessKeyId: true,
  awsRoleSecretAccessKey: true,
  awsRoleSessionToken: true,
  awsStsRegion: true,
  awsShouldUseFips: true,
  awsAddDefaultProviders: true,
  awsMaxRetries: true,
  awsMaxBackOffTimeMs: true,
  awsDebugCreds: true
} as const

export function iamMechanism(world: World, options: Options): SaslMechanism {
  const login = new Login(world, options)
  return {
    name: 'AWS_MSK_IAM',
    begin: async (host = '') => {
      const region = regionInHost(host) ?? (await configuredRegion(world)) ?? noRegion(host)
      const credentials = await login.credentials()
      return new IamExchange(iamPayload({ host, region, credentials, nowMs: world.clock.now() }))
    },
    onRefused: () => login.forget()
  }
}

export function iamOAuthMechanism(world: World, options: Options): SaslMechanism {
  const login = new Login(world, options)
  return {
    name: 'OAUTHBEARER',
    begin: async (host = '') => {
      const region = regionInHost(host) ?? (await configuredRegion(world)) ?? noRegion(host)
      const value = iamToken({ region, credentials: await login.credentials(), nowMs: world.clock.now() })
      return oauthBearerMechanism({ token: async () => ({ value }), forget() {} }).begin()
    },
    onRefused: () => login.forget()
  }
}

class IamExchange implements SaslExchange {
  readonly #payload: Buffer
  isComplete = false

  constructor(payload: Buffer) {
    this.#payload = payload
  }

  step(challenge: Buffer | undefined): Buffer | undefined {
    if (challenge === undefined) return this.#payload
    if (!isAcceptance(challenge)) throw authenticationFailed('The broker did not send a valid AWS_MSK_IAM response')
    this.isComplete = true
    return undefined
  }
}

function isAcceptance(challenge: Buffer): boolean {
  return parseJsonFields(challenge.toString()).version === PAYLOAD_VERSION
}

/**
 * Uses the first source that has credentials, as AWS's library does: the profile, the role, then the default credential
 * chain.
 */
class Login {
  readonly #world: World
  readonly #sources: (readonly [name: string, source: AwsCredentialsSource])[] = []
  readonly #retries: number
  readonly #backoffMaxMs: number
  readonly #logsIdentity: boolean

  constructor(world: World, options: Options) {
    // With a misspelt option the client would log in as another identity.
    requireNames('sasl.jaas.config', Object.fromEntries(Object.entries(options).filter(isForAws)), optionNames)
    this.#world = world
    this.#retries = wholeNumber(options, 'awsMaxRetries') ?? 3
    this.#backoffMaxMs = wholeNumber(options, 'awsMaxBackOffTimeMs') ?? 5_000
    this.#logsIdentity = options.awsDebugCreds === 'true'
    const add = (name: string, source: AwsCredentialsOptions) =>
      this.#sources.push([name, new AwsCredentialsSource(world, source)])
    const { awsProfileName: profile, awsRoleArn: arn, awsAddDefaultProviders = 'true' } = options
    if (profile !== undefined) add(`the profile ${profile}`, { profile })
    if (arn !== undefined) add(`the role ${arn}`, roleSource(arn, options))
    if (awsAddDefaultProviders === 'true') add('the default providers', {})
    if (this.#sources.length === 0)
      throw invalidConfig('sasl.jaas.config: awsAddDefaultProviders=false needs awsProfileName or awsRoleArn')
  }

  async credentials(): Promise<AwsCredentials> {
    for (let failures = 0; ; failures++) {
      const reasons: string[] = []
      for (const [name, source] of this.#sources) {
        try {
          const found = await source.get()
          if (reasons.length > 0) this.#log('WARN', `Using ${name}, because of ${reasons.join('; ')}`)
          if (this.#logsIdentity) this.#log('INFO', `Using the access key ${found.accessKeyId} of ${name}`)
          return found
        } catch (error) {
          reasons.push(`${name}: ${(error as Error).message}`)
        }
      }
      if (failures >= this.#retries) throw new OdradekError('SASL_LOGIN_FAILED', `No login with ${reasons.join('; ')}`)
      await sleep(this.#world, backoffMs({ initialMs: 250, maxMs: this.#backoffMaxMs }, failures, this.#world))
    }
  }

  forget(): void {
    for (const [, source] of this.#sources) source.forget()
  }

  #log(level: 'WARN' | 'INFO', message: string): void {
    this.#world.logger.log(level, 'odradek.client.Login', message)
  }
}

const isForAws = ([name]: [string, string]): boolean => /^aws/i.test(name)

function wholeNumber(options: Options, name: string): number | undefined {
  if (options[name] === undefined) return undefined
  if (!/^\d{1,9}$/.test(options[name])) throw invalidConfig(`sasl.jaas.config: ${name} must be a whole number`)
  return Number(options[name])
}

function roleSource(arn: string, options: Options): AwsCredentialsOptions {
  const { awsRoleAccessKeyId: accessKeyId, awsRoleSecretAccessKey: secretAccessKey } = options
  if ((accessKeyId === undefined) !== (secretAccessKey === undefined))
    throw invalidConfig('sasl.jaas.config: give both awsRoleAccessKeyId and awsRoleSecretAccessKey, or neither')
  return {
    keys:
      accessKeyId === undefined
        ? undefined
        : { accessKeyId, secretAccessKey, sessionToken: options.awsRoleSessionToken },
    role: {
      arn,
      // Trust policies may require the session name that AWS's library uses.
      sessionName: options.awsRoleSessionName ?? 'aws-msk-iam-auth',
      externalId: options.awsRoleExternalId,
      stsRegion: options.awsStsRegion ?? 'aws-global',
      usesFips: options.awsShouldUseFips === 'true'
    }
  }
}

const REGION = /\b(?:eusc-)?[a-z]{2}(?:-gov|-iso[a-z]?)?-(?:central|north|south|(?:north|south)?(?:east|west))-\d\b/g

/** Uses the last match, because a host name starts with the cluster name, which may also look like a region. */
function regionInHost(host: string): string | undefined {
  return host.match(REGION)?.at(-1)
}

async function configuredRegion(world: World): Promise<string | undefined> {
  const { env } = createNodeProviderSources()
  const given = env.AWS_REGION || env.AWS_DEFAULT_REGION
  if (given) return given
  const path = env.AWS_CONFIG_FILE || `${env.HOME ?? env.USERPROFILE}/.aws/config`
  const text = await world.disk.readFile(path).then(String, () => '')
  const profile = env.AWS_PROFILE || 'default'
  const section = text.split(/^\s*\[/m).find((each) => /^(?:profile\s+)?([^\]]*)\]/.exec(each)?.[1].trim() === profile)
  return /^region\s*=\s*([\w-]+)/m.exec(section ?? '')?.[1]
}

function noRegion(host: string): never {
  throw new OdradekError('SASL_LOGIN_FAILED', `The name ${host} does not contain an AWS region: set AWS_REGION`)
}
