// Single situations around a lost quorum: its diagnosis, refusals, crashes, and a second loss.

import assert from 'node:assert/strict'
import { type BackupOptions, backUp, openArchive } from '@odradek/backup'
import { Admin, Cluster } from '@odradek/client/internal'
import { loadBrokerConfig } from '@odradek/config'
import { Console } from '@odradek/console'
import { formatStorage } from '@odradek/metadata'
import { recoverQuorum } from '@odradek/metadata/recovery'
import { examineCluster } from '@odradek/operations/checkup'
import { planJoin, planReplicationFactor } from '@odradek/operations/tasks'
import { ErrorCode, encodeBatch, ProduceRequest, ProduceResponse } from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import { SimClient } from '@odradek/testkit/client'
import { openSalvage } from '../../packages/programs/odradek/src/salvage.ts'
import { Site } from '../../packages/services/operations/test/support/site.ts'
import { SimCluster, TOPIC } from '../cluster/sim-cluster.ts'
import { DATA, Disaster, METADATA, readValues } from './disaster.ts'

const lost = [1, 2]
const OTHER_CLUSTER_ID = 'AnotherClusterAAAAAAAA'

function scenario(name: string, run: (site: Disaster) => Promise<void>): void {
  sweepSeeds(name, { seeds: 1, simulation: { onHalt: SimCluster.onHalt } }, async (sim) => {
    const settings = { 'controller.quorum.auto.join.enable': 'true' }
    const site = await Disaster.start(sim, { brokers: 3, settings })
    await sim.complete(
      site.pass(2000).then(() => run(site)),
      { maxVirtualMs: 600_000 }
    )
  })
}

/** Starts the nodes with empty disks and their old settings, which still name three static voters. */
async function replaceDisks(site: Disaster, ids: number[]): Promise<void> {
  for (const id of ids) {
    await site.shell(id).disk.removeTree(DATA)
    await site.server(id).format()
  }
  await site.start(...ids)

  const knowsThreeVoters = (id: number) => site.server(id).server?.metadata.membership.voters.length === 3
  await site.until('the cluster is whole', () => ids.every(knowsThreeVoters) && site.cluster.isInSync)
}

scenario('a page of the console that times out leads to the checkup, which reports the lost majority', async (site) => {
  const shown = new Console({ clients: new Site(site.cluster).clients })
  const visit = async (url: string): Promise<string> => {
    const request = { method: 'GET', url, body: '', headers: { host: 'localhost' } }
    return String((await shown.answer({ ...request, signal: new AbortController().signal })).body)
  }
  for (const id of lost) site.server(id).node.losePower()
  await site.pass(5000)

  assert.match(await visit('/nodes'), /does not respond.*href="\/checkup">Look for the cause/s)
  assert.match(await visit('/checkup'), /odradek cluster recover/)
})

scenario('the doctor and a joining node name the lost majority', async (site) => {
  const { clients } = new Site(site.cluster)
  for (const id of lost) site.server(id).node.losePower()
  await site.pass(5000)

  const { findings } = await examineCluster(clients)
  assert.deepEqual(Object.fromEntries(findings.map(({ check, examples }) => [check, examples])), {
    'voters-without-majority': ['1', '2'],
    'brokers-silent': ['1', '2']
  })
  await assert.rejects(planJoin(clients, { id: 1, isVoter: true, isReplacing: true }), /majority.*cluster recover/)

  await site.start(1)
  const later = await examineCluster(clients)
  assert.ok(later.findings.every(({ check }) => check !== 'voters-without-majority'))
})

