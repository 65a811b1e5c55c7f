// The producer's rows of the failure contract: callbacks that throw, hang or are slow, and calls that are cancelled at
// each stage. On a real broker in virtual time, where an unhandled rejection fails the test.
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { ErrorCode, ProduceResponse } from '@odradek/protocol'
import { KafkaError, type Producer, type ProducerOptions, type Transaction } from '../../src/index.ts'
import { type Application, scenariosOn } from '../support/application.ts'
import { watch } from '../support/scripted-brokers.ts'

const scenario = scenariosOn({ topics: { t: 1 } })
const REASON = Object.freeze(new KafkaError(ErrorCode.INVALID_REQUEST, { message: 'The browser has disconnected' }))
const PLANNED = Object.freeze(new Error('planned'))
const DENIED = 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'
const NOT_DONE = { outcome: 'not-done' }
const UNKNOWN = { outcome: 'unknown' }

const never = () => new Promise<never>(() => {})
const rejectsWith = (call: Promise<unknown>, expected: unknown) => assert.rejects(call, (error) => error === expected)
const order = (producer: Producer, value: string, options = {}, then = (_: Transaction): unknown => undefined) =>
  producer.transaction((tx) => tx.send('t', { value }).then(() => then(tx)), options)
const abandoned = ({ machine }: Application) => machine.warnings.filter((line) => /abandoned/i.test(line))

async function stored({ cluster }: Application): Promise<string> {
  await cluster.sleep(200)
  return (await cluster.values('t')).join(' ')
}

// ---- callbacks

scenario('a callback that throws, rejects, hangs or is slow affects at most its own record', async (application) => {
  const { cluster, kafka } = application
  const faults = {
    throws: () => assert.fail(PLANNED),
    rejects: () => Promise.reject(PLANNED),
    hangs: never,
    'is slow': () => cluster.sleep(500)
  }
  // JavaScript callers can pass callbacks that the types exclude.
  const callbacks: Record<string, (run: () => unknown) => object> = {
    serializer: (run) => ({ valueSerializer: { serialize: (value: string) => run() ?? value } }),
    partitioner: (run) => ({ partitionerClass: () => run() ?? 0 }),
    onSend: (onSend) => ({ interceptorClasses: [{ onSend }] }),
    onAcknowledgement: (onAcknowledgement) => ({ interceptorClasses: [{ onAcknowledgement }] }),
    close: (close) => ({ interceptorClasses: [{ close }] })
  }

  const expected: string[] = []
  for (const [name, toOptions] of Object.entries(callbacks)) {
    for (const [how, fault] of Object.entries(faults)) {
      let callCount = 0
      const producer = kafka.producer(toOptions(() => (callCount++ === 0 ? fault() : undefined)))
      const value = `${name} ${how}`
      const sent = producer.send('t', { value })
      if (/^(onAcknowledgement|close)/.test(value)) await sent.then(() => expected.push(value))
      else if (how === 'throws') await assert.rejects(sent, /planned/)
      else await assert.rejects(sent, { ...NOT_DONE, message: /returned a promise/ })

      await producer.send('t', { value: 'next' }, never)
      expected.push('next')
      assert.ok((await application.measureMs(producer.close())) < 100, value)
    }
  }
  assert.equal(await stored(application), expected.join(' '))
})

scenario(
  'a function may outlast every timeout before its first send, and is visible meanwhile',
  async (application) => {
    const { cluster, kafka } = application
    const slow = kafka
      .producer({ transactionalId: 'x' })
      .transaction((tx) => cluster.sleep(150_000).then(() => tx.send('t', { value: 'a' })), { timeoutMs: 5_000 })
    await cluster.sleep(100_000)
    assert.equal(kafka.health().oldest?.kind, 'transaction function')
    await slow
    assert.deepEqual([await stored(application), kafka.health().oldest], ['a', undefined])
  }
)

scenario('a function that throws leaves a branch whose sends fail quietly', async (application) => {
  const producer = application.kafka.producer({ transactionalId: 'x' })
  const failed = order(producer, 'a', {}, (tx) => {
    for (const ms of [0, 100]) void application.cluster.sleep(ms).then(() => void tx.send('t', { value: 'late' }))
    throw PLANNED
  })
  await rejectsWith(failed, PLANNED)
  await order(producer, 'b', {}, () => application.cluster.sleep(200))
  assert.equal(await stored(application), 'b')
})

