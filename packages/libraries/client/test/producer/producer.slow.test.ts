// The producer before it sends anything, and around sending.
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { describe, test } from 'node:test'
import { type ProducerSettings, producerConfigDefinitions } from '@odradek/config'
import {
  json,
  Kafka,
  number,
  type ProducerInterceptor,
  type ProducerOptions,
  type RecordMetadata,
  string,
  topic
} from '../../src/index.ts'
import { resolveOptions } from '../../src/options.ts'
import { producerConfig } from '../../src/producer/settings.ts'
import { withProducer } from '../support/producing.ts'
import { settled } from '../support/settled.ts'

describe('settings', () => {
  const kafka = new Kafka({ brokers: 'nowhere:1' })

  test('are refused when they contradict each other', () => {
    for (const [options, message] of [
      [{ enableIdempotence: true, acks: 1 }, /acks must be all/],
      [{ 'enable.idempotence': true, retries: 0 }, /retries/],
      [{ transactionalId: 't', 'max.in.flight.requests.per.connection': 6 }, /at most 5/],
      [{ maxInFlightRequestsPerConnection: 6 }, /at most 5/],
      [{ transactionalId: 't', enableIdempotence: false }, /needs enable\.idempotence/],
      [{ deliveryTimeoutMs: 1_000 }, /delivery\.timeout\.ms/],
      [{ 'transaction.two.phase.commit.enable': true }, /not supported/],
      [{ interceptorClasses: ['com.example.Interceptor'] }, /interceptor\.classes/],
      [{ compressionType: 'brotli' }, /compression\.type/],
      [{ lingerMS: 5 }, /did you mean lingerMs/],
      [{ keySerializer: 'com.example.Serializer' }, /key\.serializer/],
      [{ partitionerClass: 'com.example.Partitioner' }, /partitioner/]
    ] as const)
      assert.throws(() => kafka.producer(options as never), message)
  })

  test('disable idempotence when they conflict with it and it was not requested', () => {
    const isIdempotent = (options: object): boolean =>
      producerConfig(resolveOptions<ProducerSettings>('producer', producerConfigDefinitions, options)).isIdempotent
    assert.equal(isIdempotent({}), true)
    for (const options of [{ acks: 1 }, { retries: 0 }]) assert.equal(isIdempotent(options), false)
  })
})

