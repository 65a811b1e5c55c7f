// The whole producer on real brokers in virtual time: sequences among failures, batches, limits and leaders.
import assert from 'node:assert/strict'
import { describe } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import {
  ApiKey,
  ErrorCode,
  type ErrorName,
  MetadataRequest,
  MetadataResponse,
  ProduceRequest,
  ProduceResponse,
  RecordBatch
} from '@odradek/protocol'
import { testSeeds } from '@odradek/testkit'
import type { Producer, ProducerOptions } from '../../src/index.ts'
import { type Application, scenariosOn } from '../support/application.ts'
import { settled } from '../support/settled.ts'

const scenario = scenariosOn({ topics: { t: 1 }, settings: { 'auto.create.topics.enable': 'false' } })
const T0 = { topic: 't', partition: 0 }

function createProducer({ kafka }: Application, options: ProducerOptions = {}): Producer {
  return kafka.producer({ lingerMs: 0, deliveryTimeoutMs: 30_000, maxBlockMs: 10_000, ...options })
}

/** Returns the first batch of each Produce request. */
function sentBatches({ wire }: Application): RecordBatch[] {
  const records = wire.sent(ProduceRequest).map(({ topicData }) => topicData[0].partitionData[0].records)
  return records.map((bytes) => new RecordBatch(bytes ?? assert.fail('no records'), 0))
}

/** Turns the acknowledgements in a response into errors, although the batches are written. */
function failAfterAppend(response: ProduceResponse, error: ErrorName): ProduceResponse {
  for (const partition of response.responses.flatMap(({ partitionResponses }) => partitionResponses)) {
    if (partition.errorCode === ErrorCode.NONE)
      Object.assign(partition, { errorCode: ErrorCode[error], baseOffset: -1 })
  }
  return response
}

