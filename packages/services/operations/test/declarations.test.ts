// Files as people save them give the same declarations, and wrong ones give their line and cause.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { declareTopics, parseDeclarations, readDeclarations } from '../src/apply/index.ts'

const root = mkdtempSync(join(tmpdir(), 'odradek-declarations-'))
after(() => rmSync(root, { recursive: true }))

const TOPIC = `apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata:
  name: orders
spec:
  partitions: 3
  config:
    retention.ms: 86400000
`
const USER = `apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: ann
spec:
  authentication:
    type: scram-sha-512
    password:
      valueFrom:
        secretKeyRef: { name: ann-login, key: password }
`
const JSON_TOPIC = {
  apiVersion: 'kafka.strimzi.io/v1',
  kind: 'KafkaTopic',
  metadata: { name: 'other', uid: 'x' },
  spec: { topicName: 'orders', partitions: 3, config: { 'retention.ms': 86_400_000 } },
  status: {}
}

function read(files: Record<string, string | Buffer>, paths = Object.keys(files)) {
  const cwd = mkdtempSync(join(root, 'case-'))
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true })
    writeFileSync(join(cwd, name), content)
  }
  return readDeclarations(paths, { cwd, env: {} })
}

const parse = (text: string, env = {}) => parseDeclarations([{ file: 'f', text }], { env })
const utf16 = (text: string) => Buffer.from(text, 'utf16le')

const SAME: Record<string, string | Buffer> = {
  'a byte order mark and CRLF': `\uFEFF${TOPIC.replaceAll('\n', '\r\n')}`,
  'CR alone': TOPIC.replaceAll('\n', '\r'),
  'UTF-16 of PowerShell': utf16(`\uFEFF${TOPIC}`),
  'UTF-16 big-endian': utf16(`\uFEFF${TOPIC}`).swap16(),
  'two files that were joined': `\uFEFF${TOPIC}\uFEFF---\n${TOPIC}`,
  'empty documents and comments': `---\n# Source: {{ chart }}\n---\n${TOPIC}...\n---\n`,
  'tabs after colons and at the ends of lines': TOPIC.replaceAll(': ', ':\t').replaceAll('\n', '\t\n'),
  'a ConfigMap that has a template': `${TOPIC}---\napiVersion: v1\nkind: ConfigMap\ndata:\n  a: |\n    {{ alert }}\n`,
  'quoted numbers': TOPIC.replace(/(?<= )\d+$/gm, '"$&"'),
  "Helm's numbers": TOPIC.replace('86400000', '8.64e+07'),
  'a list of kubectl': `apiVersion: v1\nkind: List\nitems:\n- ${TOPIC.replaceAll('\n', '\n  ')}`,
  'JSON with tabs': JSON.stringify([JSON_TOPIC], null, '\t'),
  'anchors and merges': TOPIC.replace(
    'spec:',
    'status: &base { partitions: 3, config: { flush.ms: 1 } }\nspec:'
  ).replace('partitions: 3\n', '<<: *base\n')
}

for (const [form, content] of Object.entries(SAME)) {
  test(`a file gives the same topic with ${form}`, async () => {
    const { topics } = await read({ 'a.yaml': content })
    const found = topics.map(({ name, partitions, replicas, configs }) => [name, partitions, replicas, configs])
    assert.deepEqual(found, [['orders', 3, undefined, { 'retention.ms': '86400000' }]])
  })
}

