// The rules of docs/internals/operations.md, on real brokers in virtual time. secured.e2e.ts has those that need
// passwords, a registry, a worker or a module.
import assert from 'node:assert/strict'
import { lossBySetting } from '@odradek/operations'
import { executePlan, NOTHING, parseDeclarations, planApply } from '@odradek/operations/apply'
import { restoreMark } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import { partial } from '@odradek/testkit/partial'
// odradek config loads this on use.
import '../../packages/programs/odradek/src/commands/config.ts'
import { Services } from './model/services.ts'
import { countRecords, odradek, parseAcl, readFacts, sendOldRecords, watch } from './operator.ts'
import { allowing, connector, subject, topic, user } from './resources.ts'
import { ORDERS, scenario, signal } from './scene.ts'

scenario('absence deletes no topic, and a deletion needs its name and its flag', async ({ cluster, apply, refuse }) => {
  await apply(ORDERS)
  await apply(topic('payments', ''), '--allow-delete --allow-loss')
  await sendOldRecords(cluster, 'orders', 1200)

  const deletion = topic('orders deleted', '')
  await refuse(deletion, /- topic orders\n +with 1,200 records.*needs --allow-delete/s, '--allow-loss')
  await apply(deletion, '--allow-delete')
  assert.deepEqual(Object.keys((await readFacts(cluster)).topics), ['payments'])
  assert.match(await apply(deletion), /No changes/)

  await cluster.createTopics({ _schemas: 1 })
  await refuse(topic('_schemas deleted', ''), /holds the state of the schema registry/, '--allow-delete')
  await refuse(topic('_schemas', 'partitions: 2'), /holds the state of the schema registry/, '--allow-loss')
})

scenario('a deletion spares a topic that was created again since the plan', async ({ cluster, clients, apply }) => {
  await apply(ORDERS)
  const plan = await planApply(clients, parseDeclarations([{ file: 'f', text: topic('orders deleted', '') }]))
  await cluster.admin.deleteTopics(['orders'])
  await cluster.createTopics({ orders: 1 })

  const { failures } = await executePlan(plan, { signal, allowsDeletion: true })
  assert.match(failures[0].text, /orders exists after the run/)
  assert.ok((await cluster.admin.listTopics()).has('orders'))
})

scenario(
  'replicas change by a move, together with the minimum ISR, and partitions do not shrink',
  async ({ cluster, apply, refuse }) => {
    await apply(ORDERS)
    await sendOldRecords(cluster, 'orders', 5)
    const { id } = (await readFacts(cluster)).topics.orders

    await apply(topic('orders', 'replicas: 3, config: { min.insync.replicas: 2 }'))
    const configs = { 'min.insync.replicas': '2' }
    assert.deepEqual((await readFacts(cluster)).topics.orders, { id, partitions: 2, replicas: '3', configs })

    await refuse(topic('orders', 'partitions: 1'), /input:5: the topic orders has 2 partitions, and Kafka cannot/)
    await refuse(topic('orders', 'replicas: 4'), /4 replicas need 4 brokers/)
    await refuse(topic('orders', 'replicas: 1'), /min.insync.replicas=2, which is more than its replicas/)

    const single = topic('orders', 'replicas: 1, config: { min.insync.replicas: null }')
    await refuse(single, /! copies of 5 records are deleted/)
    await apply(single, '--allow-loss')
    assert.deepEqual((await readFacts(cluster)).topics.orders, { id, partitions: 2, replicas: '1', configs: {} })
    assert.equal(await countRecords(cluster, 'orders'), 5)
  },
  3
)

scenario(
  'a throttled run that is killed before its moves leaves no throttle',
  async ({ cluster, apply, configsOf }) => {
    await apply(ORDERS)
    const operator = cluster.sim.node('operator')

    // The run dies during the request that lists the topic's throttled replicas.
    cluster.intercept = async (_, handle) => {
      const response = await handle()
      await cluster.sleep(50)
      if (Object.keys(await configsOf('orders')).length > 0) operator.kill()
      return response
    }
    void odradek(cluster, 'apply - --throttle 1000', topic('orders', 'replicas: 2'))
    await cluster.until(() => !operator.isAlive)

    await cluster.sleep(70_000)
    assert.deepEqual(await configsOf('orders'), {})
  },
  2
)

scenario(
  'replicas that a killed run has left copying still differ, and the next run waits for them',
  async ({ cluster, apply }) => {
    const { admin } = cluster
    await admin.createTopics([
      { name: 'orders', replicasAssignments: { 0: [1], 1: [2] } },
      { name: 'single', replicasAssignments: { 0: [1] } }
    ])

    // The new replicas cannot copy, and the move of orders-1 has not begun.
    await cluster.stopBroker(3)
    await admin.alterPartitionReassignments(
      ['orders', 'single'].map((name) => ({ topic: name, partition: 0, targetReplicas: [1, 3] }))
    )

    const single = topic('single', 'replicas: 2')
    const checked = await odradek(cluster, 'apply - --check', single)
    assert.equal(checked.code, 2, checked.text)
    assert.match(checked.text, /replicas: 1 -> 2, which are being copied/)

    const running = apply(single + topic('orders', 'replicas: 2'))
    assert.equal(await Promise.race([running, cluster.sleep(5000)]), undefined)
    await cluster.restartBroker(3)
    await running
    assert.equal((await admin.listPartitionReassignments()).size, 0)
    assertFields((await readFacts(cluster)).topics, { orders: { replicas: '2' }, single: { replicas: '2' } })
  },
  3
)

