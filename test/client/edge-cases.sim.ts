// Second callers, misplaced options and restarts: each gets the right result, a refusal or a warning.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { json, Kafka, topic } from '@odradek/client'
import { createSimulation } from '@odradek/world/sim'
import { z } from 'zod'
import { SimulatedCluster } from '../../packages/libraries/streams/test/simulated.ts'

interface Fixture {
  readonly cluster: SimulatedCluster
  readonly kafka: Kafka
  readonly warnings: readonly string[]
}

function scenario(name: string, run: (fixture: Fixture) => Promise<void>): void {
  test(name, async () => {
    const sim = createSimulation({ seed: 1, logLevel: 'ERROR' })
    const cluster = await SimulatedCluster.start(sim, { orders: 1 })
    const warnings: string[] = []
    const logger = {
      isEnabled: () => true,
      log(level: string, _name: string, message: string) {
        if (level === 'WARN') warnings.push(message)
      }
    }
    const kafka = new Kafka({ brokers: cluster.brokers, world: { ...sim.node('service').world, logger } })
    await sim.complete(run({ cluster, kafka, warnings }))
  })
}

async function readCommitted(cluster: SimulatedCluster, name = 'orders'): Promise<string[]> {
  const records = cluster.follow(name)
  await cluster.sleep(2000)
  return records
}

const delaying = { 'odradek.deliver.at.enable': true }
const later = { key: 'k', value: 'later', headers: { deliverAt: String(Date.UTC(2100, 0)) } }

scenario('simultaneous transactions take turns, and each has its own outcome', async ({ cluster, kafka }) => {
  const producer = kafka.producer({ transactionalId: 'api' })
  const order = (value: string, timeoutMs?: number): Promise<string> =>
    producer
      .transaction(
        async (tx) => {
          await tx.send('orders', { key: 'k', value })
          await cluster.sleep(100)
          if (value === 'bad') throw new Error('no funds')
          return 'committed'
        },
        { timeoutMs }
      )
      .catch((error) => error.code ?? error.message)

  const outcomes = await Promise.all([order('a'), order('bad'), order('impatient', 50), order('b')])

  assert.deepEqual(outcomes, ['committed', 'no funds', 'REQUEST_TIMED_OUT', 'committed'])
  assert.deepEqual(await readCommitted(cluster), ['k=a', 'k=b'])
})

scenario('another caller can send through tx, but cannot commit the transaction', async ({ cluster, kafka }) => {
  const producer = kafka.producer({ transactionalId: 'api' })
  const begun = Promise.withResolvers<Pick<typeof producer, 'send'>>()
  const committed = producer.transaction(async (tx) => {
    begun.resolve(tx)
    await cluster.sleep(1000)
    await producer.send('orders', { key: 'k', value: 'own' })
    await assert.rejects(
      producer.transaction(async () => {}),
      /would wait for itself/
    )
  })

  const tx = await begun.promise
  await assert.rejects(producer.commitTransaction(), { reason: 'CALL_OUTSIDE_TRANSACTION' })
  await tx.send('orders', { key: 'k', value: 'lent' })
  await committed

  assert.deepEqual(await readCommitted(cluster), ['k=lent', 'k=own'])
})

scenario('a transaction beyond its time limit fails with that cause, and the next one works', async (fixture) => {
  const { cluster, kafka } = fixture
  const producer = kafka.producer({ transactionalId: 'api', transactionTimeoutMs: 1000 })
  const order = (value: string, durationMs: number) =>
    producer.transaction(async (tx) => {
      await tx.send('orders', { key: 'k', value })
      await cluster.sleep(durationMs)
    })

  await assert.rejects(order('slow', 15_000), /aborted.*transaction.timeout.ms \(1000 ms\)/)
  await order('quick', 0)

  // A producer that was replaced in the meantime stays fenced.
  const replaced = assert.rejects(order('replaced', 20_000), { code: 'PRODUCER_FENCED' })
  await cluster.sleep(15_000)
  await kafka.producer({ transactionalId: 'api' }).initTransactions()
  await replaced
  await assert.rejects(order('fenced', 0), { code: 'PRODUCER_FENCED' })
  assert.deepEqual(await readCommitted(cluster), ['k=quick'])
})

scenario('close() lets the running transaction of a consumer commit, and begins no other', async (fixture) => {
  const { cluster, kafka } = fixture
  await cluster.send('orders', [
    ['k', 'a'],
    ['k', 'b']
  ])
  const options = { groupId: 'g', autoOffsetReset: 'earliest', enableAutoCommit: false, maxPollRecords: 1 } as const
  const consumer = kafka.consumer(options)
  consumer.subscribe('orders')

  const begun = Promise.withResolvers<void>()
  const transform = () =>
    kafka.transaction(
      consumer,
      async ({ send }) => {
        begun.resolve()
        await cluster.sleep(3000)
        await send('orders', { key: 'k', value: 'result' })
      },
      { timeoutMs: 20_000 }
    )
  const running = transform()
  await begun.promise
  const closed = kafka.close()

  assert.equal(await running, 1)
  await assert.rejects(transform(), { code: 'CLIENT_CLOSED' })
  await closed
  assert.deepEqual(await readCommitted(cluster), ['k=a', 'k=b', 'k=result'])
})