scenario('a needless or mistaken recovery is refused, and changes nothing', async (site) => {
  await assert.rejects(recoverQuorum(site.server(3).node.world, { directories: [DATA], lost }), /stop it first/)
  const before = await site.files(3, METADATA)

  site.kill(1)
  await assert.rejects(site.recover(3, { lost, isDryRun: true }), /are responding: node 2 /)

  site.kill(2)
  await assert.rejects(site.recover(3, { lost: [1] }), /is not lost \(2, 3\)/)
  await assert.rejects(site.recover(3, { lost: [1, 3] }), /This is node 3/)
  await assert.rejects(site.recover(3, { lost: [1, 2, 7] }), /no node 7/)
  await assert.rejects(site.recover(3, { lost, otherCopies: ['/typo'] }), /no meta.properties/)
  await assert.rejects(site.rejoin(3), /may still be needed/)
  assert.deepEqual(await site.files(3, METADATA), before)

  await site.recover(3, { lost })
  await site.start(3)
  await assert.rejects(site.recover(2, { lost: [1, 3] }), /are responding: node 3 /)
})

scenario('the plan lists the partitions that lose records', async (site) => {
  await using kafka = site.connect(1)
  await kafka.admin().createTopics([{ name: 'elsewhere', replicasAssignments: { 0: lost } }])
  await site.server(3).server?.shutdown()
  await site.pass(1000)
  site.kill(...lost)

  const otherCopies = [await site.copyMetadata({ from: 1, to: 3 })]
  const outcome = await site.recover(3, { lost, otherCopies, isDryRun: true })
  assert.ok(outcome.state === 'recovered')
  assert.deepEqual(outcome.plan.withoutReplica, ['elsewhere-0'])
  assert.deepEqual(outcome.plan.outOfSync, [`${TOPIC}-0`])
})

for (const kind of ['kill', 'power-loss'] as const) {
  scenario(`a recovery continues after a ${kind} at any step`, async (site) => {
    await site.server(3).server?.shutdown()
    site.kill(...lost)
    const before = await site.files(3, METADATA)
    const [log] = before.keys().filter((name) => name.endsWith('.log'))

    for (let atEffect = 1, hasCrashed = true; hasCrashed; atEffect++) {
      const { disk } = site.shell(3)
      await disk.removeTree(METADATA)
      await disk.mkdir(METADATA)
      await disk.syncDir(DATA)
      for (const [name, bytes] of before) await disk.writeFileAtomic(`${METADATA}/${name}`, bytes)

      hasCrashed = await site.interrupt(3, { atEffect, kind }, () => site.recover(3, { lost }))
      const { state } = await site.recover(3, { lost, isDryRun: true })
      if (state === 'continued') assert.match(await site.startInVain(3), /was interrupted/)

      await site.recover(3, { lost })
      assert.equal((await site.recover(3, { lost })).state, 'recoveredBefore')
      assert.deepEqual((await site.files(3, `${METADATA}/before-recovery-3`)).get(log), before.get(log))
    }

    await site.start(3)
    await site.until('the topic has a leader', () => site.cluster.registration().leader === 3)
  })
}

scenario('a transactional producer continues through two recoveries', async (site) => {
  await using kafka = site.connect(1, 2, 3)
  const producer = kafka.producer({ transactionalId: 'billing' })
  await producer.initTransactions()

  for (const survivor of [3, 1]) {
    producer.beginTransaction()
    await producer.send(TOPIC, { value: `before ${survivor}` })

    const others = [1, 2, 3].filter((id) => id !== survivor)
    site.kill(...others)
    await site.recover(survivor, { lost: others })
    await site.start(survivor)
    await replaceDisks(site, others)

    await producer.send(TOPIC, { value: `after ${survivor}` })
    await producer.commitTransaction()
  }

  await site.pass(2000)
  assert.deepEqual(await readValues(kafka, TOPIC), ['before 3', 'after 3', 'before 1', 'after 1'])
})

scenario('a single survivor takes writes when the operator accepts one copy', async (site) => {
  site.kill(...lost)
  await site.recover(3, { lost })
  await site.start(3)
  await site.pass(2000)

  const operator = new Site(site.cluster)
  await operator.run(planReplicationFactor(operator.clients, { factor: 1, minIsr: 1 }))
  await operator.clients.producer.send(TOPIC, { value: 'alone' })
  assert.deepEqual(await readValues(operator.kafka, TOPIC), ['alone'])
})