describe('an idempotent producer', () => {
  const TEMPORARY: ErrorName[] = ['NOT_ENOUGH_REPLICAS', 'NOT_LEADER_OR_FOLLOWER', 'KAFKA_STORAGE_ERROR']
  const FINAL: ErrorName[] = ['INVALID_RECORD', 'TOPIC_AUTHORIZATION_FAILED']
  const AFTER_APPEND: ErrorName[] = ['NOT_ENOUGH_REPLICAS_AFTER_APPEND', 'REQUEST_TIMED_OUT']

  function disturb({ cluster, wire }: Application, random: Prng, refusals: readonly ErrorName[]): void {
    const chance = random.pick([0.03, 0.08, 0.15])
    cluster.intercept = (request, handle) => {
      if (request.apiKey !== ApiKey.PRODUCE || !random.chance(chance)) return handle()
      return random.chance(0.25) ? 'close' : request.fail(ErrorCode[random.pick(refusals)])
    }
    wire.rewrite(ProduceResponse, (response) => {
      if (!random.chance(chance)) return undefined
      if (random.chance(0.5)) return failAfterAppend(response, random.pick(AFTER_APPEND))
      return random.pick(['hang up', 'silence'] as const)
    })
  }

  /** With `mayFail`, batches are also refused for good, and expire. */
  async function sendAmongFaults(application: Application, seed: number, mayFail: boolean): Promise<void> {
    const { cluster } = application
    const random = createPrng(`producer-${seed}`)
    const ops = [{ name: 'max.message.bytes', value: random.pick([1_000_000, 250]) }]
    await cluster.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 't', ops }])
    disturb(application, random, mayFail ? [...TEMPORARY, ...FINAL] : TEMPORARY)
    const producer = createProducer(application, {
      batchSize: random.pick([100, 200, 500]),
      lingerMs: random.pick([0, 3]),
      deliveryTimeoutMs: mayFail ? random.pick([2_003, 5_000]) : 600_000,
      compressionType: random.pick(['none', 'lz4'])
    })

    const sends = []
    for (let number = 0; number < 200; number++) {
      sends.push(settled(producer.send('t', { partition: random.below(2), value: String(number) })))
      if (random.chance(0.2)) await cluster.sleep(random.below(random.chance(0.05) ? 3_000 : 5))
      if (random.chance(0.01)) {
        await settled(application.moveLeader({ topic: 't', partition: random.below(2) }, 1 + random.below(2)))
      }
    }
    const outcomes = await Promise.all(sends)
    await cluster.sleep(1_000)

    const log = await cluster.read('t')
    for (const records of Map.groupBy(log, ({ partition }) => partition).values()) {
      const numbers = records.map(({ value }) => Number(String(value)))
      assert.deepEqual(
        numbers,
        [...new Set(numbers)].sort((a, b) => a - b),
        'no record is doubled or out of order'
      )
    }
    for (const [number, { value: sent, code }] of outcomes.entries()) {
      assert.ok(mayFail || code === undefined, `record ${number} failed with ${code}`)
      if (sent === undefined) continue
      const stored = log.find(({ value }) => String(value) === String(number))
      assert.ok(stored !== undefined, `record ${number} was acknowledged and is not there`)
      if (sent.offset >= 0) assert.equal(stored.offset, sent.offset)
    }
  }

  for (const seed of testSeeds(18, { isFixed: true })) {
    const mayFail = seed % 3 > 0
    scenario(
      `writes every ${mayFail ? 'acknowledged ' : ''}record once and in order among faults (seed ${seed})`,
      (application) => sendAmongFaults(application, seed, mayFail),
      {
        brokerCount: 2,
        topics: {},
        replicas: {
          t: [
            [1, 2],
            [2, 1]
          ]
        }
      }
    )
  }

  scenario('continues under a new epoch when a batch has expired', async (application) => {
    const { cluster } = application
    const producer = createProducer(application, { deliveryTimeoutMs: 3_000 })
    await producer.send('t', { value: 'a' })
    const outage = cluster.inject('Produce', { close: 'before' })
    await assert.rejects(producer.send('t', { value: 'lost' }), { code: 'REQUEST_TIMED_OUT' })

    outage.remove()
    await Promise.all(['b', 'c'].map((value) => producer.send('t', { value })))
    assert.deepEqual(await cluster.values('t'), ['a', 'b', 'c'])
    assert.equal(sentBatches(application).at(-1)?.producerEpoch, 1)
  })

  scenario('continues under a new epoch when the broker has lost its state', async (application) => {
    const producer = createProducer(application)
    await producer.send('t', { value: 'a' })
    application.cluster.inject('Produce', { error: 'OUT_OF_ORDER_SEQUENCE_NUMBER', times: 1 })

    await producer.send('t', { value: 'b' })
    assert.deepEqual(await application.cluster.values('t'), ['a', 'b'])
    assert.equal(sentBatches(application).at(-1)?.producerEpoch, 1)
  })

  scenario(
    'duplicates nothing when a broker knows only its last batch, as Apache Kafka after a kill',
    async (application) => {
      const { cluster, wire } = application
      const producer = createProducer(application, { batchSize: 1 })
      await producer.send('t', { value: 'a' })

      // Four batches are written, and none is acknowledged. Only a copy of the last one is recognised afterwards.
      wire.rewrite(ProduceResponse, (response, request) => {
        if (wire.sent(ProduceRequest).length <= 5) return failAfterAppend(response, 'REQUEST_TIMED_OUT')
        const { records } = request.read(ProduceRequest).topicData[0].partitionData[0]
        const isForgotten = new RecordBatch(records ?? assert.fail(), 0).baseSequence < 4
        return isForgotten ? failAfterAppend(response, 'OUT_OF_ORDER_SEQUENCE_NUMBER') : undefined
      })
      await Promise.all(['b', 'c', 'd', 'e'].map((value) => producer.send('t', { value })))
      await producer.send('t', { value: 'f' })
      assert.deepEqual(await cluster.values('t'), ['a', 'b', 'c', 'd', 'e', 'f'])
    }
  )

  scenario('gives the sequence numbers of a refused batch to the next ones', async (application) => {
    const { cluster } = application
    await cluster.admin.createTopics([{ name: 'keyed', configs: { 'cleanup.policy': 'compact' } }])
    const producer = createProducer(application, { batchSize: 1 })
    const sends = ['a', null, 'b', 'c'].map((key) => settled(producer.send('keyed', { key, value: key })))

    const codes = (await Promise.all(sends)).map(({ code }) => code)
    assert.deepEqual(codes, [undefined, 'INVALID_RECORD', undefined, undefined])
    assert.deepEqual(await cluster.values('keyed'), ['a', 'b', 'c'])
  })

  scenario('keeps the sequence of a written record whose retry is refused', async (application) => {
    const { cluster } = application
    const producer = createProducer(application)
    await producer.send('t', { value: 'a' })
    cluster.inject('Produce', { close: 'after', times: 1 })
    cluster.inject('Produce', { error: 'TOPIC_AUTHORIZATION_FAILED', times: 1 })
    await assert.rejects(producer.send('t', { value: 'b' }), { code: 'TOPIC_AUTHORIZATION_FAILED' })

    await producer.send('t', { value: 'c' })
    assert.deepEqual(await cluster.values('t'), ['a', 'b', 'c'], 'c is not taken for a copy of b')
  })
})

