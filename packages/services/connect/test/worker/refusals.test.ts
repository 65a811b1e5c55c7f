import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OdradekError } from '@odradek/base'
import { deadLetterTopic, growing } from '@odradek/client/internal'
import { partial } from '@odradek/testkit/partial'
import { checkExactlyOnce } from '../../src/herder/exactly-once-checks.ts'
import { OverridePolicy } from '../../src/herder/override-policy.ts'
import { hidePasswords } from '../../src/herder/secrets.ts'
import { ConfigError, DataError, RetriableError } from '../../src/index.ts'
import { Refusals } from '../../src/worker/refusals.ts'
import { createDeadLetterQueue } from '../../src/worker/topic-creation.ts'

test('a source that requires exactly-once is refused unless both worker and connector can give it', () => {
  const check = (support: string, isExactlyOnce?: () => boolean) => () => {
    const worker = { 'exactly.once.source.support': support }
    for (const [, run] of checkExactlyOnce(partial({ isExactlyOnce }), { 'exactly.once.support': 'required' }, worker))
      run()
  }
  assert.throws(
    check('preparing', () => true),
    /This worker does not/
  )
  assert.throws(check('enabled'), /does not declare/)
  assert.throws(
    check('enabled', () => false),
    /does not support/
  )
  assert.doesNotThrow(check('enabled', () => true))
})

test("the errors of Connect have Java's names and Odradek's codes", () => {
  const errors = [new ConfigError('a'), new DataError('a'), new RetriableError('a')]
  assert.ok(errors.every((error) => error instanceof OdradekError))
  assert.deepEqual(
    errors.map(({ name, code, retriable }) => `${name} ${code} ${retriable}`),
    [
      'ConfigException CONFIG_INVALID false',
      'DataException SERIALIZATION_FAILED false',
      'RetriableException CONNECTOR_FAILED true'
    ]
  )
})

test('a policy limits the overrides of each kind of client', () => {
  const names = ['bootstrap.servers', 'security.protocol', 'sasl.mechanism', 'sasl.jaas.config']
  for (const kind of ['producer', 'consumer', 'admin'])
    for (const [name, refusedCount] of Object.entries({ All: 0, Principal: 1, None: 4, Allowlist: 4 })) {
      const settings = Object.fromEntries(names.map((each) => [`${kind}.override.${each}`, '']))
      const policy = new OverridePolicy({ 'connector.client.config.override.policy': name })
      assert.deepEqual([...policy.validateOverrides(settings).keys()], Object.keys(settings).slice(0, refusedCount))
    }
})

test('each kind of secret setting is hidden in a message', () => {
  const names =
    'db.password secret.key sasl.jaas.config session.token auth.user.info ssl.keystore.key api.key private.key authorization'
  for (const name of names.split(' '))
    assert.equal(hidePasswords({ [name]: 'twelve chars' }, 'twelve chars, twelve chars'), '[hidden], [hidden]', name)
})

test('a partition that resumes leaves another one waiting behind its refused record', () => {
  const refusals = new Refusals()
  const resumes: (() => void)[] = []
  refusals.listener = ({ resume }) => resumes.push(resume)
  const records = [0, 1].map((id) => ({ partition: { id }, offset: {}, value: null }))
  for (const record of records) refusals.add(record, undefined)

  resumes[0]()
  refusals.beginGroup()
  assert.deepEqual(
    records.filter((record) => refusals.drops(record)),
    [records[1]]
  )
})

test('a dead letter queue has a replica on each of up to three machines, unless its settings differ', async () => {
  for (const [hosts, given, expected] of [
    ['ab', undefined, 2],
    ['abcd', undefined, 3],
    ['a', '4', 4],
    ['a', '-1']
  ] as const) {
    const created: object[] = []
    const admin = () => ({
      listTopics: () => new Set(),
      describeCluster: () => ({ nodes: Array.from(hosts, (host, id) => ({ host, id })) }),
      createTopics: (topics: object[]) => created.push(...topics) && { outcomes: () => ({ errors: new Map() }) },
      async [Symbol.asyncDispose]() {}
    })
    await createDeadLetterQueue(partial({ kafka: { admin }, worker: {} }), {
      'errors.deadletterqueue.topic.name': 'dead',
      ...(given && { 'errors.deadletterqueue.topic.replication.factor': given })
    })
    const shape = { numPartitions: 1, replicationFactor: expected, ...(given === undefined && growing()) }
    assert.deepEqual(created, [deadLetterTopic('dead', shape)])
  }
})
