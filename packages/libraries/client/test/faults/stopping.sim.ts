// A service that loses its broker and then gets SIGTERM, whichever call it waits in: `kafka.close()` keeps its time,
// runs and loops end without an error, and no timer keeps the process alive.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, retryTopics } from '@odradek/client'
import { simulate } from '@odradek/testkit'
import { SimBroker } from '@odradek/testkit/broker'

/** `outage` takes the broker away, and resolves when it is gone. */
type Service = (kafka: Kafka, outage: () => Promise<void>) => Promise<unknown>

const member = { groupId: 'g', autoOffsetReset: 'earliest' } as const
const record = { value: 'x' }

/** These end without an error when their client is closed. */
const readers: Readonly<Record<string, Service>> = {
  'a run in a classic group': (kafka, outage) =>
    kafka.consumer({ ...member, groupProtocol: 'classic' }).run('t', outage),
  'a run in a consumer group': (kafka, outage) => kafka.consumer(member).run('t', outage),
  'a run in a share group': (kafka, outage) => kafka.shareConsumer({ groupId: 'shared' }).run('t', outage),
  'a run that sends a dead letter': (kafka, outage) =>
    kafka
      .consumer(member)
      .run('t', () => outage().then(() => assert.fail('the handler fails')), { deadLetter: 'failed' }),
  'a run that has never joined': (kafka, outage) => outage().then(() => kafka.consumer(member).run(/^t$/, () => {})),
  'a run that creates its retry topics': (kafka, outage) =>
    outage().then(() =>
      kafka.consumer(member).run('t', () => {}, { retry: retryTopics({ delaysMs: [1], create: true }) })
    ),
  async 'a loop that has never joined'(kafka, outage) {
    await outage()
    for await (const record of kafka.consumer(member).stream('t')) record.ack()
  }
}

/** These reject, because their result is unknown. */
const callers: Readonly<Record<string, Service>> = {
  'an admin call': (kafka, outage) => outage().then(() => kafka.admin().listTopics()),
  'a send': (kafka, outage) => outage().then(() => kafka.producer().send('t', record)),
  'a commit of a transaction': (kafka, outage) =>
    kafka.producer({ transactionalId: 'x' }).transaction(({ send }) => send('t', record).then(outage)),
  async 'a transaction of a consumer'(kafka, outage) {
    const consumer = kafka.consumer({ ...member, enableAutoCommit: false })
    consumer.subscribe('t')
    for (;;) await kafka.transaction(consumer, ({ send }) => outage().then(() => send('t', record)))
  }
}

for (const [name, service] of Object.entries({ ...readers, ...callers }))
  for (const how of ['killed', 'hung'] as const)
    test(`${name} ends within 9 s when the broker is ${how}, and leaves no timer`, () =>
      simulate({ seed: 1 }, async (sim) => {
        const broker = await SimBroker.start(sim, 'broker', { 'offsets.topic.num.partitions': '1' })
        const kafka = new Kafka({ brokers: `${broker.host}:${broker.port}`, world: sim.node('client').world })
        const fromStart = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
        await sim.complete(kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: 'shared', ops: fromStart }]))
        await sim.complete(kafka.producer().send('t', record))
        const gone = Promise.withResolvers<void>()
        let isWaiting = false
        const outage = (): Promise<void> => {
          isWaiting = true
          return gone.promise
        }
        const outcome = service(kafka, outage).then(
          () => 'ended',
          (error) => error.code
        )
        await sim.run({ until: () => isWaiting, maxVirtualMs: 60_000 })
        if (how === 'killed') broker.kill()
        else broker.node.suspend()
        gone.resolve()
        await sim.advance(8_000)

        const signalledMs = sim.nowMs
        await sim.complete(Promise.all([kafka.close(), outcome]))
        const closedMs = sim.nowMs
        assert.ok(closedMs - signalledMs <= 9_100, `${closedMs - signalledMs} ms`)
        assert.match(await outcome, name in readers ? /^ended$/ : /^(CLIENT_CLOSED|TRANSACTION_ABORTED)$/)
        if (how === 'hung') broker.kill()
        await sim.run({ maxEvents: 10_000 })
        assert.ok(sim.nowMs <= closedMs + 1_500, 'a timer of the client is left')
      }).then(() => {}))
