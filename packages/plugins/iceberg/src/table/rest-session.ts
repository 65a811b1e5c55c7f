// Requests to a REST catalog with its login: a token, OAuth 2 with client credentials, a password, or AWS's signature.

import { hash } from 'node:crypto'
import { AwsSigner, encodeComponent, type S3Credentials, SIGNATURE_ALGORITHM } from '@odradek/aws'
import { isJsonObject, parseJsonFields } from '@odradek/base'
import { RetriableError, type Settings, withPrefix } from '@odradek/connect'
import { basicAuthorization, exchange, type Request, StatusError } from '@odradek/connectors/shared'
import { encodeTokenRequest, type GrantedToken, parseTokenResponse } from '@odradek/transport'
import type { HttpResponse, World } from '@odradek/world'
import { type Advise, adviseSettings } from '../columns/rules.ts'
import { awsCredentials, awsRegion } from './bucket-files.ts'
import { formatJson, parseJson } from './metadata.ts'

/** The specification has 419 for a token that has expired. */
export const LOGIN_STATUSES = [401, 419]
const REASON_CHARACTERS_MAX = 500
const DEFAULT_TOKEN_SECONDS = 3600
const TOKEN_TYPE = 'urn:ietf:params:oauth:token-type:'
/** In the order in which Java prefers them. */
const TOKEN_TYPES = ['id_token', 'access_token', 'jwt', 'saml2', 'saml1'].map((name) => TOKEN_TYPE + name)

interface Extras {
  /** The table's configuration. Its token replaces the session's. */
  readonly config?: Settings | undefined
  readonly headers?: Settings
}

/** The error detail from the catalog or token server, prefixed with a colon. */
function findReason(body: Buffer): string {
  const { error, error_description: description } = parseJsonFields(body.toString())
  const parts = isJsonObject(error) ? [error.message] : [error, description]
  const reason = parts.filter((part) => typeof part === 'string').join(': ')
  return reason && `: ${reason.slice(0, REASON_CHARACTERS_MAX)}`
}

export function parseResponse<T>({ status, body }: HttpResponse, action: string): T {
  if (status < 300 && /^\s*\{/.test(body.toString('utf8', 0, 100))) return parseJson(body)
  throw new Error(`the catalog refuses to ${action} (HTTP ${status})${findReason(body)}`)
}

const lowerCaseNames = (headers: Settings): Settings =>
  Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]))

const configuredHeaders = (properties: Settings): Settings => lowerCaseNames(withPrefix(properties, 'header.'))

export const hasTableToken = (config: Settings = {}): boolean =>
  ['token', ...TOKEN_TYPES].some((name) => Object.hasOwn(config, name))

export class RestSession {
  readonly advise: Advise
  readonly #world: World
  /** By the configuration of a table that has a token to exchange. */
  readonly #exchanged = new WeakMap<Settings, string>()
  #properties: Settings = {}
  #aws: S3Credentials | undefined
  #token: string | undefined
  #renewAtMs = Number.NEGATIVE_INFINITY

  constructor(world: World, properties: Settings, advise = adviseSettings) {
    this.advise = advise
    this.#world = world
    this.configure(properties)
  }

  /** Keeps the current login unless the new properties change it. */
  configure(properties: Settings): void {
    const before = this.#properties
    this.#properties = properties
    const isSigned = /true|sigv4/i.test(`${properties['rest.sigv4-enabled']} ${properties['rest.auth.type']}`)
    this.#aws = isSigned ? (this.#aws ?? awsCredentials(this.#world, properties, 'rest.')) : undefined
    if (properties.token !== before.token) this.#token = properties.token
    if (properties.credential !== before.credential) this.#renewAtMs = Number.NEGATIVE_INFINITY
  }

