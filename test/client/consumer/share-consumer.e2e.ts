// The share consumer against Apache Kafka and Odradek.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { connect, Socket } from 'node:net'
import { after, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type ConsumerRecord,
  Kafka,
  KafkaError,
  type ShareConsumer,
  type ShareConsumerOptions,
  string,
  topic
} from '@odradek/client'
import {
  type ClientProcess,
  type Environment,
  scenarios,
  Workplace
} from '../../../packages/libraries/client/test/share/worker/share-worker-scenarios.ts'
import { runCommand } from '../../../packages/programs/cli/test/support/transcripts.ts'
import { shortBrokerSessions, startBroker, temporaryDir } from '../../support/brokers.ts'
import { brokerOfSuite, withoutKafka } from '../broker-of-suite.ts'
import { eventually } from '../eventually.ts'

const text = (name: string) => topic(name, { key: string(), value: string() })
/** For locks that must not expire. */
const LOCK_MS = 60_000
/** For locks whose expiry a test waits for. */
const SHORT_LOCK_MS = 2000
/** Such a lock is renewed after half of its time, which leaves the other half for a pause of the machine. */
const RENEWED_LOCK_MS = 7000

type Shared = ShareConsumer<string, string>

function killableClient(brokers: string, warn: (message: string) => void): ClientProcess {
  const sockets: Socket[] = []
  let isKilled = false
  const kafka = new Kafka({
    brokers,
    logger: { warn, error: warn },
    socketFactory({ host, port, onConnect }) {
      if (isKilled) return new Socket().destroy(new Error('killed'))
      const socket = connect({ port, host, noDelay: true }, onConnect)
      sockets.push(socket)
      return socket
    }
  })

  const kill = (): void => {
    isKilled = true
    for (const socket of sockets) socket.destroy()
    void kafka.close({ timeoutMs: 0 })
  }
  return { kafka, kill }
}

