// An application whose requests are refused, whose topics vanish, or whose functions throw.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KafkaError } from '@odradek/client'
import { ApiKey, apiKeys, ErrorCode } from '@odradek/protocol'
import { simulate } from '@odradek/testkit'
import type { KafkaStreams } from '../../src/runtime/kafka-streams.ts'
import { atLeastOnce, exactlyOnce, type Program, SimulatedCluster, text } from '../simulated.ts'

function scenario(name: string, run: (cluster: SimulatedCluster) => Promise<void>, settings = {}): void {
  test(name, async () => {
    await simulate({ seed: 1, network: { slowChance: 0 } }, async (sim) => {
      await sim.complete(run(await SimulatedCluster.start(sim, { in: 1, in2: 1, out: 1 }, 1, settings)), {
        maxVirtualMs: 600_000
      })
      await sim.advance(1500)
      assert.equal(sim.node('a').host.sockets.size, 0, 'the application has closed its clients')
    })
  })
}

const fail = (): never => {
  throw new Error('a bug')
}
const DEFAULT_HEARTBEATS = {
  'group.streams.heartbeat.interval.ms': '5000',
  'group.streams.session.timeout.ms': '45000'
}
const ONE = [['k', 'v']] as const
const counting: Program = (builder) =>
  builder
    .stream('in', text)
    .groupByKey()
    .count({ store: 'counts' })
    .toStream()
    .mapValues((_, count) => String(count))
    .to('out', text)

function refuse(cluster: SimulatedCluster, api: keyof typeof ApiKey, code: keyof typeof ErrorCode): void {
  cluster.intercept = (request) => (request.apiKey === ApiKey[api] ? request.fail(ErrorCode[code]) : request.proceed())
}

async function failure(cluster: SimulatedCluster, streams: KafkaStreams): Promise<string> {
  await cluster.until(() => streams.state === 'ERROR')
  return String(streams.error)
}

scenario('each record is counted once, whichever request is refused', async (cluster) => {
  const results = cluster.follow('out')
  const refused = new Set<unknown>()
  let count = 0
  for (let isArmed = false; !isArmed;) {
    await cluster.send('in', ONE)
    count++
    isArmed = true
    cluster.intercept = (request) => {
      const api = apiKeys.get(request.apiKey)?.name
      if (!isArmed || !request.clientId?.startsWith('app') || refused.has(api)) return request.proceed()
      isArmed = false
      refused.add(api)
      return request.fail(ErrorCode.UNKNOWN_SERVER_ERROR)
    }
    for (let starts = 1; results.length < count; starts++) {
      assert.ok(starts <= 2, `a second failure after ${[...refused].at(-1)}`)
      const streams = cluster.instance('a', counting, { ...exactlyOnce, clientId: 'app' })
      await streams.start().catch((error) => assert.equal(error, streams.error))
      await cluster.until(() => results.length >= count || streams.state === 'ERROR')
      await streams.close()
    }
  }
  assert.deepEqual(
    results,
    Array.from({ length: count }, (_, at) => `k=${at + 1}`)
  )
  for (const api of ['Fetch', 'Produce', 'TxnOffsetCommit', 'EndTxn']) assert.ok(refused.has(api), api)
})