describe('a record', () => {
  for (const lingerMs of [undefined, 50]) {
    test(`waits for a linger.ms of ${lingerMs} in an idle producer, and shares its request with those of its turn`, () =>
      withProducer({ lingerMs }, async (producer, cluster) => {
        const sendTwo = () => Promise.all(['a', 'b'].map((value) => producer.send('t', { value })))
        await sendTwo()
        const requests = cluster.inject('Produce', {})

        const startMs = cluster.sim.nowMs
        const arrived = cluster.before('Produce', () => {}).then(() => cluster.sim.nowMs - startMs)
        await sendTwo()
        assert.equal(requests.count, 1)
        const waitedMs = await arrived
        assert.ok(lingerMs === undefined ? waitedMs < 4 : waitedMs >= lingerMs, `${waitedMs} ms`)
      }))
  }

  test('is refused at once without a value or a topic, or with an invalid partition or timestamp', () =>
    withProducer({}, async (producer) => {
      const send = producer.send.bind(producer) as (...given: unknown[]) => Promise<RecordMetadata>
      for (const [record, message] of [
        [{ topic: 't' }, /null for a tombstone/],
        [
          { topic: 't', messages: [{ value: 'x' }] },
          /sendBatch\(\) sends many records, and odradek\/kafkajs accepts messages/
        ],
        [{ topic: '', value: 'x' }, /needs a topic/],
        [{ topic: 't', value: 'x', partition: -1 }, /partition/],
        [{ topic: 't', value: 'x', timestamp: 1.5 }, /timestamp/],
        [{ topic: 't', value: 3 }, /number/],
        [{ topic: 't', value: 'x', headers: { a: 3 } }, /header a/]
      ] as const)
        assert.match((await settled(send(record))).message ?? '', message)
      assert.match((await settled(send('t'))).message ?? '', /an object with a value, not undefined/)
      assert.match((await settled(send('t', 'x'))).message ?? '', /an object with a value, not a string/)
    }))

  test("goes through the serializers of the producer when its topic is a name, as objects or names of Kafka's classes", () => {
    const keySerializer = 'org.apache.kafka.common.serialization.IntegerSerializer'

    return withProducer({ keySerializer, valueSerializer: json() }, async (producer, cluster) => {
      await producer.send('t', { key: 258, value: { a: 1 } })
      const [{ rawKey, rawValue }] = await cluster.read('t')
      assert.equal(rawKey?.toString('hex'), '00000102')
      assert.equal(rawValue?.toString(), '{"a":1}')
    })
  })

  test('goes to the partition of a custom partitioner, which gets it as given and as bytes', () => {
    const options: ProducerOptions = {
      partitionerClass: ({ key, keyBytes, valueBytes, availablePartitions }) => {
        assert.equal(keyBytes?.length, 4)
        assert.equal(valueBytes?.toString(), 'x')
        assert.deepEqual(availablePartitions, [0, 1, 2, 3, 4, 5, 6, 7])
        return Number(key)
      }
    }

    return withProducer(options, async (producer) => {
      const typed = topic('wide', { key: number('int'), value: string() })
      assert.equal((await producer.send(typed, { key: 5, value: 'x' })).partition, 5)
      await assert.rejects(producer.send(typed, { key: 8, value: 'x' }), /returned 8/)
    })
  })

  test('ignores its key when partitioner.ignore.keys is set', () =>
    withProducer({ 'partitioner.ignore.keys': true }, async (producer) => {
      const sends = Array.from({ length: 30 }, (_, at) => producer.send('wide', { key: `k${at}`, value: 'x' }))
      const partitions = new Set((await Promise.all(sends)).map(({ partition }) => partition))
      assert.equal(partitions.size, 1)
    }))
})

test('the buffers of a record may be filled again when send returns, even while it waits for its topic or for memory', () =>
  withProducer({ batchSize: 1000, bufferMemory: 2000 }, async (producer, cluster) => {
    const reused = Buffer.alloc(200)
    for (const letters of ['abc', 'defghijk']) {
      for (const letter of letters) {
        void producer.send('t', { key: reused.fill(letter), value: reused, headers: { copy: reused } })
      }
      assert.equal(producer.isFull, letters.length > 3)
      await producer.flush()
    }

    const written = (await cluster.read('t')).map(({ rawKey, rawValue, headers }) =>
      [rawKey, rawValue, headers[0].value].map((bytes) => String(bytes)[0]).join('')
    )
    assert.equal(written.join(' '), 'aaa bbb ccc ddd eee fff ggg hhh iii jjj kkk')
  }))

for (const timeoutMs of ['5000', null]) {
  test(`close sends waiting records when its time limit is ${JSON.stringify(timeoutMs)}`, () =>
    withProducer({ lingerMs: 100 }, async (producer) => {
      const sent = producer.send('t', { value: 'last' })
      await producer.close({ timeoutMs } as object)
      assert.equal((await sent).offset, 0)
    }))
}

test('a signal ends a send with its reason, whether the topic is known or not', () =>
  withProducer({ lingerMs: 2_000 }, async (producer, cluster) => {
    const stopped = { message: 'stopped' }
    const signal = AbortSignal.abort(new Error('stopped'))
    await assert.rejects(producer.send('t', { value: 'a' }, { signal }), stopped)

    await producer.partitionsFor('t')
    await assert.rejects(producer.send('t', { value: 'b' }, { signal }), stopped)
    await assert.rejects(producer.sendBatch('t', [{ value: 'c' }], { signal }), stopped)

    const later = new AbortController()
    cluster.sim.at(100, 'abort', () => later.abort(new Error('stopped')))
    await assert.rejects(producer.send('t', { value: 'lingers' }, { signal: later.signal }), stopped)

    await producer.close()
    assert.deepEqual(await cluster.values('t'), ['lingers'], 'a record in a batch may still be written')
  }))