describe('batches', () => {
  scenario('are sent when linger.ms has passed, with all records of that time', async (application) => {
    const producer = createProducer(application, { lingerMs: 50 })
    await producer.send('t', { value: 'first' })

    const second = application.cluster.sleep(20).then(() => producer.send('t', { value: 'b' }))
    const tookMs = await application.measureMs(Promise.all([producer.send('t', { value: 'a' }), second]))
    assert.ok(tookMs >= 50 && tookMs < 60, `${tookMs} ms`)
    assert.equal(sentBatches(application).at(-1)?.count, 2)
  })

  scenario('are sent at once when they are full, flushed or closed, whatever linger.ms is', async (application) => {
    const { cluster } = application
    const producer = createProducer(application, { lingerMs: 20_000, batchSize: 200 })
    const send = () => producer.send('t', { value: 'x'.repeat(100) })

    await Promise.race([send(), send()])
    assert.equal((await cluster.values('t')).length, 1)
    await producer.flush()
    assert.equal((await cluster.values('t')).length, 2)

    const last = send()
    await Promise.all([producer.close(), producer.close()])
    assert.equal((await last).offset, 2)
    assert.ok(application.nowMs < 2_000)
    await assert.rejects(send(), { code: 'CLIENT_CLOSED' })
  })

  scenario('are split when the broker finds them too large, and every record gets its offset', async (application) => {
    const { cluster } = application
    await cluster.admin.createTopics([{ name: 'small', configs: { 'max.message.bytes': 300 } }])
    const producer = createProducer(application, { lingerMs: 5, batchSize: 2_000 })
    const values = Array.from({ length: 20 }, (_, at) => `${at}-${'x'.repeat(50)}`)

    const results = await producer.sendBatch(
      'small',
      values.map((value) => ({ value, headers: { h: 'v' } }))
    )
    assert.deepEqual(
      results.map(({ offset }) => offset),
      [...values.keys()]
    )
    assert.deepEqual(await cluster.values('small'), values)
    assert.ok((producer.metrics().get('batch-split-total') ?? 0) >= 2)

    await assert.rejects(producer.send('small', { value: 'z'.repeat(400) }), { code: 'MESSAGE_TOO_LARGE' })
    await producer.close()
    assert.equal(producer.metrics().get('buffer-available-bytes'), producer.metrics().get('buffer-total-bytes'))
  })

  scenario(
    'for one broker share requests of at most max.request.size, at most five in flight',
    async (application) => {
      const { cluster, wire } = application
      const producer = createProducer(application, { batchSize: 1_000, maxRequestSize: 2_500 })
      await producer.sendBatch(
        't',
        Array.from({ length: 8 }, (_, partition) => ({ partition, value: 'first' }))
      )
      const earlierCount = wire.sent(ProduceRequest).length

      cluster.inject('Produce', { delayMs: 1_500, times: 1 })
      const sends = Array.from({ length: 80 }, (_, at) =>
        producer.send('t', { partition: at % 8, value: 'x'.repeat(900) })
      )
      await cluster.sleep(1_000)
      const batchCounts = wire.sent(ProduceRequest).map(({ topicData }) => topicData[0].partitionData.length)
      assert.deepEqual(batchCounts.slice(earlierCount), [2, 2, 2, 2, 2])

      await Promise.all(sends)
      assert.equal((await cluster.values('t')).length, 88)
    },
    { topics: { t: 8 } }
  )
})

