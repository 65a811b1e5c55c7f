// What users do with the workers of a share group. The scenarios run in the simulated cluster and on Apache Kafka.
import assert from 'node:assert/strict'
import { createPrng } from '@odradek/base'
import {
  backoff,
  json,
  type Kafka,
  PermanentError,
  retryTopics,
  type ShareRunOptions,
  string,
  topic
} from '@odradek/client'

export interface ClientProcess {
  readonly kafka: Kafka
  /** Ends the connections without another byte, as `kill -9` does. */
  kill(): void
}

export interface Environment {
  readonly isApache: boolean
  spawn(onWarning: (message: string) => void): ClientProcess
  sleep(ms: number): Promise<void>
  now(): number
}

type Handler = (value: string, more: { deliveryCount?: number; attempt: number; timestamp: number }) => unknown

const WAIT_MS = 180_000
const never = new Promise<never>(() => {})
const fail = (message = 'no database'): never => {
  throw new Error(message)
}
export const numbered = (count: number, prefix = 'job'): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}-${at}`)

/** A topic of jobs, with a share group of the same name and a dead letter topic. */
export class Workplace {
  readonly env: Environment
  readonly name: string
  readonly deadLetter: string
  readonly jobs
  readonly kafka: Kafka
  readonly warnings: string[] = []
  /** The values whose handlers have returned without a verdict. */
  readonly done: string[] = []
  readonly #processes = new Set<ClientProcess>()

  constructor(env: Environment, name: string) {
    this.env = env
    this.name = name
    this.deadLetter = `${name}.failed`
    this.jobs = topic(name, { key: string(), value: string() })
    this.kafka = this.spawn().kafka
  }

  async create(numPartitions: number, groupSettings: Record<string, number | string> = {}): Promise<void> {
    const settings = { 'share.auto.offset.reset': 'earliest', ...groupSettings }
    const ops = Object.entries(settings).map(([name, value]) => ({ name, value }))
    const configs = { 'max.message.bytes': '20000' }

    await using admin = this.kafka.admin()
    await admin.incrementalAlterConfigs([{ type: 'GROUP', name: this.name, ops }])
    await admin.createTopics([
      { name: this.name, numPartitions, configs },
      { name: this.deadLetter, numPartitions: 1, configs }
    ])
  }

  async add(values: readonly string[], fields: { partition?: number; timestamp?: number } = {}): Promise<void> {
    await using producer = this.kafka.producer()
    await producer.sendBatch(
      this.jobs,
      values.map((value) => ({ key: value, value, ...fields }))
    )
  }

  spawn(): ClientProcess {
    const process = this.env.spawn((message) => this.warnings.push(message))
    this.#processes.add(process)
    return {
      kafka: process.kafka,
      kill: () => {
        if (this.#processes.delete(process)) process.kill()
      }
    }
  }

  work(handler: Handler, options: ShareRunOptions<string, string> = {}) {
    const { kafka, kill } = this.spawn()
    let isAlive = true
    const ended = kafka.shareConsumer({ groupId: this.name }).run(
      this.jobs,
      async ({ value, deliveryCount, timestamp }, { attempt }) => {
        if (!isAlive) return never
        const verdict = await handler(String(value), { deliveryCount, attempt, timestamp })
        if (!isAlive) return never
        if (typeof verdict !== 'string') this.done.push(String(value))
        return verdict
      },
      options
    )

    return {
      ended,
      stop: (timeoutMs?: number) => kafka.close({ timeoutMs }).then(() => ended),
      kill() {
        isAlive = false
        kill()
      }
    }
  }

  async until(what: string, isTrue: () => boolean): Promise<void> {
    const deadlineMs = this.env.now() + WAIT_MS
    while (!isTrue()) {
      assert.ok(this.env.now() < deadlineMs, `${what}: ${this.done.length} are done; ${this.warnings.slice(-3)}`)
      await this.env.sleep(20)
    }
  }

  untilDone(values: readonly string[]): Promise<void> {
    return this.until('all jobs are done', () => new Set(this.done).isSupersetOf(new Set(values)))
  }

  /** Waits for at least `count` records. */
  async letters(count: number, name = this.deadLetter) {
    await using consumer = this.kafka.consumer({ autoOffsetReset: 'earliest' })
    consumer.assign([{ topic: name, partition: 0 }])

    const letters = []
    for (const deadlineMs = this.env.now() + WAIT_MS; letters.length < count;) {
      assert.ok(this.env.now() < deadlineMs, `${name} has ${letters.length} of ${count} records`)
      letters.push(...(await consumer.poll(200)))
    }
    return letters
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(Array.from(this.#processes, ({ kafka }) => kafka.close({ timeoutMs: 2000 })))
  }
}

export const scenarios: Readonly<Record<string, (place: Workplace) => Promise<void>>> = {
  async 'clean restarts neither lose nor repeat a job'(place) {
    await place.create(6)
    await place.add(numbered(100))

    for (let life = 1; life <= 7; life++) {
      const wanted = Math.min(100, place.done.length + 3)
      const worker = place.work(() => place.env.sleep(100))
      await place.until('three jobs run', () => place.done.length >= wanted)
      await worker.stop()
    }

    place.work(() => {})
    await place.untilDone(numbered(100))
    assert.equal(place.done.length, 100)
  },

  async 'jobs outlast an outage, also with callbacks that only log or that reject'(place) {
    await place.create(2)
    await place.add(numbered(20))

    const onError = () => {}
    const onFailure = async () => fail('no pager')
    place.work((_, { deliveryCount = 0 }) => deliveryCount <= 6 && fail(), { onError, onFailure })
    await place.untilDone(numbered(20))
    assert.ok(place.warnings.some((line) => line.includes('onFailure threw')))
  },

  async 'jobs that fail through many restarts are run in the end'(place) {
    await place.create(1)
    await place.add(numbered(3))

    for (let life = 1; life <= 7; life++) {
      const tried = new Set<string>()
      const worker = place.work((value) => tried.add(value) && fail())
      await place.until('all jobs fail', () => tried.size === 3)
      await worker.stop(60_000)
    }

    place.work(() => {})
    await place.untilDone(numbered(3))
  },

  async 'releases are spread over seconds, and a rejected job does not come again'(place) {
    await place.create(2)
    await place.add(['released'], { partition: 0 })
    await place.add(['rejected'], { partition: 1 })

    const times: Record<string, number[]> = { released: [], rejected: [] }
    place.work(
      (value) => {
        times[value].push(place.env.now())
        return value === 'rejected' ? 'reject' : fail()
      },
      { onError: () => 'release' }
    )

    await place.until('the job is stored', () =>
      place.warnings.some((line) => line.includes(`is in ${place.name}.unfinished`))
    )
    assert.ok(times.released[4] - times.released[0] > 3000)
    assert.equal(times.rejected.length, 1)
  },

  async 'slow failures do not starve good jobs'(place) {
    await place.create(1)
    await place.add([...numbered(10, 'bad'), ...numbered(10)])

    place.work((value) => value.startsWith('bad') && place.env.sleep(50).then(() => fail()), {
      retry: backoff(Infinity, { initialMs: 1, maxMs: 1 })
    })
    await place.untilDone(numbered(10))
  },

  async 'idle workers share a backlog, also in one partition of many'(place) {
    await place.create(6)
    await place.add(numbered(8), { partition: 2 })

    let running = 0
    for (let worker = 0; worker < 4; worker++) place.work(() => ++running && never, { concurrency: 2 })
    await place.until('all eight handlers have a job', () => running === 8)
  },

  async 'jobs that were prefetched behind a long one go to another worker'(place) {
    await place.create(1)
    await place.add([...numbered(200, 'early'), 'long', ...numbered(100)])

    place.work((value) => value === 'long' && never)
    await place.untilDone(numbered(200, 'early'))
    place.work((value) => value === 'long' && never)
    await place.untilDone(numbered(100))
  },

  async 'a long job runs once, and more jobs pass it than the window has room for'(place) {
    await place.create(1, { 'share.partition.max.record.locks': 100, 'share.record.lock.duration.ms': 15_000 })
    await place.add(['long', ...numbered(300)])

    const long = Promise.withResolvers<void>()
    let starts = 0
    for (let worker = 0; worker < 2; worker++) {
      place.work((value) => value === 'long' && ++starts && long.promise, { concurrency: 5 })
    }

    await place.untilDone(numbered(300))
    await place.env.sleep(place.env.isApache ? 12_000 : 40_000)
    assert.ok(!place.warnings.some((line) => line.includes('held up')))

    long.resolve()
    await place.untilDone(['long', ...numbered(300)])
    assert.equal(starts, 1)
  },

  async 'a long job that others have passed outlives the stop of one worker and the crash of the next'(place) {
    await place.create(1, { 'share.partition.max.record.locks': 100 })
    const timestamp = place.env.now() - 60_000
    await place.add(['long', ...numbered(200)], { timestamp })

    const seen: number[] = []
    const hang: Handler = (value, job) => value === 'long' && seen.push(job.timestamp) && never
    const stopped = place.work(hang, { concurrency: 2 })
    await place.untilDone(numbered(200))
    await stopped.stop(4000)

    const killed = place.work(hang)
    await place.until('the next worker has the job', () => seen.length === 2)
    killed.kill()

    place.work(() => {})
    await place.untilDone(['long'])
    assert.deepEqual(seen, [timestamp, timestamp])
  },

  async 'more jobs wait for a retry than the window has room for, and hold up no others'(place) {
    await place.create(1, { 'share.partition.max.record.locks': 100 })
    await place.add([...numbered(150, 'bad'), ...numbered(10)])

    const retry = backoff(1, { initialMs: 3_600_000 })
    const worker = place.work((value) => value.startsWith('bad') && fail(), { retry, concurrency: 10 })
    await place.untilDone(numbered(10))
    await worker.stop(60_000)

    place.work(() => {}, { concurrency: 50 })
    await place.untilDone(numbered(150, 'bad'))
    assert.equal(place.done.length, 160)
  },

  async 'a crash in the last delivery drops no job'(place) {
    await place.create(1, { 'share.delivery.count.limit': 2 })
    await place.add(['killer'])

    for (let crashes = 0; crashes < 2; crashes++) {
      let hasBegun = false
      const worker = place.work(() => {
        hasBegun = true
        return never
      })
      await place.until('the job runs', () => hasBegun)
      worker.kill()
    }

    await place.kafka.admin().createTopics([`${place.name}.unfinished`])
    place.work(() => {})
    const [kept] = await place.letters(1, `${place.name}.unfinished`)
    assert.equal(`${kept.value} ${kept.header('dlq.original.offset')}`, 'killer 0')
  },

  async 'several killers in one fetch make no neighbour a dead letter'(place) {
    // A broker keeps suspects apart only within a partition.
    await place.create(5)
    const killers = numbered(2, 'killer')
    for (const [partition, value] of [killers[0], ...numbered(3), killers[1]].entries()) {
      await place.add([value], { partition })
    }

    const supervise = (): void => {
      const worker = place.work(
        async (value) => {
          await place.env.sleep(value.startsWith('killer') ? 30 : 100)
          if (!value.startsWith('killer')) return
          worker.kill()
          supervise()
        },
        { concurrency: 20, deadLetter: place.deadLetter }
      )
    }
    supervise()

    const letters = await place.letters(2)
    assert.deepEqual(letters.map(({ value }) => String(value)).sort(), killers)
    await place.untilDone(numbered(3))
  },

  async 'a job that kills its workers is kept as failed, and its neighbours are done'(place) {
    await place.create(1)
    const neighbours = [...numbered(12, 'before'), ...numbered(12)]
    await place.add(neighbours.toSpliced(12, 0, 'killer'))

    const supervise = (): void => {
      const worker = place.work(
        async (value) => {
          await place.env.sleep(value === 'killer' ? 30 : 100)
          if (value !== 'killer') return
          worker.kill()
          supervise()
        },
        { concurrency: 20, deadLetter: place.deadLetter }
      )
    }
    supervise()
    supervise()

    await place.untilDone(neighbours)
    const letters = await place.letters(1)
    assert.deepEqual(
      letters.map(({ value }) => String(value)),
      ['killer']
    )
    assert.equal(String(letters[0].header('dlq.error.name')), 'DeliveriesUsedUp')
  },

  async 'failed and undecodable jobs keep their errors, and a permanent error skips the retries'(place) {
    await place.create(1)
    await place.add(['"hopeless"', '"flaky"', '{'])

    const handler = ({ value }: { value: unknown }) => {
      throw value === 'hopeless' ? new PermanentError('no such user') : new RangeError('busy')
    }
    const typed = topic(place.name, { value: json() })
    void place.kafka
      .shareConsumer({ groupId: place.name })
      .run(typed, handler, { retry: backoff(2), deadLetter: place.deadLetter })

    const letters = await place.letters(3)
    assert.deepEqual(
      letters
        .map((letter) => `${letter.value} ${letter.header('dlq.error.name')} ${letter.header('dlq.attempts')}`)
        .sort(),
      ['"flaky" RangeError 3', '"hopeless" PermanentError 1', '{ SERIALIZATION_FAILED 3']
    )
  },

  async 'copies of an old job are young, and its handler sees the old timestamp'(place) {
    await place.create(1)
    const beganMs = place.env.now()
    const timestamp = beganMs - 6 * 86_400_000
    await place.add(['old'], { timestamp })

    const seen: object[] = []
    const retry = retryTopics({ delaysMs: [500], create: true })
    place.work((_, { attempt, timestamp }) => seen.push({ attempt, timestamp }) && fail(), {
      retry,
      deadLetter: place.deadLetter
    })

    const [letter] = await place.letters(1)
    const [copy] = await place.letters(1, `${place.name}.retry.1`)
    assert.deepEqual(
      seen,
      [1, 2].map((attempt) => ({ attempt, timestamp }))
    )
    assert.ok(copy.timestamp >= beganMs)
    assert.ok(letter.timestamp >= copy.timestamp + 400)
    assert.equal(Number(letter.header('dlq.original.timestamp')), timestamp)
  },

  async 'retry topics are refused for a group that would skip their first records'(place) {
    await place.create(1, { 'share.auto.offset.reset': 'latest' })
    const { ended } = place.work(() => {}, { retry: retryTopics({ delaysMs: [1] }) })
    await assert.rejects(ended, /share.auto.offset.reset=earliest/)
  },

  async 'jobs just under the limit of their topic keep their bytes and their errors'(place) {
    await place.create(1)
    const random = createPrng(1)
    const text = Buffer.alloc(19_920, 'x')
    const noise = Buffer.from(text.map(() => random.below(256)))
    const producer = place.kafka.producer()
    for (const value of [text, noise]) await producer.send(place.name, { value })

    place.work(() => fail('unreadable'), { deadLetter: place.deadLetter })
    const [compressed, bare, report] = await place.letters(3)
    assert.deepEqual(compressed.value, text)
    assert.equal(String(compressed.header('dlq.error.message')), 'unreadable')
    assert.deepEqual(bare.value, noise)
    assert.equal(String(report.header('dlq.error.message')), 'unreadable')
  },

  async 'a final failure without a dead letter topic, or in onError, ends the run and leaves the job'(place) {
    await place.create(1)
    await place.add(['job'])

    await assert.rejects(place.work(() => fail(), { retry: backoff(1) }).ended, /no database/)
    await assert.rejects(place.work(() => fail(), { onError: () => fail('a bug') }).ended, /a bug/)
    place.work(() => {})
    await place.untilDone(['job'])
  },

  async 'a batch that cannot be read ends the run, and waits for a worker that can'(place) {
    await place.create(1)
    const value = 'x'.repeat(10_000)
    await place.kafka.producer({ compressionType: 'gzip' }).send(place.jobs, { value })

    await using limited = place.kafka.shareConsumer({ groupId: place.name, decompressedBytesMax: 2000 })
    await assert.rejects(limited.run(place.jobs, () => {}))
    place.work(() => {})
    await place.untilDone([value])
  },

  async 'a hanging handler fails its run after endTimeoutMs, and close waits as long as it is told'(place) {
    await place.create(1)
    await place.add(['job'])

    const stop = new AbortController()
    const hanging = place.work(
      () => {
        stop.abort()
        return never
      },
      { signal: stop.signal, endTimeoutMs: 2000 }
    )
    await assert.rejects(hanging.ended, { code: 'REQUEST_TIMED_OUT' })

    let starts = 0
    const slow = place.work(() => ++starts && place.env.sleep(10_000))
    await place.until('the job runs again', () => starts === 1)
    await slow.stop(60_000)
    assert.deepEqual(place.done, ['job'])
  },

  async 'loops that break neither lose nor repeat a job'(place) {
    await place.create(3)
    await place.add(numbered(41))
    const consumer = place.kafka.shareConsumer({ groupId: place.name })

    for (let life = 0; life < 7; life++) {
      let left = 4
      for await (const record of consumer.stream(place.jobs)) {
        if (left-- === 0) break
        place.done.push(String(record.value))
        record.ack()
      }
    }

    const stop = new AbortController()
    for await (const record of consumer.stream(place.jobs, { signal: stop.signal })) {
      consumer.acknowledge(record, 'reject')
      if (place.done.push(String(record.value)) === 41) stop.abort()
    }
    assert.equal(new Set(place.done).size, 41)
  },

  async 'a manual loop that acknowledges nothing is refused, and its jobs come again'(place) {
    await place.create(1)
    await place.add(numbered(10))

    const stream = place.kafka
      .shareConsumer({ groupId: place.name, maxPollRecords: 5 })
      .stream(place.jobs, { ack: 'manual' })
    await assert.rejects(Array.fromAsync(stream), /5 records of this stream are not acknowledged/)
    place.work(() => {})
    await place.untilDone(numbered(10))
  }
}
