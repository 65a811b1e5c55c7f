// What a worker refuses when a connector is submitted, before any task starts.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ConfigError, type Settings, type SinkConnector } from '@odradek/connect'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import { partial } from '@odradek/testkit/partial'
import { checkInstalled, importOptional } from '../src/optional-package.ts'

const URL = 'http://127.0.0.1:1'
const CLIENT = { 'oauth2.client.id': 'i', 'oauth2.client.secret': 's' }
const POSTGRES = {
  'topic.prefix': 'db',
  'database.hostname': '127.0.0.1',
  'database.port': '1',
  'database.dbname': 'd',
  'database.user': 'u',
  'database.sslmode': 'disable',
  'slot.name': 's',
  'publication.name': 'p',
  'max.batch.size': '2',
  'table.poll.interval.ms': '1000',
  'tombstones.on.delete': 'false'
}
const CONFLUENT_HTTP = 'io.confluent.connect.http.HttpSinkConnector'

test('one wrong setting among valid ones is refused by its name', () => {
  const connectors = ownConnectors(partial({}), '1')
  const cases: [name: string, valid: Settings, wrong: Settings][] = [
    [
      'HttpSink',
      { 'http.url': URL, 'http.authorization.type': 'oauth2', 'oauth2.access.token.url': URL, ...CLIENT },
      {
        'http.url': 'http://',
        'oauth2.access.token.url': 'file:///token',
        'oauth2.client.secret': '',
        'http.headers.additional': 'a(:b',
        'max.retries': 'x'
      }
    ],
    [
      CONFLUENT_HTTP,
      {
        'http.api.url': URL,
        'auth.type': 'oauth2',
        'oauth2.token.url': URL,
        ...CLIENT,
        'batch.prefix': '<',
        'reporter.bootstrap.servers': '127.0.0.1:1'
      },
      {
        'http.api.url': 'ftp://127.0.0.1',
        'oauth2.token.url': 'x',
        headers: 'a:b\x01c',
        'request.body.format': 'json',
        'reporter.error.topic.name': 'a b'
      }
    ],
    [
      CONFLUENT_HTTP,
      { 'http.api.url': URL, 'request.body.format': 'json', 'batch.max.size': '2' },
      { 'batch.json.as.array': 'false' }
    ],
    [
      'ElasticsearchSink',
      { 'connection.url': URL },
      { 'connection.url': ' ', 'data.stream.type': 'logs', 'max.retries': 'x' }
    ],
    [
      'S3Sink',
      { 's3.bucket.name': 'b', 'flush.size': '1', 'aws.access.key.id': 'a', 'aws.secret.access.key': 's' },
      { 'flush.size': '0', 'partitioner.class': 'x', 's3.credentials.provider.class': 'x' }
    ],
    [
      'PostgresSource',
      POSTGRES,
      {
        'field.name.adjustment.mode': 'avro',
        'signal.enabled.channels': 'kafka',
        'column.mask.hash.x.with.salt.s': 'a'
      }
    ]
  ]
  for (const [name, valid, wrong] of cases) {
    const { check } = connectors.find((one) => [one.name, ...(one.aliases ?? [])].includes(name)) ?? assert.fail(name)
    check?.(valid)
    for (const [setting, value] of Object.entries(wrong))
      assert.throws(
        () => check?.({ ...valid, [setting]: value }),
        (error) => error instanceof ConfigError && error.message.includes(setting),
        setting
      )
  }
})

test('a missing package refuses a new connector and fails the task of a stored one, unlike a broken package', async () => {
  const missing = { name: '@odradek/not-installed', neededBy: 'A test' }
  assert.throws(() => checkInstalled(missing), /npm install @odradek\/not-installed/)
  checkInstalled(missing, { isStored: true })
  await assert.rejects(importOptional(missing), /npm install/)
  await assert.rejects(importOptional({ ...missing, name: 'data:text/javascript,(' }), SyntaxError)
})

test('a sink is spared repeated rows only if it would store them twice', () => {
  const connectors = ownConnectors(partial({}), '1')
  const rows: [name: string, Settings, isAppending: boolean][] = [
    ['FileStreamSink', {}, true],
    ['S3Sink', {}, true],
    ['HttpSink', {}, true],
    [CONFLUENT_HTTP, { 'http.api.url': URL }, true],
    [CONFLUENT_HTTP, { 'http.api.url': URL, 'request.method': 'put' }, false],
    [CONFLUENT_HTTP, { 'http.api.url': URL, 'request.method': 'patch' }, false],
    ['IcebergSink', {}, true],
    ['IcebergSink', { 'iceberg.tables.upsert-mode-enabled': 'true' }, false]
  ]
  for (const [name, settings, isAppending] of rows) {
    const sink = connectors.find((one) => [one.name, ...(one.aliases ?? [])].includes(name)) as SinkConnector
    assert.deepEqual(sink.appending?.(settings, 't'), isAppending ? {} : undefined, JSON.stringify([name, settings]))
  }
})