describe('limits', () => {
  scenario(
    'keep memory within buffer.memory: later sends wait in their order and none is lost',
    async (application) => {
      const producer = createProducer(application, { batchSize: 1_000, bufferMemory: 3_000 })
      await producer.partitionsFor('t')
      const values = Array.from({ length: 200 }, (_, at) => `${at}-${'x'.repeat(100)}`)

      const sends = values.map((value) => producer.send('t', { value }))
      assert.ok(producer.isFull)
      assert.ok((producer.metrics().get('waiting-threads') ?? 0) > 100)
      await producer.ready()
      assert.deepEqual(
        (await Promise.all(sends)).map(({ offset }) => offset),
        [...values.keys()]
      )
      assert.deepEqual(await application.cluster.values('t'), values)
    }
  )

  scenario(
    'end a send without memory after max.block.ms, an aborted one at once, and the rest by a close',
    async (application) => {
      application.cluster.inject('Produce', { close: 'before' })
      const producer = createProducer(application, { batchSize: 1_000, bufferMemory: 1_000, maxBlockMs: 500 })
      await producer.partitionsFor('t')
      const record = { value: 'x'.repeat(900) }
      const stop = new AbortController()

      const first = assert.rejects(producer.send('t', record), { code: 'CLIENT_CLOSED' })
      const aborted = assert.rejects(producer.send('t', record, { signal: stop.signal }), /enough/)
      const blocked = assert.rejects(producer.send('t', record), /buffer\.memory/)
      stop.abort(new Error('enough'))
      assert.equal(await application.measureMs(aborted), 0)
      assert.ok((await application.measureMs(blocked)) < 600)

      assert.ok((await application.measureMs(producer.close({ timeoutMs: 300 }))) < 400)
      await first
    }
  )

  for (const isKnown of [false, true]) {
    const topic = isKnown ? 'a known topic' : 'a new topic'
    scenario(`end a send to a missing topic, or partition of ${topic}, and delay no other`, async (application) => {
      const producer = createProducer(application, { maxBlockMs: 3_000 })
      if (isKnown) await producer.partitionsFor('t')
      const refusals = Promise.all([
        assert.rejects(producer.send('nowhere', { value: 'x' }), /Topic nowhere: the cluster does not have it/),
        assert.rejects(producer.send('t', { value: 'x', partition: 7 }), /1 partition\(s\), and no partition 7/)
      ])
      const [refusedMs, sentMs] = await Promise.all(
        [refusals, producer.send('t', { value: 'a' })].map((ending) => application.measureMs(ending))
      )
      assert.ok(sentMs < 1_000, `${sentMs} ms`)
      assert.ok(refusedMs >= 2_999 && refusedMs < 4_000, `${refusedMs} ms`)
    })
  }

  scenario('keep the order of a partition that is added while its first record waits', async (application) => {
    const { cluster } = application
    const producer = createProducer(application)
    const sends = [producer.send('t', { value: 'first', partition: 1 })]
    await cluster.sleep(2_000)

    await cluster.admin.createPartitions({ t: 2 })
    for (let step = 0; step < 30; step++) {
      sends.push(producer.send('t', { value: 'later', partition: 1 }))
      await cluster.sleep(50)
    }
    assert.deepEqual(
      (await Promise.all(sends)).map(({ offset }) => offset),
      [...sends.keys()]
    )
  })

  scenario('give each send to a missing topic its own max.block.ms, and keep their order', async (application) => {
    const { cluster } = application
    const producer = createProducer(application, { maxBlockMs: 3_000 })
    const first = assert.rejects(producer.send('late', { value: 'too early' }), { code: 'REQUEST_TIMED_OUT' })
    await cluster.sleep(2_000)
    const later = ['a', 'b', 'c'].map((value) => producer.send('late', { value }))
    await first

    await cluster.createTopics({ late: 1 })
    await Promise.all(later)
    assert.deepEqual(await cluster.values('late'), ['a', 'b', 'c'])
  })

  scenario('refuse a record larger than max.request.size without a request', async (application) => {
    const sending = createProducer(application, { maxRequestSize: 1_000 }).send('t', { value: Buffer.alloc(1_000) })
    await assert.rejects(sending, { code: 'MESSAGE_TOO_LARGE', message: /max\.request\.size=1000/ })
    assert.deepEqual(application.wire.connects, [])
  })
})

describe('a record', () => {
  scenario(
    'follows a new leader that the old one names, without a metadata request or a pause',
    async (application) => {
      const producer = createProducer(application)
      await producer.send('t', { value: 'a' })
      await application.moveLeader(T0, 2)
      const metadataCount = application.wire.sent(MetadataRequest).length

      const tookMs = await application.measureMs(producer.send('t', { value: 'b' }))
      assert.ok(tookMs < 20, `${tookMs} ms`)
      assert.equal(application.wire.sent(MetadataRequest).length, metadataCount)
      assert.deepEqual(await application.cluster.values('t'), ['a', 'b'])
    },
    { brokerCount: 2, topics: {}, replicas: { t: [[1, 2]] } }
  )

  scenario('without an acknowledgement (acks=0) is done when it is sent, and has no offset', async (application) => {
    const producer = createProducer(application, { acks: 0 })
    assert.equal((await producer.send('t', { value: 'a' })).offset, -1)
    await producer.close()
    await application.cluster.sleep(50)
    assert.deepEqual(await application.cluster.values('t'), ['a'])
  })

  scenario("whose partition is missing in the broker's response costs a retry, not a hang", async (application) => {
    application.wire.rewriteOnce(ProduceResponse, () => ({ responses: [] }))
    await createProducer(application).send('t', { value: 'a' })
    assert.deepEqual(await application.cluster.values('t'), ['a'])
  })

  scenario('is acknowledged by a response with a topic id that the client has lost meanwhile', async (application) => {
    const { cluster, wire } = application
    await cluster.createTopics({ u: 1 })
    const producer = createProducer(application, { enableIdempotence: false })
    await producer.send('t', { value: 'a' })

    // Responses come in order: first that the topic is unknown, then where the record went.
    cluster.inject('Metadata', { delayMs: 200, times: 1 })
    wire.rewriteOnce(MetadataResponse, (response) => ({
      ...response,
      topics: [
        ...response.topics.filter(({ name }) => name !== 't'),
        { name: 't', errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
      ]
    }))
    const found = producer.partitionsFor('u')
    await cluster.sleep(100)
    await Promise.all([found, producer.send('t', { value: 'b' })])
    assert.deepEqual(await cluster.values('t'), ['a', 'b'])
  })
})