scenario('a cancelled function that ends within its grace period does not overlap the next', async (application) => {
  const producer = application.kafka.producer({ transactionalId: 'x' })
  const stop = new AbortController()
  const events: string[] = []
  const first = order(producer, 'a', { signal: stop.signal }, async () => {
    stop.abort(REASON)
    await application.cluster.sleep(6_000)
    events.push('first')
  })
  await Promise.all([rejectsWith(first, REASON), order(producer, 'b', {}, () => events.push('second'))])
  assert.deepEqual([events, await stored(application), abandoned(application)], [['first', 'second'], 'b', []])
})

for (const cause of ['its signal', 'the broker']) {
  scenario(`a hung function that ${cause} aborts cannot harm the next transaction`, async (application) => {
    const { cluster, kafka } = application
    const producer = kafka.producer({ transactionalId: 'x', transactionTimeoutMs: 2_000 })
    const stop = new AbortController()
    const query = Promise.withResolvers<void>()
    let late: { state: string }[] = []
    const hung = order(producer, 'a', { signal: stop.signal }, async (tx) => {
      if (cause === 'its signal') stop.abort(REASON)
      await query.promise
      void tx.send('t', { value: 'late' })
      void producer.send('t', { value: 'late' })
      late = [watch(producer.abortTransaction()), watch(producer.commitTransaction())]
    })
    const failed = cause === 'its signal' ? rejectsWith(hung, REASON) : assert.rejects(hung, NOT_DONE)

    await (cause === 'its signal' ? failed : cluster.sleep(25_000))
    await order(producer, 'b', { timeoutMs: 1_000 }, () => Promise.all([query.resolve(), cluster.sleep(100), failed]))
    assert.equal(late.map(({ state }) => state).join(), 'INVALID_TXN_STATE,INVALID_TXN_STATE')
    assert.deepEqual([await stored(application), abandoned(application).length], ['b', 1])
  })
}

scenario('closing settles a hung transaction and those behind it, and reports the function', async (application) => {
  const producer = application.kafka.producer({ transactionalId: 'x' })
  const calls = [order(producer, 'a', {}, never), order(producer, 'b')]
  const failed = calls.map((call) => assert.rejects(call, { code: 'CLIENT_CLOSED', ...NOT_DONE }))
  await application.cluster.sleep(1_000)
  assert.ok((await application.measureMs(Promise.all([application.kafka.close(), ...failed]))) < 9_000)
  assert.deepEqual([await stored(application), abandoned(application).length], ['', 1])
})

// ---- cancellation

type Write = (producer: Producer, value: string, options?: { signal: AbortSignal }) => Promise<unknown>
const writes: Record<string, Write> = {
  send: (producer, value, options) => producer.send('t', { value }, options),
  sendBatch: (producer, value, options) => producer.sendBatch('t', [{ value }], options),
  transaction: order
}

for (const [name, write] of Object.entries(writes)) {
  scenario(`${name} rejects with its signal's reason at every stage, and the next call works`, async (application) => {
    const { cluster, kafka } = application
    const isTransaction = name === 'transaction'
    const options: ProducerOptions = isTransaction ? { transactionalId: 'x' } : {}
    const producer = kafka.producer(options)
    await rejectsWith(write(producer, 'before', { signal: AbortSignal.abort(REASON) }), REASON)

    const leave = new AbortController()
    const queued = [1, 2].map(() => rejectsWith(write(producer, 'queued', { signal: leave.signal }), REASON))
    leave.abort(REASON)
    await Promise.all([...queued, write(producer, 'next')])

    for (const [value, fault] of [
      ['in-flight', { delayMs: 1_000 }],
      ['lost', { close: 'after' }]
    ] as const) {
      const stop = new AbortController()
      const injected = cluster.inject(isTransaction ? 'EndTxn' : 'Produce', fault)
      const call = write(producer, value, { signal: stop.signal })
      await cluster.until(() => injected.count > 0)
      stop.abort(REASON)
      assert.equal(await application.measureMs(rejectsWith(call, REASON)), 0)
      injected.remove()
      await write(producer, 'next')
    }
    assert.equal(await stored(application), 'next in-flight next lost next')
  })
}