describe('a producer', () => {
  test('continues after a refusal for a missing ACL once the ACL is created', () =>
    withProducer({}, async (producer, cluster) => {
      const refusal = cluster.inject('InitProducerId', { error: 'CLUSTER_AUTHORIZATION_FAILED' })
      await assert.rejects(producer.send('t', { value: 'x' }), { code: 'CLUSTER_AUTHORIZATION_FAILED' })

      refusal.remove()
      assert.equal((await producer.send('t', { value: 'x' })).offset, 0)
    }))

  test('interceptors change records and see their result; an error of onAcknowledgement changes nothing', () => {
    const heard: (RecordMetadata | string)[] = []
    const failed: RecordMetadata[] = []
    let isClosed = false
    const interceptor: ProducerInterceptor = {
      onSend: (record) => ({ ...record, headers: { seen: 'yes' } }),
      onAcknowledgement: (metadata, error) => {
        heard.push(error === null ? metadata : String((error as Error & { code: string }).code))
        if (error !== null) failed.push(metadata)
      },
      close: () => {
        isClosed = true
      }
    }
    const broken: ProducerInterceptor = {
      onAcknowledgement() {
        throw new Error('broken')
      }
    }

    return withProducer({ interceptorClasses: [broken, interceptor] }, async (producer, cluster) => {
      const metadata = await producer.send('t', { value: 'x' })
      const [{ headers }] = await cluster.read('t')
      assert.deepEqual(
        headers.map(({ key, value }) => `${key}=${value}`),
        ['seen=yes']
      )
      assert.equal((await settled(producer.send({ topic: 't', value: undefined }))).code, 'INVALID_CONFIG')
      assert.deepEqual(heard, [metadata, 'INVALID_CONFIG'])

      cluster.inject('Produce', { error: 'INVALID_RECORD' })
      await assert.rejects(producer.send('t', { value: 'x' }))
      const unknown = { topic: 't', offset: -1, timestamp: -1 }
      assert.deepEqual(failed, [
        { ...unknown, partition: -1 },
        { ...unknown, partition: 0 }
      ])

      await producer.close()
      assert.ok(isClosed)
    })
  })

  test('diagnostics channels and metrics report each step', (t) =>
    withProducer({ lingerMs: 0 }, async (producer, cluster) => {
      const heard: string[] = []
      for (const event of ['send', 'request', 'acknowledge', 'error']) {
        const listener = () => void heard.push(event)
        subscribe(`odradek:producer:${event}`, listener)
        t.after(() => unsubscribe(`odradek:producer:${event}`, listener))
      }

      await producer.send('t', { value: 'good' })
      cluster.inject('Produce', { error: 'INVALID_RECORD' })
      await assert.rejects(producer.send('t', { value: 'bad' }))

      assert.deepEqual(heard, ['send', 'request', 'acknowledge', 'send', 'request', 'error'])
      const metrics = producer.metrics()
      assert.equal(metrics.get('record-send-total'), 2)
      assert.equal(metrics.get('record-error-total'), 1)
      assert.equal(metrics.get('buffer-available-bytes'), metrics.get('buffer-total-bytes'))
    }))

  test('a failed batch is an unhandled rejection only when no caller awaits a record of it', async () => {
    const errors: (Error | null)[] = []
    let isAwaited = true
    const scenario = withProducer({ lingerMs: 0 }, async (producer, cluster) => {
      cluster.inject('Produce', { error: 'INVALID_RECORD' })
      await producer.partitionsFor('t')
      producer.send('t', { value: 'a' }, (error) => void errors.push(error))
      await settled(producer.send('t', { value: 'b' }))
      await cluster.sleep(1000)

      isAwaited = false
      void producer.send('t', { value: 'c' })
      await cluster.sleep(1000)
    })

    // The simulation fails on an unhandled rejection.
    await assert.rejects(scenario, /simulation failed.*INVALID_RECORD/s)
    assert.equal(errors.length, 1)
    assert.equal(isAwaited, false)
  })
})
