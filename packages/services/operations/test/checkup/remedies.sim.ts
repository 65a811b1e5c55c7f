// Each scenario causes a finding of the doctor, does what its advice says, and sees the finding go.
import assert from 'node:assert/strict'
import { abortHanging, abortTransaction, examineGroup, readCluster } from '@odradek/operations'
import { examineCluster } from '@odradek/operations/checkup'
import { planBalancing, planRemoval, planReplicationFactor } from '@odradek/operations/tasks'
import { coreBrokerId } from '@odradek/placement'
import { encodeBatch } from '@odradek/protocol'
import { SimServer, TOPIC } from '../../../../../test/cluster/sim-cluster.ts'
import { assertHealthy, examinedBy, follow } from '../support/follow-remedy.ts'
import { scenario } from '../support/site.ts'

const THREE = { brokers: 3, isCombined: true }
const ONE = { brokers: 1, isCombined: true }
const START = { topic: TOPIC, partition: 0, offset: 0 }

for (const kind of ['static', 'dynamic'])
  scenario(`the remedy for a dead controller of a ${kind} quorum`, THREE, async (site) => {
    await site.fill(50)
    if (kind === 'dynamic') await site.makeDynamic()
    await site.kill(3)
    await site.pass(30_000)
    await follow(site, 'voters-lost', /odradek start --join .* --replace (\d+)/, (id) =>
      site.join({ id: Number(id), isVoter: false, isReplacing: true })
    )
    await assertHealthy(site)
    // The majority needs the new vote now.
    await site.kill(1)
    await site.clients.admin.createTopics([{ name: 'after', replicationFactor: 2 }])
  })

scenario('the remedy for a quorum of two', ONE, async (site) => {
  await site.makeDynamic()
  await site.join({ isVoter: true })
  await follow(site, 'voters-two', /odradek start --join .* --voter/, () => site.join({ isVoter: true }))
})

scenario('the remedy for a controller with a new disk', THREE, async (site) => {
  const { admin } = site.clients
  await site.makeDynamic()
  await site.kill(3)
  await site.join({ id: 3, isVoter: true, isReplacing: true }, { asksForVote: false })
  await site.pass(30_000)
  await follow(site, 'voters-replaced', /remove-controller.*add-controller/, async () => {
    const { voters, observers } = await admin.describeMetadataQuorum()
    const [old, fresh] = [...voters, ...observers].filter(({ replicaId }) => replicaId === 3)
    await admin.removeRaftVoter(3, old.replicaDirectoryId)
    await admin.addRaftVoter(3, fresh.replicaDirectoryId, [{ listener: 'CONTROLLER', host: 'broker3', port: 9093 }])
  })
  await assertHealthy(site)
})

scenario('the remedies for missing brokers and replicas', { brokers: 3, replicationFactor: 2 }, async (site) => {
  const { clients } = site
  const { admin } = clients
  await admin.alterConsumerGroupOffsets('billing', [START])
  await admin.createTopics([
    { name: 'alone', replicasAssignments: { 0: [1] } },
    { name: 'strict', replicasAssignments: { 0: [2, 3] }, configs: { 'min.insync.replicas': 2 } }
  ])
  await follow(site, 'internal-topics-alone', /odradek topic replicas (.*) (\d)/, (names, factor) =>
    site.run(planReplicationFactor(clients, { topics: names.split(' '), factor: Number(factor) }))
  )
  await admin.createTopics([{ name: 'thin', replicasAssignments: { 0: [2] }, configs: { 'min.insync.replicas': 2 } }])
  await follow(site, 'topics-few-replicas', /odradek topic replicas (thin) (\d)/, (name, factor) =>
    site.run(planReplicationFactor(clients, { topics: [name], factor: Number(factor) }))
  )
  await admin.deleteTopics(['thin'])
  await site.kill(1)
  await follow(site, 'partitions-without-leader', /Start .*: broker (\d)/, (id) => site.start(Number(id)))
  await site.kill(2)
  await follow(site, 'partitions-under-min-isr', /lower (min.insync.replicas)/, (name) =>
    admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'strict', ops: [{ name, value: 1 }] }])
  )
  await follow(site, 'partitions-under-replicated', /down: broker (\d)/, (id) => site.start(Number(id)))
  await site.join({ isVoter: false })
  await site.kill(3)
  await follow(site, 'brokers-away', /odradek node remove (\d)/, (id) =>
    site.run(planRemoval(clients, { id: Number(id) }))
  )
  await follow(site, 'topics-alone', /odradek topic replicas (.*) (\d)/, (names, factor) =>
    site.run(planReplicationFactor(clients, { topics: names.split(' '), factor: Number(factor) }))
  )
  await assertHealthy(site)
})

