// The layer under all clients, on real brokers: bootstrap, metadata, and calls that find their broker.
import assert from 'node:assert/strict'
import { describe } from 'node:test'
import {
  ApiVersionsResponse,
  ErrorCode,
  ListGroupsRequest,
  ListGroupsResponse,
  MetadataRequest,
  MetadataResponse
} from '@odradek/protocol'
import { errorForCode, KafkaError } from '../../src/errors.ts'
import type { Cluster, Target } from '../../src/network/cluster.ts'
import type { CallOptions } from '../../src/types.ts'
import { type Application, scenariosOn } from '../support/application.ts'
import { settled } from '../support/settled.ts'

const scenario = scenariosOn({ topics: { a: 1, b: 1 } })
const TWO_BROKERS = { brokerCount: 2, topics: {} }
const REFRESH = { refresh: true, timeoutMs: 60_000 }

const metadataCount = ({ wire }: Application): number => wire.sent(MetadataRequest).length

/** Metadata names only the broker 2, so that the bootstrap address is the only way to broker 1. */
async function knowOnlySecond({ wire }: Application, network: Cluster): Promise<void> {
  wire.rewriteOnce(MetadataResponse, (response) => ({
    ...response,
    brokers: response.brokers.filter(({ nodeId }) => nodeId === 2)
  }))
  assert.deepEqual([...(await network.metadata([])).nodes.keys()], [2])
}

