// Requests that are too large, unsigned or mistyped, and the secrets in their refusals.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { checkWorkerNames, type Herder, handleRequest, responseText, StandaloneHerder } from '../../src/index.ts'
import { RestError } from '../../src/plugins.ts'
import { createIdleHost } from '../worker/host.ts'

const host = createIdleHost()
host.plugins.add({
  type: 'sink',
  name: 'sink',
  version: '1',
  settings: { 'api.key': { values: ['a'] } },
  open: () => ({ write() {} })
})
const herder = new StandaloneHerder(host)

async function ask(method: string, url: string, body: string, to: Herder = herder): Promise<string> {
  const response = await handleRequest(to, { method, url, contentType: 'application/json', body })
  return `${response.status} ${responseText(response.body)}`
}

const create = (settings: object): Promise<string> =>
  ask(
    'POST',
    '/connectors',
    JSON.stringify({
      name: 'c',
      initial_state: 'STOPPED',
      config: { 'connector.class': 'sink', topics: 'in', ...settings }
    })
  )

test('the signature of a request between workers is checked before its body is parsed', async () => {
  const verify = (): never => {
    throw new RestError(403, 'unsigned')
  }
  const member = partial<Herder>({ cluster: { verify } })
  assert.match(await ask('POST', '/connectors/c/tasks', '[[[ no JSON', member), /^403 .*unsigned/)
  assert.match(await ask('PUT', '/connectors/c/fence/', '', member), /^403 .*unsigned/)
})

test('a body is measured before it is parsed, and brackets in strings do not count', async () => {
  assert.match(await ask('POST', '/connectors', '[{'.repeat(17)), /^400 .*at most 32 levels/)
  assert.match(await ask('POST', '/connectors', `[${'{},'.repeat(100_001)}`), /^413 .*at most 200000 values/)
  assert.match(await ask('POST', '/connectors', ' '.repeat(10 * 2 ** 20 + 1)), /^413 .*at most 10485760 bytes/)
  assert.match(await create({ topics: '', query: `\\"${'[{'.repeat(30_000)}` }), /^400 .*Must configure one of topics/)
})

test('the settings of a connector have limits', async () => {
  const many = Object.fromEntries(Array.from({ length: 10_001 }, (_, at) => [at, '']))
  assert.match(await create(many), /^413 .*at most 10000 settings/)
  assert.match(await create({ text: `$${'{a}$'.repeat(201)}` }), /^413 .*at most 200 references/)
  assert.match(await create({ topics: 'a,'.repeat(20_001) }), /^413 .*at most 20000 commas/)
  assert.match(await create({ 'transforms.a.regex': 'a'.repeat(50_001) }), /^400 .*50000 characters/)
  const backtracking = { topics: '', 'topics.regex': '(a+)+b', 'errors.deadletterqueue.topic.name': 'a'.repeat(60) }
  assert.match(await create(backtracking), /^400 .*backtracks too long/)
})

test('refusals contain no password', async () => {
  for (const refusal of [
    await create({ 'api.key': 'hunter2' }),
    await create({ 'tasks.max': 'https://user:hunter2@host/' }),
    await create({
      'connector.class': null,
      'basic.auth.user.info': 'user:hunter2',
      url: 'jdbc:x://h/d?password=hunter2'
    }),
    await ask('POST', '/connectors', 'hunter2')
  ]) {
    assert.match(refusal, /^400/)
    assert.doesNotMatch(refusal, /hunter2/)
  }
})

test('a misspelled setting of a transform or a converter is refused by name', async () => {
  const mask = { transforms: 'a', 'transforms.a.type': 'ReplaceField$Value', 'transforms.a.exclud': 'card' }
  assert.match(await create(mask), /^400 .*transforms.a.exclud is not a setting of .*did you mean exclude/)
  const json = { 'value.converter': 'JsonConverter', 'value.converter.schema.enable': 'false' }
  assert.match(await create(json), /^400 .*did you mean schemas.enable/)
  const harmless = { 'value.converter': 'StringConverter', 'value.converter.schema.enable': 'false' }
  assert.match(await create(harmless), /^201/)
})