  /** A POST with a body, and a GET without. */
  async send(url: string, body?: object, { config = {}, headers: more = {} }: Extras = {}): Promise<HttpResponse> {
    const headers = { ...configuredHeaders(config), ...lowerCaseNames(more) }
    const canRenew = this.#properties.credential !== undefined
    if (canRenew && this.#world.clock.monotonicMs() >= this.#renewAtMs) await this.#renewToken()
    if (hasTableToken(config)) return await this.#sendOnce(url, body, headers, await this.#findTableToken(config))

    const response = await this.#sendOnce(url, body, headers, this.#token)
    if (!canRenew || !LOGIN_STATUSES.includes(response.status)) return response
    await this.#renewToken()
    return await this.#sendOnce(url, body, headers, this.#token)
  }

  async #sendOnce(url: string, content: object | undefined, more: Settings, token?: string): Promise<HttpResponse> {
    const { 'rest.auth.basic.username': user, 'rest.auth.basic.password': password } = this.#properties
    const body = content && formatJson(content)
    const method = body === undefined ? 'GET' : 'POST'
    const headers: Settings = {
      'content-type': 'application/json',
      ...(token === undefined ? basicAuthorization(user, password) : { authorization: `Bearer ${token}` }),
      ...configuredHeaders(this.#properties),
      ...more
    }
    const request = { url, method, body, headers } as const
    return await this.#exchange({ ...request, headers: await this.#sign(request) })
  }

  #exchange(request: Request): Promise<HttpResponse> {
    return exchange(this.#world, request).catch((error) => {
      if (!(error instanceof StatusError)) throw error
      const { message, response, retryAfterMs } = error
      throw new RetriableError(message + findReason(response.body), { cause: error, retryAfterMs })
    })
  }

  async #sign(request: { url: string; method: string; body?: string; headers: Settings }): Promise<Settings> {
    if (this.#aws === undefined) return request.headers
    const credentials = await this.#aws.get()
    const signer = new AwsSigner({
      service: this.#properties['rest.signing-name'] ?? 'execute-api',
      region: this.#properties['rest.signing-region'] ?? awsRegion(this.#properties),
      credentials,
      nowMs: this.#world.clock.now()
    })
    const { host, pathname, search } = new URL(request.url)
    const payloadHash = hash('sha256', request.body ?? '')
    const { authorization, ...others } = request.headers
    const headers = {
      ...others,
      ...(authorization && { 'original-authorization': authorization }),
      'x-amz-content-sha256': payloadHash,
      'x-amz-date': signer.time,
      ...(credentials.sessionToken && { 'x-amz-security-token': credentials.sessionToken })
    }
    // All services but S3 sign a path that is encoded twice.
    const path = pathname.split('/').map(encodeComponent).join('/')
    const signed = signer.sign({ ...request, path, query: search.slice(1), headers: { ...headers, host }, payloadHash })
    const proof = `SignedHeaders=${signed.signedHeaders}, Signature=${signed.signature}`
    return { ...headers, authorization: `${SIGNATURE_ALGORITHM} Credential=${signer.credential}, ${proof}` }
  }

  async #renewToken(): Promise<void> {
    const { credential } = this.#properties
    const colon = credential.indexOf(':')
    const { value, lifetimeSeconds = DEFAULT_TOKEN_SECONDS } = await this.#fetchToken('iceberg.catalog.credential', {
      grant_type: 'client_credentials',
      ...(colon >= 0 && { client_id: credential.slice(0, colon) }),
      client_secret: credential.slice(colon + 1)
    })
    this.#token = value
    this.#renewAtMs = this.#world.clock.monotonicMs() + 0.9 * lifetimeSeconds * 1000
  }

  /** A token of one of the types of RFC 8693 is exchanged for a bearer token. */
  async #findTableToken(config: Settings): Promise<string> {
    const known = config.token ?? this.#exchanged.get(config)
    if (known !== undefined) return known

    const [type] = TOKEN_TYPES.filter((name) => Object.hasOwn(config, name))
    const actor = this.#token
    const grant = {
      grant_type: 'urn:ietf:params:oauth:grant-type:token-exchange',
      subject_token: config[type],
      subject_token_type: type,
      ...(actor && { actor_token: actor, actor_token_type: `${TOKEN_TYPE}access_token` })
    }
    const { value: token } = await this.#fetchToken("the table's token", grant, actor)
    this.#exchanged.set(config, token)
    return token
  }

  async #fetchToken(what: string, grant: Settings, bearer?: string): Promise<GrantedToken> {
    const { scope = 'catalog', audience, resource, uri } = this.#properties
    const url = new URL(this.#properties['oauth2-server-uri'] ?? 'v1/oauth/tokens', uri.replace(/\/*$/, '/')).href
    const form = { ...grant, scope, ...(audience && { audience }), ...(resource && { resource }) }
    const headers = { ...(bearer && { authorization: `Bearer ${bearer}` }), ...configuredHeaders(this.#properties) }

    const response = await this.#exchange({ url, ...encodeTokenRequest({ form, headers }) })
    const token = parseTokenResponse(response)
    if (token !== undefined) return token

    const { status, body } = response
    const lacksScope = parseJsonFields(body.toString()).error === 'invalid_scope'
    const advice = lacksScope ? `; ${this.advise(['iceberg.catalog.scope', 'SCOPE'])}` : ''
    throw new Error(`the OAuth token endpoint rejects ${what} (HTTP ${status})${findReason(body)}${advice}`)
  }
}
