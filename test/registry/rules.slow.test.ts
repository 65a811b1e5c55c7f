// A writer refuses a schema whose rules it cannot execute, and names the rule: every writer, with every form of a rule.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { errorText } from '@odradek/base'
import { Kafka, topic } from '@odradek/client'
import { type Schema, ServiceError } from '@odradek/connect'
import { registryConverters } from '@odradek/connectors'
import { startKafka } from '@odradek/embedded/start-kafka'
import type { Clients } from '@odradek/operations'
import { avro, jsonSchema, protobuf, SchemaRegistry, type SchemaType } from '@odradek/schema-registry'
import { partial } from '@odradek/testkit/partial'
import { schemaReader } from '../../packages/programs/cli/src/console/schema-tools.ts'
import { runCommand } from '../../packages/programs/odradek/test/support/run-command.ts'
import { schemaClients } from '../../packages/programs/server/src/console/schemas.ts'
import { sendRecord } from '../../packages/services/operations/src/cluster/actions.ts'
import { ProxyClient } from '../http/proxy-client.ts'

const broker = await startKafka({ http: {}, schemaRegistry: true, logLevel: 'OFF' })
const kafka = new Kafka({ brokers: broker.bootstrapServers })
after(() => kafka.close().then(() => broker.close()))

const url = String(broker.schemaRegistryUrl)
const registry = new SchemaRegistry({ url })
const producer = kafka.producer({ lingerMs: 0 })
const admin = kafka.admin()
const headers = { 'content-type': 'application/json' }
const value = { card: '4000' }
const json = JSON.stringify(value)
const struct: Schema = { type: 'STRUCT', name: 'Payment', fields: [{ name: 'card', schema: { type: 'STRING' } }] }

async function call(address: string | undefined, line: string, body: object) {
  const response = await new ProxyClient(String(address)).request(line, { body, headers })
  assert.equal(response.status, 200, response.text)
  assert.equal(response.json.error_code ?? 200, 200, response.text)
  return response.json
}

interface Target {
  readonly name: string
  readonly schemaType: SchemaType
  readonly schema: string
  readonly id: number
}

/** Rejects if the value is refused. */
type Writer = (target: Target) => Promise<unknown>

const SERDES = { AVRO: avro, PROTOBUF: protobuf, JSON: jsonSchema }
const CONVERTERS = { AVRO: 'avro.Avro', PROTOBUF: 'protobuf.Protobuf', JSON: 'json.JsonSchema' }
const TYPES = ['AVRO', 'PROTOBUF', 'JSON'] as const

const createSerde = ({ name, schemaType, schema }: Target, options: object = {}) =>
  SERDES[schemaType]({ registry, topic: name, schema, preloadVersions: 0, ...options })

const send =
  (options: object): Writer =>
  async (target) =>
    producer.send(topic(target.name, { value: await createSerde(target, options) }), { value })

const convert =
  (settings: object) =>
  async ({ name, schemaType }: Pick<Target, 'name' | 'schemaType'>) => {
    const plugin = registryConverters('1').find((each) => each.name.endsWith(`${CONVERTERS[schemaType]}Converter`))
    const converter = plugin?.create({ 'schema.registry.url': url, ...settings }, partial({ isKey: false }))
    try {
      assert.ok(await converter?.fromConnect(struct, value, name))
    } catch (error) {
      // With errors.tolerance=all, a task would skip the record after a DataError.
      assert.ok(error instanceof ServiceError, 'the task must fail')
      throw error
    }
  }

const sendV3 =
  (choose: (target: Target) => object): Writer =>
  (target) =>
    call(broker.httpUrl, `POST /v3/clusters/any/topics/${target.name}/records`, {
      value: { ...choose(target), data: value }
    })

const sendV2 =
  (choose: (target: Target) => object): Writer =>
  async (target) => {
    const body = { ...choose(target), records: [{ value }] }
    const { status, text } = await new ProxyClient(broker.httpUrl).send(target.name, 'avro', body)
    assert.equal(status, 200, text)
  }