for (const isReachable of [true, false]) {
  const title = `the remedy for a broker that is fenced for its links, and ${isReachable ? 'responds' : 'does not respond'}`
  scenario(title, THREE, async (site) => {
    const { network } = site.cluster.sim
    network.cutPort('broker1', ['broker2', 'broker3'], 9092)
    network.cutPort(['broker2', 'broker3', ...(isReachable ? [] : ['operator'])], 'broker1', 9092)
    await site.pass(15_000)

    const { findings } = await examineCluster(site.clients)
    const reason = isReachable ? ': broker 1 cannot connect to broker 2, 3' : ''
    assert.deepEqual(
      findings.filter(({ check }) => check.startsWith('brokers-')).map(({ what }) => what),
      [`1 broker is running but fenced${reason}`]
    )
    for (const { advice } of findings) assert.doesNotMatch(advice, /replace|node remove/)
    const advice = isReachable ? /Repair the network/ : /cannot connect to other brokers/
    await follow(site, 'brokers-fenced', advice, () => network.heal())
  })
}

scenario('the remedies for a broker out of reach', { brokers: 2 }, async (site) => {
  const { network } = site.cluster.sim
  const { leader } = site.cluster.registration()
  network.refuseConnections(`broker${leader}`)
  await follow(site, 'brokers-silent', /can be reached from here/, () =>
    network.refuseConnections(`broker${leader}`, false)
  )
  network.refuseConnections(`broker${leader}`)
  await follow(site, 'partitions-leader-silent', /Run the check again/, () => site.kill(leader))
})

const LAX = { ...ONE, settings: { 'transaction.abort.timed.out.transaction.cleanup.interval.ms': '3600000' } }

scenario('the remedies for groups and transactions', LAX, async (site) => {
  const { kafka, clients } = site
  const timestamp = clients.world.clock.now() - 600_000
  await clients.producer.send(TOPIC, { timestamp, value: 'poison' })
  const consumer = kafka.consumer({
    groupId: 'billing',
    autoOffsetReset: 'earliest',
    enableAutoCommit: false,
    isolationLevel: 'read_committed'
  })
  consumer.subscribe([TOPIC])
  while ((await consumer.poll({ timeoutMs: 100 })).isEmpty);
  await consumer.commitSync([START])
  await site.letRecordsWait()
  await follow(site, 'groups-stuck', /the record where it stopped/, () => consumer.commitSync())
  const producer = kafka.producer({ transactionalId: 'slow' })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send(TOPIC, { timestamp, value: 'open' })
  await site.letRecordsWait()
  await follow(site, 'groups-behind-transaction', /ends with its producer/, () => producer.abortTransaction())
  await consumer.close()
  await site.fill(10)
  site.cluster.sim.jumpWallClocks(8 * 86_400_000)
  await follow(site, 'groups-offsets-expiring', /Start the consumers/, async () => {
    await using restarted = kafka.consumer({ groupId: 'billing' })
    restarted.subscribe([TOPIC])
    await restarted.ready()
  })
  await follow(site, 'groups-without-members', /odradek group delete/, () =>
    clients.admin.deleteConsumerGroups(['billing'])
  )
  await assertHealthy(site)
})