scenario('batches that had no response before the recovery are recognised as repeats', async (site) => {
  await using kafka = site.connect(3)
  await kafka.admin().createTopics([{ name: 'orders', replicasAssignments: { 0: [3, 1, 2] } }])
  await kafka.producer().send('orders', { value: 'committed' })

  const send = async (baseSequence: number): Promise<number> => {
    const producer = { producerId: 77, producerEpoch: 0, baseSequence }
    const timestamp = Math.floor(site.world.clock.now())
    const records = encodeBatch({ ...producer, timestamp, records: [{ value: Buffer.from(`${baseSequence}`) }] })
    const request = {
      acks: -1,
      timeoutMs: 500,
      topicData: [{ name: 'orders', partitionData: [{ index: 0, records }] }]
    }

    const client = await SimClient.connect(site.world, 'broker3', 9092)
    const { responses } = await client.request(ProduceRequest, ProduceResponse, 9, request)
    client.close()
    return responses[0].partitionResponses[0].errorCode
  }

  site.kill(...lost)
  for (const sequence of [0, 1, 2]) assert.equal(await send(sequence), ErrorCode.REQUEST_TIMED_OUT)
  await site.server(3).server?.shutdown()
  await site.recover(3, { lost })
  await site.start(3)
  await replaceDisks(site, lost)

  for (const sequence of [0, 1, 2, 3]) assert.equal(await send(sequence), ErrorCode.NONE)
  assert.deepEqual(await readValues(kafka, 'orders'), ['committed', '0', '1', '2', '3'])
})

scenario('a voter that rejoins keeps the records that its new leader lacks', async (site) => {
  await using kafka = site.connect(1, 3)
  const configs = { 'segment.ms': '60000' }
  await kafka.admin().createTopics([{ name: 'orders', replicasAssignments: { 0: [1, 2, 3] }, configs }])
  const producer = kafka.producer()
  await producer.send('orders', { value: 'everywhere' })

  // The missed records begin within one segment, and continue in the next.
  await site.server(3).server?.shutdown()
  await producer.send('orders', { value: 'missed 1' })
  await producer.send('orders', { value: 'missed 2', timestamp: Math.floor(site.world.clock.now()) + 120_000 })
  site.kill(...lost)
  await site.recover(3, { lost })
  await site.start(3)
  await site.until('the survivor leads', () => site.cluster.image.partition('orders', 0)?.leader === 3)

  for (const id of lost) {
    await site.startInVain(id)
    await site.rejoin(id)
    await site.start(id)
  }
  await site.until('all replicas are in sync', () => site.cluster.image.partition('orders', 0)?.isr.length === 3)
  await kafka.producer().send('orders', { value: 'after' })
  assert.deepEqual(await readValues(kafka, 'orders'), ['everywhere', 'after'])

  site.server(1).node.losePower()
  const { disk } = site.shell(1)
  const strays = (await disk.readdir(DATA)).filter((name) => name.endsWith('-stray'))
  assert.equal(strays.length, 1)

  const kept = await openSalvage({ disk, folder: `${DATA}/${strays[0]}`, signal: new AbortController().signal })
  assert.deepEqual(await Array.fromAsync(kept.records(), ({ value }) => String(value)), ['missed 1', 'missed 2'])
})

scenario('a second recovery does not count on a node that the first has given up', async (site) => {
  await using kafka = site.connect(3)
  await kafka.admin().createTopics([{ name: 'elsewhere', replicasAssignments: { 0: lost } }])
  await site.pass(1000)
  site.kill(...lost)
  await site.recover(3, { lost })
  await site.start(3)

  await site.startInVain(2)
  await site.rejoin(2)
  await site.start(2)
  await site.until('two nodes vote', () => site.server(3).server?.metadata.membership.voters.length === 2)
  await site.pass(1000)
  site.kill(2)

  const outcome = await site.recover(3, { lost: [2] })
  assert.ok(outcome.state === 'recovered')
  assert.deepEqual(outcome.plan.withoutReplica, ['elsewhere-0'])
  assert.deepEqual(outcome.plan.survivors, [])
})

