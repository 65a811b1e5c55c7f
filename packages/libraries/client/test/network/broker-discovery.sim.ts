// A cluster grows from broker 2 alone to three brokers, and then broker 2 dies. Its clients know no other address.
import assert from 'node:assert/strict'
import { ApiVersionsResponse, MetadataRequest, MetadataResponse } from '@odradek/protocol'
import { Kafka } from '@odradek/queue'
import { type Application, scenariosOn } from '../support/application.ts'
import { SHARE_SETTINGS, startAtEarliest } from '../support/sharing.ts'

const A0 = { topic: 'a', partition: 0 }
const FIRST = 2

const scenario = scenariosOn({
  brokerCount: 3,
  replicas: { a: [[FIRST, 3]], __consumer_offsets: [[FIRST, 3]], __share_group_state: [[1]] },
  settings: { ...SHARE_SETTINGS, 'broker.session.timeout.ms': '3000', 'broker.heartbeat.interval.ms': '500' }
})

/** Each starts a client, and returns a function that resolves when the client has done some work. */
const CLIENTS: Record<string, (kafka: Kafka, application: Application) => () => Promise<unknown>> = {
  producer(kafka) {
    const producer = kafka.producer()
    return () => producer.send('a', { value: 'v' })
  },
  consumer(kafka, application) {
    const consumer = kafka.consumer({ groupId: 'g' })
    consumer.subscribe('a')
    return () => application.fill(A0, 1).then(async () => assert.ok((await consumer.poll(30_000)).count > 0))
  },
  'share consumer'(kafka, application) {
    const consumer = kafka.shareConsumer({ groupId: 'g' })
    consumer.subscribe('a')
    return () => application.fill(A0, 1).then(async () => assert.ok((await consumer.poll(30_000)).count > 0))
  },
  'admin client'(kafka) {
    const admin = kafka.admin()
    return () => admin.describeConfigs([{ type: 'TOPIC', name: 'a' }], { timeoutMs: 30_000 })
  }
}

for (const [name, start] of Object.entries(CLIENTS)) {
  scenario(`the ${name} that has known only one broker continues on the brokers that joined`, async (application) => {
    const { cluster, wire } = application
    await startAtEarliest(application)
    const alone = wire.rewrite(MetadataResponse, (response) => ({
      ...response,
      controllerId: FIRST,
      brokers: response.brokers.filter(({ nodeId }) => nodeId === FIRST)
    }))
    await using kafka = new Kafka({ brokers: cluster.brokers[FIRST - 1], world: wire.world })
    const work = start(kafka, application)
    await work()

    alone.remove()
    await cluster.sleep(2500)
    if (name === 'admin client') await work()
    const requestCount = wire.sent(MetadataRequest).length
    await cluster.sleep(10_000)
    assert.equal(wire.sent(MetadataRequest).length, requestCount, 'the checks end when several brokers are known')

    cluster.sim.node(`broker-${FIRST}`).kill()
    cluster.servers.delete(FIRST)
    await cluster.sleep(5000)
    assert.ok((await application.measureMs(work())) < 30_000)
  })
}

scenariosOn({ topics: { a: 1 } })('a service behind one address is not asked for new brokers', async (application) => {
  const { cluster, wire, kafka } = application
  wire.rewrite(ApiVersionsResponse, (response) => ({ ...response, finalizedFeatures: [], finalizedFeaturesEpoch: -1 }))
  await kafka.producer().send('a', { value: 'v' })
  const requestCount = wire.sent(MetadataRequest).length
  await cluster.sleep(60_000)
  assert.equal(wire.sent(MetadataRequest).length, requestCount)
})
