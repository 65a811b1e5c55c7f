// Retry topics of one group member, on a real broker in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import {
  type Consumer,
  type ConsumerOptions,
  type ConsumerRecord,
  type Handler,
  type RunOptions,
  retryTopics,
  string,
  topic
} from '../../../src/index.ts'
import { settled } from '../../support/settled.ts'

const SETTINGS = {
  'auto.create.topics.enable': 'false',
  'log.retention.hours': '-1',
  'group.consumer.min.heartbeat.interval.ms': '500',
  'group.consumer.heartbeat.interval.ms': '500'
}

class Member {
  readonly cluster: SimulatedCluster
  readonly consumer: Consumer
  /** The time of each attempt, by `TOPIC:VALUE ATTEMPT`. */
  readonly timesMs = new Map<string, number>()
  readonly attempts: string[] = []
  readonly #stop = new AbortController()
  #run: Promise<unknown> = Promise.resolve()

  constructor(cluster: SimulatedCluster, options: ConsumerOptions) {
    const usual = {
      groupId: 'g',
      autoOffsetReset: 'earliest',
      autoCommitIntervalMs: 100,
      metadataMaxAgeMs: 1000
    } as const
    this.cluster = cluster
    this.consumer = cluster.connect(cluster.machine('member').world).consumer({ ...usual, ...options })
  }

  async send(name: string, values: readonly string[], headers: Record<string, string> = {}): Promise<void> {
    await using producer = this.cluster.kafka.producer()
    const records = values.map((value) => ({ partition: 0, key: `k${value}`, value, headers, timestamp: 1234 }))
    await producer.sendBatch(name, records)
  }