const WRONG: [from: string, to: string, message: RegExp][] = [
  ['  partitions', '\tpartitions', /^f:6: the line is indented with a tab/],
  ['  partitions', '  partition', /^f:6: spec.partition is unknown: did you mean partitions\?$/],
  ['partitions', 'replicationFactor', /^f:6: .*did you mean replicas\?$/],
  ['  config:', 'config:', /^f:7: config is unknown/],
  ['    retention', '  retention', /^f:8: spec.retention.ms is unknown/],
  ['    retention', '\u00a0\u00a0retention', /^f:8: .*whitespace other than spaces$/],
  [': 3', ':\u00a03', /^f:6: this line has a no-break space/],
  [': 86400000', ':\u00a01', /^f:7: spec.config has a no-break space/],
  [': 3', ': 0', /^f:6: spec.partitions must be a positive integer, not 0$/],
  [': 3', ':', /^f:6: spec.partitions has no value$/],
  [': 3', ': {{ .Values.partitions }}', /^f:6: this is a template/],
  [': 3', ': *none', /^f:6: .*has no anchor/],
  [': 3', ': !env COUNT', /^f:6: this is not valid YAML/],
  ['86400000', '!!binary MQ==', /^f:8: spec.config.retention.ms has the tag !!binary, which is not supported$/],
  ['\n    retention.ms: 86400000', ' !!set { retention.ms }', /^f:7: spec.config has the tag !!set/],
  ['\n    retention.ms: 86400000', ' !!omap [retention.ms: 1]', /^f:7: spec.config has the tag !!omap/],
  ['\n    retention.ms: 86400000', ' { retention.ms }', /^f:7: spec.config.retention.ms has no value$/],
  ['retention.ms: 86400000', '<<: { a: 1 }\n    <<: { a: 2 }', /^f:9: spec.config.<< is given twice/],
  ['retention.ms: 86400000', '<<:', /^f:8: spec.config.<< must be a map/],
  ['retention.ms: 86400000', '[a]: 1', /^f:8: spec.config has a key that is not a string$/],
  ['config:', 'config: &self\n    <<: *self', /merges too many maps/],
  ['86400000', '!Ref Retention', /^f:8: this is not valid YAML/],
  ['86400000', '', /^f:8: spec.config.retention.ms has no value$/],
  ['86400000', '7d', /^f:8: .*must be a whole number, not 7d: did you mean 604800000\?$/],
  ['86400000', '60.000', /^f:8: .*must be a whole number/],
  ['86400000', '1.5e0', /^f:8: .*must be a whole number/],
  ['86400000', '9.223372036854776e+18', /^f:8: .*the largest value is 9223372036854775807/],
  ['retention.ms: 86400000', 'preallocate: yes', /^f:8: .*true or false/],
  ['retention.ms: 86400000', 'retention: { ms: 1 }', /^f:8: .*must be a single value, not a map$/],
  ['86400000\n', `86400000\n${TOPIC}`, /^f:9: this name is given twice; if another resource/],
  ['orders', 'my orders', /^f:4: .*is not a valid topic name/],
  ['  name: orders', '  labels: {}', /^f:3: metadata.name is missing$/],
  ['KafkaTopic', 'KafkaTopics', /^f:2: kind KafkaTopics is unknown: did you mean KafkaTopic\?$/],
  ['orders', 'orders\n  labels: { odradek/delete: true }', /^f:5: .*belongs under annotations$/],
  ['strimzi', 'jikkou', /^f:1: apiVersion of a KafkaTopic must be kafka.strimzi.io\/v1/],
  ['orders', 'orders\n  annotations: { odradek.io/delete: true }', /^f:5: .*did you mean odradek\/delete\?$/]
]

test('a mistake is reported with its line and cause', () => {
  for (const [from, to, message] of WRONG) assert.throws(() => parse(TOPIC.replace(from, to)), { message }, to)
})

const resource = (kind: string, spec: string) => {
  const group = kind.startsWith('Kafka') ? 'kafka.strimzi.io' : 'schemaregistry.jikkou.io'
  return `apiVersion: ${group}/v1\nkind: ${kind}\nmetadata: { name: a }\nspec: ${spec}`
}
const subject = (spec: string) => resource('SchemaRegistrySubject', `{ schemaType: JSON, ${spec} }`)

test('a schema that is written as YAML keeps its numbers, or is refused', () => {
  const parseSchema = (value: string) => parse(subject(`schema: { enum: [${value}] }`)).subjects[0].schema.schema

  assert.equal(parseSchema('0, -1.50, 1e+06, .5, "01", true, null'), '{"enum":[0,-1.5,1000000,0.5,"01",true,null]}')
  for (const value of ['99999999999999.999', '9007199254740993', '01234', '0x10', '.inf', '.nan', '1e999', '1e-999']) {
    assert.throws(() => parseSchema(value), /spec.schema.enum\[0\] would not stay/, value)
  }
  assert.throws(() => parseSchema('!!set { a }'), /has the tag !!set/)
  assert.throws(() => parseSchema('&self [*self]'), /must be given as text/)
})