for (const [api, code, options, expected] of [
  ['OFFSET_COMMIT', 'GROUP_AUTHORIZATION_FAILED', atLeastOnce, /GROUP_AUTHORIZATION_FAILED/],
  ['INIT_PRODUCER_ID', 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED', exactlyOnce, /TRANSACTIONAL_ID_AUTH/],
  ['END_TXN', 'PRODUCER_FENCED', exactlyOnce, /within task.timeout.ms \(1000\).*may have outlasted/],
  ['STREAMS_GROUP_HEARTBEAT', 'STREAMS_INVALID_TOPOLOGY', { groupProtocol: 'streams' }, /keeps the topology/]
] as const)
  scenario(`an application stops when each ${api} gets ${code}, even if its listeners throw`, async (cluster) => {
    await cluster.send('in', ONE)
    refuse(cluster, api, code)
    const streams = cluster.instance('a', counting, {
      ...options,
      commitIntervalMs: 100,
      taskTimeoutMs: 1000,
      onThreadFailure: fail
    })
    streams.onStateChange(fail)
    streams.onStateChange(async () => fail())
    await streams.start().catch((error) => assert.equal(error, streams.error))
    assert.match(await failure(cluster, streams), expected)
    await assert.rejects(streams.start(), /started before/)
    assert.throws(() => streams.addStreamThread(), /added while it runs/)
  })

scenario('a restoration is tried five times after an error that may pass, and once after another', async (cluster) => {
  await cluster.send('in', ONE)
  const first = cluster.instance('a', counting, { commitIntervalMs: 100 })
  await first.start()
  await cluster.until(() => cluster.committed('in'))
  const store = first.keyValueStore<string, number>('counts')
  await first.close()
  assert.throws(() => store.get('k'), /No running task/)
  for (const [code, expected] of [
    ['OFFSET_OUT_OF_RANGE', 5],
    ['REQUEST_TIMED_OUT', 5],
    ['TOPIC_AUTHORIZATION_FAILED', 1]
  ] as const) {
    let tries = 0
    const onRestoreStart = () => {
      tries++
      throw new KafkaError(ErrorCode[code])
    }
    await assert.rejects(cluster.instance('a', counting, { stateRestoreListener: { onRestoreStart } }).start(), {
      code
    })
    assert.equal(tries, expected)
  }
})

scenario('a standby continues after errors that may pass, and reports another', async (cluster) => {
  const codes = [ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.REQUEST_TIMED_OUT, ErrorCode.TOPIC_AUTHORIZATION_FAILED]
  const onBatchLoaded = () => {
    throw new KafkaError(codes.shift() ?? assert.fail())
  }
  const options = { commitIntervalMs: 100, numStandbyReplicas: 1, standbyUpdateListener: { onBatchLoaded } }
  const both = [0, 1].map(() => cluster.instance('a', counting, options))
  for (const streams of both) await streams.start()
  await cluster.until(() => cluster.send('in', ONE).then(() => both.some(({ error }) => error)))
  assert.match(both.map(({ error }) => error).join(), /TOPIC_AUTHORIZATION_FAILED/)
  for (const streams of both) await streams.close()
})

for (const source of [['in', 'in2'], /in2?/])
  for (const processingGuarantee of ['at_least_once', 'exactly_once_v2'] as const)
    scenario(`a topic of ${source} is deleted before a commit with ${processingGuarantee}`, async (cluster) => {
      let count = 0
      for (const topic of ['in', 'in2']) await cluster.send(topic, ONE)
      const streams = cluster.instance(
        'a',
        (builder) =>
          builder
            .stream(source, text)
            .peek(() => void count++)
            .to('out', text),
        { processingGuarantee, commitIntervalMs: 3000 }
      )
      await streams.start()
      await cluster.until(() => count === 2)
      await cluster.kafka.admin().deleteTopics(['in2'])
      if (Array.isArray(source)) return assert.match(await failure(cluster, streams), /application reads.* is missing/)
      await cluster.until(() => cluster.committed('in'), 15_000)
      await cluster.send('in', ONE)
      await cluster.until(async () => (await cluster.committed('in')) === 2, 15_000)
      await streams.close()
      assert.equal(streams.error, undefined)
    })

for (const processingGuarantee of ['at_least_once', 'exactly_once_v2'] as const)
  scenario(
    `a streams group survives an input that is missing for a moment, with ${processingGuarantee}`,
    async (cluster) => {
      const seen = new Set<string>()
      await cluster.send('in', ONE)
      const streams = cluster.instance(
        'a',
        (builder) =>
          builder
            .stream('in', text)
            .peek((_, value) => void seen.add(value))
            .to('out', text),
        { processingGuarantee, commitIntervalMs: 1000, groupProtocol: 'streams' }
      )
      await streams.start()
      await cluster.until(() => seen.size === 1)
      const admin = cluster.kafka.admin()
      await admin.deleteTopics(['in'])
      await cluster.sleep(2500)
      await admin.createTopics([{ name: 'in', numPartitions: 1 }])
      await cluster.send('in', [['k', 'later']])
      await cluster.until(() => seen.has('later') || streams.error !== undefined, 30_000)
      await streams.close()
      assert.equal(streams.error, undefined)
    },
    DEFAULT_HEARTBEATS
  )

scenario('an unreadable record of a global table stops the application, unless it is skipped', async (cluster) => {
  const value = { ...text.value, deserialize: fail }
  const open = (topic: string, onRecordFailure?: () => 'continue') =>
    cluster.instance('a', (builder) => builder.globalTable(topic, { ...text, value, store: 'global' }), {
      onRecordFailure
    })
  await assert.rejects(open('missing').start(), /missing/)
  const [strict, lenient] = [open('in'), open('in', () => 'continue')]
  await strict.start()
  await cluster.send('in', ONE)
  assert.match(await failure(cluster, strict), /a bug/)
  await lenient.start()
  assert.equal(lenient.state, 'RUNNING')
  await lenient.close()
})

scenario(
  'a failed supplier or init stops the application, and a failed close spares the other tasks',
  async (cluster) => {
    const open = (supplier: () => { process(): void }) =>
      cluster.instance('a', (builder) => ['in', 'in2'].map((topic) => builder.stream(topic, text).process(supplier)))
    for (const supplier of [
      fail,
      () => ({ init: fail, process() {} }),
      () => ({ init: async () => fail(), process() {} })
    ]) {
      const streams = open(supplier)
      await streams.start().catch((error) => assert.equal(error, streams.error))
      assert.match(await failure(cluster, streams), /a bug/)
    }
    let closes = 0
    const streams = open(() => ({ process() {}, close: () => ++closes && fail() }))
    await streams.start()
    await streams.close()
    assert.deepEqual([closes, streams.state], [2, 'NOT_RUNNING'])
  }
)
