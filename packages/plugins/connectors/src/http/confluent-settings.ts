// The settings of the HTTP sink for Confluent's connector class.

import { definePluginSettings, required, type Settings, setting } from '@odradek/connect'
import { basicAuthorization, checkHeaderValue, checkHttpUrl, readProxy } from '../http-client.ts'
import { retryDefinitions } from '../retries.ts'
import { changeDefaults, type Definitions, refuse, type SinkClass } from '../sink-class.ts'
import { readReportTopics, reportDefinitions } from './reports.ts'
import { HEADER_NAME, type Options } from './settings.ts'

const METHODS = ['POST', 'PUT', 'PATCH'] as const
const ON_NULL = ['ignore', 'delete', 'log', 'fail'] as const
const ON_ERROR = ['fail', 'log', 'ignore'] as const
const AUTHORIZATIONS = ['NONE', 'BASIC', 'OAUTH2'] as const
const FRAMING = ['batch.prefix', 'batch.separator', 'batch.suffix']

const confluentSettings = definePluginSettings({
  'http.api.url': {
    ...setting.required(setting.string()),
    importance: 'HIGH',
    doc: `The URL. After its host it may contain \${topic}, \${key} and fields of the value, such as \${customer.id}.`
  },
  'request.method': { ...setting.oneOf(METHODS, 'POST'), doc: 'The HTTP method of requests that carry values.' },
  'request.body.format': {
    ...setting.oneOf(['string', 'json'], 'string'),
    doc: "The body format. With string, a value is sent in Java's string representation, such as Struct{id=1}."
  },
  'json.decimal.format': {
    ...setting.oneOf(['BASE64', 'NUMERIC'], 'BASE64'),
    doc: 'How decimals are represented in JSON.'
  },
  'behavior.on.null.values': {
    ...setting.oneOf(ON_NULL, 'ignore'),
    doc: 'How to handle a record with a null value (a tombstone).'
  },
  'behavior.on.error': { ...setting.oneOf(ON_ERROR, 'fail'), doc: 'How to handle a record that the server rejects.' },
  headers: {
    ...setting.string(),
    type: 'PASSWORD',
    doc: "Request headers, as NAME:VALUE. The record's headers are sent too."
  },
  'header.separator': { ...setting.string('|'), doc: 'The separator between the request headers.' },
  'http.request.timeout.ms': {
    ...setting.int(30000, { min: 1, max: 2_000_000_000 }),
    doc: 'The request timeout.'
  },
  'http.proxy.host': { ...setting.string(), doc: 'The host of an HTTP proxy.' },
  'http.proxy.port': { ...setting.int(0, { min: -1, max: 65535 }), doc: 'The port of the proxy.' },
  'http.proxy.user': { ...setting.string(), doc: 'The user name for the proxy.' },
  'http.proxy.password': { ...setting.string(), type: 'PASSWORD', doc: 'The password of that user.' },
  'auth.type': { ...setting.oneOf(AUTHORIZATIONS, 'NONE'), doc: 'The authentication method.' },
  'connection.user': { ...setting.string(), doc: 'The user, for BASIC.' },
  'connection.password': { ...setting.string(), type: 'PASSWORD', doc: 'The password of that user.' },
  'oauth2.token.url': { ...setting.string(), doc: 'The URL of the OAuth 2 token endpoint.' },
  'oauth2.client.id': { ...setting.string(), doc: 'The OAuth 2 client id.' },
  'oauth2.client.secret': { ...setting.string(), type: 'PASSWORD', doc: 'The OAuth 2 client secret.' },
  'oauth2.client.scope': { ...setting.string('any'), doc: 'The OAuth 2 scope to request.' },
  'oauth2.client.auth.mode': {
    ...setting.oneOf(['header', 'url'], 'header'),
    doc: 'Whether the client id and secret are sent in a header or in the form body.'
  },
  'oauth2.token.property': {
    ...setting.string('access_token'),
    doc: 'The response field that contains the access token.'
  },
  'batch.max.size': { ...setting.int(1, { min: 1 }), doc: 'Maximum number of values in a request.' },
  'batch.json.as.array': { ...setting.boolean(true), doc: 'Whether even a single JSON value is sent in an array.' },
  'batch.prefix': { ...setting.string(), doc: 'The text before the first value of a batch.' },
  'batch.separator': { ...setting.string(','), doc: 'The separator between the values of a batch.' },
  'batch.suffix': { ...setting.string(), doc: 'The text after the last value of a batch.' },
  'retry.on.status.codes': { ...setting.list(['400-']), doc: 'The statuses to retry, such as 404,500-599.' }
})

const served: Definitions = { ...confluentSettings.descriptions, ...retryDefinitions, ...reportDefinitions }