test('a rate of bytes is a whole number, so a dot between thousands is refused', () => {
  const parseQuotas = (quotas: string) => parse(resource('KafkaUser', `{ quotas: { ${quotas} } }`)).users[0].quotas

  assert.deepEqual(parseQuotas('producerByteRate: 1.048576e+06, consumerByteRate: 5.0, requestPercentage: 0.125'), {
    producer_byte_rate: 1_048_576,
    consumer_byte_rate: 5,
    request_percentage: 0.125
  })
  for (const name of ['producerByteRate', 'consumerByteRate']) {
    assert.throws(() => parseQuotas(`${name}: 500.000`), /Rate must be a whole number above 0, not 500.000/)
  }
})

test('two declarations of a schema may differ in their layout, and in nothing else', () => {
  const parseBoth = (schema: string) =>
    parse(`${subject('schema: { maximum: 1 }')}\n---\n${subject(`compatibilityLevel: FULL, schema: '${schema}'`)}`)

  assert.equal(parseBoth('{ "maximum": 1 }').subjects[0].level, 'FULL')
  assert.throws(() => parseBoth('{ "maximum": 1.00000000000000001 }'), /with other schema/)
})

test('what a run would ignore is refused', () => {
  assert.throws(() => parse(subject('schema: {}, compatibilityLevel: null')), /cannot be reset with null/)
  assert.throws(() => parse(subject('schema: {}, mode: READWRITE')), /spec.mode is not supported/)

  const withLevel = `${subject('schema: {}')}\n---\n${subject('schema: {}, compatibilityLevel: FULL')}`
  assert.deepEqual(
    parse(withLevel).subjects.map(({ level }) => level),
    ['FULL']
  )
  const expiring = resource('KafkaUser', '{ authentication: { type: scram-sha-512, validityDays: 20 } }')
  assert.throws(() => parse(expiring), /validityDays needs the type tls/)

  const onCluster = (name: string) =>
    resource(
      'KafkaUser',
      `{ authorization: { acls: [{ operation: Alter, resource: { type: cluster, name: ${name} } }] } }`
    )
  assert.throws(() => parse(onCluster('orders')), /name does not limit a permission on the cluster/)
  for (const name of ['kafka-cluster', '"*"']) assert.equal(parse(onCluster(name)).users[0].acls.length, 1)
})

test('a name without a value removes no permissions, quotas or settings', () => {
  for (const spec of [
    '',
    '\n  quotas:',
    '\n  authentication:',
    '\n  authorization:',
    '\n  authorization:\n    acls:'
  ]) {
    assert.throws(() => parse(resource('KafkaUser', spec)), /has no value: write/, spec)
  }
  assert.throws(() => parse(resource('KafkaConnector', '\n  class: A\n  config:')), /config has no value: write \{\}/)
  assert.deepEqual(parse(resource('KafkaUser', '{ authorization: { acls: [] }, quotas: {} }')).users[0].acls, [])
})

test('the resources of two clusters are not applied to one', () => {
  const labelled = (name: string) => TOPIC.replace('orders', `${name}\n  labels: { strimzi.io/cluster: ${name} }`)
  assert.throws(
    () => parse(`${labelled('test')}---\n${labelled('live')}`),
    /f:15: this is for the cluster live, and f:5/
  )
})