/** Recovers a node as the only survivor, and returns the counters that it gives out first. */
async function recoverAlone(site: Disaster, id: number, options: { isAgain?: boolean } = {}) {
  site.kill(1, 2, 3)
  await site.recover(id, { lost: [1, 2, 3].filter((other) => other !== id), ...options })
  await site.start(id)
  await site.pass(2000)

  const { server } = site.server(id)
  const { nextProducerId, provenance } = server?.image ?? assert.fail()
  const { leaderEpoch } = server?.image.partition(TOPIC, 0) ?? assert.fail()
  return {
    nextProducerId,
    leaderEpoch,
    quorumEpoch: provenance.epoch,
    brokerEpoch: server?.image.brokers.get(id)?.epoch ?? 0
  }
}

scenario('recoveries on nodes that have not met give out no id or epoch twice', async (site) => {
  const [first, second] = [await recoverAlone(site, 3), await recoverAlone(site, 2)]
  const third = await recoverAlone(site, 1, { isAgain: true })

  for (const name of ['nextProducerId', 'leaderEpoch', 'quorumEpoch', 'brokerEpoch'] as const) {
    assert.ok(Math.abs(first[name] - second[name]) > 500_000, `the ranges of ${name} are apart`)
    assert.ok(third[name] > Math.max(first[name], second[name]), `--again gives the highest ${name}`)
  }
})

scenario('a node that is recovered twice from the same files gives out no producer id twice', async (site) => {
  await site.server(3).server?.shutdown()
  const before = await site.files(3, METADATA)
  const first = await recoverAlone(site, 3)
  await site.pass(60_000)

  const { disk } = site.shell(3)
  await disk.removeTree(METADATA)
  await disk.mkdir(METADATA)
  await disk.syncDir(DATA)
  for (const [name, bytes] of before) await disk.writeFileAtomic(`${METADATA}/${name}`, bytes)

  const second = await recoverAlone(site, 3)
  assert.ok(second.nextProducerId > first.nextProducerId + 50_000)
})

scenario('a recovered node that another recovery has ended can be recovered above it', async (site) => {
  await recoverAlone(site, 3)
  await recoverAlone(site, 2)
  site.server(3).boot(site.shell(3))
  assert.match(await site.whenEnded(2), /recovered without/)

  await recoverAlone(site, 2)
  assert.match(await site.startInVain(3), /recovered without/)
})

async function backUpFrom(site: Disaster, id: number, options?: BackupOptions) {
  const cluster = new Cluster({ world: site.world, brokers: [`broker${id}:9092`] })
  await using admin = new Admin(cluster)
  const archive = openArchive(site.world, '/backups', new AbortController().signal)
  return await backUp({ cluster, admin, archive, reporter: { warn: () => {}, progress: () => {} } }, options)
}

scenario('old voters that run as a second cluster do not get into the backups', async (site) => {
  await recoverAlone(site, 3)
  await backUpFrom(site, 3)
  site.cluster.sim.network.partition(['broker1', 'broker2'], ['broker3'])
  await site.start(...lost)

  await assert.rejects(backUpFrom(site, 1), /The previous backup was taken after a quorum recovery/)
})

