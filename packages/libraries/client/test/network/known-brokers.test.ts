// The bootstrap address b9 leads to the cluster `old` with the brokers 1 and 2, or to `new` with the broker 3.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { MetadataRequest } from '@odradek/protocol'
import type { ClusterOptions } from '../../src/network/cluster.ts'
import { KnownBrokers } from '../../src/network/known-brokers.ts'
import { failure, LOST, refusal, ScriptedBrokers, watch } from '../support/scripted-brokers.ts'

async function start(t: TestContext) {
  const brokers = new ScriptedBrokers(t)
  const knownBrokers = new KnownBrokers()
  const clusterIds: Record<number, string | undefined> = { 1: 'old', 2: 'old', 3: 'new', 9: 'old' }
  const members: Record<string, number[]> = { old: [1, 2], new: [3] }
  // A broker without a cluster id does not respond.
  brokers.handlers.Metadata = (body: MetadataRequest, nodeId) => {
    const clusterId = clusterIds[nodeId]
    if (clusterId === undefined) return undefined
    brokers.nodeIds = members[clusterId]
    return { ...brokers.metadata(body), clusterId }
  }
  const open = (options: Partial<ClusterOptions> = {}) =>
    brokers.cluster({ brokers: 'b9:9092', knownBrokers, ...options })
  /** Returns the id of the cluster that the client has reached after `ms`, or else `pending` or an error code. */
  const reach = async (client = open(), ms = 10_000) => {
    const load = watch(client.metadata(['a'], { refresh: true, allowAutoTopicCreation: true }))
    for (let passedMs = 0; passedMs < ms && load.state === 'pending'; passedMs += 100) await brokers.advance(100)
    return load.value?.clusterId ?? load.state
  }
  const stop = (...nodeIds: number[]) => {
    for (const nodeId of nodeIds) brokers.connectErrors[nodeId] = LOST
    for (const { host, hangUp } of brokers.connections) {
      if (nodeIds.includes(Number(host.slice(1)))) hangUp()
    }
  }
  const first = open()
  await reach(first)
  return { brokers, clusterIds, members, first, open, reach, stop }
}

test('a client whose bootstrap address is down finds a broker that another client knows', async (t) => {
  const { reach, stop } = await start(t)
  stop(9, 1)
  assert.equal(await reach(), 'old')
})

test('the clients of a Kafka object share their brokers', async (t) => {
  const brokers = new ScriptedBrokers(t)
  const kafka = brokers.kafka()
  await kafka.producer().partitionsFor('a')
  brokers.connectErrors[1] = LOST
  const calls = [kafka, brokers.kafka()].map((each) => watch(each.producer().partitionsFor('a')))
  for (let step = 0; step < 50; step++) await brokers.advance(100)
  assert.deepEqual(
    calls.map(({ state }) => state),
    ['done', 'pending']
  )
})

test('a bootstrap name that stops resolving fails only a client that knows no other broker', async (t) => {
  const { brokers, first, reach, open } = await start(t)
  brokers.connectErrors[9] = Object.assign(failure('NETWORK_EXCEPTION'), {
    cause: Object.assign(new Error(), { code: 'ENOTFOUND' })
  })
  const second = open()
  assert.equal(await reach(second), 'old')
  for (const client of [first, second]) client.close()
  assert.equal(await reach(), 'NO_RESOLVABLE_BOOTSTRAP')
})

test('a client with other bootstrap addresses, or with those of controllers, does not fall back', async (t) => {
  const { reach, open, stop } = await start(t)
  stop(8, 9)
  assert.equal(await reach(open({ brokers: 'b8:9092' })), 'pending')
  assert.equal(await reach(open({ usesControllers: true })), 'pending')
})