scenario('a topic that may not be read is not planned', async ({ cluster, apply }) => {
  await apply(ORDERS)

  for (const [operation, right] of [
    ['DESCRIBE_CONFIGS', 'DescribeConfigs'],
    ['DESCRIBE', 'Describe']
  ]) {
    await cluster.admin.createAcls(
      ['ALLOW ANONYMOUS ALL', `DENY ANONYMOUS ${operation}`].map((rule) => parseAcl(`${rule} TOPIC orders`))
    )
    const { code, text } = await odradek(cluster, 'apply -', ORDERS + topic('payments', ''))
    assert.equal(code, 1)
    assert.match(text, new RegExp(`cannot read the topic orders: this user needs the permission ${right} on it`))
    assert.doesNotMatch(text, /[+~] topic orders/)
    assert.equal((await odradek(cluster, 'export')).code, 1)
  }
  assert.equal((await cluster.admin.listTopics()).has('payments'), false)
})

scenario(
  'a dead broker and a running move do not count as differences',
  async ({ cluster, apply, refuse, configure, configsOf }) => {
    const { admin } = cluster
    await admin.createTopics([
      { name: 'orders', replicasAssignments: { 0: [2] } },
      { name: 'pair', replicasAssignments: { 0: [1, 3] } },
      { name: 'lonely', replicasAssignments: { 0: [3] } }
    ])
    await sendOldRecords(cluster, 'lonely', 5)
    await cluster.stopBroker(3)

    assert.match(await apply(topic('lonely', 'partitions: 1, replicas: 1'), '--check'), /No changes/)
    await refuse(topic('pair', 'config: { min.insync.replicas: 2 }'), /pair has only 1 replica in sync/)
    for (const resource of ['topic pair', 'broker default']) {
      const { text } = await odradek(cluster, `config set ${resource} min.insync.replicas=2 --dry-run`)
      assert.match(text, /The topic pair has only 1 replica in sync, so min.insync.replicas=2 stops producers/)
    }
    await refuse(topic('lonely', 'replicas: 2'), /no leader for lonely-0/)
    await refuse(topic('lonely', 'config: { retention.ms: 1 }'), /deletes an unknown number of records/)

    const throttle = { 'leader.replication.throttled.replicas': '0:2' }
    await configure('orders', throttle)
    await admin.alterPartitionReassignments([{ topic: 'orders', partition: 0, targetReplicas: [3] }])
    assert.match(await apply(topic('orders', 'replicas: 1, config: { flush.ms: 5 }')), /being moved/)
    assert.deepEqual(await configsOf('orders'), { ...throttle, 'flush.ms': '5' })
    await refuse(topic('orders', 'replicas: 2'), /orders is being moved/)
    await refuse(topic('orders', 'partitions: 2'), /orders is being moved/)
    await refuse(topic('orders', 'config: { min.insync.replicas: 3 }'), /orders is being moved/)
    assert.match(
      (await odradek(cluster, 'export topics --match orders')).out,
      /replicas: 1\n +config:\n +flush.ms: 5\n$/
    )
  },
  3
)

scenario('settings that no file declares stay and are listed, and null resets one', async (scene) => {
  const { apply, refuse, configure, configsOf } = scene
  await apply(ORDERS)
  await configure('orders', { 'segment.ms': 60_000, 'retention.ms': 1000 })

  const output = await apply(topic('orders', 'config: { retention.ms: null }'))
  assert.match(output, /retention.ms: 1000 \(1 second\) -> default 604800000 \(7 days\)/)
  assert.match(output, /topic orders: keeps segment.ms=60000, which no file declares/)
  assert.deepEqual(await configsOf('orders'), { 'segment.ms': '60000' })

  await scene.cluster.admin.createTopics([{ name: 'restored', configs: { 'retention.ms': restoreMark(7) } }])
  await refuse(topic('restored', 'config: { flush.ms: 5 }'), /is being restored/, '--allow-loss')
  await refuse(topic('restored deleted', ''), /is being restored/, '--allow-delete')
  assert.match((await odradek(scene.cluster, 'export')).text, /Left out: the topic restored/)
})