const readLine =
  (choose: (target: Target) => object): Writer =>
  async (target) => {
    const config = { 'schema.registry.url': url, 'value.schema': target.schema, ...choose(target) }
    const read = await schemaReader({ config, client: {}, io: partial({}), schemaType: 'AVRO', topic: target.name })
    assert.ok(read(json, 1).value)
  }

const WRITERS_OF_ALL_TYPES: Record<string, Writer> = {
  'a serde with a known schema': send({}),
  'a serde that looks its schema up': send({ autoRegisterSchemas: false }),
  'a serde with the latest version': send({ useLatestVersion: true, schema: undefined }),
  'a converter that registers': convert({}),
  'a converter that looks its schema up': convert({ 'auto.register.schemas': 'false' })
}

const WRITERS_OF_AVRO: Record<string, Writer> = {
  'a converter with the latest version': convert({ 'auto.register.schemas': 'false', 'use.latest.version': 'true' }),
  'a direct call of serialize': async (target) => (await createSerde(target)).serialize(value, target.name),
  'a Streams sink': async (target) =>
    (await createSerde(target, { topic: undefined })).prepareWriting({ topic: target.name, isKey: false }),
  'a Streams store': async (target) =>
    (await createSerde(target)).prepareWriting({ topic: 'store', isKey: false, internalTopic: 'store-changelog' }),
  'HTTP v3 with the latest version': sendV3(() => ({ subject_name_strategy: 'TOPIC_NAME' })),
  'HTTP v3 with a version': sendV3(() => ({ schema_version: 1 })),
  'HTTP v3 with an id': sendV3(({ id }) => ({ schema_id: id })),
  'HTTP v2 with an id': sendV2(({ id }) => ({ value_schema_id: id })),
  'HTTP v2 with a known schema': sendV2(({ schema }) => ({ value_schema: schema })),
  'the console': ({ name }) => {
    const clients = partial<Clients>({ admin, producer, ...schemaClients({ url }) })
    return sendRecord(clients, name, { key: null, value: json, headers: [], partition: 0, usesSchemas: true })
  },
  'odradek produce': async ({ name }) => {
    const args = ['produce', name, '--encode', 'value', '--registry', url, '--brokers', broker.bootstrapServers]
    const { code, text } = await runCommand(args, { input: json })
    assert.equal(code, 0, text)
  },
  'a console producer that registers': readLine(() => ({})),
  'a console producer that looks its schema up': readLine(() => ({ 'auto.register': 'false' })),
  'a console producer with the latest version': readLine(() => ({
    'auto.register': 'false',
    'use.latest.version': 'true'
  })),
  'a console producer with use.schema.id': readLine(({ id }) => ({
    'auto.register': 'false',
    'use.schema.id': `${id}`
  })),
  'a console producer with value.schema.id': readLine(({ id }) => ({ 'value.schema.id': `${id}` })),
  'a serde with a new version': (target) => send({ schema: { ...JSON.parse(target.schema), doc: 'serde' } })(target),
  'HTTP v3 with a new version': sendV3(({ schema }) => ({
    type: 'AVRO',
    schema: JSON.stringify({ ...JSON.parse(schema), doc: 'HTTP' })
  }))
}

// Every writer uses the schemas that the converters derive, so that a converter can look its own up.
const schemas = new Map<SchemaType, string>()
for (const schemaType of TYPES) {
  await convert({})({ name: schemaType, schemaType })
  schemas.set(schemaType, (await registry.getLatest(`${schemaType}-value`)).schema)
}

let count = 0
async function createTarget(schemaType: SchemaType, { ruleSet, config }: Form): Promise<Target> {
  const name = `payments-${++count}`
  const schema = String(schemas.get(schemaType))
  await broker.createTopics([{ name, partitions: 1 }])
  if (config) await call(url, `PUT /config/${name}-value`, config)
  const { id } = await call(url, `POST /subjects/${name}-value/versions`, { schemaType, schema, ruleSet })
  return { name, schemaType, schema, id }
}