test('an unknown setting of a converter is refused, unless it belongs to another converter', async () => {
  const validate = async (type: string, name: string): Promise<string> => {
    const config = {
      'connector.class': 'sink',
      name: 'v',
      topics: 'in',
      'value.converter': type,
      [`value.converter.${name}`]: 'true'
    }
    return await ask('PUT', '/connector-plugins/sink/config/validate', JSON.stringify(config))
  }
  for (const type of ['JsonConverter', 'StringConverter', 'ByteArrayConverter']) {
    assert.match(await validate(type, 'encrypt'), /"error_count":1.*value.converter.encrypt is not a setting/)
    for (const name of ['schemas.enable', 'schema.registry.url'])
      assert.match(await validate(type, name), /"error_count":0/)
  }
  assert.match(await validate('StringConverter', 'decimal.format'), /"error_count":0/)
})

test("a misspelled setting of Debezium's transforms is refused, and only reported for a stored connector", async () => {
  const unwrap = {
    transforms: 'a',
    'transforms.a.type': 'ExtractNewRecordState',
    'transforms.a.drop.tombstone': 'false'
  }
  const settings = { 'connector.class': 'sink', name: 'old', topics: 'in', ...unwrap }
  assert.throws(() => herder.checks.validated(settings), /did you mean drop.tombstones/)
  herder.checks.validated(settings, { isStored: true })
  assert.match(host.lines.join(), /transforms.a.drop.tombstone is not a setting/)
})

test('a connector can have 1,000 transforms and settings of some megabytes', async () => {
  const aliases = Array.from({ length: 1000 }, (_, at) => `t${at}`)
  const transforms = aliases.flatMap((alias) => [
    [`transforms.${alias}.type`, 'org.apache.kafka.connect.transforms.InsertField$Value'],
    [`transforms.${alias}.static.field`, alias],
    [`transforms.${alias}.static.value`, 'x']
  ])
  const settings = { ...Object.fromEntries(transforms), transforms: aliases.join(), text: 'x'.repeat(2 ** 21) }
  const config = { 'connector.class': 'sink', name: 'large', topics: 'in', ...settings }
  const response = await ask('PUT', '/connector-plugins/sink/config/validate', JSON.stringify(config))
  assert.match(response.slice(0, 100), /^200 .*"error_count":0/)
})

test('settings that no transform could mean, and those of a converter that is not named, get a warning', () => {
  const leftOver = {
    transforms: 'a',
    'transforms.a.type': 'ExtractField$Value',
    'transforms.a.field': 'id',
    'transforms.a.fields': 'id',
    'value.converter.schemas.enable': 'false'
  }
  herder.checks.validated({ 'connector.class': 'sink', name: 'left', topics: 'in', ...leftOver })
  assert.match(host.lines.join(), /transforms.a.fields is not a setting.*value.converter.schemas.enable has no effect/)
})

test('a misspelled setting of a converter in a file of the worker or the connector gets a warning', async () => {
  const other = createIdleHost({ 'key.converter': 'JsonConverter', 'key.converter.schema.enable': 'false' })
  other.plugins.add({ type: 'sink', name: 'sink', version: '1', open: () => ({ write() {} }) })
  const started = new StandaloneHerder(other)
  const json = { 'value.converter': 'JsonConverter', 'value.converter.schemas.enabled': 'false' }
  await started.create({ 'connector.class': 'sink', name: 'c', topics: 'in', ...json }, 'STOPPED', { isStored: true })
  assert.match(other.lines.join(), /key.converter.schema.enable is not a.*value.converter.schemas.enabled is not a/)
})

test('an unknown setting of a worker stops its start when it concerns security, and is reported otherwise', () => {
  const known = [
    'listeners.https.ssl.client.auth',
    'producer.sasl.jaas.config',
    'ssl.protocol',
    'key.converter.x',
    'plugin.path'
  ]
  assert.deepEqual(checkWorkerNames(Object.fromEntries(known.map((name) => [name, '']))), [])
  assert.match(checkWorkerNames({ 'offset.flush.intervall.ms': '1' }).join(), /did you mean offset.flush.interval.ms/)
  assert.doesNotThrow(() => checkWorkerNames({ 'sasl.username': 'a', 'producer.ssl.enabled': 'true' }))
  for (const name of [
    'rest.extension.class',
    'listeners.https.ssl.client.oauth',
    'consumer.security.protocoll',
    'odradek.file.connector.enable'
  ])
    assert.throws(() => checkWorkerNames({ [name]: 'x' }), { name: 'ConfigException', message: /did you mean/ })
})

test('a response has all digits of an offset', () => {
  assert.equal(responseText({ lsn: 2n ** 62n + 1n }), '{"lsn":4611686018427387905}')
})