scenario('the remedy for an internal topic with more partitions than its setting', ONE, async (site) => {
  await site.clients.admin.createTopics([
    { name: '__consumer_offsets', numPartitions: 3, configs: { 'cleanup.policy': 'compact' } }
  ])
  await follow(site, 'internal-topics-grown', /correct the setting/, async () => {
    site.cluster.brokers[0].properties['offsets.topic.num.partitions'] = '3'
    await site.kill(1)
    await site.start(1)
  })
})

// test/quorum follows the remedy for voters that do not return.
scenario('the remedy for a majority that is stopped', THREE, async (site) => {
  await site.kill(1)
  await site.kill(2)
  await follow(site, 'voters-without-majority', /Start the voters.*\n(\d)\n(\d)/, async (...ids) => {
    for (const id of ids) await site.start(Number(id))
  })
  await assertHealthy(site)
})

scenario('the remedies for a stopped controller, a slow one and a wrong clock', THREE, async (site) => {
  const operator = site.cluster.sim.node('operator')
  operator.clockOffsetMs = 60_000
  await follow(site, 'clock-skew', /Synchronize/, () => Object.assign(operator, { clockOffsetMs: 0 }))
  const id = ((await site.clients.admin.describeMetadataQuorum()).leaderId % 3) + 1
  await site.kill(id)
  await follow(site, 'voters-lost', /Start them.*\n(\d)/, (named) => site.start(Number(named)))
  site.storage(id).conditions.syncLatencyMs = [25_000, 25_000]
  await follow(site, 'voters-behind', /Check the disk.*\n(\d)/, async (named) => {
    site.storage(Number(named)).conditions.syncLatencyMs = [1, 1]
    await site.pass(25_000)
  })
  await assertHealthy(site)
})

scenario('the remedy for an address that leads nowhere', { brokers: 2 }, async (site) => {
  await site.restart(2, { 'advertised.listeners': 'PLAINTEXT://localhost:9092' })
  await follow(site, 'addresses-unusable', /In (\S+) of.*restart the node.\nbroker (\d)/, (name, id) =>
    site.restart(Number(id), { [name]: `PLAINTEXT://broker${id}:9092` })
  )
  await assertHealthy(site)
})

scenario('the remedies for replicas on one machine', { brokers: 1 }, async (site) => {
  const { clients, cluster } = site
  const id = coreBrokerId({ nodeId: 1, core: 2 })
  const core = new SimServer(cluster.sim, id, { ...cluster.brokers[0].properties, 'node.id': String(id) })
  // The oracle does not know that broker.
  cluster.oracles.length = 0
  await core.format()
  core.boot()
  await site.pass(5000)
  const create = (name: string) => clients.admin.createTopics([{ name, replicasAssignments: { 0: [1, id] } }])
  const balance = () => site.run(planBalancing(clients, { measureMs: 0 }))
  await create('a')
  await follow(site, 'replicas-share-machine', /keep fewer replicas/, () =>
    site.run(planReplicationFactor(clients, { factor: 1 }))
  )
  await create('b')
  await follow(site, 'replicas-share-machine', /add one and run odradek cluster balance/, () =>
    site.join({ isVoter: false }).then(balance)
  )
  await create('c')
  await follow(site, 'replicas-share-machine', /^Run odradek cluster balance/, balance)
  await follow(site, 'topics-alone', /odradek topic replicas (.*) (\d)/, (names, factor) =>
    site.run(planReplicationFactor(clients, { topics: names.split(' '), factor: Number(factor) }))
  )
  await assertHealthy(site)
})