export const confluentClass: SinkClass = {
  name: 'io.confluent.connect.http.HttpSinkConnector',
  served: changeDefaults(served, { 'max.retries': '5', 'retry.backoff.ms': '3000' }),
  verbatim: [
    ...FRAMING,
    'reporter.result.topic.name',
    'reporter.error.topic.name',
    'https.ssl.endpoint.identification.algorithm'
  ],
  // Deletes are always sent in order.
  withoutEffect: ['http.connect.timeout.ms', 'deletes.send.in.order', 'regex.separator', 'ssl.enabled'],
  unsupported: {
    'regex.patterns': '',
    'regex.replacements': '',
    'batch.key.pattern': 'somekey',
    'oauth2.jwt.enabled': 'false',
    'csfle.enabled': 'false'
  },
  families: /^(https?|oauth2|batch|behavior|connection|header|regex|reporter|request|retry|auth)\./,
  // Settings that start with `confluent.` configure Confluent's licensing.
  servedFamilies: /^(https\.ssl|reporter\.(admin|producer)|confluent\.(topic|license))\b/
}

export type ConfluentOptions = ReturnType<typeof readConfluentOptions>

export function readConfluentOptions(settings: Settings) {
  const url = confluentSettings.get(settings, 'http.api.url')
  checkHttpUrl(url, { setting: 'http.api.url' })
  if (/^https?:\/\/[^/?]*\$\{/.test(url)) refuse('http.api.url', 'the host must not contain variables')
  const authorization = confluentSettings.get(settings, 'auth.type')
  const isJson = confluentSettings.get(settings, 'request.body.format') === 'json'
  const options: Options = {
    url,
    headers: {
      ...(authorization === 'BASIC' &&
        basicAuthorization(required(settings, 'connection.user'), settings['connection.password'])),
      ...readHeaders(settings)
    },
    proxy: readProxy(
      settings,
      {
        address: 'http.proxy.host',
        user: 'http.proxy.user',
        password: 'http.proxy.password'
      },
      () => confluentSettings.get(settings, 'http.proxy.port')
    ),
    timeoutMs: confluentSettings.get(settings, 'http.request.timeout.ms'),
    oauth: authorization === 'OAUTH2' ? readOauth(settings) : undefined,
    expiredStatuses: [401],
    ...readBatches(settings, isJson)
  }
  return {
    ...options,
    isJson,
    method: confluentSettings.get(settings, 'request.method'),
    onNull: confluentSettings.get(settings, 'behavior.on.null.values'),
    onError: confluentSettings.get(settings, 'behavior.on.error'),
    retriedStatuses: confluentSettings.get(settings, 'retry.on.status.codes').map(parseRange),
    reportTopics: readReportTopics(settings)
  }
}

function readHeaders(settings: Settings): Record<string, string> {
  const items = (settings.headers ?? '')
    .split(confluentSettings.get(settings, 'header.separator'))
    .filter((item) => item.trim() !== '')
  return Object.fromEntries(
    items.map((item) => {
      const [name, ...rest] = item.split(':')
      if (rest.length === 0 || !HEADER_NAME.test(name.trim())) refuse('headers', 'each item must be NAME:VALUE')
      const value = rest.join(':').trim()
      checkHeaderValue(value, { setting: 'headers' })
      return [name.trim().toLowerCase(), value]
    })
  )
}

/** Translates the OAuth settings to the names that `requestToken` reads. */
function readOauth(settings: Settings): Settings {
  const url = required(settings, 'oauth2.token.url')
  checkHttpUrl(url, { setting: 'oauth2.token.url' })
  return {
    'oauth2.access.token.url': url,
    'oauth2.client.id': required(settings, 'oauth2.client.id'),
    'oauth2.client.secret': required(settings, 'oauth2.client.secret'),
    'oauth2.client.scope': settings['oauth2.client.scope'],
    'oauth2.client.authorization.mode': confluentSettings.get(settings, 'oauth2.client.auth.mode').toUpperCase(),
    'oauth2.grant.type': 'client_credentials',
    'oauth2.request.grant.type.property': 'grant_type',
    'oauth2.request.client.id.property': 'client_id',
    'oauth2.request.client.secret.property': 'client_secret',
    'oauth2.response.token.property': settings['oauth2.token.property']
  }
}

function readBatches(settings: Settings, isJson: boolean): Pick<Options, 'batchSize' | 'framing'> {
  const batchSize = confluentSettings.get(settings, 'batch.max.size')
  const [prefix = '', separator, suffix = ''] = FRAMING.map((name) => settings[name])
  if (!isJson) return { batchSize, framing: { prefix, separator, suffix } }
  if (prefix !== '' || separator !== ',' || suffix !== '')
    refuse('request.body.format', `${FRAMING.join(', ')} need the format string`)
  if (confluentSettings.get(settings, 'batch.json.as.array'))
    return { batchSize, framing: { prefix: '[', separator, suffix: ']' } }
  if (batchSize > 1) refuse('batch.json.as.array', 'false needs batch.max.size=1')
  return { batchSize, framing: undefined }
}

function parseRange(text: string): { from: number; to: number } {
  const [, from, to = from] =
    /^(\d{3})(?:-(\d{3}|))?$/.exec(text) ??
    refuse('retry.on.status.codes', 'each item must be like 404, 500-504 or 500-')
  return { from: Number(from), to: to === '' ? Number.POSITIVE_INFINITY : Number(to) }
}
