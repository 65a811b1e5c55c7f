// KIP-714 on a real broker: when a client requests its subscription, when it pushes, and its reaction to each response.
import assert from 'node:assert/strict'
import {
  ApiKey,
  ErrorCode,
  GetTelemetrySubscriptionsRequest,
  GetTelemetrySubscriptionsResponse,
  PushTelemetryRequest
} from '@odradek/protocol'
import type { Cluster } from '../../src/network/cluster.ts'
import { startTelemetry } from '../../src/telemetry/telemetry.ts'
import { type Application, scenariosOn } from '../support/application.ts'

const INTERVAL_MS = 2_000
const scenario = scenariosOn({ settings: { 'odradek.metrics.listener': 'broker-1:9404' } })

const pushes = ({ wire }: Application) => wire.sent(PushTelemetryRequest)
const subscriptionCount = ({ wire }: Application) => wire.sent(GetTelemetrySubscriptionsRequest).length

async function subscribe({ cluster }: Application, metrics: string): Promise<void> {
  const ops = [
    { name: 'interval.ms', value: INTERVAL_MS },
    { name: 'metrics', value: metrics }
  ]
  await cluster.admin.incrementalAlterConfigs([{ type: 'CLIENT_METRICS', name: 'all', ops }])
}

/** The client pushes without compression, so that the test can read its metrics. */
async function connect(application: Application, isPushing = true): Promise<Cluster> {
  application.wire.rewrite(GetTelemetrySubscriptionsResponse, (response) => ({
    ...response,
    acceptedCompressionTypes: []
  }))
  const network = application.network({ kind: 'producer', clientId: 'c' })
  startTelemetry(network, { 'enable.metrics.push': isPushing })
  await network.metadata([])
  return network
}

async function nextPush(application: Application): Promise<PushTelemetryRequest> {
  const count = pushes(application).length
  await application.cluster.until(() => pushes(application).length > count)
  return pushes(application)[count]
}

scenario(
  'pushes begin at a random part of the interval, repeat with it, and end with a last one',
  async (application) => {
    const { cluster } = application
    await subscribe(application, '*')
    const firstDelays = new Set<number>()

    for (let client = 0; client < 6; client++) {
      const network = await connect(application)
      const firstMs = await application.measureMs(nextPush(application))
      assert.ok(
        firstMs >= 0.5 * INTERVAL_MS && firstMs <= 1.5 * INTERVAL_MS + 110,
        `the first push after ${firstMs} ms`
      )
      firstDelays.add(Math.round(firstMs))

      const second = nextPush(application)
      assert.ok(Math.abs((await application.measureMs(second)) - INTERVAL_MS) <= 110)
      assert.partialDeepStrictEqual(await second, { clientInstanceId: network.clientInstanceId, terminating: false })

      const count = pushes(application).length
      network.close()
      await cluster.sleep(2 * INTERVAL_MS)
      assert.equal(pushes(application).length, count + 1)
      assert.equal(pushes(application)[count].terminating, true)
    }
    assert.equal(subscriptionCount(application), 6, 'each client subscribes once')
    assert.ok(firstDelays.size > 3, 'clients do not push all at once')
  }
)

scenario('a client pushes only wanted metrics, and follows each change of its subscription', async (application) => {
  await subscribe(application, '')
  await connect(application)
  await application.cluster.sleep(2.5 * INTERVAL_MS)
  assert.deepEqual(pushes(application), [])

  await subscribe(application, 'org.apache.kafka.producer.connection.')
  const some = (await nextPush(application)).metrics.toString('latin1')
  assert.match(some, /org\.apache\.kafka\.producer\.connection\.creation\.total/)
  assert.doesNotMatch(some, /request\.total/)

  await subscribe(application, '*')
  await nextPush(application)
  assert.match((await nextPush(application)).metrics.toString('latin1'), /request\.total/)
})

scenario('a counter that restarts is reported with its count since then, not a negative one', async (application) => {
  await subscribe(application, '*')
  const network = await connect(application)
  const encode = (value: number) => Buffer.from(Float64Array.of(value).buffer)

  for (const { value, delta, wrong } of [
    { value: 1_000, delta: 1_000, wrong: 1 },
    { value: 1_004, delta: 4, wrong: 1_004 },
    { value: 7, delta: 7, wrong: -997 }
  ]) {
    network.metrics.register({ name: 'mine', group: 'g', isCounter: true, read: () => value })
    const { metrics } = await nextPush(application)
    const own = metrics.subarray(metrics.indexOf('mine'))
    assert.ok(own.includes(encode(delta)) && !own.includes(encode(wrong)), `at ${value}`)
  }
})

scenario('a client gives up when a broker calls its metrics invalid', async (application) => {
  await subscribe(application, '*')
  application.cluster.inject('PushTelemetry', { error: 'INVALID_RECORD' })
  const network = await connect(application)
  await application.cluster.sleep(5 * INTERVAL_MS)
  network.close()
  assert.equal(pushes(application).length, 1)
})

for (const { error, count } of [
  { error: 'INVALID_REQUEST', count: 1 },
  { error: 'THROTTLING_QUOTA_EXCEEDED', count: 3 }
] as const) {
  scenario(`a subscription that gets ${error} is requested ${count} times in three intervals`, async (application) => {
    await subscribe(application, '*')
    await connect(application)
    const errorCode = ErrorCode[error]
    application.wire.rewrite(GetTelemetrySubscriptionsResponse, (response) => ({ ...response, errorCode }))
    await application.cluster.sleep(2.9 * INTERVAL_MS)

    assert.equal(subscriptionCount(application), count)
    assert.deepEqual(pushes(application), [])
  })
}

scenario(
  'a client pushes no more than the broker accepts',
  async (application) => {
    await subscribe(application, '*')
    await connect(application)
    await application.cluster.sleep(3 * INTERVAL_MS)
    assert.ok(subscriptionCount(application) > 0)
    assert.deepEqual(pushes(application), [])
  },
  { settings: { 'telemetry.max.bytes': '50' } }
)

scenario('enable.metrics.push=false turns it off, and an outage does not end the client', async (application) => {
  const { cluster, wire } = application
  await subscribe(application, '*')
  await connect(application, false)
  await cluster.sleep(2 * INTERVAL_MS)
  assert.ok(wire.requests.every(({ apiKey }) => apiKey !== ApiKey.GET_TELEMETRY_SUBSCRIPTIONS))

  const network = await connect(application)
  await nextPush(application)
  const outage = cluster.cutOff('application')
  await cluster.sleep(10 * INTERVAL_MS)
  outage[Symbol.dispose]()
  await network.metadata([], { refresh: true })
})