scenario('the remedies for an offset beyond the end, and for an unchecked partition', THREE, async (site) => {
  const { admin } = site.clients
  const group = examinedBy(site, () => examineGroup(site.clients, 'billing'))
  await admin.alterConsumerGroupOffsets('billing', [{ ...START, offset: 1000 }])
  await follow(group, 'groups-beyond-end', /reset the offset/, () =>
    admin.alterConsumerGroupOffsets('billing', [START])
  )

  const described = await admin.describeConsumerGroups(['billing'])
  const id = described.get('billing')?.coordinator?.id === 1 ? 2 : 1
  await admin.createTopics([{ name: 'alone', replicasAssignments: { 0: [id] } }])
  await admin.alterConsumerGroupOffsets('billing', [{ ...START, topic: 'alone' }])
  await site.kill(id)
  await follow(group, 'groups-unchecked', /Run odradek doctor/, async () => {
    const { findings } = await examineCluster(site.clients)
    assert.ok(findings.some(({ examples }) => examples.join().includes('alone')))
    await site.start(id)
  })
})

scenario('the remedies for one group', ONE, async (site) => {
  const { kafka, clients } = site
  const group = examinedBy(site, () => examineGroup(clients, 'billing'))
  const options = {
    groupId: 'billing',
    groupProtocol: 'classic',
    autoOffsetReset: 'earliest',
    isolationLevel: 'read_committed',
    enableAutoCommit: false
  } as const
  const [first, second] = [kafka.consumer(options), kafka.consumer(options)]
  const work = async (...members: (typeof first)[]) => {
    for (let polls = 0; polls < 20; polls++) await Promise.all(members.map((member) => member.poll(500)))
    for (const member of members) await member.commitSync()
  }
  await clients.admin.createTopics([{ name: 'other' }])
  await clients.admin.alterConsumerGroupOffsets('billing', [START])
  await site.fill(10)
  first.subscribe(['other'])
  await work(first)
  await follow(site, 'groups-partitions-unassigned', /subscribe to that topic/, () => {
    first.subscribe([TOPIC])
    return work(first)
  })
  await site.fill(10)
  second.subscribe([TOPIC])
  await second.poll(1000)
  await follow(group, 'groups-rebalancing', /waits for the slowest member/, () => work(first, second))
  await Promise.all([first.close(), second.close()])
  await site.fill(30)
  await clients.admin.deleteRecords([{ topic: TOPIC, partition: 0, beforeOffset: 4 }])
  const third = kafka.consumer(options)
  third.subscribe([TOPIC])
  await follow(site, 'groups-without-members', /Start the consumers/, async () => {
    await follow(group, 'groups-records-deleted', /continue according to auto.offset.reset/, () => work(third))
  })
  const producer = kafka.producer({ transactionalId: 'open' })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send(TOPIC, { value: 'open' })
  await follow(group, 'groups-at-transaction', /oldest open transaction/, () => abortTransaction(clients, 'open'))
  await assertHealthy(site)
})

scenario('a group without an offset is healthy, and one with a deleted offset has a remedy', ONE, async (site) => {
  const { kafka, clients } = site
  const group = examinedBy(site, () => examineGroup(clients, 'billing'))
  const work = async (member: ReturnType<typeof kafka.consumer>) => {
    for (let polls = 0; polls < 20; polls++) await member.poll(500)
  }
  const join = async () => {
    const member = kafka.consumer({ groupId: 'billing', enableAutoCommit: false, maxPollIntervalMs: 3_600_000 })
    member.subscribe([TOPIC])
    await work(member)
    return member
  }
  await site.fill(10)
  const first = await join()
  assert.deepEqual(await examineGroup(clients, 'billing'), [])
  await site.pass(6 * 60_000)
  assert.deepEqual(await examineGroup(clients, 'billing'), [])
  assert.equal((await examineCluster(clients)).notices, undefined)
  await first.commitSync()
  await first.close()

  await clients.admin.alterConsumerGroupOffsets('billing', [START])
  await clients.admin.deleteRecords([{ topic: TOPIC, partition: 0, beforeOffset: 1 }])
  await follow(group, 'groups-offset-deleted', /continue according to auto.offset.reset/, async () => {
    await (await join()).commitSync()
  })
})