scenario('a second transaction of one consumer is refused', async ({ cluster, kafka }) => {
  await cluster.send('orders', [['k', 'a']])
  const consumer = kafka.consumer({ groupId: 'g', autoOffsetReset: 'earliest', enableAutoCommit: false })
  consumer.subscribe('orders')
  const overlap = () =>
    assert.rejects(
      kafka.transaction(consumer, async () => {}),
      { code: 'ILLEGAL_STATE' }
    )

  assert.equal(await kafka.transaction(consumer, overlap, { timeoutMs: 20_000 }), 1)
})

scenario('a bad deliverAt fails only its own record', async ({ cluster, kafka, warnings }) => {
  await kafka.admin().createTopics([{ name: 'reminders', configs: delaying }])
  const producer = kafka.producer()
  const records = [
    { key: 'k', value: 'a' },
    later,
    { value: 'x', headers: { deliverAt: 'soon' } },
    { key: 'k', value: 'b' }
  ]

  const outcomes = records.map((record) =>
    producer.send('reminders', record).then(
      () => 'sent',
      ({ code }) => code
    )
  )

  assert.deepEqual(await Promise.all(outcomes), ['sent', 'sent', 'INVALID_RECORD', 'sent'])
  assert.deepEqual(await readCommitted(cluster, 'reminders'), ['k=a', 'k=b'])
  assert.deepEqual(warnings, [])
})

scenario('the config of a topic applies in the form of startKafka too', async ({ kafka }) => {
  const config = { replicationFactor: 1, partitions: 3, 'cleanup.policy': 'compact' }
  const created = (await kafka.admin().createTopics([topic('accounts', { config })])).get('accounts')

  assert.equal(created?.numPartitions, 3)
  assert.equal(created.configs.find(({ name }) => name === 'cleanup.policy')?.value, 'compact')
})

scenario(
  'close rejects an unknown option only after it has delivered the buffered records',
  async ({ cluster, kafka }) => {
    void kafka.producer({ lingerMs: 5000 }).send('orders', { key: 'k', value: 'a' })
    await assert.rejects(kafka.close(Object({ timeout: 5 })), { code: 'INVALID_CONFIG', message: /timeoutMs/ })
    assert.deepEqual(await readCommitted(cluster), ['k=a'])
  }
)

scenario(
  'unknown names inside arguments are rejected, except for the unrelated fields of a record',
  async ({ cluster, kafka, warnings }) => {
    const producer = kafka.producer()
    const refusal = (name: string) => ({ code: 'INVALID_CONFIG', message: new RegExp(`has no "${name}"`) })
    for (const name of ['deliverAt', 'delayMs', 'Key', 'header', 'partitionId', 'timeStamp', 'header'])
      await assert.rejects(producer.send('orders', { value: 'a', [name]: 5 }), {
        ...refusal(name),
        outcome: 'not-done'
      })
    await assert.rejects(producer.send('orders', { value: 'a' }, Object({ sgnal: 1 })), refusal('sgnal'))
    const wider = { value: 'a', key: 'k', keys: 2, day: 1, leaders: 3, id: 4, delayMs: undefined }
    assert.deepEqual(await readCommitted(cluster), [])
    await producer.send('orders', wider)

    const ops = [{ name: 'retention.ms', value: 5000, operation: 'SET' }]
    const altered = async () => kafka.admin().incrementalAlterConfigs([{ type: 'TOPIC', name: 'orders', ops }])
    await assert.rejects(altered, refusal('operation'))
    assert.deepEqual(warnings, [])

    const acl = {
      resourceType: 'TOPIC',
      resourceName: 'orders',
      principal: 'User:a',
      operation: 'READ',
      permissionType: 'DENY'
    } as const
    await assert.rejects(async () => kafka.admin().createAcls([acl]), /did you mean permission\?/)

    const credential = { user: 'a', mechanism: 'SCRAM-SHA-256', password: 'x' } as const
    await assert.rejects(async () => kafka.admin().alterUserScramCredentials([credential]), /as upsert/)
  }
)

scenario('a key keeps its bytes, and a value gets the defaults of its schema', async ({ cluster, kafka }) => {
  const serde = json(z.object({ tenant: z.string().default('main') }))
  await kafka.producer().send(topic('orders', { key: serde, value: serde }), { key: {}, value: {} })

  const own: typeof serde = { serialize: (value, name) => serde.serialize(value, name), deserialize: serde.deserialize }
  await kafka.producer().send(topic('orders', { key: own, value: own }), { key: {}, value: {} })
  await kafka.producer().send('orders', { key: serde.serialize({}, 'orders'), value: 'by hand' })

  assert.deepEqual(await readCommitted(cluster), ['{}={"tenant":"main"}', '{}={"tenant":"main"}', '{}=by hand'])
})

for (const groupProtocol of ['classic', 'consumer'] as const) {
  scenario(
    `a consumer that waits for a dead member reports it: ${groupProtocol}`,
    async ({ cluster, kafka, warnings }) => {
      const machine = cluster.sim.node('predecessor')
      const dead = new Kafka({ brokers: cluster.brokers, world: machine.world }).consumer({
        groupId: 'g',
        groupProtocol
      })
      dead.subscribe('orders')
      while (dead.assignment().length === 0) await dead.poll()
      machine.kill()

      const successor = kafka.consumer({ groupId: 'g', groupProtocol })
      successor.subscribe('orders')
      await successor.poll({ timeoutMs: 20_000 })

      assert.match(warnings.join(), /A member that ended without close\(\)/)
    }
  )
}
