// The settings of the HTTP sink, which use the names of Aiven's connector.

import { definePluginSettings, required, type Settings, setting } from '@odradek/connect'
import { checkHeaderValue, checkHttpUrl, readProxy } from '../http-client.ts'
import { retryDefinitions } from '../retries.ts'
import { changeDefaults, type Definitions, readPairs, refuse, type SinkClass } from '../sink-class.ts'

export const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/
const AUTHORIZATIONS = ['none', 'static', 'oauth2'] as const
const FRAMING = ['batch.prefix', 'batch.separator', 'batch.suffix']

export const httpSettings = definePluginSettings({
  'http.url': { ...setting.required(setting.string()), importance: 'HIGH', doc: 'The URL that records are posted to.' },
  'http.authorization.type': { ...setting.oneOf(AUTHORIZATIONS, 'none'), doc: 'The authentication method.' },
  'http.headers.authorization': {
    ...setting.string(),
    type: 'PASSWORD',
    doc: 'The Authorization header, if http.authorization.type is static.'
  },
  'http.headers.content.type': { ...setting.string(), doc: 'The Content-Type header.' },
  'http.headers.additional': { ...setting.listOrEmpty(), doc: 'Additional headers, as a list of NAME:VALUE.' },
  'http.timeout': { ...setting.int(30, { min: 1, max: 2_000_000 }), doc: 'The request timeout, in seconds.' },
  'http.proxy.host': { ...setting.string(), doc: 'The host of an HTTP proxy.' },
  'http.proxy.port': { ...setting.int(-1, { min: -1, max: 65535 }), doc: 'The port of the proxy.' },
  'http.ssl.truststore.location': { ...setting.string(), doc: 'The truststore file, in JKS or PKCS #12 format.' },
  'http.ssl.truststore.password': { ...setting.string(), type: 'PASSWORD', doc: 'The password of the truststore.' },
  'http.ssl.trust.all.certs': {
    ...setting.boolean(false),
    doc: 'Whether to accept any server certificate without verification.'
  },
  'oauth2.access.token.url': { ...setting.string(), doc: 'The URL of the OAuth 2 token endpoint.' },
  'oauth2.client.id': { ...setting.string(), doc: 'The OAuth 2 client id.' },
  'oauth2.client.secret': { ...setting.string(), type: 'PASSWORD', doc: 'The OAuth 2 client secret.' },
  'oauth2.client.scope': { ...setting.string(), doc: 'The OAuth 2 scope to request.' },
  'oauth2.client.authorization.mode': {
    ...setting.oneOf(['HEADER', 'URL'], 'HEADER'),
    doc: 'Whether the client id and secret are sent in a header or in the form body.'
  },
  'oauth2.grant.type': { ...setting.string('client_credentials'), doc: 'The OAuth 2 grant type.' },
  'oauth2.request.grant.type.property': {
    ...setting.string('grant_type'),
    doc: 'The form field that carries the grant type.'
  },
  'oauth2.request.client.id.property': {
    ...setting.string('client_id'),
    doc: 'The form field that carries the client id.'
  },
  'oauth2.request.client.secret.property': {
    ...setting.string('client_secret'),
    doc: 'The form field that carries the client secret.'
  },
  'oauth2.response.token.property': {
    ...setting.string('access_token'),
    doc: 'The response field that contains the access token.'
  },
  'oauth2.token.renew.on.status.codes': {
    ...setting.list(['401']),
    doc: 'The HTTP status codes that cause the token to be renewed.'
  },
  'batching.enabled': {
    ...setting.boolean(false),
    doc: "Whether to send several values in one request. A batch is a JSON array, but is delimited text under Aiven's class or if a prefix, separator or suffix is set."
  },
  'batch.max.size': { ...setting.int(500, { min: 1 }), doc: 'Maximum number of values in a request.' },
  'batch.prefix': { ...setting.string(), doc: 'The text before the first value of a batch.' },
  'batch.separator': { ...setting.string(), doc: 'The separator between the values of a batch.' },
  'batch.suffix': { ...setting.string(), doc: 'The text after the last value of a batch.' },
  'decimal.format': {
    ...setting.oneOf(['BASE64', 'NUMERIC'], 'BASE64'),
    doc: 'How decimals are represented. A new HttpSink defaults to NUMERIC.'
  }
})

const served: Definitions = { ...httpSettings.descriptions, ...retryDefinitions }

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
  newDefaults: { 'decimal.format': 'NUMERIC' },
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
  const url = httpSettings.get(settings, 'http.url')
  checkHttpUrl(url, { setting: 'http.url' })
  const authorization = httpSettings.get(settings, 'http.authorization.type')
  if (authorization === 'oauth2') {
    checkHttpUrl(required(settings, 'oauth2.access.token.url'), { setting: 'oauth2.access.token.url' })
    for (const name of ['oauth2.client.id', 'oauth2.client.secret']) required(settings, name)
  }
  const batchSize = httpSettings.get(settings, 'batch.max.size')
  const framing = httpSettings.get(settings, 'batching.enabled') ? readFraming(settings) : undefined
  return {
    url,
    headers: readHeaders(settings),
    proxy: readProxy(settings, { address: 'http.proxy.host' }, () => httpSettings.get(settings, 'http.proxy.port')),
    timeoutMs: 1000 * httpSettings.get(settings, 'http.timeout'),
    /** The settings for `requestToken`. */
    oauth: authorization === 'oauth2' ? settings : undefined,
    expiredStatuses: httpSettings.get(settings, 'oauth2.token.renew.on.status.codes').map(Number),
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
  if (httpSettings.get(settings, 'http.authorization.type') === 'static')
    add('authorization', required(settings, 'http.headers.authorization'), 'http.headers.authorization')
  return headers
}