scenario('a loss is counted, and needs consent', async ({ cluster, apply, refuse }) => {
  await apply(topic('orders', 'config: { cleanup.policy: compact, retention.ms: -1 }') + topic('empty', ''))
  await sendOldRecords(cluster, 'orders', 7)
  await apply(topic('empty', 'partitions: 2, config: { cleanup.policy: compact, retention.ms: 1 }'))

  // Neither of these two loses a record alone.
  const both = topic('orders', 'config: { cleanup.policy: delete, retention.ms: 3600000 }')
  await refuse(both, /^Cluster \S+ at broker-1:9092.*! shorter retention deletes 7 records now\n.*needs --allow-loss/s)
  await refuse(topic('orders', 'partitions: 2'), /! more partitions move keys/)
  await refuse(topic('orders', 'config: { cleanup.policy: null, retention.bytes: 0 }'), /deletes 7 records now/)
  await refuse(topic('orders', 'config: { unclean.leader.election.enable: true }'), /! a replica that lacks records/)

  await apply(topic('orders', 'config: { cleanup.policy: delete }'))
  await refuse(topic('orders', 'config: { retention.ms: null }'), /deletes 0 records now, and more later \(7/)
  await refuse(
    topic('orders', 'config: { cleanup.policy: [delete, compact] }'),
    /! compaction keeps only the latest.*none without a key/
  )
  await cluster.sleep(5000)
  assert.equal(await countRecords(cluster, 'orders'), 7)

  await apply(both, '--allow-loss')
  await cluster.until(async () => (await countRecords(cluster, 'orders')) === 0)
})

scenario(
  "a reset is judged by the brokers' retention, and an export reports that",
  async ({ cluster, apply, refuse }) => {
    await apply(topic('orders', 'config: { retention.ms: 86400000 }') + topic('plain', ''))
    await sendOldRecords(cluster, 'orders', 7)

    const reset = topic('orders', 'config: { retention.ms: null }')
    await refuse(reset, /-> default 3600000 \(1 hour\)\n {2}! shorter retention deletes 7 records now/)

    const ops = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
    await cluster.admin.incrementalAlterConfigs([{ type: 'GROUP', name: 'jobs', ops }])
    await cluster.sleep(100)
    const { text } = await odradek(cluster, 'export topics')
    assert.match(text, /Left out: retention.ms=3600000 of the brokers, inherited by 1 topic\n.*the group jobs\n$/)

    await cluster.admin.createAcls([parseAcl('ALLOW ANONYMOUS DESCRIBE CLUSTER')])
    await cluster.sleep(100)
    assert.match((await odradek(cluster, 'apply -', reset)).text, /cannot read the default of retention.ms/)
  },
  1,
  { 'log.retention.hours': '1' }
)

scenario('a user does not leave its permissions behind under the other form of its name', async (scene) => {
  const { cluster, apply, refuse } = scene
  await apply(user('ann', allowing('Read group g')))

  const withCertificate = user('ann', { authentication: { type: 'tls' }, ...allowing('Read group h') })
  await refuse(withCertificate, /User:ann exists too, and no file declares it/)
  await apply(withCertificate + user('ann deleted', ''), '--allow-delete')
  assert.deepEqual((await readFacts(cluster)).acls, ['ALLOW CN=ann READ GROUP h'])

  await apply(user('ann deleted', ''), '--allow-delete')
  assert.deepEqual((await readFacts(cluster)).acls, [])
})

scenario('a plan does not run on a retention that has changed since', async (scene) => {
  const { cluster, clients, apply, configure } = scene
  await apply(topic('orders', 'config: { cleanup.policy: compact, retention.ms: -1 }'))
  await sendOldRecords(cluster, 'orders', 7)

  const text = topic('orders', 'config: { cleanup.policy: delete }')
  const plan = await planApply(clients, parseDeclarations([{ file: 'f', text }]))
  await configure('orders', { 'retention.ms': 1000 })

  assert.match((await executePlan(plan, { signal })).failures[0].text, /somebody has changed its retention.ms/)
  await cluster.sleep(5000)
  assert.equal(await countRecords(cluster, 'orders'), 7)
})

for (const spec of ['config: { retention.ms: 1000 }', 'partitions: 3', 'replicas: 1'])
  scenario(
    `a topic that was empty in the plan gets no ${spec} after records have come`,
    async (scene) => {
      const { cluster, clients, apply } = scene
      await apply(topic('orders', 'partitions: 2, replicas: 2'))
      const before = await readFacts(cluster)

      const plan = await planApply(clients, parseDeclarations([{ file: 'f', text: topic('orders', spec) }]))
      await sendOldRecords(cluster, 'orders', 7)

      assert.match((await executePlan(plan, { signal })).failures[0].text, /was empty when the plan was made/)
      await cluster.sleep(5000)
      assert.deepEqual([await readFacts(cluster), await countRecords(cluster, 'orders')], [before, 7])
    },
    2
  )

scenario(
  'a topic loses replicas before others are copied, while it is known to be empty',
  async ({ clients, apply }) => {
    await apply(topic('big', 'replicas: 1') + topic('fresh', 'replicas: 2'))
    const text = topic('big', 'replicas: 2') + topic('fresh', 'replicas: 1')

    const { done } = await executePlan(await planApply(clients, parseDeclarations([{ file: 'f', text }])), { signal })
    assert.deepEqual(done, ['change the replicas of fresh to 1', 'change the replicas of big to 2'])
  },
  2
)

const STALLS = {
  'below the minimum ISR': (cluster: SimulatedCluster) => cluster.stopBroker(3),
  'with a silent follower in the ISR': ({ sim }: SimulatedCluster) => sim.network.cut('broker-3', 'broker-2')
}
for (const [situation, stall] of Object.entries(STALLS))
  scenario(
    `apply and the console count the records above the high watermark, ${situation}`,
    async ({ cluster, clients, refuse }) => {
      const configs = { 'min.insync.replicas': '2', 'retention.ms': '-1' }
      await cluster.admin.createTopics([{ name: 'orders', replicasAssignments: { 0: [2, 3] }, configs }])
      await cluster.sleep(100)
      await stall(cluster)
      await sendOldRecords(cluster, 'orders', 3, { acks: 1 })
      await using producer = cluster.kafka.producer({ acks: 1, enableIdempotence: false })
      await producer.send('orders', { value: 'young' })

      await refuse(topic('orders', 'config: { retention.ms: 60000 }'), /deletes 3 records now, and more later \(4/)
      const loss = (name: string, value: string) => lossBySetting(partial(clients), { topic: 'orders', name, value })
      assert.deepEqual(await loss('retention.ms', '60000'), { deleted: 3, compacted: 0 })
      assert.deepEqual(await loss('cleanup.policy', 'compact'), { deleted: 0, compacted: 4 })
      assert.equal(await countRecords(cluster, 'orders'), 0, 'the high watermark has stood still')
    },
    3
  )

scenario('a plan keeps the secret that a connector has got since', async ({ cluster, clients, apply }) => {
  const services = await Services.start(cluster.sim)
  const declare = (config: object) => connector('idle', { class: 'idle', config })
  await apply(declare({ 'db.password': 'old', rate: 1 }), services.flags)

  const declarations = parseDeclarations([{ file: 'f', text: declare({ rate: 2 }) }])
  const plan = await planApply({ ...clients, connectUrl: 'http://worker' }, declarations)
  await services.call('worker', 'PATCH /connectors/idle/config', { 'db.password': 'new' })

  assert.deepEqual((await executePlan(plan, { signal })).failures, [])
  assertFields(await services.read(), { 'connector idle db.password': 'new', 'connector idle rate': '2' })
})

scenario('a plan reports a level that stays, and a connector that starts over', async ({ cluster, apply }) => {
  const services = await Services.start(cluster.sim)
  await services.call('registry', 'PUT /config/item', { compatibility: 'NONE' })
  const item = subject('item', { schemaType: 'AVRO', schema: '"int"' })
  const output = await apply(item + connector('old', { class: 'idle' }), services.flags)
  assert.match(output, /subject item: keeps compatibilityLevel=NONE, which no file declares/)

  const renamed = connector('old deleted', { class: 'idle' }) + connector('new', { class: 'idle' })
  assert.match(await apply(renamed, `${services.flags} --allow-delete`), /connector new: starts over, .* of old/)
})

scenario('a subject that another run deletes while this one plans is tolerated', async ({ cluster, apply }) => {
  const services = await Services.start(cluster.sim)
  await apply(subject('item', { schemaType: 'AVRO', schema: '"int"' }), services.flags)

  const { host } = cluster.sim.node('registry')
  const serve = host.onRequest ?? assert.fail()
  host.onRequest = async (...args) => {
    if (args[0].url.endsWith('/item/versions')) {
      host.onRequest = serve
      await services.call('registry', 'DELETE /subjects/item')
    }
    return await serve(...args)
  }
  assert.match(await apply(subject('item deleted', ''), `${services.flags} --allow-delete`), /No changes/)
})

scenario('an export omits the subjects that depend on an omitted one', async ({ cluster }) => {
  const services = await Services.start(cluster.sim)
  const register = (name: string, fields: object[], referenced?: string) =>
    services.call('registry', `POST /subjects/${name}/versions`, {
      schema: JSON.stringify({ type: 'record', name, fields }),
      references: referenced && [{ name: referenced, subject: referenced, version: 1 }]
    })
  await register('base', [])
  await register('mid', [{ name: 'a', type: 'base' }], 'base')
  await register('high', [{ name: 'a', type: 'mid' }], 'mid')
  await register('base', [{ name: 'a', type: 'int', default: 0 }])
  await services.call('worker', 'PUT /connectors/odd/config', { 'connector.class': 'idle', '<<': 'x' })

  const { out } = await odradek(cluster, `export schemas connectors ${services.flags}`)
  assert.match(out, /Left out: the subject high, which refers to version 1 of base, an earlier one/)
  const { subjects, connectors } = parseDeclarations([{ file: 'f', text: out }])
  assertFields({ subjects, connectors }, { subjects: [{ name: 'base' }], connectors: [{ configs: { '<<': 'x' } }] })
})

scenario('everything is checked before the first write', async ({ cluster, apply, refuse }) => {
  await apply(ORDERS)
  const fine = topic('fine', '')

  await refuse(fine + topic('new', 'replicas: 2'), /input:10: cannot create the topic new: .*replica/i)
  await refuse(fine + topic('orders', 'config: { compression.type: zip }'), /input:10: cannot set compression.type/)
  await refuse(
    fine + topic('fine', 'partitions: 2') + topic('fine', 'partitions: 3'),
    /also declared at .*:7, with other partitions/
  )
  await refuse(fine + topic('a.b', '') + topic('a_b', ''), /collides with a.b/)
  await refuse(fine + user('ann', 'authentication: { type: scram-sha-512 }'), /ann has no password yet/)

  await cluster.admin.createAcls(
    ['READ', 'DESCRIBE_CONFIGS'].map((right) => parseAcl(`ALLOW ANONYMOUS ${right} TOPIC orders`))
  )
  await refuse(fine + topic('orders', 'partitions: 3'), /needs the permission Alter on it/)
  await refuse(fine + topic('orders', 'config: { flush.ms: 1 }'), /needs the permission AlterConfigs on it/)

  await cluster.admin.createAcls(
    ['CREATE', 'DESCRIBE', 'DESCRIBE_CONFIGS'].map((right) => parseAcl(`ALLOW ANONYMOUS ${right} CLUSTER`))
  )
  await refuse(fine + topic('orders deleted', ''), /needs the permission Delete on it/, '--allow-delete')
  await refuse(fine + user('ann', allowing('Read group g')), /needs the permission Alter on the cluster/)
})

scenario('a failed run lists what it has done, and the next one continues', async ({ cluster, apply }) => {
  await apply(user('ann', allowing('Read group old')))
  const file = ORDERS + user('ann', allowing('Read group new'))

  cluster.inject('CreateAcls', { error: 'POLICY_VIOLATION', times: 1 })
  const { code, text } = await odradek(cluster, 'apply -', file)
  assert.equal(code, 1)
  assert.match(text, /Done so far:\n {2}create the topic orders\n.*cannot add "allow Read on group new" for ann/)
  assert.deepEqual((await readFacts(cluster)).acls, ['ALLOW ann READ GROUP old'])

  assert.match(await apply(file), /1 to change, 1 as declared/)
  assert.deepEqual((await readFacts(cluster)).acls, ['ALLOW ann READ GROUP new'])
})

scenario('a second run and an export change nothing, however values are spelt', async (scene) => {
  const { cluster, apply } = scene
  await cluster.admin.createTopics([{ name: 'Old_Name', configs: { 'cleanup.policy': 'delete, compact' } }])
  await cluster.admin.createAcls(
    ['DENY CN=eve WRITE TOPIC x-', 'ALLOW ann DESCRIBE_TOKENS USER User:bob'].map(parseAcl)
  )

  const ops = { producer_byte_rate: 2 ** 63, request_percentage: 1e-7 }
  await cluster.admin.alterClientQuotas([{ entity: { user: 'bob' }, ops }])

  const spelt = 'preallocate: TRUE, min.cleanable.dirty.ratio: 0.50, retention.ms: +0604800000, cleanup.policy: ""'
  const file = [
    topic('no', `config: { ${spelt} }`),
    topic('Old_Name', 'config: { cleanup.policy: "compact,delete" }'),
    user('ann', { ...allowing('Read group 007', 'All transactionalId *'), quotas: { controllerMutationRate: 0.5 } })
  ].join('')
  assert.doesNotMatch(await apply(file), /~ topic/)

  const exported = await odradek(cluster, 'export')
  assert.match(exported.out, /name: "no"/)
  for (const text of [file, exported.out]) {
    const { code, writes } = await watch(cluster, () => odradek(cluster, 'apply -', text))
    assert.deepEqual([code, writes], [0, []])
  }
  assert.equal((await odradek(cluster, 'apply - --check', topic('no', 'config: { preallocate: false }'))).code, 2)
})

scenario('numbers keep their digits, and a wrong name gets its line', async ({ apply, refuse, configsOf }) => {
  await apply(topic('007', 'config: { max.message.bytes: 2.197152e+07, flush.ms: 9223372036854775807 }'))
  assert.deepEqual(await configsOf('007'), { 'max.message.bytes': '21971520', 'flush.ms': '9223372036854775807' })
  assert.match(await apply(topic('007', 'config: { flush.ms: 9223372036854775806 }')), /1 to change/)

  for (const name of ['007', 'new']) {
    for (const wrong of ['retention.hours', 'log.retention.hours', 'retention_ms']) {
      for (const value of [1, null]) {
        const file = topic(name, `config: {\n  flush.ms: 1,\n  ${wrong}: ${value} }`)
        await refuse(file, new RegExp(`input:7: .*cannot have ${wrong}, .*did you mean retention.ms\\?`))
      }
    }
  }
})

scenario('a queue is set up as a program would, and its settings are corrected', async (scene) => {
  const { cluster, clients, configure, configsOf } = scene
  const run = async (partitions: number) => {
    const plan = await planApply(clients, { ...NOTHING, queues: [{ name: 'mail', place: { file: 'f' }, partitions }] })
    assert.deepEqual((await executePlan(plan, { signal })).failures, [])
    return plan.changes.flatMap(({ details }) => details)
  }

  await run(2)
  await cluster.kafka.queue('own', { partitions: 2 }).setUp()
  for (const end of ['jobs', 'jobs.failed'])
    assert.deepEqual(await configsOf(`mail.${end}`), await configsOf(`own.${end}`))
  assert.deepEqual(await run(2), [])

  await scene.refuse(topic('own.jobs', 'config: { retention.ms: 1000 }'), /belongs to the queue own/, '--allow-loss')

  await cluster.kafka.queue('mail').add('job')
  await configure('mail.jobs', { 'retention.ms': 5000 })
  assert.deepEqual(await run(3), ['retention.ms of mail.jobs: 5000 -> -1', 'partitions: 2 -> 3'])
  assert.deepEqual(await run(3), [])

  // This topic has the only copy of the jobs that a worker has set aside.
  await cluster.admin.createTopics([{ name: 'mail.jobs.set-aside', configs: { 'retention.ms': '86400000' } }])
  await sendOldRecords(cluster, 'mail.jobs.set-aside', 2)
  assert.deepEqual(await run(3), ['cleanup.policy: default delete -> compact'])
  assert.deepEqual(await run(3), [])
})

scenario('a plan that only creates undoes nothing', async ({ cluster, clients, apply }) => {
  await apply(ORDERS + topic('old', '') + user('ann', allowing('Read group g')))
  const before = await readFacts(cluster)

  const text =
    topic('orders', 'partitions: 1') +
    topic('old deleted', '') +
    topic('new', '') +
    user('ann', {
      authentication: { type: 'scram-sha-512', password: `\${env:P}` },
      ...allowing('Read group g', 'Read group revoked')
    })
  const plan = await planApply(clients, parseDeclarations([{ file: 'f', text }], { env: { P: 'leaked' } }), {
    onlyMissing: true
  })
  const { done, differences } = await executePlan(plan, { signal })
  assert.deepEqual([done, differences.map(({ name }) => name)], [['create the topic new'], ['orders', 'old', 'ann']])

  await cluster.admin.deleteTopics(['new'])
  await cluster.sleep(100)
  assert.deepEqual(await readFacts(cluster), before)
})

scenario('a minimum ISR above the replicas is reported, by apply and by config set', async ({ cluster, apply }) => {
  await apply(ORDERS)
  const risk = /orders:? has only 1 replica, so min.insync.replicas=\d does not give \d copies/
  const set = async (value: number) =>
    (await odradek(cluster, `config set topic orders min.insync.replicas=${value}`)).text

  assert.match(await apply(topic('orders', 'config: { min.insync.replicas: 2 }')), risk)
  assert.match(await set(3), risk)
  await cluster.sleep(100)
  assert.equal(await set(2), 'changed min.insync.replicas\n')
  assert.match(await apply(topic('new-orders', 'replicas: 1, config: { min.insync.replicas: 2 }')), risk)
})

scenario('a reset of delays ends, although the controller keeps false', async ({ apply }) => {
  await apply(topic('orders', 'config: { odradek.deliver.at.enable: true }'))

  const reset = topic('orders', 'config: { odradek.deliver.at.enable: null }')
  assert.match(await apply(reset), /1 to change/)
  assert.match(await apply(reset, '--check'), /No changes/)
})

scenario('a queue that is declared as two bare topics keeps its jobs', async ({ cluster, apply }) => {
  await apply(topic('mail.jobs', '') + topic('mail.jobs.failed', ''))
  await apply(topic('sms.jobs', '') + topic('sms.jobs.failed', 'config: { retention.ms: 60000 }'))

  const { topics } = await readFacts(cluster)
  assert.deepEqual(
    ['mail.jobs', 'mail.jobs.failed', 'sms.jobs', 'sms.jobs.failed'].map(
      (name) => topics[name].configs['retention.ms']
    ),
    ['-1', '-1', '-1', '60000']
  )
})

scenario(
  'a new topic is as its owner needs it',
  async ({ cluster, apply, refuse }) => {
    const pair = (ofJobs: string, ofFailed: string) => topic('mail.jobs', ofJobs) + topic('mail.jobs.failed', ofFailed)

    await refuse(topic('_schemas', 'partitions: 3'), /_schemas belongs to the schema registry, which needs 1 partition/)
    await refuse(topic('_schemas', 'config: { cleanup.policy: delete }'), /needs cleanup.policy=compact/)
    await refuse(topic('connect-configs', 'partitions: 2'), /Kafka Connect, which needs 1 partition/, '--allow-loss')
    await refuse(topic('a.set-aside', 'config: { cleanup.policy: null }'), /needs cleanup.policy=compact/)
    await refuse(pair('config: { retention.ms: 5 }', ''), /the queue mail, which needs retention.ms=-1/)
    await refuse(pair('', 'partitions: 2'), /the queue mail, which needs 1 partition/)
    await refuse(topic('__consumer_offsets', 'partitions: 5'), /only the brokers create it/)

    // These names may be those of ordinary topics.
    await refuse(topic('car-connect-status', ''), /! the topic may belong to Kafka Connect.*needs --allow-loss/s)
    await apply(topic('car-connect-status', '') + topic('print.jobs', 'config: { retention.ms: 5 }'), '--allow-loss')

    const file = topic('_schemas', '') + topic('connect-offsets', 'partitions: 3') + pair('', '')
    await apply(file)
    const { topics } = await readFacts(cluster)
    const shapes = ['_schemas', 'connect-offsets', 'mail.jobs.failed', 'car-connect-status'].map((name) => [
      topics[name].partitions,
      topics[name].configs['cleanup.policy']
    ])
    assert.deepEqual(shapes, [
      [1, 'compact'],
      [3, 'compact'],
      [1, 'delete'],
      [2, undefined]
    ])
    assert.match(await apply(file, '--check'), /No changes/)
  },
  1,
  { 'num.partitions': '2' }
)

scenario('a change that breaks the owner of a topic is refused, and a repair is not', async (scene) => {
  const { cluster, apply, refuse, configsOf } = scene
  await cluster.kafka.queue('mail').setUp()
  await cluster.createTopics({ _schemas: 2, 'connect-configs': 1, 'mail.jobs.set-aside': 1 })
  await refuse(topic('mail.jobs.failed', 'partitions: 2'), /the queue mail, which needs 1 partition/, '--allow-loss')

  for (const name of ['_schemas', 'connect-configs', 'mail.jobs.set-aside']) {
    assert.match(await apply(topic(name, '')), /Notes:.*which needs cleanup.policy=compact/s)
    assert.doesNotMatch(await apply(topic(name, 'config: { cleanup.policy: compact }')), /needs cleanup.policy/)
    await refuse(topic(name, 'config: { cleanup.policy: delete }'), /needs cleanup.policy=compact/, '--allow-loss')
    await refuse(topic(name, 'partitions: 3'), /needs 1 partition/, '--allow-loss')
    assert.deepEqual(await configsOf(name), { 'cleanup.policy': 'compact' })
  }

  await apply(topic('_schemas deleted', ''), '--allow-delete')
  await cluster.createTopics({ _schemas: 2 })
  await sendOldRecords(cluster, '_schemas', 1)
  await refuse(topic('_schemas deleted', ''), /holds the state of the schema registry/, '--allow-delete')
})

scenario('an export lists in its output what it cannot express', async ({ cluster, clients, apply }) => {
  const { admin } = cluster
  const upsert = { password: 'secret' }
  await admin.alterUserScramCredentials([{ user: 'ann', mechanism: 'SCRAM-SHA-256', upsert }])
  await admin.incrementalAlterConfigs([{ type: 'BROKER', name: '', ops: [{ name: 'max.connections', value: 500 }] }])
  await cluster.createTopics({ _schemas: 1 })
  await cluster.sleep(100)

  const { out } = await odradek(cluster, 'export')
  assert.deepEqual(out.match(/(?<=^# Left out: ).*/gm), [
    'the topic _schemas, which holds the state of the schema registry',
    'the settings of all brokers',
    'the password of ann, and its SCRAM-SHA-256 with 4096 iterations: a file gives a new user only SCRAM-SHA-512 with 4096'
  ])
  assert.match(await apply(out, '--check'), /works only with SCRAM-SHA-256/)

  cluster.inject('ListPartitionReassignments', { error: 'CLUSTER_AUTHORIZATION_FAILED', times: 1 })
  assert.match((await odradek(cluster, 'export topics')).out, /# Left out: running moves, which cannot be read/)

  const text = user('ann', { authentication: { type: 'scram-sha-512', password: `\${env:P}` } })
  const plan = await planApply(clients, parseDeclarations([{ file: 'f', text }], { env: { P: 'secret' } }))
  assert.deepEqual(plan.changes[0]?.details, ['+ password for SCRAM-SHA-512'])
  assert.deepEqual((await executePlan(plan, { signal })).failures, [])
})

scenario('an ACL that no request can match is reported', async ({ apply }) => {
  const rule = (name: string, more = {}) => ({ resource: { type: 'topic', name }, operations: ['Read'], ...more })
  const acls = [rule('pay*'), rule('a', { host: 'laptop' }), rule('b', { host: '10.0.0.1' })]

  const output = await apply(user('ann', { authorization: { type: 'simple', acls } }))
  assert.deepEqual(output.match(/(?<=").*(?=" has no effect)/g)?.sort(), [
    'allow Read on topic a from laptop',
    'allow Read on topic pay*'
  ])
})

const withAcls = (name: string, ...acls: object[]) => user(name, { authorization: { type: 'simple', acls } })
const reading = (more: object) => ({ resource: { type: 'topic', name: 'a' }, operations: ['Read'], ...more })

scenario('hosts and names that only look right are reported', async ({ apply }) => {
  const idle = [
    ...['127.0.0.1:9092', '127.0.0', '127.0.0.01', '::ffff:127.0.0.1', '::1'].map((host) => ({ host })),
    { resource: { type: 'topic', name: 'a,b' } },
    { resource: { type: 'group', name: '*', patternType: 'prefix' } }
  ]
  const right = [{ host: '0:0:0:0:0:0:0:1' }, { resource: { type: 'group', name: 'a,b' } }]

  const output = await apply(
    withAcls('ann', ...idle.map(reading)) + withAcls('bob', ...right.map(reading)),
    '--dry-run'
  )
  assert.equal(output.match(/has no effect/g)?.length, idle.length, output)
  assert.match(output, /knows this address as 0:0:0:0:0:0:0:1/)
})

scenario('no permission is granted without the denial that limits it', async ({ cluster, apply, refuse }) => {
  const denying = (host: string) => withAcls('ann', reading({}), reading({ type: 'deny', host }))
  await refuse(denying('localhost'), /would deny nothing: a host must be an IP address/)
  assert.match(await apply(denying('10.0.0.0/8'), '--dry-run'), /10\.0\.0\.0\/8/)
  await refuse(denying('10.0.0/8'), /a subnet is written as/, '--dry-run')

  cluster.inject('CreateAcls', { error: 'INVALID_REQUEST', times: 1 })
  const { text } = await odradek(cluster, 'apply -', denying('10.0.0.1'))
  assert.match(text, /cannot add "deny Read/)
  assert.doesNotMatch(text, /add "allow Read/)

  // The denial closes the cluster to all who have no ACL on it.
  const denial = { resource: { type: 'cluster' }, operations: ['Alter'], type: 'deny' }
  await apply(withAcls('bob', denial) + user('ANONYMOUS', allowing('All cluster', 'Read group a')))
})

scenario(
  'a denial for a subnet is refused at feature level 4.3',
  ({ refuse }) => {
    const file = withAcls('ann', reading({}), reading({ type: 'deny', host: '10.0.0.0/8' }))
    return refuse(file, /a subnet needs metadata.version 4.4-IV1/)
  },
  1,
  {},
  '4.3'
)

scenario('a hidden topic is not taken for an absent one', async ({ cluster, clients, refuse }) => {
  await cluster.kafka.queue('mail', { replicationFactor: 1 }).setUp()
  await cluster.admin.createTopics([{ name: 'mail.jobs.set-aside' }, { name: 'post.jobs.failed' }])
  const hidden = ['mail.jobs.set-aside', 'post.jobs.failed']
  await cluster.admin.createAcls(hidden.map((name) => parseAcl(`DENY ANONYMOUS ALL TOPIC ${name}`)))

  await refuse(topic('post.jobs', ''), /may belong to a queue: this user may not describe post.jobs.failed/)
  const plan = await planApply(clients, { ...NOTHING, queues: [{ name: 'mail', place: { file: 'f' }, replicas: 1 }] })
  assert.match(plan.problems[0]?.text, /cannot read the topic mail.jobs.set-aside/)

  const { out } = await odradek(cluster, 'export topics --match ^post')
  assert.deepEqual(out.match(/(?<=Left out: the topic )\S+(?=, which this user)/g), ['post.jobs.failed'])
})

scenario('a hidden subject is not taken for an absent one', async ({ cluster, apply, refuse }) => {
  const services = await Services.start(cluster.sim)
  const { flags } = services
  const withSchema = (name: string) => subject(name, { schemaType: 'AVRO', schema: '"int"' })
  await apply(withSchema('price-value') + withSchema('order-value'), flags)
  const exportSchemas = (more = '') => odradek(cluster, `export schemas ${flags} ${more}`)
  assert.match((await exportSchemas()).out, /Left out: any subjects that the registry hides: it does not report this/)

  // Only the registry's user is denied, and the topic does not exist.
  await cluster.admin.createAcls([parseAcl('DENY ci DESCRIBE TOPIC price')])
  await cluster.sleep(100)
  services.hiddenTopic = 'price'
  const refused = await exportSchemas()
  assert.deepEqual([refused.code, refused.out], [1, ''])
  assert.match(refused.text, /needs the Describe permission on price/)
  assert.match((await exportSchemas('--match value')).out, /Left out: any subjects .* on price.*name: order-value/s)

  await refuse(subject('price-value deleted', ''), /cannot delete the subject price-value/, `${flags} --allow-delete`)
  assert.match(
    await apply(subject('order-value deleted', ''), `${flags} --dry-run`),
    /a hidden subject may refer to it/
  )
})

scenario(
  'an export keeps odd values, and reports the references that must be renumbered',
  async ({ cluster, apply }) => {
    const { flags } = await Services.start(cluster.sim)
    const config = { a: 'Hello {{name}}', b: ' \n', c: 'x\n \n', d: '\n\n', e: 'x\r\ny' }
    const item = (...symbols: string[]) =>
      subject('item', { schemaType: 'AVRO', schema: { type: 'enum', name: 'item', symbols } })
    const references = [{ name: 'item', subject: 'item', version: 2 }]
    await apply(connector('feed', { class: 'idle', config }) + item('A'), flags)
    await apply(item('A', 'B') + subject('order', { schemaType: 'AVRO', schema: ['null', 'item'], references }), flags)

    const { out } = await odradek(cluster, `export ${flags}`)
    await apply(out, `${flags} --check`)
    assert.match(out, /Left out: the number 2 of item: for an empty registry, let order refer to version 1/)
  }
)

scenario(
  'the replica count of a queue also applies to its parked jobs',
  async ({ cluster, clients }) => {
    await cluster.kafka.queue('mail', { replicationFactor: 1 }).setUp()
    await cluster.admin.createTopics([
      { name: 'mail.jobs.set-aside', replicationFactor: 1, configs: { 'cleanup.policy': 'compact' } }
    ])
    await cluster.sleep(100)

    const plan = await planApply(clients, { ...NOTHING, queues: [{ name: 'mail', place: { file: 'f' }, replicas: 2 }] })
    assert.deepEqual((await executePlan(plan, { signal })).failures, [])
    assert.deepEqual(
      Object.values((await readFacts(cluster)).topics).map(({ replicas }) => replicas),
      ['2', '2', '2']
    )
  },
  2
)
