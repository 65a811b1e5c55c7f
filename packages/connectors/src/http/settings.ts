// The settings of the HTTP sink, which have the names of Aiven's connector.

import { flag, list, oneOf, required, type Settings, wholeNumber } from '@odradek/connect'
import { checkHeaderValue, checkHttpUrl, readProxy } from '../http-client.ts'
import { retryDefinitions } from '../retries.ts'
import { changeDefaults, type Definitions, readPairs, refuse, type SinkClass } from '../sink-class.ts'

export const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/
const AUTHORIZATIONS = ['none', 'static', 'oauth2'] as const
const FRAMING = ['batch.prefix', 'batch.separator', 'batch.suffix']

const served: Definitions = {
  'http.url': { required: true, importance: 'HIGH', doc: 'The URL that records are posted to.' },
  'http.authorization.type': { default: 'none', values: AUTHORIZATIONS, doc: 'The kind of login.' },
  'http.headers.authorization': { type: 'PASSWORD', doc: 'The header Authorization, for the type static.' },
  'http.headers.content.type': { doc: 'The header Content-Type.' },
  'http.headers.additional': { type: 'LIST', doc: 'Further headers, as NAME:VALUE.' },
  'http.timeout': { type: 'INT', default: '30', doc: 'The seconds that a request may take.' },
  'http.proxy.host': { doc: 'The host of an HTTP proxy.' },
  'http.proxy.port': { type: 'INT', default: '-1', doc: 'The port of that proxy.' },
  'http.ssl.truststore.location': { doc: 'The certificates to trust, in JKS or PKCS #12.' },
  'http.ssl.truststore.password': { type: 'PASSWORD', doc: 'The password of that store.' },
  'http.ssl.trust.all.certs': { type: 'BOOLEAN', default: 'false', doc: 'Whether any certificate is accepted.' },
  'oauth2.access.token.url': { doc: 'The URL that issues tokens.' },
  'oauth2.client.id': { doc: 'The id of the client.' },
  'oauth2.client.secret': { type: 'PASSWORD', doc: 'The secret of the client.' },
  'oauth2.client.scope': { doc: 'The scope to ask for.' },
  'oauth2.client.authorization.mode': {
    default: 'HEADER',
    values: ['HEADER', 'URL'],
    doc: 'Whether id and secret are sent in a header or in the form.'
  },
  'oauth2.grant.type': { default: 'client_credentials', doc: 'The grant to ask for.' },
  'oauth2.request.grant.type.property': { default: 'grant_type', doc: 'The field of the grant in the form.' },
  'oauth2.request.client.id.property': { default: 'client_id', doc: 'The field of the id in the form.' },
  'oauth2.request.client.secret.property': { default: 'client_secret', doc: 'The field of the secret in the form.' },
  'oauth2.response.token.property': { default: 'access_token', doc: 'The field of the token in the response.' },
  'oauth2.token.renew.on.status.codes': { type: 'LIST', default: '401', doc: 'The statuses of an expired token.' },
  'batching.enabled': {
    type: 'BOOLEAN',
    default: 'false',
    doc: 'Whether several values are sent together. They form a JSON list; under the class of Aiven, or with a prefix, separator or suffix, lines.'
  },
  'batch.max.size': { type: 'INT', default: '500', doc: 'Maximum number of values in a request.' },
  'batch.prefix': { doc: 'The text before the first value of a batch.' },
  'batch.separator': { doc: 'The text between the values of a batch.' },
  'batch.suffix': { doc: 'The text after the last value of a batch.' },
  'decimal.format': { default: 'BASE64', values: ['BASE64', 'NUMERIC'], doc: 'The form of decimals.' },
  ...retryDefinitions
}

const common = {
  verbatim: FRAMING,
  withoutEffect: ['kafka.retry.backoff.ms'],
  unsupported: {},
  families: /^(http|oauth2|batch|batching)\./
}

export const ownClass: SinkClass = {
  ...common,
  name: 'odradek.HttpSink',
  aliases: ['HttpSink', 'HttpSinkConnector'],
  toleratedWhenStored: [],
  served: changeDefaults(served, { 'http.headers.content.type': 'application/json' })
}

export const aivenClass: SinkClass = {
  ...common,
  name: 'io.aiven.kafka.connect.http.HttpSinkConnector',
  served: changeDefaults(served, { 'max.retries': '1', 'retry.backoff.ms': '3000', 'batch.prefix': '' })
}

export interface Framing {
  readonly prefix: string
  readonly separator: string
  readonly suffix: string
}

export const JSON_LIST: Framing = { prefix: '[', separator: ',', suffix: ']' }

export type Options = ReturnType<typeof readOptions>

export function readOptions(settings: Settings) {
  const url = required(settings, 'http.url')
  checkHttpUrl(url, { setting: 'http.url' })
  const authorization = oneOf(settings, 'http.authorization.type', AUTHORIZATIONS)
  if (authorization === 'oauth2') {
    checkHttpUrl(required(settings, 'oauth2.access.token.url'), { setting: 'oauth2.access.token.url' })
    for (const name of ['oauth2.client.id', 'oauth2.client.secret']) required(settings, name)
  }
  const batchSize = wholeNumber(settings, 'batch.max.size', { byDefault: 1, min: 1 })
  const framing = flag(settings, 'batching.enabled', false) ? readFraming(settings) : undefined
  return {
    url,
    headers: readHeaders(settings),
    proxy: readProxy(settings, { address: 'http.proxy.host', port: 'http.proxy.port' }),
    timeoutMs: 1000 * wholeNumber(settings, 'http.timeout', { byDefault: 1, min: 1, max: 2_000_000 }),
    /** The settings for tokens. */
    oauth: authorization === 'oauth2' ? settings : undefined,
    expiredStatuses: list(settings['oauth2.token.renew.on.status.codes']).map(Number),
    framing,
    batchSize: framing === undefined ? 1 : batchSize
  }
}

function readFraming(settings: Settings): Framing {
  if (!FRAMING.some((name) => name in settings)) return JSON_LIST
  const [prefix = '', separator = '\n', suffix = '\n'] = FRAMING.map((name) => settings[name])
  return { prefix, separator, suffix }
}

function readHeaders(settings: Settings): Record<string, string> {
  const headers: Record<string, string> = {}
  const add = (header: string, value: string, setting: string): void => {
    if (!HEADER_NAME.test(header)) refuse(setting, 'the name of a header has special characters')
    checkHeaderValue(value, { setting })
    headers[header.toLowerCase()] = value
  }
  const type = settings['http.headers.content.type']
  if (type !== undefined) add('content-type', type, 'http.headers.content.type')
  for (const [header, value] of readPairs(settings, 'http.headers.additional'))
    add(header, value, 'http.headers.additional')
  if (settings['http.authorization.type'] === 'static')
    add('authorization', required(settings, 'http.headers.authorization'), 'http.headers.authorization')
  return headers
}