describe('finding a cluster', () => {
  scenario('skips bootstrap addresses that are dead or unknown', async (application) => {
    const network = application.network({ brokers: ['nowhere:9092', 'broker-1:1', 'broker-1:9092'] })
    assert.deepEqual([...(await network.metadata([])).nodes.keys()], [1])
  })

  scenario('fails at once when no host of bootstrap.servers has an address', async (application) => {
    const finding = application.network({ brokers: 'nowhere:9092,elsewhere:9092' }).metadata([])
    const expected = { code: 'NO_RESOLVABLE_BOOTSTRAP', message: /bootstrap\.servers=nowhere:9092,elsewhere:9092/ }
    assert.ok((await application.measureMs(assert.rejects(finding, expected))) < 100)
  })

  scenario('tries until its deadline with growing pauses, logs seldom, and gives the reason', async (application) => {
    const { connects } = application.wire
    const { warnings } = application.machine
    const pauses = { reconnectBackoffMs: 50, reconnectBackoffMaxMs: 1_000, retryBackoffMs: 1, retryBackoffMaxMs: 1 }
    const finding = application.network({ brokers: 'broker-1:1', apiTimeoutMs: 20_000, ...pauses }).metadata([])

    const expected = { code: 'REQUEST_TIMED_OUT', message: /broker-1:1.*ECONNREFUSED/s }
    const tookMs = await application.measureMs(assert.rejects(finding, expected))
    assert.ok(tookMs > 19_999 && tookMs < 20_100, `${tookMs} ms`)
    assert.ok(connects.length >= 15 && connects.length <= 32, `${connects.length} attempts`)
    assert.match(warnings[0], /broker-1:1.*ECONNREFUSED.* \(failures in a row: 1\)$/)
    assert.ok(warnings.length > 2 && warnings.length < 12, warnings.join('\n'))
  })

  scenario('tries until its deadline after metadata without brokers', async (application) => {
    application.wire.rewrite(MetadataResponse, (response) => ({ ...response, brokers: [] }))
    const finding = application.network({ apiTimeoutMs: 5_000 }).metadata([])

    await assert.rejects(finding, { code: 'REQUEST_TIMED_OUT', message: /returned no brokers/ })
    assert.ok(metadataCount(application) < 20)
  })

  scenario('ends at once with a typed error when only other protocols respond', async (application) => {
    application.wire.rewrite(ApiVersionsResponse, () => Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n'))
    await assert.rejects(application.network().metadata([]), { code: 'PROTOCOL_VIOLATION', fatal: true })
  })

  scenario(
    'returns to the bootstrap addresses when every known broker is gone, unless metadata.recovery.strategy is none',
    async (application) => {
      const [returning, staying] = [application.network(), application.network({ rebootstraps: false })]
      await knowOnlySecond(application, returning)
      await knowOnlySecond(application, staying)
      await application.cluster.stopBroker(2)

      assert.deepEqual([...(await returning.metadata([], REFRESH)).nodes.keys()], [1])
      await assert.rejects(staying.metadata([], { refresh: true, timeoutMs: 5_000 }), { code: 'REQUEST_TIMED_OUT' })
    },
    TWO_BROKERS
  )

  scenario(
    'returns to them when a broker asks for it',
    async (application) => {
      const network = application.network()
      await knowOnlySecond(application, network)
      application.wire.rewrite(MetadataResponse, (response, { host }) =>
        host === 'broker-2' ? { ...response, errorCode: ErrorCode.REBOOTSTRAP_REQUIRED } : undefined
      )
      assert.ok((await network.metadata([], REFRESH)).nodes.has(1))
    },
    TWO_BROKERS
  )

  scenario(
    'returns to them as soon as all known brokers are silent',
    async (application) => {
      const network = application.network({ rebootstrapTriggerMs: 5_000, requestTimeoutMs: 30_000 })
      await knowOnlySecond(application, network)
      application.wire.rewrite(MetadataResponse, (_, { host }) => (host === 'broker-2' ? 'silence' : undefined))

      const tookMs = await application.measureMs(network.metadata([], REFRESH))
      assert.ok(tookMs >= 500 && tookMs <= 1_000, `${tookMs} ms`)
    },
    TWO_BROKERS
  )

  scenario(
    'tries the known brokers as well when the trigger has passed and no bootstrap address responds',
    async (application) => {
      const { cluster } = application
      const network = application.network({ rebootstrapTriggerMs: 3_000, connectTimeoutMs: 6_000 })
      await knowOnlySecond(application, network)
      cluster.sim.network.partition('application', 'broker-1')
      const outage = cluster.inject('Metadata', { close: 'before' })

      const loading = network.metadata([], REFRESH)
      await cluster.sleep(5_000)
      outage.remove()
      await loading
      cluster.sim.network.heal()
    },
    TWO_BROKERS
  )
})

describe('metadata', () => {
  scenario('is requested once for concurrent callers, and kept until it expires or is wrong', async (application) => {
    const network = application.network({ metadataMaxAgeMs: 10_000 })
    const [, , third] = await Promise.all([['a'], ['a'], ['b'], ['b'], []].map((names) => network.metadata(names)))
    assert.deepEqual([...third.topics.keys()], ['a', 'b'])
    await network.metadata(['a'])
    assert.equal(metadataCount(application), 2, 'later callers share the next request')

    network.invalidate('a')
    await network.metadata(['a'])
    await network.metadata(['a'])
    assert.equal(metadataCount(application), 3)

    await application.cluster.sleep(11_000)
    await network.metadata(['a'])
    assert.equal(metadataCount(application), 4)
  })

  scenario('is dropped for unused topics and kept for topics in use', async (application) => {
    const { cluster } = application
    const names = Array.from({ length: 20 }, (_, at) => `t${at}`)
    await cluster.admin.createTopics(names)
    const network = application.network({ topicIdleMs: 5_000 })
    network.topicHolder = () => (name) => name === 'a'

    for (const name of ['a', ...names]) {
      await network.metadata([name])
      await cluster.sleep(1_000)
      assert.ok(network.current.topics.size <= 7, `${network.current.topics.size} topics`)
    }
    assert.equal((await network.metadata(['t0'])).topics.get('t0')?.partitions.length, 1)

    // Topics are dropped too after a single request for all of them.
    await network.metadata(undefined, { isOnce: true })
    await cluster.sleep(6_000)
    await network.metadata(['t1'], REFRESH)
    assert.deepEqual([...network.current.topics.keys()].sort(), ['a', 't1'])
  })

  scenario('is fully refreshed on time while there are listeners, whatever else is requested', async (application) => {
    const { cluster } = application
    const network = application.network({ metadataMaxAgeMs: 10_000, topicIdleMs: 600_000 })
    const stopListening = network.onMetadata(() => {})
    await cluster.sleep(11_000)
    assert.deepEqual(application.wire.connects, [], 'nothing is refreshed before the first request')

    await network.metadata(['a'])
    await cluster.admin.createPartitions({ a: 2 })
    for (let seconds = 0; seconds < 12; seconds++) {
      await network.metadata(['b'], REFRESH)
      await cluster.sleep(1_000)
    }
    assert.equal(network.current.topics.get('a')?.partitions.length, 2)

    stopListening()
    const count = metadataCount(application)
    await cluster.sleep(25_000)
    assert.equal(metadataCount(application), count)
  })

  scenario('reports a missing topic, is requested again the next time, and finds it by its id', async (application) => {
    const network = application.network()
    const missing = (await network.metadata(['late'])).topics.get('late')
    assert.equal(missing?.errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)

    const [{ topicId }] = (await application.cluster.admin.createTopics(['late'])).values()
    await network.metadata(['late'])
    assert.equal(network.topicId('late'), topicId)

    const other = application.network()
    await other.metadataOfIds([topicId])
    assert.equal(other.topicName(topicId), 'late')
  })

  scenario(
    'never replaces a leader epoch with an older one, but drops the epochs of a recreated topic',
    async (application) => {
      const { cluster } = application
      const network = application.network()
      let outdated: MetadataResponse | undefined
      const replaying = application.wire.rewrite(MetadataResponse, (response) => (outdated ??= response))
      await network.metadata(['a'])
      await application.moveLeader({ topic: 'a', partition: 0 }, 2)

      network.updateLeaders([{ topic: 'a', partition: 0, leaderId: 2, leaderEpoch: 1 }])
      await network.metadata(['a'], REFRESH)
      network.updateLeaders([{ topic: 'a', partition: 0, leaderId: 1, leaderEpoch: 0 }])
      assert.deepEqual(network.findLeader('a', 0), { nodeId: 2, leaderEpoch: 1 })

      replaying.remove()
      await cluster.admin.deleteTopics(['a'])
      await cluster.admin.createTopics([{ name: 'a', replicasAssignments: { 0: [1] } }])
      await network.metadata(['a'], REFRESH)
      assert.deepEqual(network.findLeader('a', 0), { nodeId: 1, leaderEpoch: 0 })
    },
    { ...TWO_BROKERS, replicas: { a: [[1, 2]] } }
  )

  scenario('ends for a caller that gives up, and continues for the others', async (application) => {
    const network = application.network()
    application.cluster.inject('Metadata', { delayMs: 1_000 })
    const stop = new AbortController()
    void application.cluster.before('Metadata', () => stop.abort(new Error('enough')))

    const [aborted, hasty, patient] = await Promise.all([
      settled(network.metadata(['a'], { signal: stop.signal })),
      settled(network.metadata(['a'], { timeoutMs: 500 })),
      network.metadata(['a'])
    ])
    assert.equal(aborted.message, 'enough')
    assert.equal(hasty.code, 'REQUEST_TIMED_OUT')
    assert.ok(patient.topics.has('a'))
  })
})

describe('a call', () => {
  const findError = ({ errorCode }: ListGroupsResponse) => errorForCode(errorCode)
  const listGroups = (network: Cluster, target: Target, options: CallOptions = {}) =>
    network.call(target, ListGroupsRequest, ListGroupsResponse, {}, { findError, ...options })

  scenario('survives a broker that disconnects now and then', async (application) => {
    const closes = application.cluster.inject('ListGroups', { close: 'before', times: 2 })
    await listGroups(application.network(), { node: 1 })
    assert.equal(closes.count, 2)
  })

  scenario('ends by its deadline when a retriable error stays, with that error as the cause', async (application) => {
    const refusals = application.cluster.inject('ListGroups', { error: 'COORDINATOR_LOAD_IN_PROGRESS' })
    const network = application.network({ retryBackoffMs: 100, retryBackoffMaxMs: 1_000 })
    const { error } = await settled(listGroups(network, { node: 1 }, { timeoutMs: 5_000 }))

    assert.ok(error instanceof KafkaError && error.cause instanceof KafkaError)
    assert.equal(error.code, 'REQUEST_TIMED_OUT')
    assert.equal(error.cause.code, 'COORDINATOR_LOAD_IN_PROGRESS')
    assert.ok(refusals.count >= 6 && refusals.count <= 12, `${refusals.count} requests in 5 s: the pauses grow`)
  })

  scenario('ends at once on a permanent error, and on a code newer than this client', async (application) => {
    const { cluster, wire } = application
    const network = application.network()
    cluster.inject('ListGroups', { error: 'CLUSTER_AUTHORIZATION_FAILED', times: 1 })
    await assert.rejects(listGroups(network, { node: 1 }), { code: 'CLUSTER_AUTHORIZATION_FAILED', fatal: true })

    wire.rewriteOnce(ListGroupsResponse, () => ({ errorCode: 9_999 }))
    const unknown = { code: 'UNKNOWN_SERVER_ERROR', errorCode: 9_999, fatal: true, message: /code 9999/ }
    await assert.rejects(listGroups(network, { node: 1 }), unknown)
  })

  scenario('to a broker outside the cluster ends by its deadline', async (application) => {
    const listing = listGroups(application.network(), { node: 42 }, { timeoutMs: 3_000 })
    await assert.rejects(listing, { code: 'REQUEST_TIMED_OUT', message: /Broker 42 is not in the cluster/ })
  })

  scenario('is rejected by close, like everything else', async (application) => {
    const network = application.network()
    const delays = application.cluster.inject('ListGroups', { delayMs: 1_000 })
    const waiting = [listGroups(network, { node: 1 }), listGroups(network, { coordinator: 'g', type: 'group' })]
    await application.cluster.until(() => delays.count === 2)

    network.close()
    const later = [listGroups(network, { node: 1 }), network.metadata([])]
    await Promise.all([...waiting, ...later].map((call) => assert.rejects(call, { code: 'CLIENT_CLOSED' })))
  })

  scenario(
    'shares the pauses between connections to an unreachable broker with other calls',
    async (application) => {
      const { cluster, wire } = application
      const network = application.network({ reconnectBackoffMs: 50, reconnectBackoffMaxMs: 1_000 })
      await network.metadata([])
      wire.rewrite(ApiVersionsResponse, (_, { host }) => (host === 'broker-2' ? 'hang up' : undefined))

      await Promise.all(Array.from({ length: 20 }, () => assert.rejects(listGroups(network, { node: 2 }))))
      const connectCount = wire.connects.filter((host) => host === 'broker-2').length
      assert.ok(connectCount <= 20, `${connectCount} connections in ${cluster.sim.nowMs} ms`)
    },
    TWO_BROKERS
  )
})