test('a folder is read with its subfolders, and what is skipped is reported', async () => {
  const { topics, subjects, skipped } = await read(
    {
      'k/a/topic.YML': TOPIC,
      'k/..data/topic.yaml': 'not: [yaml',
      'k/cluster.yaml': 'apiVersion: kafka.strimzi.io/v1\nkind: Kafka\nmetadata: { name: main }',
      'k/main.ts': 'throw new Error()',
      'k/order.json': '"string"\r\n',
      'k/paused.yaml': TOPIC.replace('orders', 'x\n  annotations: { strimzi.io/managed: "false" }'),
      'k/subject.yaml': `apiVersion: schemaregistry.jikkou.io/v1beta2\nkind: SchemaRegistrySubject\nmetadata: { name: s }\nspec: { schemaType: AVRO, schema: { $ref: order.json } }`
    },
    ['k']
  )

  assert.deepEqual([topics.map(({ name }) => name), subjects[0].schema.schema], [['orders'], '"string"\n'])
  assert.deepEqual(skipped.map(({ text }) => text).sort(), [
    'Kafka main',
    'KafkaTopic x, which is not managed',
    'a module is loaded only if you pass its path',
    'it has no resource'
  ])
})

test('files that cannot be read, or that declare nothing, are refused', async () => {
  await assert.rejects(
    read({ a: Buffer.from(`${TOPIC}# f\xfcr`, 'latin1') }, ['a', 'b']),
    /a:9: this is not UTF-8.*\nb: there is no such/
  )
  await assert.rejects(read({ a: '# nothing yet\n' }), /There is no topic, queue, user, subject or connector in a$/)
})

test('a password comes from a Secret, the environment or a provider, and is never quoted', () => {
  const secret = (data: string) => `---\napiVersion: v1\nkind: Secret\nmetadata: { name: ann-login }\n${data}`
  const direct = (text: string) => USER.replace(/password:\n.*/s, `password: ${text}`)
  const passwordOf = (text: string, env = {}) => parse(text, env).users[0].password

  assert.equal(passwordOf(USER + secret('data: { password: MDA3Cg== }')), '007')
  assert.equal(passwordOf(USER + secret('stringData: { password: 007 }')), '007')
  assert.equal(passwordOf(USER, { ANN_LOGIN_PASSWORD: 'a' }), 'a')
  assert.equal(passwordOf(direct(`\${env:P}`), { P: 'b' }), 'b')

  assert.throws(() => parse(USER), /f:10: .*or set ANN_LOGIN_PASSWORD/)
  assert.throws(() => parse(USER, { ANN_LOGIN_PASSWORD: '' }), /password is empty/)
  for (const text of [
    direct('hunter2'),
    direct('*hunter2'),
    direct('!hunter2 x'),
    direct('|hunter2'),
    direct('{hunter2}'),
    USER + secret('data: { password: hunter2 }')
  ]) {
    assert.throws(
      () => parse(text),
      ({ message }: Error) => /^f:\d+: /.test(message) && !message.includes('hunter2'),
      text
    )
  }
})

test('a module of a CommonJS package is loaded, and its error has a line', async () => {
  const files = {
    'package.json': '{ "type": "commonjs" }',
    'a.ts':
      "import { count } from './b'\nclass A { a = { name: 'a', key: {}, value: {}, config: { numPartitions: count } } }\nexport class B { static all = [new A()] }",
    'b.ts': 'export const count: number = 4',
    'c.ts': 'export const a = 1\nthrow new Error("no URL")'
  }

  const [{ partitions, place }] = (await read(files, ['a.ts'])).topics
  assert.deepEqual([partitions, place], [4, { file: 'a.ts', line: 2 }])
  await assert.rejects(read(files, ['b.ts', 'c.ts']), /b.ts: the module exports no topic.*\nc.ts:2: .*no URL/)
})

test('the objects of a program keep their digits, or are refused', () => {
  const declare = (config: object) => declareTopics([{ name: 'a', config }], { file: 'f' }).topics[0]

  assert.deepEqual(declare({ configs: { 'flush.ms': 2 ** 63 } }).configs, { 'flush.ms': '9223372036854775807' })
  assert.throws(() => declare({ configs: { 'flush.ms': 2 ** 60 } }), /more digits than a number can hold/)
  assert.throws(() => declare({ numPartitions: Number.NaN }), /numPartitions must be a positive integer/)
  assert.throws(() => declare({ replicas: 3 }), /did you mean replicationFactor/)
})