scenario('each explicit call can be cancelled at every stage, and then repeated', async (application) => {
  const { cluster, kafka } = application
  for (const fault of [undefined, { delayMs: 1_000 }, { close: 'after' }] as const) {
    const cancel = async (api: Parameters<typeof cluster.inject>[0], call: (options: object) => Promise<unknown>) => {
      const stop = new AbortController()
      using injected = fault && cluster.inject(api, fault)
      if (injected === undefined) stop.abort(REASON)
      else void cluster.until(() => injected.count > 0).then(() => stop.abort(REASON))
      await rejectsWith(call({ signal: stop.signal }), REASON)
    }
    const repeat: typeof cancel = (api, call) => cancel(api, call).then(async () => void (await call({})))

    const producer = kafka.producer({ transactionalId: 'x' })
    await repeat('InitProducerId', (options) => producer.initTransactions(options))
    await repeat('Metadata', (options) => producer.partitionsFor('t', options))
    producer.beginTransaction()
    const offsets = [{ topic: 't', partition: 0, offset: 1 }]
    await producer.send('t', { value: 'aborted' })
    await cancel('TxnOffsetCommit', (options) => producer.sendOffsetsToTransaction(offsets, 'g', options))
    await repeat('EndTxn', (options) => producer.abortTransaction(options))
    producer.beginTransaction()
    void producer.send('t', { value: 'a' })
    await repeat('Produce', (options) => producer.flush(options))
    await repeat('EndTxn', (options) => producer.commitTransaction(options))
  }
  assert.equal(await stored(application), 'a a a')
  assert.equal(await application.committed({ topic: 't', partition: 0 }), undefined)
})

scenario('calls that share a signal share one listener, and an aborted signal runs no function', async ({ kafka }) => {
  const { signal } = new AbortController()
  const [plain, transactional] = [kafka.producer({ batchSize: 100 }), kafka.producer({ transactionalId: 'x' })]
  for (const value of ['waits for metadata', 'goes to a batch']) {
    const calls = Object.values(writes).flatMap((write) =>
      Array.from({ length: 3 }, () => write(write === order ? transactional : plain, value, { signal }))
    )
    assert.equal(getEventListeners(signal, 'abort').length, 1)
    await Promise.all(calls)
    assert.equal(getEventListeners(signal, 'abort').length, 0)
  }
  await rejectsWith(
    transactional.transaction(() => assert.fail(), { signal: AbortSignal.abort(REASON) }),
    REASON
  )
})

// ---- outcomes

scenario('a stored and an unsent record that fail alike have different outcomes', async (application) => {
  const { cluster, kafka } = application
  for (const code of ['CLIENT_CLOSED', 'REQUEST_TIMED_OUT']) {
    const producer = kafka.producer({ deliveryTimeoutMs: 3_000 })
    const expected = { code, retriable: code !== 'CLIENT_CLOSED' }
    using outage = cluster.inject('Produce', { close: 'after' })
    const sent = assert.rejects(producer.send('t', { value: 'sent' }), { ...expected, ...UNKNOWN })
    await cluster.until(() => outage.count > 0)

    using _ = cluster.cutOff('application')
    const unsent = assert.rejects(producer.send('t', { value: 'unsent' }), { ...expected, ...NOT_DONE })
    await Promise.all([sent, unsent, code === 'CLIENT_CLOSED' && producer.close({ timeoutMs: 0 })])
  }
  assert.equal(await stored(application), 'sent sent')
})

scenario('a refused write is not done only if no attempt and no other record may be stored', async (application) => {
  const { cluster, kafka, wire } = application
  const producer = kafka.producer()
  const queue = kafka.queue('jobs')
  await queue.add('first')
  const calls = [
    () => producer.send('t', { value: 'a' }),
    () => producer.sendBatch('t', [{ value: 'b' }, { value: 'c' }]),
    () => queue.add('job')
  ]
  for (const call of calls) {
    const code = 'TOPIC_AUTHORIZATION_FAILED'
    cluster.inject('Produce', { error: code, times: 1 })
    await assert.rejects(call(), { code, ...NOT_DONE })
    cluster.inject('Produce', { close: 'after', times: 1 })
    cluster.inject('Produce', { error: code, times: 1 })
    await assert.rejects(call(), { code, ...UNKNOWN })
  }
  assert.equal(await stored(application), 'a b c')

  const invalid = { value: 'invalid', partition: -1 }
  await assert.rejects(producer.sendBatch('t', [invalid, invalid]), NOT_DONE)
  await assert.rejects(producer.sendBatch('t', [invalid, { value: 'd' }]), UNKNOWN)
  await assert.rejects(producer.sendBatch('t', [{ value: 'e' }, invalid]), UNKNOWN)

  // A leader that is replaced after the append returns this error.
  const partitionResponses = [{ index: 0, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }]
  wire.rewrite(ProduceResponse, ({ responses }) => ({ responses: [{ ...responses[0], partitionResponses }] }))
  await assert.rejects(kafka.producer({ retries: 0 }).send('t', { value: 'f' }), UNKNOWN)
})