for (const isSlow of [false, true]) {
  test(`a moved bootstrap address wins, even ${isSlow ? 'if it is slow' : 'after a short gap'}`, async (t) => {
    const { brokers, clusterIds, reach, open, stop } = await start(t)
    const client = open()
    if (isSlow) clusterIds[9] = undefined
    else stop(9)
    assert.equal(await reach(client, isSlow ? 10_000 : 2500), 'pending')

    clusterIds[9] = 'new'
    delete brokers.connectErrors[9]
    if (isSlow)
      await brokers.respond('Metadata', { clusterId: 'new', brokers: [{ nodeId: 3, host: 'b3', port: 9092 }] })
    assert.equal(await reach(client), 'new')
  })
}

test('after a move, nobody falls back to the previous cluster, although a client still uses it', async (t) => {
  const { clusterIds, first, reach, open, stop } = await start(t)
  clusterIds[9] = 'new'
  const second = open()
  assert.deepEqual([await reach(second), await reach(first)], ['new', 'old'])

  stop(9)
  const third = open()
  assert.equal(await reach(third), 'new')
  for (const client of [second, third]) client.close()
  assert.equal(await reach(), 'pending')
})

test('a client of the previous cluster does not fall back to the new one', async (t) => {
  const { clusterIds, first, reach, stop } = await start(t)
  clusterIds[9] = 'new'
  await reach()
  stop(1, 2, 9)
  assert.equal(await reach(first), 'pending')
})

test('another cluster at a known address is not used, and is asked for no topic', async (t) => {
  const { brokers, clusterIds, reach, stop } = await start(t)
  Object.assign(clusterIds, { 1: 'new', 2: 'new' })
  stop(9)
  assert.equal(await reach(), 'pending')
  const asked = brokers.requests('Metadata').filter(({ nodeId }) => nodeId !== 9)
  assert.deepEqual(new Set(asked.map(({ body }) => String((body as MetadataRequest).topics))), new Set(['']))
})

test('known brokers that hang or reject the credentials do not keep a client from its bootstrap address', async (t) => {
  const { brokers, clusterIds, reach, open, stop } = await start(t)
  stop(9)
  clusterIds[1] = undefined
  brokers.connectErrors[2] = failure('SASL_AUTHENTICATION_FAILED')
  const client = open()
  assert.equal(await reach(client), 'pending')

  clusterIds[9] = 'new'
  delete brokers.connectErrors[9]
  assert.equal(await reach(client, 4000), 'new')
})

test('a client with outdated brokers falls back, unless it must rebootstrap or may not', async (t) => {
  const { brokers, clusterIds, members, first, reach, open, stop } = await start(t)
  const [outdated, fixed, lost] = [open(), open({ rebootstraps: false }), open()]
  for (const client of [outdated, fixed, lost]) await reach(client)
  members.old = [4]
  clusterIds[4] = 'old'
  await reach(first)

  Object.assign(clusterIds, { 1: undefined, 2: undefined })
  watch(lost.metadata([], { refresh: true }))
  stop(9)
  await brokers.respond('Metadata', refusal('REBOOTSTRAP_REQUIRED'))
  stop(1, 2)
  assert.deepEqual([await reach(outdated), await reach(fixed), await reach(lost)], ['old', 'pending', 'pending'])
})

test('after the rebootstrap trigger, the bootstrap address precedes the brokers of other clients', async (t) => {
  const { clusterIds, members, first, reach, open } = await start(t)
  const client = open({ rebootstrapTriggerMs: 5000 })
  await reach(client)
  members.old = [4]
  clusterIds[4] = 'old'
  await reach(first)

  Object.assign(clusterIds, { 1: undefined, 2: undefined, 9: 'new' })
  assert.equal(await reach(client), 'new')
})

test('after a move, only the brokers of the new cluster are offered', async (t) => {
  const { clusterIds, first, open, reach } = await start(t)
  clusterIds[9] = 'new'
  const second = open()
  await reach(second)

  const known = new KnownBrokers()
  const bootstrap = [{ host: 'b9', port: 9092 }]
  for (const client of [first, second]) known.add(() => client.current, bootstrap)
  assert.deepEqual(known.find(bootstrap), { clusterId: 'new', brokers: [{ host: 'b3', port: 9092 }] })
})