const DEFINE_TOPIC = 'const topic = (name, config = {}) => ({ name, key: {}, value: {}, config })\n'

test('a module outside any project imports the running installation, and is not also listed as skipped', async () => {
  const { topics, skipped } = await read(
    {
      'k/a.mts':
        "import { topic } from 'odradek'\nexport const a = topic('a'), b = topic('b', { config: { configs: {} } })"
    },
    ['k', 'k/a.mts']
  )
  assert.deepEqual([topics.map(({ isReference }) => isReference), skipped], [[true, undefined], []])
})

test('a module declares a topic however an export holds it', async () => {
  const exports = {
    promise: 'Promise.resolve(T)',
    late: '{ all: [new Promise((resolve) => setTimeout(resolve, 1, [T]))] }',
    key: "new Map([[T, 'handler']])",
    item: 'new Set([[T]])',
    iterator: '[1].values().map(() => T)',
    staticGetter: 'class { static get a() { return T } }',
    inheritedStatic: 'class extends (class { static a = T }) {}',
    getter: 'new (class { #a = T; get a() { return this.#a } })()',
    inherited: 'Object.create({ a: T })',
    lazy: '[[{ get a() { return new Promise((resolve) => setTimeout(resolve, 1, T)) } }]]',
    symbol: '{ [Symbol()]: T }',
    member: "{ ...topic('promise'), retries: T }"
  }
  const lines = Object.entries(exports).map(
    ([name, code]) => `export const ${name} = ${code.replace(/\bT\b/, `topic('${name}')`)}`
  )
  const others = `export const never = new Promise(() => {})
    export const waiting = [new Promise(() => {})]
    export const endless = new (class A { get next() { return new A() } })()
    export default topic('default')`
  const { topics, skipped } = await read({
    'a.mjs': DEFINE_TOPIC + [...lines, others].join('\n'),
    'b.cjs': `${DEFINE_TOPIC}module.exports = Promise.resolve({ a: topic('common') })`
  })

  assert.deepEqual(topics.map(({ name }) => name).sort(), [...Object.keys(exports), 'default', 'common'].sort())
  assert.deepEqual(skipped, [])
})

test('an export that looks like a declaration but is not one is reported', async () => {
  const { skipped } = await read({
    'a.mjs': `${DEFINE_TOPIC}export const a = topic('a'), format = (text) => text.trim()
      export const later = () => topic('b')
      export const plain = { name: 'c', numPartitions: 3 }
      export const settings = { get d() { throw new Error('no URL') } }`
  })
  assert.deepEqual(
    skipped.map(({ text }) => text),
    [
      'the export later is a function, which is not called: export its result',
      'the export plain is not made by topic()',
      'the export settings.d cannot be read: Error: no URL'
    ]
  )
})

test('settings of another type than the expected one are refused', async () => {
  const declare = (configs: object) => declareTopics([{ name: 'a', config: { configs } }], { file: 'f' }).topics[0]
  const settings = [['retention.ms', 1]] as const

  for (const configs of [new Map(settings), new Set(), [], Object.create({ 'retention.ms': 1 }), 5, null]) {
    assert.throws(() => declare(configs), /config.configs must be a plain object/)
  }
  for (const value of [new Set(['compact']), {}, [['compact']], [undefined], new Date(0)]) {
    assert.throws(() => declare({ 'cleanup.policy': value }), /cleanup.policy must be a string, a number/)
  }
  const { configs } = declare({ 'cleanup.policy': ['compact', 'delete'], 'flush.ms': 5n })
  assert.deepEqual(configs, { 'cleanup.policy': 'compact,delete', 'flush.ms': '5' })

  const text = `${DEFINE_TOPIC}export const a = topic('a', { configs: new Map([['retention.ms', 1]]) })
    export const b = topic('b', { configs: new (class { get 'retention.ms'() { return 1 } })() })`
  await assert.rejects(read({ 'a.mjs': text }), /a.mjs:2: the topic a: config.configs must.*\na.mjs:3: the topic b/)
})