scenario('the remedies for transactions that do not end', LAX, async (site) => {
  const { kafka, clients, cluster } = site
  const leaveOpen = async (transactionalId: string) => {
    const producer = kafka.producer({ transactionalId, transactionTimeoutMs: 900_000 })
    await producer.initTransactions()
    producer.beginTransaction()
    await producer.send(TOPIC, { value: 'open' })
    for (const host of ['operator', 'broker1']) cluster.sim.node(host).clockOffsetMs += 1_000_000
  }
  await leaveOpen('overdue')
  await follow(site, 'transactions-overdue', /forceTerminateTransaction --transactionalId ID.*\n(\w+)/, (id) =>
    clients.admin.forceTerminateTransaction(id)
  )
  await leaveOpen('long')
  const overview = examinedBy(site, async () => (await readCluster(clients, { isFresh: true })).problems)
  await follow(overview, 'transactions-long', /to abort it.\n(\w+)/, (id) => abortTransaction(clients, id))
  const now = clients.world.clock.now()
  const producer = { producerId: 77, producerEpoch: 0, baseSequence: 0, isTransactional: true }
  const batch = encodeBatch({ records: [{ value: 'hangs' }], timestamp: Math.floor(now) - 1_000_000, ...producer })
  assert.equal(cluster.replica(1)?.append(batch, { origin: 'client', now }).errorCode, 0)
  await follow(
    site,
    'transactions-hanging',
    /abort --topic (\S+) --partition (\d) --start-offset (\d+) --if-hanging/,
    (topic, partition, offset) => abortHanging(clients, { topic, partition: Number(partition), offset: Number(offset) })
  )
  await assertHealthy(site)
})

scenario('the remedy for groups that cannot be listed', { brokers: 2 }, async (site) => {
  const { admin } = site.clients
  const overview = examinedBy(site, async () => (await readCluster(site.clients, { isFresh: true })).problems)
  await admin.createTopics([
    {
      name: '__consumer_offsets',
      replicasAssignments: { 0: [1, 2], 1: [1, 2] },
      configs: { 'cleanup.policy': 'compact' }
    }
  ])
  await admin.alterConsumerGroupOffsets('billing', [START])
  await site.restart(2)
  for (const partition of [0, 1]) site.storage(2).stall(20_000, `/data/__consumer_offsets-${partition}`)
  await site.stop(1)
  await follow(overview, 'groups-unlisted', /still loading.*in a moment/, () => site.pass(20_000))
})

scenario('a slow copy of a single replica is not reported as an outage', { brokers: 3 }, async (site) => {
  const { admin } = site.clients
  const configs = { 'min.insync.replicas': 2, 'leader.replication.throttled.replicas': '*' }
  await admin.createTopics([{ name: 'thin', replicasAssignments: { 0: [1] }, configs }])
  const leader = () => site.cluster.brokers[0].server?.replicas.topic('thin')?.partitions[0]
  await site.pass(1000)
  for (let count = 0; count < 8; count++) {
    const batch = encodeBatch({
      records: [{ value: Buffer.alloc(900_000) }],
      timestamp: site.clients.world.clock.now()
    })
    assert.equal(leader()?.append(batch, { origin: 'client', now: site.clients.world.clock.now() }).errorCode, 0)
  }
  const ops = [{ name: 'leader.replication.throttled.rate', value: 1000 }]
  await admin.incrementalAlterConfigs([{ type: 'BROKER', name: '1', ops }])
  await site.pass(1000)
  await admin.alterPartitionReassignments([{ topic: 'thin', partition: 0, targetReplicas: [1, 2, 3] }])
  await site.pass(3000)

  assert.deepEqual(leader()?.isr, [1])
  assert.deepEqual((await site.clients.catalog.list()).summary.problems, [])
  const { findings } = await examineCluster(site.clients)
  assert.doesNotMatch(JSON.stringify(findings), /partitions-under/)
})