scenario('a client that has met the recovered cluster does not write to old voters', async (site) => {
  await recoverAlone(site, 3)
  await using kafka = site.connect(1, 2, 3)
  await kafka.admin().describeCluster()
  site.cluster.sim.network.partition(['broker1', 'broker2'], ['broker3'])
  await site.startUnclean(...lost)
  site.kill(3)
  await site.pass(15_000)

  await using fresh = site.connect(1)
  await fresh.producer().send(TOPIC, { value: 'of a client that knows no better' })

  const producer = kafka.producer({ maxBlockMs: 3000 })
  await assert.rejects(producer.send(TOPIC, { value: 'misled' }), /has missed a recovery of the quorum/)

  site.kill(...lost)
  for (const id of [...lost, 3]) {
    const world = site.shell(id)
    const { config } = loadBrokerConfig({ properties: site.server(id).properties })
    await world.disk.removeTree(DATA)
    await formatStorage(world, { config, clusterId: OTHER_CLUSTER_ID })
  }
  site.cluster.sim.network.heal()
  await site.start(...lost, 3)
  assert.equal(
    (await kafka.admin().describeCluster()).clusterId,
    OTHER_CLUSTER_ID,
    'a new cluster may have the addresses'
  )
})

scenario('no pruning takes the last backup of a topic that a recovery has lost', async (site) => {
  await site.server(3).server?.shutdown()
  await using kafka = site.connect(1)
  await kafka.admin().createTopics([{ name: 'late', replicasAssignments: { 0: lost } }])
  for (let count = 0; count < 2; count++) await backUpFrom(site, 1)
  await recoverAlone(site, 3)

  const keep = { count: 1 }
  assert.deepEqual((await backUpFrom(site, 3, { keep, isDryRun: true })).pruned, [1])
  assert.deepEqual((await backUpFrom(site, 3, { keep })).pruned, [1])
  assert.deepEqual((await backUpFrom(site, 3, { keep })).pruned, [3])
})

scenario('no pruning takes the last backup of a partition that a recovery has left offline', async (site) => {
  await using kafka = site.connect(3)
  await kafka.admin().createTopics([{ name: 'elsewhere', replicasAssignments: { 0: lost } }])
  await kafka.producer().send('elsewhere', { value: 'precious' })
  await backUpFrom(site, 3)
  await recoverAlone(site, 3)

  const keep = { count: 1 }
  assert.match((await backUpFrom(site, 3, { keep })).problems.join(), /elsewhere-0 is not backed up/)
  await kafka.admin().deleteTopics(['elsewhere'])
  assert.deepEqual((await backUpFrom(site, 3, { keep })).pruned, [2])
})

async function fillStore(site: Disaster): Promise<void> {
  await using kafka = site.connect(1)
  const configs = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'segment.ms': '500' }
  await kafka.admin().createTopics([{ name: 'archive', replicasAssignments: { 0: [1, 2, 3] }, configs }])
  await kafka.producer().send('archive', { value: 'old' })

  const log = () => site.server(3).server?.replicas.get('archive', 0)?.log
  await site.until('the record is only in the store', () => log()?.localLogStartOffset === 1)
}

scenario('the recovery of a clone leaves no marker that would stop the original', async (site) => {
  await fillStore(site)
  const { marks } = site.store
  const findMark = (pattern: RegExp) => marks.keys().find((name) => pattern.test(name))

  // The original has restarted node 3 since it was copied, and has no node 2.
  site.kill(1, 2, 3)
  marks.set(findMark(/owner-.*-3$/) ?? assert.fail(), 'later')
  marks.delete(findMark(/owner-.*-2$/) ?? assert.fail())

  await recoverAlone(site, 3)
  await site.shell(2).disk.removeTree(DATA)
  await site.server(2).format()
  await site.start(2)
  await site.pass(15_000)

  assert.ok(findMark(/owner-.*-2$/), 'the new broker uses the store')
  assert.equal(findMark(/recovery/), undefined)
})

scenario('old voters that reach only the tiered store end', async (site) => {
  await fillStore(site)
  await recoverAlone(site, 3)
  await site.pass(10_000)
  site.cluster.sim.network.partition(['broker1', 'broker2'], ['broker3'])
  for (const id of lost) site.server(id).boot(site.shell(id))

  // The other one may still be registering, and is no majority alone.
  const message = await Promise.race(lost.map((id) => site.whenEnded(id)))
  assert.match(message, /recovered without this node.*odradek-recovery-/)
})