scenario('the exactly-once loop still retries an undecided commit by itself', async (application) => {
  const { cluster, kafka } = application
  await cluster.createTopics({ input: 1 })
  await application.fill({ topic: 'input', partition: 0 }, 1)
  const consumer = kafka.consumer({ groupId: 'g', autoOffsetReset: 'earliest', enableAutoCommit: false })
  consumer.subscribe('input')
  const outage = cluster.inject('EndTxn', { close: 'before' })
  void cluster.sleep(80_000).then(() => outage.remove())
  await kafka.transaction(consumer, (tx) => tx.send('t', { value: 'a' }), { timeoutMs: 10_000 })
  assert.equal(await stored(application), 'a')
})

for (const version of [1, 2]) {
  const open = async ({ cluster, kafka }: Application): Promise<Producer> => {
    const downgrade = { maxVersionLevel: 1, upgradeType: 'SAFE_DOWNGRADE' } as const
    if (version === 1) await cluster.admin.updateFeatures({ 'transaction.version': downgrade })
    return kafka.producer({ transactionalId: 'x' })
  }

  scenario(
    `a commit that was sent is only repeated, unless the caller aborts (version ${version})`,
    async (application) => {
      const producer = await open(application)
      await producer.initTransactions()
      const leaveUndecided = async (value: string, close: 'before' | 'after'): Promise<void> => {
        using _ = application.cluster.inject('EndTxn', { close })
        const [soon, code] = [{ timeoutMs: 1_000 }, 'REQUEST_TIMED_OUT']
        await assert.rejects(order(producer, value, soon), { code, retriable: false, ...UNKNOWN })
        await assert.rejects(order(producer, 'behind', soon), { code, retriable: true, ...NOT_DONE })
      }

      await leaveUndecided('a', 'before')
      await application.cluster.sleep(3_000)
      assert.equal(await stored(application), 'a')

      await leaveUndecided('aborted', 'before')
      await producer.abortTransaction()
      await leaveUndecided('b', 'after')
      await assert.rejects(producer.abortTransaction(), UNKNOWN)
      await producer.initTransactions()

      producer.beginTransaction()
      await producer.send('t', { value: 'c' })
      const outage = application.cluster.inject('EndTxn', { close: 'before' })
      await assert.rejects(producer.commitTransaction({ timeoutMs: 1_000 }), { retriable: true, ...UNKNOWN })
      outage.remove()
      await producer.close()
      assert.equal(await stored(application), 'a b c')
    }
  )

  scenario(
    `a denial fails calls only while it lasts, and fences no successor (version ${version})`,
    async (application) => {
      const { cluster, kafka } = application
      const producer = await open(application)
      const deny = async (api: Parameters<typeof cluster.inject>[0]): Promise<void> => {
        using _ = cluster.inject(api, { error: DENIED })
        for (const value of ['denied', 'denied again']) {
          const denied = assert.rejects(order(producer, value), { code: DENIED, ...NOT_DONE })
          assert.ok((await application.measureMs(denied)) < 2_000)
        }
      }
      for (const api of ['InitProducerId', version === 1 ? 'AddPartitionsToTxn' : 'Produce', 'EndTxn'] as const) {
        await deny(api)
        await order(producer, 'a')
      }

      await deny('Produce')
      assert.throws(() => producer.beginTransaction(), { code: DENIED })
      await cluster.sleep(1_000)
      producer.beginTransaction()
      await producer.commitTransaction()

      await deny('Produce')
      const successor = kafka.producer({ transactionalId: 'x' })
      await order(successor, 'b', {}, () => assert.rejects(order(producer, 'zombie'), { code: 'PRODUCER_FENCED' }))
      assert.equal(await stored(application), 'a a a b')
    }
  )
}
