// Builds the HTTP sink's requests for Confluent's connector class, where each record can affect the URL and add
// headers.

import type { ConnectValue, SinkContext, SinkRecord } from '@odradek/connect'
import { DataError, formatValue, isObject, JsonConverter, javaText, ownField } from '@odradek/connect'
import type { World } from '@odradek/world'
import { INVALID_HEADER_VALUE } from '../http-client.ts'
import type { ConfluentOptions } from './confluent-settings.ts'
import type { Dialect } from './dialect.ts'
import { Reports } from './reports.ts'
import { HEADER_NAME } from './settings.ts'

const VARIABLE = /\$\{([^}]*)\}/g
const KEY = `\${key}`
/** Record headers that are dropped, because a producer must not control the target server or the request's framing. */
const CONNECTION_HEADERS =
  /^(?:host|content-length|transfer-encoding|connection|keep-alive|upgrade|expect|te|trailer|proxy-.*)$/

export async function confluentDialect(
  world: World,
  context: SinkContext,
  options: ConfluentOptions
): Promise<Dialect> {
  const { settings, log } = context
  const { url, method, headers, onNull, onError, retriedStatuses, reportTopics } = options
  const json = new JsonConverter({ 'schemas.enable': 'false', 'decimal.format': settings['json.decimal.format'] })
  const reports = reportTopics.length === 0 ? undefined : await Reports.open(world, settings, reportTopics)
  // Append the key, because a DELETE of the base URL would affect all keys.
  const deleteUrl = url.includes(KEY) ? url : url.replace(/\/?(?=[?#]|$)/, () => `/${KEY}`)
  const toBody = ({ valueSchema, value }: SinkRecord): string | Buffer => {
    if (options.isJson) return json.fromConnect(valueSchema, value) ?? ''
    return value instanceof Uint8Array ? Buffer.from(value) : javaText(valueSchema, value)
  }
  return {
    urlSetting: 'http.api.url',
    isTolerant: onError !== 'fail',
    hasConstantBackoff: false,
    hasRecordUrls: /\$\{(?!topic\})/.test(url),
    encode(record) {
      const isDelete = record.value === null
      if (isDelete && onNull === 'fail') throw new DataError('the record has no value: set behavior.on.null.values')
      if (isDelete && onNull === 'log') log(`${position(record)} has no value, and is skipped`)
      if (isDelete && onNull !== 'delete') return undefined
      const target = {
        url: fillUrl(isDelete ? deleteUrl : url, record),
        headers: { ...recordHeaders(record), ...headers }
      }
      return isDelete
        ? { record, target: { ...target, method: 'DELETE' }, body: '' }
        : { record, target: { ...target, method }, body: toBody(record) }
    },
    isRetried: (status) => retriedStatuses.some(({ from, to }) => status >= from && status <= to),
    async reject(record, error) {
      if (onError === 'fail') throw error
      log(`${position(record)} is skipped: ${error.message}`, onError === 'log' ? 'WARN' : 'INFO')
    },
    report: reports && ((item, response) => reports.send(item, response)),
    flush: reports && (() => reports.flush()),
    close: reports && (() => reports.close())
  }
}

function position({ topic, originalTopic = topic, partition, offset }: SinkRecord): string {
  return `${originalTopic}-${partition}@${offset}`
}

function fillUrl(template: string, record: SinkRecord): string {
  return template.replace(VARIABLE, (variable, name: string) => {
    const value = name === 'topic' || name === 'key' ? record[name] : name.split('.').reduce(nestedField, record.value)
    const text = value === null ? '' : javaText(name === 'key' ? record.keySchema : null, value)
    // An empty, `.` or `..` segment would send the request to the collection or its parent.
    if (/^\.{0,2}$/.test(text)) throw new DataError(`the record has no value for ${variable} that can be used in a URL`)
    return encodeURIComponent(text.toWellFormed())
  })
}

function nestedField(value: ConnectValue, name: string): ConnectValue {
  return isObject(value) ? ownField(value, name) : null
}

function recordHeaders(record: SinkRecord): Record<string, string> {
  const headers = record.headers.filter(({ name }) => !CONNECTION_HEADERS.test(name.toLowerCase()))
  return Object.fromEntries(
    headers.map(({ name, schema, value }) => {
      const text = value === null ? '' : formatValue(schema, value)
      if (!HEADER_NAME.test(name) || INVALID_HEADER_VALUE.test(text))
        throw new DataError('a header of the record has characters that HTTP forbids: use the transform DropHeaders')
      return [name.toLowerCase(), text]
    })
  )
}
