// A model-based test of the failover. Whatever state MirrorMaker is in, nothing changes in the target once the command
// has returned, and every acknowledged record is either in the target or reported as uncopied.
import assert from 'node:assert/strict'
import { sweepSeeds } from '@odradek/testkit'
import { CALM, SimulatedCluster } from '@odradek/testkit/cluster'
import { LEASE_MS } from '../src/failover/lease.ts'
import { failOver, listUncopied } from '../src/index.ts'
import { EXACTLY_ONCE, Flow, MIGRATION, OFFSETS, scenario, TIMESTAMP } from './flow.ts'

const SECURED = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS'
}
const SYNCING = { ...MIGRATION, 'sync.topic.configs.interval.seconds': '2', 'sync.topic.acls.interval.seconds': '2' }
const STATES = ['running', 'frozen', 'cut off'] as const

/** Changes everything that MirrorMaker copies. The value of each record is `PARTITION:OFFSET`. */
async function changeSource({ west }: Flow, acknowledged: string[]): Promise<void> {
  const offset = acknowledged.length / 2
  await using producer = west.kafka.producer()
  for (const partition of [0, 1]) {
    await producer.send('a', { partition, value: `${partition}:${offset}` })
    acknowledged.push(`${partition}:${offset}`)
  }
  await west.admin.alterConsumerGroupOffsets('g', [{ topic: 'a', partition: 0, offset }])
  const ops = [{ name: 'segment.jitter.ms', value: String(offset) }]
  await west.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'a', ops }])
  await west.admin.createAcls([
    { resourceType: 'TOPIC', resourceName: 'a', principal: `User:${offset}`, operation: 'READ' }
  ])
}

async function readTarget({ east }: Flow) {
  const [{ entries }] = (await east.admin.describeConfigs([{ type: 'TOPIC', name: 'a' }])).values()
  return {
    committed: await east.values('a'),
    writtenCount: (await east.read('a', 'read_uncommitted')).length,
    offset: (await east.admin.listConsumerGroupOffsets(['g'])).get('g')?.offsets.get('a-0')?.offset,
    setting: entries.get('segment.jitter.ms')?.value,
    aclCount: (await east.admin.describeAcls()).length
  }
}

async function loseSite(flow: Flow, seed: number): Promise<void> {
  const { west, east } = flow
  const { world } = west.machine('operator')
  const [state, isExactlyOnce] = [STATES[seed % 3], seed % 2 === 0]
  const settings = { ...SYNCING, ...(isExactlyOnce && EXACTLY_ONCE) }
  const acknowledged: string[] = []
  await flow.createTopic('a', '', 2)
  const maker = await flow.start(settings)
  for (let left = 3 + world.random.below(3); left > 0; left--) {
    await changeSource(flow, acknowledged)
    await west.sleep(700 + world.random.below(500))
  }

  // MirrorMaker has batches to retry when it is lost.
  const fault = east.inject('Produce', { error: 'NOT_ENOUGH_REPLICAS' })
  await changeSource(flow, acknowledged)
  await west.sleep(50 + world.random.below(500))
  if (state === 'frozen') west.sim.node('mirror').suspend()
  const cut = state === 'cut off' ? west.cutOff('mirror') : undefined
  fault.remove()
  {
    using _ = west.cutOff('west-1')
    if (world.random.below(2) === 0)
      await assert.rejects(failOver(world, flow.resolve(settings), { signal: AbortSignal.abort() }), /interrupted/)
    await failOver(world, flow.resolve(settings))
  }
  const taken = await readTarget(flow)
  assert.ok(taken.committed.length > 0 && taken.aclCount > 0)
  assert.deepEqual(await east.admin.listTransactions({ states: ['Ongoing'] }), [])

  await changeSource(flow, acknowledged)
  // The network still holds requests from before the cut, and brokers can fence only the transactional ones. A broker
  // restart discards them, and leaves the batches that MirrorMaker retries.
  if (cut && !isExactlyOnce) await east.killBroker(1, 100)
  cut?.[Symbol.dispose]()
  if (state === 'frozen') west.sim.node('mirror').resume()
  assert.match(String(await maker.failure()), /took over in a failover/)
  const stoppingMs = west.sim.nowMs
  await maker.stop()
  assert.ok(west.sim.nowMs - stoppingMs < 20_000, 'the shutdown does not wait for requests that are held back')
  await assert.rejects(flow.start(settings), /took over in a failover/)
  await west.sleep(3000)
  const { committed, writtenCount, ...metadata } = await readTarget(flow)
  assert.deepEqual([committed, writtenCount], [taken.committed, taken.writtenCount])
  const hasLateAdminRequests = cut !== undefined && isExactlyOnce
  if (!hasLateAdminRequests) assert.deepEqual({ committed, writtenCount, ...metadata }, taken)

  const { ranges } = await listUncopied(world, flow.resolve(settings))
  const reported = ranges.flatMap(({ partition, from, to }) =>
    Array.from({ length: to - from + 1 }, (_, at) => `${partition}:${from + at}`)
  )
  const accounted = [...taken.committed, ...reported]
  assert.deepEqual((isExactlyOnce ? accounted : [...new Set(accounted)]).sort(), acknowledged.sort())
}