  /** Runs in the background, until `stop`. */
  run(options: RunOptions, fails: (value: string, attempt: number) => boolean, to: string | RegExp = 'a') {
    const handler: Handler<Buffer, Buffer> = ({ topic, value }, { attempt }) => {
      const name = `${topic}:${value} ${attempt}`
      this.attempts.push(name)
      this.timesMs.set(name, this.cluster.sim.nowMs)
      if (fails(String(value), attempt)) throw new RangeError(`${value} is wrong`.repeat(200))
    }
    const run = this.consumer.run(to, handler, { ...options, signal: this.#stop.signal })
    this.#run = run
    return settled(run)
  }

  /** Rejects if the run has failed. */
  async stop(): Promise<void> {
    this.#stop.abort()
    await this.#run
  }

  attempted(name: string, timeoutMs = 120_000): Promise<void> {
    return this.cluster.until(() => this.timesMs.has(name), timeoutMs)
  }

  betweenMs(first: string, second: string): number {
    return Number(this.timesMs.get(second)) - Number(this.timesMs.get(first))
  }

  /** The offsets of the first partitions, by topic. */
  async committed(): Promise<Record<string, number>> {
    const [{ offsets }] = (await this.cluster.admin.listConsumerGroupOffsets(['g'])).values()
    return Object.fromEntries(
      [...offsets.values()].flatMap((one) => (one?.partition === 0 ? [[one.topic, one.offset]] : []))
    )
  }

  untilCommitted(name: string, offset: number): Promise<void> {
    return this.cluster.until(async () => (await this.committed())[name] === offset, 120_000)
  }

  async partitionCounts(): Promise<Record<string, number>> {
    const topics = [...(await this.cluster.kafka.consumer().listTopics())].filter(([name]) => !name.startsWith('__'))
    return Object.fromEntries(topics.map(([name, partitions]) => [name, partitions.length]))
  }
}

interface Start {
  /** The numbers of partitions. Default: `a` and `a.retry.1`, with one each. */
  readonly topics?: Record<string, number>
  readonly options?: ConsumerOptions
}

function scenario(name: string, start: Start, run: (member: Member, cluster: SimulatedCluster) => Promise<void>): void {
  const { topics = { a: 1, 'a.retry.1': 1 }, options = {} } = start
  test(name, () => withCluster({ topics, settings: SETTINGS }, (cluster) => run(new Member(cluster, options), cluster)))
}

const headerTexts = ({ headers }: ConsumerRecord): Record<string, string> =>
  Object.fromEntries(headers.map(({ key, value }) => [key, String(value)]))

for (const by of ['key', 'partition'] as const) {
  scenario(
    `a record that fails waits in its retry topics while others continue, and ends as a dead letter with all its fields, by ${by}`,
    { topics: { a: 1, 'a.retry.1': 1, 'a.retry.2': 1, dlq: 1 }, options: { maxPollIntervalMs: 5000 } },
    async (member, cluster) => {
      await member.send('a', ['0', 'bad', '2'], { mine: 'kept' })
      const retry = retryTopics({ delaysMs: [1000, 60_000] })
      void member.run({ retry, deadLetter: 'dlq', concurrency: { by, max: 2 } }, (value) => value === 'bad')
      await member.attempted('a.retry.1:bad 2')
      const { generationId } = member.consumer.groupMetadata()

      await member.send('a', ['3'])
      await member.attempted('a:3 1', 2000)
      await member.attempted('a.retry.2:bad 3')
      assert.equal(member.consumer.groupMetadata().generationId, generationId, 'the member has stayed in its group')
      await member.untilCommitted('a.retry.2', 1)
      await member.stop()

      assert.deepEqual(member.attempts, ['a:0 1', 'a:bad 1', 'a:2 1', 'a.retry.1:bad 2', 'a:3 1', 'a.retry.2:bad 3'])
      const firstMs = member.betweenMs('a:bad 1', 'a.retry.1:bad 2')
      const secondMs = member.betweenMs('a.retry.1:bad 2', 'a.retry.2:bad 3')
      // A fetch that the broker holds can delay a copy by 500 ms.
      assert.ok(firstMs >= 999 && firstMs < 1700, `${firstMs} ms`)
      assert.ok(secondMs >= 59_999 && secondMs < 60_700, `${secondMs} ms`)
      assert.deepEqual(await member.committed(), { a: 4, 'a.retry.1': 1, 'a.retry.2': 1 })

      const origin = {
        'original.topic': 'a',
        'original.partition': '0',
        'original.offset': '1',
        'original.timestamp': '1234',
        'group.id': 'g',
        'error.name': 'RangeError',
        'error.message': 'bad is wrong'.repeat(200).slice(0, 1000)
      }
      const named = (prefix: string) =>
        Object.fromEntries(Object.entries(origin).map(([key, value]) => [`${prefix}.${key}`, value]))

      for (const [at, name] of ['a.retry.1', 'a.retry.2'].entries()) {
        const [copy] = await cluster.read(name)
        const { 'retry.due.ms': dueMs, ...headers } = headerTexts(copy)
        assert.deepEqual(headers, {
          mine: 'kept',
          ...named('retry'),
          'retry.topic': name,
          'retry.attempt': `${at + 1}`
        })
        assert.ok(Number(dueMs) > 0)
        assert.equal(copy.headers.length, 11, 'no header is repeated')
      }

      const [letter] = await cluster.read('dlq')
      assert.deepEqual(headerTexts(letter), { mine: 'kept', ...named('dlq'), 'dlq.attempts': '3' })
      assert.equal(`${letter.rawKey}=${letter.rawValue}`, 'kbad=bad')
    }
  )
}

scenario(
  'a record is committed only when its copy is acknowledged; a copy that cannot be sent ends the run',
  {},
  async (member, cluster) => {
    await member.send('a', ['0', 'bad', '2'])
    cluster.inject('Produce', { delayMs: 5000, times: 1 })
    const options = { retry: retryTopics({ delaysMs: [1000] }), concurrency: { by: 'key', max: 2 } } as const
    const run = member.run(options, (value, attempt) => value === 'bad' && attempt === 1)

    await member.attempted('a:2 1')
    await cluster.sleep(3000)
    assert.equal((await member.committed()).a, 1)
    await member.untilCommitted('a', 3)
    await member.untilCommitted('a.retry.1', 1)

    cluster.inject('Produce', { error: 'TOPIC_AUTHORIZATION_FAILED' })
    await member.send('a', ['bad'])
    assert.equal((await run).code, 'TOPIC_AUTHORIZATION_FAILED')
    assert.equal((await member.committed()).a, 3)
  }
)

scenario(
  'without a dead letter topic the last failure ends the run, and the record stays in its retry topic',
  {},
  async (member) => {
    await member.send('a', ['bad', '1'])

    const { error } = await member.run({ retry: retryTopics({ delaysMs: [500] }) }, (value) => value === 'bad')
    assert.ok(error instanceof RangeError)
    assert.deepEqual(member.attempts, ['a:bad 1', 'a:1 1', 'a.retry.1:bad 2'])
    const committed = await member.committed()
    assert.equal(committed.a, 2)
    assert.equal(committed['a.retry.1'] ?? 0, 0)
  }
)

scenario(
  'a rebalance does not wait for a delayed record, which is handled once when it is due',
  {},
  async (member, cluster) => {
    await member.send('a', ['bad'])
    void member.run({ retry: retryTopics({ delaysMs: [60_000] }) }, (_, attempt) => attempt === 1)
    await member.untilCommitted('a', 1)
    await cluster.sleep(2000)

    const other = cluster.kafka.consumer({ groupId: 'g', enableAutoCommit: false })
    other.subscribe('a.retry.1')
    await cluster.until(() => other.poll(100).then(() => other.assignment().length > 0), 5000)
    await other.close()
    await cluster.until(() => member.consumer.assignment().length === 2, 5000)

    await member.send('a', ['1'])
    await member.attempted('a:1 1', 2000)
    await member.attempted('a.retry.1:1 2')
    await member.stop()

    assert.deepEqual(member.attempts, ['a:bad 1', 'a:1 1', 'a.retry.1:bad 2', 'a.retry.1:1 2'])
    const delayMs = member.betweenMs('a:bad 1', 'a.retry.1:bad 2')
    assert.ok(delayMs >= 59_999 && delayMs < 61_000, `${delayMs} ms`)
  }
)

for (const end of ['a signal', 'close']) {
  scenario(`${end} does not wait for a delayed record, and does not commit it`, {}, async (member, cluster) => {
    await member.send('a', ['bad'])
    const run = member.run({ retry: retryTopics({ delaysMs: [60_000] }) }, () => true)
    await member.untilCommitted('a', 1)
    await cluster.sleep(2000)

    const startMs = cluster.sim.nowMs
    await (end === 'close' ? member.consumer.close() : member.stop())
    assert.equal((await run).error, undefined)
    assert.ok(cluster.sim.nowMs - startMs < 1000)
    assert.equal((await member.committed())['a.retry.1'] ?? 0, 0)
    assert.deepEqual(member.attempts, ['a:bad 1'])
  })
}

scenario(
  'retry topics are created when requested, with the partitions of the topic, and a pattern matches them too',
  { topics: { a: 3, b: 1, dlq: 1 } },
  async (member, cluster) => {
    for (const name of ['a', 'b']) await member.send(name, ['bad'])
    const retry = retryTopics({
      delaysMs: [100, 100],
      topic: (name, attempt) => `${name}-again-${attempt}`,
      create: true
    })

    void member.run({ retry, deadLetter: 'dlq' }, () => true, /^[ab]/)
    await cluster.until(() => member.attempts.length === 6)
    await cluster.sleep(3000)
    await member.stop()

    assert.deepEqual(member.attempts.toSorted(), [
      'a-again-1:bad 2',
      'a-again-2:bad 3',
      'a:bad 1',
      'b-again-1:bad 2',
      'b-again-2:bad 3',
      'b:bad 1'
    ])
    assert.deepEqual(await cluster.values('dlq'), ['bad', 'bad'])
    assert.deepEqual(await member.partitionCounts(), {
      a: 3,
      'a-again-1': 3,
      'a-again-2': 3,
      b: 1,
      'b-again-1': 1,
      'b-again-2': 1,
      dlq: 1
    })
  }
)

scenario(
  'retry topics exist before the subscription, use the types of their topic, and latest skips none of their records',
  { options: { autoOffsetReset: 'latest' } },
  async (member, cluster) => {
    // Another member has sent these copies before this one has a position.
    await member.send('a.retry.1', ['x', 'y'], { 'retry.group.id': 'g' })
    const stop = new AbortController()
    const values: string[] = []
    const handler: Handler<string, string> = ({ key, value }, { attempt }) => values.push(`${key} ${value} ${attempt}`)
    const retry = retryTopics({ delaysMs: [100, 200], create: true })

    const run = member.consumer.run(topic('a', { key: string(), value: string() }), handler, {
      retry,
      signal: stop.signal
    })
    await cluster.until(() => values.length === 2)
    stop.abort()
    await run

    assert.deepEqual(values, ['kx x 2', 'ky y 2'])
    assert.deepEqual(await member.partitionCounts(), { a: 1, 'a.retry.1': 1, 'a.retry.2': 1 })
  }
)

scenario(
  'retries of another group are skipped, and no header delays a partition longer than its topic allows',
  {},
  async (member, cluster) => {
    const never = { 'retry.due.ms': String(Number.MAX_SAFE_INTEGER) }
    await member.send('a.retry.1', ['foreign'], { ...never, 'retry.group.id': 'other' })
    await member.send('a.retry.1', ['lying'], { ...never, 'retry.original.offset': '-7' })
    await member.send('a.retry.1', ['broken'], { 'retry.due.ms': 'soon', 'retry.attempt': '-1' })
    await member.send('a.retry.1', ['plain'])
    const startMs = cluster.sim.nowMs

    void member.run({ retry: retryTopics({ delaysMs: [5000] }) }, () => false)
    await member.untilCommitted('a.retry.1', 4)
    await member.stop()

    assert.ok(cluster.sim.nowMs - startMs < 10_000)
    assert.deepEqual(member.attempts, ['a.retry.1:lying 2', 'a.retry.1:broken 2', 'a.retry.1:plain 2'])
  }
)

scenario('impossible retry settings are INVALID_CONFIG', {}, async (member) => {
  const code = 'INVALID_CONFIG'
  for (const delaysMs of [[], [-1], [1.5], [2 ** 31], new Array(101).fill(1)]) {
    assert.throws(() => retryTopics({ delaysMs }), { code })
  }

  const same = retryTopics({ delaysMs: [1, 1], topic: () => 'same' })
  const itself = retryTopics({ delaysMs: [1], topic: (name) => name })
  for (const retry of [same, itself]) assert.equal((await member.run({ retry }, () => false)).code, code)

  const retry = retryTopics({ delaysMs: [1] })
  for (const [to, message] of [
    [undefined, /pass the topics/],
    [{ regex: 'a.*' }, /new RegExp\('\^\(\?:a\.\*\)\$'\)/]
  ] as const) {
    await assert.rejects(
      member.consumer.run(to, () => {}, { retry }),
      { code, message }
    )
  }
})

scenario(
  'records buffered from a waiting retry topic are bounded, and other topics still have room',
  { options: { maxPollRecords: 5 } },
  async (member, cluster) => {
    const numbers = (length: number) => Array.from({ length }, (_, number) => String(number))
    const dueMs = cluster.sim.startMs + cluster.sim.nowMs + 60_000
    await member.send('a.retry.1', numbers(50), { 'retry.due.ms': String(Math.floor(dueMs)) })
    void member.run({ retry: retryTopics({ delaysMs: [60_000] }) }, () => false)
    await cluster.sleep(5000)

    await member.send('a', numbers(20))
    await cluster.until(() => member.attempts.length === 20, 2000)
    const lag = member.consumer.lag().find(({ topic }) => topic === 'a.retry.1')?.lag ?? 0
    assert.ok(lag >= 40 && lag < 50, `${lag} are left to take`)

    await member.attempted('a.retry.1:49 2')
    await member.stop()
    assert.equal((await member.committed())['a.retry.1'], 50)
  }
)