for (const kind of ['apache', 'odradek'] as const)
  describe(`the share consumer against ${kind}`, { skip: withoutKafka(kind), timeout: 300_000 }, () => {
    const dataDir = temporaryDir('share')
    const overrides = {
      'group.share.min.record.lock.duration.ms': '1000',
      'group.share.min.heartbeat.interval.ms': '500',
      'group.share.heartbeat.interval.ms': '500',
      'group.share.min.session.timeout.ms': '8000',
      'group.share.session.timeout.ms': '8000',
      'share.coordinator.state.topic.num.partitions': '4'
    }

    const own = brokerOfSuite({ kind, dataDir, overrides })
    after(() => rmSync(dataDir, { recursive: true, force: true }))

    async function prepared(
      name: string,
      partitions: number,
      values: readonly string[],
      lockMs = LOCK_MS
    ): Promise<void> {
      const admin = own.kafka.admin()
      const ops = [
        { name: 'share.auto.offset.reset', value: 'earliest' },
        { name: 'share.record.lock.duration.ms', value: lockMs }
      ]
      // The settings come first: a broker that accepts records for the topic has read them.
      await admin.incrementalAlterConfigs([{ type: 'GROUP', name: `g-${name}`, ops }])
      await eventually(() => admin.createTopics([{ name, numPartitions: partitions, replicationFactor: 1 }]))
      await produce(name, values)
      await admin.close()
    }

    async function produce(name: string, values: readonly string[]): Promise<void> {
      const producer = own.kafka.producer({ lingerMs: 20, batchSize: 1_000_000 })
      const records = values.map((value) => ({ key: value, value }))
      await producer.sendBatch(text(name), records)
      await producer.close()
    }

    const numbers = (count: number): string[] => Array.from({ length: count }, (_, at) => String(at))

    function member(name: string, options: ShareConsumerOptions<string, string> = {}): Shared {
      const consumer = own.kafka.shareConsumer<string, string>({ groupId: `g-${name}`, ...options })
      consumer.subscribe(text(name))
      return consumer
    }

    async function some(consumer: Shared): Promise<ConsumerRecord<string, string>[]> {
      return eventually(async () => {
        const records = await consumer.poll({ timeoutMs: 500 })
        assert.ok(!records.isEmpty, 'no records')
        return records.toArray()
      })
    }

    test('two members share the records of a topic, and none is lost', async () => {
      await prepared('shared', 3, numbers(3000))
      const seen = new Map<string, number>()
      const byMember = [0, 0]
      const stop = new AbortController()
      const members = byMember.map(async (_, at) => {
        await using consumer = member('shared', { maxPollRecords: 50, shareAcquireMode: 'record_limit' })
        while (!stop.signal.aborted) {
          const records = await consumer.poll({ timeoutMs: 100 })
          assert.ok(records.count <= 50)
          for (const { value, deliveryCount } of records) {
            assert.equal(deliveryCount, 1)
            seen.set(value as string, (seen.get(value as string) ?? 0) + 1)
            byMember[at]++
          }
          // The first member could otherwise finish before the second has joined.
          if (!records.isEmpty)
            await eventually(() => assert.ok(!byMember.includes(0), `one member has all: ${byMember}`))
        }
      })
      await eventually(() => assert.equal(seen.size, 3000), 60_000)
      stop.abort()
      await Promise.all(members)
      assert.ok([...seen.values()].every((times) => times === 1))
    })

    test('release delivers again and counts it, reject never again, accept finishes', async () => {
      await prepared('each', 1, numbers(4))
      await using consumer = member('each', { shareAcknowledgementMode: 'explicit' })
      const responses: string[] = []
      consumer.setAcknowledgementCommitCallback(({ topic, partition, offsets }, error) => {
        responses.push(`${topic}-${partition}:${offsets.join()}:${error?.code ?? 'ok'}`)
      })
      const first = await some(consumer)
      assert.deepEqual(
        first.map(({ offset, deliveryCount }) => [offset, deliveryCount]),
        [0, 1, 2, 3].map((offset) => [offset, 1])
      )
      assert.equal(consumer.acquisitionLockTimeoutMs, LOCK_MS)
      await assert.rejects(consumer.poll(), { code: 'ILLEGAL_STATE' })
      first[0].ack()
      consumer.acknowledge(first[1], 'release')
      consumer.acknowledge(first[2], 'reject')
      consumer.acknowledge({ topic: 'each', partition: 0, offset: 3 }, 'release')
      assert.throws(() => consumer.acknowledge(first[0]), { code: 'ILLEGAL_STATE' })
      assert.deepEqual(await consumer.commitSync(), new Map([['each-0', undefined]]))
      assert.deepEqual(responses, ['each-0:0,1,2,3:ok'])
      assert.deepEqual(await consumer.commitSync(), new Map())
      const again: ConsumerRecord<string, string>[] = []
      while (again.length < 2) {
        const more = await some(consumer)
        for (const record of more) consumer.acknowledge(record, 'renew')
        await consumer.commitSync()
        const renewed = (await consumer.poll()).toArray()
        assert.deepEqual(renewed, more)
        for (const record of renewed) record.ack()
        again.push(...renewed)
      }
      assert.deepEqual(
        again.map(({ offset, deliveryCount }) => [offset, deliveryCount]).sort(),
        [1, 3].map((offset) => [offset, 2])
      )
      await consumer.commitSync()
      // Closing releases the records that are not finished.
      await consumer.close()
      await produce('each', ['after'])
      await using next = member('each')
      assert.deepEqual(
        (await some(next)).map(({ value }) => value),
        ['after']
      )
    })

    test('implicit acknowledgement: close accepts the records of the last poll', async () => {
      await prepared('implicit', 1, numbers(10))
      const consumer = member('implicit')
      const [record] = await some(consumer)
      assert.throws(() => record.ack(), { code: 'ILLEGAL_STATE' })
      await consumer.close()
      await produce('implicit', ['after'])
      await using next = member('implicit')
      assert.deepEqual(
        (await some(next)).map(({ value, deliveryCount }) => [value, deliveryCount]),
        [['after', 1]]
      )
    })

    // Odradek has these scenarios in locks.sim.ts of the client's tests.
    if (kind === 'apache') {
      test('a late acknowledgement fails, and its record is delivered again', async () => {
        await prepared('late', 1, ['late'], SHORT_LOCK_MS)
        await using consumer = member('late', { shareAcknowledgementMode: 'explicit' })
        const codes: unknown[] = []
        consumer.setAcknowledgementCommitCallback((_, error) => void codes.push(error?.code))
        const [late] = await some(consumer)
        {
          // Another member gets the record when the lock has expired.
          await using other = member('late', { shareAcknowledgementMode: 'explicit' })
          const [expired] = await some(other)
          assert.deepEqual([expired.offset, expired.deliveryCount], [0, 2])
          other.acknowledge(expired, 'release')
          await other.commitSync()
        }
        late.ack()
        assert.equal((await consumer.commitSync()).get('late-0')?.code, 'INVALID_RECORD_STATE')
        assert.deepEqual(codes, ['INVALID_RECORD_STATE'])
        const [redelivered] = await some(consumer)
        assert.deepEqual([redelivered.offset, redelivered.deliveryCount], [0, 3])
        redelivered.ack()
      })

      test('records of a lost member go to another when their locks expire, and at once if the member closed', async () => {
        await prepared('gone', 1, numbers(200), SHORT_LOCK_MS)
        const script = `
      import { Kafka } from '@odradek/client'
      const kafka = new Kafka({ brokers: '${own.broker.bootstrapServers}' })
      const consumer = kafka.shareConsumer({ groupId: 'g-gone', maxPollRecords: 50, shareAcquireMode: 'record_limit' })
      consumer.subscribe('gone')
      for (;;) {
        const { count } = await consumer.poll()
        if (count === 0) continue
        console.log(count)
        await new Promise(() => setInterval(() => {}, 1000))
      }`
        const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
          cwd: import.meta.dirname,
          stdio: ['ignore', 'pipe', 'inherit']
        })
        const [taken] = await once(child.stdout, 'data')
        child.kill('SIGKILL')
        const closing = member('gone', {
          shareAcknowledgementMode: 'explicit',
          maxPollRecords: 50,
          shareAcquireMode: 'record_limit'
        })
        const given = await some(closing)
        await closing.close()
        await using consumer = member('gone')
        const seen = new Set<string>()
        await eventually(async () => {
          for (const { value } of await consumer.poll({ timeoutMs: 500 })) seen.add(value as string)
          assert.equal(seen.size, 200)
        })
        assert.deepEqual([Number(taken), given.length], [50, 50])
      })

      test('a stream accepts the records it passed and releases the rest; run renews locks and releases failed records', async () => {
        await prepared('work', 1, numbers(10), RENEWED_LOCK_MS)
        await using streaming = own.kafka.shareConsumer({ groupId: 'g-work' })
        for await (const record of streaming.stream(text('work'))) {
          if (record.value === '4') break
          record.ack()
        }
        assert.deepEqual(streaming.subscription(), [])
        await using running = own.kafka.shareConsumer({ groupId: 'g-work' })
        const stop = new AbortController()
        const handled: [string, number | undefined][] = []
        let hasFailed = false
        await running.run(
          text('work'),
          async ({ value, deliveryCount }) => {
            // One renewal is not enough for this time.
            if (value === '5') await new Promise((resolve) => setTimeout(resolve, 1.6 * RENEWED_LOCK_MS))
            if (value === '7' && !hasFailed) {
              hasFailed = true
              throw new Error('not now')
            }
            handled.push([value as string, deliveryCount])
            if (handled.length === 6) stop.abort()
          },
          { signal: stop.signal, concurrency: 3, onError: () => 'release' }
        )
        assert.deepEqual(handled.map(([value]) => value).sort(), ['4', '5', '6', '7', '8', '9'])
        const deliveries = new Map(handled)
        assert.equal(deliveries.get('4'), 2, 'the record at which the loop broke')
        assert.ok(Number(deliveries.get('7')) > 1, 'the released record')
      })
    }

    // Odradek has these scenarios in share-worker.sim.ts. They mostly wait, so they run side by side.
    if (kind === 'apache') {
      describe('workers', { concurrency: true }, () => {
        const env: Environment = {
          isApache: true,
          spawn: (warn) => killableClient(own.broker.bootstrapServers, warn),
          sleep,
          now: Date.now
        }
        for (const [at, [name, scenario]] of Object.entries(scenarios).entries()) {
          test(name, async () => {
            await using place = new Workplace(env, `jobs${at}`)
            await scenario(place)
          })
        }
      })
    }

    test('wakeup, a signal and close end a waiting poll; missing topics are waited for', async () => {
      const consumer = own.kafka.shareConsumer({ groupId: 'g-nothing', allowAutoCreateTopics: false })
      await assert.rejects(consumer.poll(), { code: 'ILLEGAL_STATE' })
      consumer.subscribe('not-there')
      assert.ok((await consumer.poll({ timeoutMs: 300 })).isEmpty)
      const woken = consumer.poll({ timeoutMs: 60_000 })
      consumer.wakeup()
      await assert.rejects(woken, { code: 'WAKEUP' })
      const stop = new AbortController()
      const aborted = consumer.poll({ timeoutMs: 60_000, signal: stop.signal })
      stop.abort(new Error('enough'))
      await assert.rejects(aborted, /enough/)
      const closed = consumer.poll({ timeoutMs: 60_000 })
      const closing = consumer.close()
      assert.ok((await closed).isEmpty)
      await closing
      await assert.rejects(consumer.poll(), { code: 'CLIENT_CLOSED' })
      assert.throws(() => own.kafka.shareConsumer({}), { code: 'INVALID_CONFIG' })
      assert.throws(
        () => own.kafka.shareConsumer({ groupId: 'g', isolationLevel: 'read_committed' } as never),
        KafkaError
      )
    })

    test('the verifiable command and the performance test report like those of Apache Kafka', async () => {
      await prepared('told', 1, numbers(10))
      const around = { bootstrap: own.broker.bootstrapServers, controller: 'localhost:1', cwd: dataDir }
      const common = ['--bootstrap-server', '<BOOTSTRAP>', '--topic', 'told']
      const told = await runCommand(
        {
          tool: 'kafka-verifiable-share-consumer',
          args: [
            ...common,
            '--group-id',
            'g-verified',
            '--offset-reset-strategy',
            'earliest',
            '--max-messages',
            '10',
            '--acknowledgement-mode',
            'sync'
          ]
        },
        around
      )
      assert.deepEqual(told.stderr, '')
      const topicPartition = { topic: 'told', partition: 0, count: 10, offsets: numbers(10).map(Number) }
      const events: object[] = told.stdout
        .trimEnd()
        .split('\n')
        .map((line) => JSON.parse(line))
      assert.deepEqual(
        events.map((event) => ({ ...event, timestamp: 0 })),
        [
          { timestamp: 0, name: 'startup_complete' },
          { timestamp: 0, name: 'offset_reset_strategy_set', offsetResetStrategy: 'earliest' },
          { timestamp: 0, name: 'records_consumed', count: 10, partitions: [topicPartition] },
          { timestamp: 0, name: 'offsets_acknowledged', count: 10, partitions: [topicPartition], success: true },
          { timestamp: 0, name: 'shutdown_complete' },
          { timestamp: 0, name: 'shutdown_requested' }
        ]
      )
      const args = [...common, '--group', 'g-told', '--num-records', '10', '--timeout', '60000']
      const measured = await runCommand({ tool: 'kafka-share-consumer-perf-test', args }, around)
      assert.equal(measured.exitCode, 0)
      const time = String.raw`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d:\d{3}`
      const [header, line] = measured.stdout.split('\n')
      assert.equal(
        header,
        'start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, fetch.time.ms'
      )
      assert.match(line, new RegExp(String.raw`^${time}, ${time}, 0\.0000, 0\.0000, \d+\.\d{4}, 10, \d+$`))
    })

    test('a broker that is killed and comes back: every record is delivered', async () => {
      await prepared('restart', 2, numbers(500), SHORT_LOCK_MS)
      await using consumer = member('restart', { maxPollRecords: 100, shareAcquireMode: 'record_limit' })
      const failed: string[] = []
      consumer.setAcknowledgementCommitCallback((_, error) => error !== undefined && failed.push(error.code))
      const seen = new Set<string>()
      const take = async (): Promise<void> => {
        for (const { value } of await consumer.poll({ timeoutMs: 500 })) seen.add(value as string)
      }
      while (seen.size === 0) await take()
      await own.broker.kill()
      await take()
      own.broker = await startBroker({
        kind,
        dataDir,
        overrides: { ...overrides, ...shortBrokerSessions },
        port: own.broker.port
      })
      await eventually(async () => {
        await take()
        assert.equal(seen.size, 500)
      }, 60_000)
      assert.ok(failed.length > 0, 'acknowledgements of a lost session were said to have failed')
    })
  })