interface Form {
  readonly ruleSet?: object
  readonly config?: object
  readonly isWritten?: boolean
}

const rule = (more: object = {}) => ({
  name: 'protect',
  kind: 'TRANSFORM',
  type: 'ENCRYPT',
  mode: 'WRITEREAD',
  ...more
})
const domain = (more?: object) => ({ domainRules: [rule(more)] })
const migrationRules = ['UPGRADE', 'DOWNGRADE', 'UPDOWN'].map((mode) => rule({ name: mode, mode }))
const forOthers = ['GATEWAY', 'SERVER', 'NONE'].map((enableAt) => rule({ name: enableAt, enableAt }))

const FORMS: Record<string, Form> = {
  'a rule for writing and reading': { ruleSet: domain({ onFailure: 'ERROR,NONE' }) },
  'a condition for writing': { ruleSet: { ...domain({ mode: 'WRITE', kind: 'CONDITION' }), enableAt: 'CLIENT' } },
  'a rule without a mode, after a disabled one': {
    ruleSet: { domainRules: [rule({ name: 'off', disabled: true }), rule({ mode: undefined })] }
  },
  'an encoding rule': { ruleSet: { encodingRules: [rule()] } },
  "a rule of the subject's default rule set": { config: { defaultRuleSet: domain() } },
  'a disabled rule that the override rule set enables': {
    ruleSet: domain({ disabled: true }),
    config: { overrideRuleSet: domain() }
  },
  'rules that are disabled, for readers, for migrations or for others': {
    ruleSet: {
      domainRules: [rule({ disabled: true }), rule({ name: 'read', mode: 'READ' }), ...forOthers],
      encodingRules: [rule({ disabled: true }), rule({ name: 'read', mode: 'READ' })],
      migrationRules
    },
    isWritten: true
  },
  'a rule set for a gateway': { ruleSet: { ...domain(), enableAt: 'GATEWAY' }, isWritten: true },
  'a rule that the override rule set disables': {
    ruleSet: domain(),
    config: { overrideRuleSet: domain({ disabled: true }) },
    isWritten: true
  }
}

async function assertRefused(title: string, writing: Promise<unknown>): Promise<void> {
  const message = await writing.then(() => 'written', errorText)
  assert.match(message, /does not execute its rule \\?"protect\\?" \(ENCRYPT\)/, `${title}: ${message}`)
  assert.doesNotMatch(message, /unencoded/, title)
}

for (const [title, form] of Object.entries(FORMS))
  test(`every writer ${form.isWritten ? 'accepts' : 'refuses'} a schema with ${title}`, async () => {
    await using consumer = kafka.consumer({})
    for (const schemaType of TYPES) {
      const target = await createTarget(schemaType, form)
      const writers = { ...WRITERS_OF_ALL_TYPES, ...(schemaType === 'AVRO' && WRITERS_OF_AVRO) }
      for (const [name, write] of Object.entries(writers)) {
        if (form.isWritten) await assert.doesNotReject(write(target), `${name}, ${schemaType}`)
        else await assertRefused(`${name}, ${schemaType}`, write(target))
      }
      const [end] = (await consumer.endOffsets([{ topic: target.name, partition: 0 }])).values()
      assert.equal(end > 0, form.isWritten ?? false)
    }
  })

test('a rule set that is configured later stops the writers that register, as in the serializers of Confluent', async () => {
  const target = await createTarget('AVRO', {})
  await call(url, `PUT /config/${target.name}-value`, { defaultRuleSet: domain() })

  await send({ autoRegisterSchemas: false })(target)
  for (const write of [send({}), convert({}), readLine(() => ({}))]) await assertRefused('registering', write(target))
})

test('a serde still reads with a schema that it cannot write', async () => {
  const target = await createTarget('AVRO', { ruleSet: domain() })
  const bytes = Buffer.of(0, 0, 0, 0, target.id, 8, ...Buffer.from(value.card))
  for (const options of [{}, { useLatestVersion: true }])
    assert.deepEqual((await createSerde(target, options)).deserialize(bytes, target.name), value)
})
