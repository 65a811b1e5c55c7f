// What --complete resets and keeps, and how declarations from several sources combine.
// Runs alone, because passwords.ts replaces the salting of passwords.
import assert from 'node:assert/strict'
import {
  declareTopics,
  executePlan,
  mergeDeclarations,
  NOTHING,
  parseDeclarations,
  planApply
} from '@odradek/operations/apply'
import { restoreMark } from '@odradek/protocol'
import './model/passwords.ts'
import { Services } from './model/services.ts'
import { odradek, sendOldRecords } from './operator.ts'
import { allowing, subject, topic, user } from './resources.ts'
import { ORDERS, scenario, signal } from './scene.ts'

const place = { file: 'f' }
const parse = (text: string, options = {}) => parseDeclarations([{ file: 'f', text }], { env: {}, ...options })

scenario(
  '--complete resets a reverted setting, with consent if that loses records',
  async ({ cluster, apply, refuse, configsOf }) => {
    await apply(
      topic('orders', 'partitions: 2, config: { retention.ms: -1 }') + topic('other', 'config: { flush.ms: 5 }')
    )
    await sendOldRecords(cluster, 'orders', 3)

    await apply(ORDERS, '--check')
    assert.equal((await odradek(cluster, 'apply - --complete --check', ORDERS)).code, 2)
    await refuse(ORDERS, /needs --allow-loss/, '--complete')
    await apply(ORDERS, '--complete --allow-loss')
    assert.deepEqual([await configsOf('orders'), await configsOf('other')], [{}, { 'flush.ms': '5' }])

    const { flags } = await Services.start(cluster.sim)
    const schema = { schemaType: 'AVRO', schema: '"int"' }
    await apply(subject('s', { ...schema, compatibilityLevel: 'NONE' }), flags)
    await apply(subject('s', schema), `${flags} --complete`)
    await refuse(subject('s', { ...schema, schema: '"string"' }), /not compatible/, flags)
  }
)

scenario(
  '--complete keeps the settings of throttles, restores, queues and other owners',
  async ({ cluster, clients, apply, configure, configsOf }) => {
    await cluster.createTopics({ moving: 1, restoring: 1, _schemas: 1 })
    await cluster.kafka.queue('mail', { failedRetentionMs: 60_000 }).setUp()
    await configure('moving', { 'leader.replication.throttled.replicas': '*' })
    await configure('restoring', { 'retention.ms': restoreMark(7), 'flush.ms': 5 })
    await configure('_schemas', { 'cleanup.policy': 'compact' })

    const names = ['moving', 'restoring', '_schemas', 'mail.jobs', 'mail.jobs.failed']
    const before = await Promise.all(names.map(configsOf))
    for (const name of ['moving', 'mail.jobs']) await configure(name, { 'flush.ms': 5 })

    const references = declareTopics(
      ['moving', 'missing'].map((name) => ({ name, config: {} })),
      place
    )
    assert.deepEqual((await planApply(clients, references, { isComplete: true })).changes, [])

    await apply(names.map((name) => topic(name, '')).join(''), '--complete')
    assert.deepEqual(await Promise.all(names.map(configsOf)), before)

    // An export can be applied with the queue that it contains.
    const queue = { ...NOTHING, queues: [{ name: 'mail', place }] }
    const exported = parse((await odradek(cluster, 'export topics --match mail')).out)
    const { changes, problems } = await planApply(clients, mergeDeclarations([exported, queue]), { isComplete: true })
    assert.deepEqual([changes, problems], [[], []])
    assert.throws(
      () => mergeDeclarations([parse(topic('mail.jobs', 'config: { retention.ms: 5 }')), queue]),
      /needs retention.ms=-1/
    )

    await executePlan(await planApply(clients, queue, { isComplete: true }), { signal })
    assert.equal((await configsOf('mail.jobs.failed'))['retention.ms'], '-1')
  }
)

scenario('a check and a startup need only the passwords that they set', async ({ cluster, clients, apply, refuse }) => {
  const ann = user('ann', { authentication: { type: 'scram-sha-512', password: `\${env:P}` } })
  const planStartup = () => planApply(clients, parse(ann, { defersPasswords: true }), { onlyMissing: true })
  assert.equal((await planStartup()).problems.length, 1)
  assert.equal((await odradek(cluster, 'apply - --check', ann)).code, 2)

  await executePlan(await planApply(clients, parse(ann, { env: { P: 'sesame' } })), { signal })
  await apply(user('bob', allowing('Read topic theirs')))
  assert.deepEqual((await planStartup()).problems, [])
  assert.match(await apply(ann, '--check'), /user bob: has ACLs, but is not declared/)
  assert.match(await apply(user('bob', allowing())), /loses ACLs on topics outside these files/)
  await refuse(ann, /password/)
})