sweepSeeds('MirrorMaker changes nothing after a failover', { seeds: 4, simulation: CALM }, (sim, seed) => {
  const create = (name: string) => SimulatedCluster.create(sim, { name, settings: SECURED })
  return sim.complete(create('west').then(async (west) => loseSite(new Flow(west, await create('east')), seed)))
})

scenario('a dry run only reports, and a failover stops only its own flow', async (flow) => {
  const { world } = flow.machine
  const settings = {
    ...MIGRATION,
    'west->east.topics': 'a,g-.*',
    'east->west.enabled': 'true',
    'east->west.topics': 'b'
  }
  await assert.rejects(failOver(world, flow.resolve(settings)), /never run this flow.*Connect cluster/)
  await flow.createTopic('a', 'abc', 2)
  await flow.createTopic('g-counts-changelog')
  await flow.east.createTopics({ b: 1 })
  await flow.west.admin.alterConsumerGroupOffsets('g', [{ topic: 'a', partition: 0, offset: 1 }])
  const maker = await flow.start(settings)
  const failure = maker.failure()
  await flow.west.sleep(5000)

  const time = new Date(TIMESTAMP).toISOString()
  const stored = await flow.east.values(OFFSETS)
  const dryRun = await failOver(world, flow.resolve(settings), { isDryRun: true })
  assert.deepEqual(await flow.east.values(OFFSETS), stored)
  assert.deepEqual(dryRun.topics, [
    { topic: 'a', lastRecordAt: time, sourcePositions: { 0: 3 } },
    { topic: 'g-counts-changelog', lastRecordAt: null, sourcePositions: {} }
  ])
  assert.deepEqual(dryRun.groups, [{ group: 'g', topic: 'a', lag: 2, resumesAt: time, partitionsWithoutOffset: [1] }])
  assert.match(dryRun.resets[0].command, /east-1:9092 --application-id g --input-topics a$/)
  assert.equal(dryRun.workerHosts.length, 1)

  const report = await failOver(world, flow.resolve(settings))
  assert.deepEqual(report.workerHosts, [])
  assert.deepEqual(await failOver(world, flow.resolve(settings)), { ...report, isRepeated: true })
  assert.match(await flow.problems(settings), /took over/)
  assert.equal((await flow.check(settings)).findings[0].code, 'FLOW_TAKEN_OVER')

  await flow.send('a', 'de')
  await flow.west.admin.deleteRecords([{ topic: 'a', partition: 0, beforeOffset: 4 }])
  await flow.east.kafka.producer().send('b', { value: 'x' })
  assert.equal(await Promise.race([failure.then(() => 'ended'), flow.west.sleep(2000)]), undefined)
  assert.deepEqual(await flow.west.values('b'), ['x'])
  assert.deepEqual((await listUncopied(world, flow.resolve(settings))).ranges, [
    { topic: 'a', partition: 0, from: 3, to: 3, isDeleted: true },
    { topic: 'a', partition: 0, from: 4, to: 4, isDeleted: false }
  ])
})

scenario('a flow that was frozen for longer than its lease resumes if there was no failover', async (flow) => {
  await flow.createTopic('a', 'a')
  await flow.start()
  await flow.expectCopy('a', 'a')
  flow.west.sim.node('mirror').suspend()
  await flow.send('a', 'b')
  await flow.west.sleep(LEASE_MS + 1000)
  flow.west.sim.node('mirror').resume()
  await flow.west.sleep(3000)
  assert.ok((await flow.east.values('west.a')).includes('b'))
})

scenario('a flow keeps its lease on a congested link with a round trip of five seconds', async (flow) => {
  const { west, east } = flow
  await flow.createTopic('a', 'a')
  await flow.start()
  await flow.expectCopy('a', 'a')
  await using producer = west.kafka.producer()
  await producer.send('a', { value: 'b' })

  west.sim.network.conditions.delayMs = [2500, 2500]
  for (let count = 0; count < 12; count++) await producer.send('a', { value: 'c' })
  west.sim.network.conditions.delayMs = [1, 1]
  assert.ok((await east.values('west.a')).length >= 11, 'the copy trails by at most three round trips')
  assert.deepEqual(flow.machine.warnings, [])
})
