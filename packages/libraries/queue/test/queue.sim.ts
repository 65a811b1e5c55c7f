// Single promises of kafka.queue, on a real broker in virtual time. model/model.sim.ts mixes them with faults.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { findQueues } from '@odradek/queue/internal'
import { backoff, buffer, type Job, PermanentError, type Serde } from 'odradek'
import { collect, EMPTY, type Scene, scenario } from './support/queue-scenario.ts'

/** Runs a worker that fails every job, until there are `count` failed jobs. */
async function failAll({ connect, sleep }: Scene, count: number): Promise<void> {
  await using queue = connect().queue('mail', { value: buffer() })
  void queue.work(() => Promise.reject(new PermanentError('no such address')), { concurrency: 10 })
  do await sleep(1000)
  while ((await queue.counts()).failed < count)
}

scenario(
  'jobs wait for the first worker beyond retention, and are deleted when finished',
  async ({ kafka, queue, sleep }) => {
    await queue.addMany([{ value: 'a' }, { value: 'b' }])
    await sleep(10_000)
    assert.deepEqual(await queue.counts(), { ...EMPTY, waiting: 2 })
    assert.deepEqual(
      (await queue.listWaiting({ limit: 1 })).map(({ value }) => value),
      ['a']
    )
    assert.deepEqual(findQueues([...(await kafka.admin().listTopics()).keys(), 'other.jobs.failed']), ['mail'])

    const done = collect(queue)
    await sleep(35_000)
    assert.deepEqual(done, ['a', 'b'])
    const [start] = (await kafka.admin().listOffsets([{ topic: 'mail.jobs', partition: 0, spec: 'earliest' }])).values()
    assert.equal(start.offset, 2)
  },
  { 'log.retention.ms': 1000, 'log.retention.check.interval.ms': 1000, 'log.initial.task.delay.ms': 0 }
)

scenario(
  'a topic that another producer has created gets the settings of a queue',
  async ({ kafka, queue, sleep, warnings }) => {
    await kafka.producer().sendBatch('mail.jobs', [{ value: '"a"' }, { value: 'no JSON' }, { value: null }])
    const done = collect(queue)
    await sleep(3000)

    assert.deepEqual(done, ['a'])
    assert.match(warnings.join(), /has set retention.ms=-1 on the topic mail.jobs/)
    const [garbled, empty] = await queue.listFailed()
    assert.equal(garbled.value, undefined)
    assert.equal(String(garbled.rawValue), 'no JSON')
    assert.match(empty.error.message, /cannot be read: its value is null/)
  }
)

scenario('a delayed job survives trims, and runs at its time', async ({ queue, sleep, now }) => {
  const at = now() + 50_000
  await queue.add('later', { at: new Date(at) })
  await queue.addMany(Array.from({ length: 10 }, () => ({ value: 'now' })))
  const done = collect(queue)

  await sleep(45_000)
  const [delayed] = await queue.listDelayed()
  assert.equal(delayed.deliverAt, at)
  assert.equal(done.length, 10)

  await sleep(6000)
  assert.deepEqual(done.slice(10), ['later'])
})

scenario('a handler passes the key and headers of a delayed job on to the next one', async ({ queue, sleep }) => {
  const followers: Job<string>[] = []
  await queue.add('first', { delayMs: 1000, headers: { trace: 't' } })
  void queue.work((job) =>
    job.value === 'first' ? queue.add('next', { key: job.key, headers: job.headers }) : followers.push(job)
  )
  await sleep(5000)

  assert.deepEqual(
    followers.map(({ key, headers }) => ({ key, headers })),
    [{ key: null, headers: [{ key: 'trace', value: Buffer.from('t') }] }]
  )
})

scenario('an attempt fails at its time limit, even if the handler then returns', async ({ queue, sleep, now }) => {
  const startsMs: number[] = []
  const finals: boolean[] = []
  await queue.add('slow', { key: 'k', headers: { trace: 't' } })
  void queue.work(
    (_, { signal }) => {
      startsMs.push(now())
      return new Promise((resolve) => signal.addEventListener('abort', resolve))
    },
    { attempts: 3, timeoutMs: 1000, backoff: { initialMs: 2000 }, onFailure: (_, { isFinal }) => finals.push(isFinal) }
  )
  await sleep(15_000)

  assert.deepEqual(
    startsMs.map((ms) => Math.round((ms - startsMs[0]) / 1000)),
    [0, 3, 8]
  )
  assert.deepEqual(finals, [false, false, true])
  const [{ key, attempts, error, headers }] = await queue.listFailed()
  assert.deepEqual({ key, attempts, error: error.name }, { key: 'k', attempts: 3, error: 'TimeoutError' })
  assert.deepEqual(headers, [{ key: 'trace', value: Buffer.from('t') }])
})

scenario('a failed job is retried once, by however many callers', async (scene) => {
  const { kafka, queue, connect, sleep } = scene
  await queue.addMany(['a', 'b', 'c', 'd'].map((value) => ({ value })))
  await failAll(scene, 4)
  const [, second, third] = await queue.listFailed()
  const done = collect(queue)

  assert.equal(await queue.retryFailed([second.id, second.id]), 1)
  assert.equal(await queue.retryFailed([second.id]), 0)
  assert.equal(await queue.removeFailed([third.id]), 1)
  await Promise.all([1, 2, 3].map(() => connect().queue('mail').retryFailed('all')))
  await sleep(2000)

  assert.deepEqual(done, ['b', 'a', 'd'])
  assert.deepEqual(await queue.counts(), EMPTY)
  const query = { topic: 'mail.jobs.failed', partition: 0, spec: 'earliest' } as const
  const [start] = (await kafka.admin().listOffsets([query])).values()
  assert.ok(start.offset >= 8, 'four dead letters and their marks are deleted')
})

scenario('a job that is finished after its dead letter was written is not failed', async ({ kafka, queue, sleep }) => {
  // This consumer does what a worker does that dies between the dead letter and the acknowledgement.
  await queue.add('a')
  const dying = kafka.shareConsumer({ groupId: 'mail.jobs' })
  for await (const { topic, value, timestamp } of dying.stream('mail.jobs')) {
    const origin = Object.entries({ topic, partition: 0, offset: 0, timestamp })
    const headers = origin.map(([name, part]) => ({ key: `dlq.original.${name}`, value: String(part) }))
    await kafka.producer().sendBatch('mail.jobs.failed', [
      { value, headers },
      { value, headers }
    ])
    break
  }
  await dying.close()
  assert.equal((await queue.counts()).failed, 1)

  const done = collect(queue)
  await sleep(3000)
  assert.deepEqual(done, ['a'])
  assert.equal(await queue.retryFailed('all'), 0)
})

scenario(
  'the largest jobs keep their errors, and can be retried',
  async (scene) => {
    const { kafka, sleep } = scene
    const queue = kafka.queue('mail', { value: buffer() })
    await queue.add(randomBytes(49_925))
    await kafka.producer({ compressionType: 'gzip' }).send('mail.jobs', { value: Buffer.alloc(200_000) })
    await failAll(scene, 2)
    assert.deepEqual(
      (await queue.listFailed()).map(({ error }) => error.message),
      ['no such address', 'no such address']
    )

    assert.equal(await queue.retryFailed('all'), 2)
    const done = collect(queue)
    await sleep(5000)
    assert.deepEqual(
      done.map(({ length }) => length),
      [49_925, 200_000]
    )
  },
  { 'message.max.bytes': 50_000 }
)

scenario(
  'a close sends the jobs that were not awaited, and ends a worker that has not begun',
  async ({ queue, connect }) => {
    const other = connect()
    const adding = other.queue('mail').add('a')
    const working = other.queue('mail').work(() => {})
    await other.close()

    await Promise.all([adding, working])
    assert.deepEqual(await queue.counts(), { ...EMPTY, waiting: 1 })
  }
)

scenario('a worker that starts during a long outage waits for the broker', async ({ queue, brokers, sleep }) => {
  await queue.add('a')
  brokers[0].kill()
  const done = collect(queue)
  await sleep(70_000)

  brokers[0].start()
  await sleep(20_000)
  assert.deepEqual(done, ['a'])
})

scenario(
  'mistakes are refused by name, and neither they nor a count create anything',
  async ({ kafka, queue, now }) => {
    const ofBullMq = { key: 'k', delay: 5 }
    await assert.rejects(queue.add('a', ofBullMq), /no "delay": did you mean delayMs/)
    await assert.rejects(kafka.queue('mail').add(Number.NaN), /the value is NaN, which would become null/)
    await assert.rejects(kafka.queue('mail').add(Promise.resolve('a')), /await it/)
    await assert.rejects(queue.add('a', { at: now() / 1000 }), /milliseconds since 1970/)
    await assert.rejects(queue.add('a', { at: now(), delayMs: 1 }), /not both/)
    await assert.rejects(queue.addMany([{ value: 'a' }, { value: 'b', delayMs: Number.NaN }]), /delayMs must be/)
    await assert.rejects(
      queue.work(() => {}, { attempts: 0 }),
      /attempts must be/
    )
    await assert.rejects(
      queue.work(() => {}, { backoff: { initialMs: Number.NaN } }),
      /initialMs must be/
    )
    await assert.rejects(queue.counts(), /no queue mail yet/)
    await assert.rejects(queue.listFailed(), /no queue mail yet/)
    assert.throws(() => kafka.queue('a b'), /name of a queue/)

    assert.equal((await kafka.admin().listTopics()).size, 0)
  }
)

scenario(
  'each missing permission is reported, and the reported ones are enough',
  async ({ kafka, queue, sleep, warnings }) => {
    type Rule = Parameters<typeof admin.createAcls>[0][number]
    const admin = kafka.admin()
    const common = { host: '*', permission: 'ALLOW' } as const
    async function grant(operation: Rule['operation'], resourceType: Rule['resourceType'], resourceName = 'mail.jobs') {
      await admin.createAcls([{ ...common, principal: 'User:*', operation, resourceType, resourceName }])
      await sleep(1000)
    }

    // A rule for somebody else closes a resource to this user.
    await queue.setUp()
    const closed = { ...common, principal: 'User:other', operation: 'ALL', resourceName: '*' } as const
    const types = ['TOPIC', 'GROUP', 'TRANSACTIONAL_ID'] as const
    await admin.createAcls(types.map((resourceType) => ({ ...closed, resourceType })))
    await sleep(1000)

    await assert.rejects(queue.add('a'), /DescribeConfigs on the topic mail.jobs$/)
    await grant('DESCRIBE_CONFIGS', 'TOPIC')
    await assert.rejects(queue.add('a'), /Write on the topic mail.jobs$/)
    await grant('WRITE', 'TOPIC')
    await queue.add('a', { delayMs: 100 })
    await queue.add('later', { id: 'b', delayMs: 1e9 })
    await queue.schedule('c', 'later', { everyMs: 1e9 })
    await queue.cancel('b')
    await assert.rejects(queue.get('b'), /Read on the topic mail.jobs, and Describe on the group mail.jobs$/)
    await assert.rejects(queue.listSchedules(), /Read on the topic mail.jobs$/)

    const work = () => queue.work(() => Promise.reject(new PermanentError('no')))
    await grant('DESCRIBE_CONFIGS', 'TOPIC', 'mail.jobs.failed')
    await assert.rejects(work(), /DescribeConfigs on the group mail.jobs$/)
    await grant('DESCRIBE_CONFIGS', 'GROUP')
    await assert.rejects(work(), /Read on the topic mail.jobs$/)
    await grant('READ', 'TOPIC')
    await assert.rejects(work(), /Write on the topic mail.jobs.failed$/)
    await grant('WRITE', 'TOPIC', 'mail.jobs.failed')
    await assert.rejects(work(), /Read on the topic mail.jobs.set-aside$/)
    await grant('READ', 'TOPIC', 'mail.jobs.set-aside')
    await assert.rejects(work(), /Read on the group mail.jobs$/)
    await grant('READ', 'GROUP')
    assert.deepEqual([await queue.get('b'), (await queue.listSchedules()).length], [{ isRunning: false }, 1])
    await queue.cancel('c')
    const working = work()
    await sleep(35_000)
    assert.match(warnings.join(), /stay on the disk.*Delete on the topic mail.jobs/)

    await assert.rejects(queue.counts(), /Read on the topic mail.jobs.failed$/)
    await grant('READ', 'TOPIC', 'mail.jobs.failed')
    await assert.rejects(queue.retryFailed('all'), /Write on the transactional id mail.jobs$/)
    await grant('WRITE', 'TRANSACTIONAL_ID')
    assert.equal(await queue.retryFailed('all'), 1)

    const ending = assert.rejects(working, /Read on the topic mail.jobs$/)
    const denied = { principal: 'User:*', operation: 'READ', resourceType: 'TOPIC', permission: 'DENY' } as const
    await admin.createAcls([{ ...common, ...denied, resourceName: 'mail.jobs' }])
    await ending

    await grant('DESCRIBE_CONFIGS', 'TOPIC', '*')
    await grant('DESCRIBE_CONFIGS', 'GROUP', '*')
    await assert.rejects(
      kafka.queue('new').add('a'),
      /AlterConfigs on the group new.jobs to set share.auto.offset.reset/
    )
  },
  {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': true
  }
)

scenario('a job keeps its delay right after the topic was deleted', async ({ kafka, queue, sleep }) => {
  await queue.add('deleted', { delayMs: 60_000 })
  await kafka.admin().deleteTopics(['mail.jobs'])
  await queue.add('later', { delayMs: 60_000 })
  await sleep(1000)

  assert.deepEqual(await queue.counts(), { ...EMPTY, delayed: 1 })
})

scenario('a failed job keeps a readable error, whatever its handler throws', async ({ kafka, sleep }) => {
  const thrown: unknown[] = [
    new AggregateError([new Error('connect ECONNREFUSED ::1:5432'), new Error('connect ECONNREFUSED 127.0.0.1:5432')]),
    { message: 'duplicate key', code: '23505' },
    Object.assign(Object.create(null), { status: 503 }),
    'text'
  ]
  const queue = kafka.queue<number>('mail')
  await queue.addMany(thrown.map((_, value) => ({ value })))
  void queue.work(({ value }) => Promise.reject(thrown[value]), { attempts: 1 })
  await sleep(3000)

  const failed = await queue.listFailed()
  assert.deepEqual(
    failed.map(({ error }) => error.name),
    ['AggregateError', 'Error', 'Error', 'Error']
  )
  assert.deepEqual(
    failed.map(({ error }) => error.message),
    [
      'connect ECONNREFUSED ::1:5432, connect ECONNREFUSED 127.0.0.1:5432',
      'duplicate key',
      '[Object: null prototype] { status: 503 }',
      'text'
    ]
  )
})

scenario('jobs that wait for a retry hold up no others, and are counted', async ({ queue, connect, kafka, sleep }) => {
  await queue.setUp()
  const ops = [{ name: 'share.partition.max.record.locks', value: '100' }]
  await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: 'mail.jobs', ops }])

  const workers = connect()
  const fail = () => sleep(50).then(() => Promise.reject(new Error('no database')))
  for (let worker = 0; worker < 2; worker++) void workers.queue('mail').work(fail, { backoff: { initialMs: 60_000 } })
  const values = Array.from({ length: 120 }, (_, at) => `job-${at}`).sort()
  await queue.addMany(values.map((value) => ({ value })))
  await sleep(35_000)
  assert.deepEqual(await queue.counts(), { ...EMPTY, delayed: 120 })

  await workers.close()
  assert.deepEqual(await queue.counts(), { ...EMPTY, delayed: 120 })
  assert.deepEqual((await queue.listDelayed({ limit: 200 })).map(({ value }) => value).sort(), values)

  const done = collect(queue)
  await sleep(30_000)
  assert.deepEqual(done.sort(), values)
  assert.deepEqual(await queue.counts(), EMPTY)
})

scenario('jobs are counted before the first worker, even without the settings of their group', async (scene) => {
  const { kafka, queue, sleep } = scene
  await queue.add('first')
  await queue.add('second')
  const aborting = kafka.producer({ transactionalId: 'shop' }).transaction(async (transaction) => {
    await queue.add('aborted', { transaction })
    throw new Error('no stock')
  })
  await assert.rejects(aborting, /no stock/)

  const names = ['share.auto.offset.reset', 'share.isolation.level']
  const ops = names.map((name) => ({ name, op: 'DELETE' }) as const)
  await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: 'mail.jobs', ops }])
  await sleep(1000)

  assert.deepEqual(await queue.counts(), { ...EMPTY, waiting: 2 })
})

scenario('add sets up the group of a topic that was created by hand, for workers of any client', async (scene) => {
  const { kafka, queue, sleep } = scene
  await kafka.admin().createTopics([{ name: 'mail.jobs', configs: { 'retention.ms': '-1' } }])
  await queue.add('first')

  const taken: string[] = []
  void kafka.shareConsumer({ groupId: 'mail.jobs' }).run('mail.jobs', ({ value }) => void taken.push(String(value)))
  await sleep(10_000)

  assert.deepEqual(taken, ['"first"'])
})

scenario('a backoff of null is the default one, and an empty string is refused', async ({ queue, sleep }) => {
  const fromFile = (initialMs: string) => ({ backoff: JSON.parse(`{ "initialMs": ${initialMs}, "maxMs": null }`) })
  let attempts = 0
  const fail = () => Promise.reject(new Error(`attempt ${++attempts}`))
  await queue.add('a')

  void queue.work(fail, fromFile('null'))
  while (attempts === 0) await sleep(10)
  await sleep(500)

  assert.equal(attempts, 1)
  await assert.rejects(queue.work(fail, fromFile('""')), /initialMs must be a number of ms/)
  assert.equal(backoff(3, fromFile('null').backoff).delayMs(2), backoff(3).delayMs(2))
})

scenario('options in the wrong place are refused', async ({ queue }) => {
  const call = (method: 'add' | 'addMany' | 'work' | 'counts', ...args: unknown[]) =>
    Reflect.apply(queue[method], queue, args)
  const { signal } = new AbortController()

  await assert.rejects(call('add', 'a', new Date(1e13)), /takes an object of options, not an instance of Date/)
  await assert.rejects(call('add', 'a', new Map([['delayMs', 1000]])), /not an instance of Map/)
  await assert.rejects(call('add', 'name', {}, { delayMs: 1000 }), /no third argument/)
  await assert.rejects(call('addMany', [{ value: 'a' }], {}, { signal }), /no third argument/)
  await assert.rejects(call('counts', signal), /not an instance of AbortSignal/)
  await assert.rejects(
    call('work', () => {}, signal),
    /not an instance of AbortSignal/
  )
  await assert.rejects(
    call('work', () => {}, {}, { signal }),
    /no third argument/
  )
})

scenario('a queue with the longest name can be counted', async ({ kafka }) => {
  const queue = kafka.queue('q'.repeat(234))
  await queue.add('a')
  assert.deepEqual(await queue.counts(), { ...EMPTY, waiting: 1 })
  assert.throws(() => kafka.queue('q'.repeat(235)), /1 to 234/)
})

const SHORT_RETENTION = {
  'log.retention.ms': 5000,
  'log.retention.check.interval.ms': 1000,
  'log.initial.task.delay.ms': 0
}

scenario(
  'a job that is retried after the deletion of its topic waits beyond retention',
  async (scene) => {
    const { kafka, queue, sleep } = scene
    await queue.add('a')
    await failAll(scene, 1)
    await kafka.admin().deleteTopics(['mail.jobs'])

    assert.equal(await queue.retryFailed('all'), 1)
    await sleep(10_000)
    assert.deepEqual(await queue.counts(), { ...EMPTY, waiting: 1 })
  },
  SHORT_RETENTION
)

scenario(
  'a job that fails after the deletion of the failed ones is kept beyond retention',
  async ({ kafka, queue, connect, sleep }) => {
    const worker = connect()
    void worker.queue('mail').work(() => Promise.reject(new Error('no database')), { attempts: 1 })
    await sleep(2000)
    await kafka.admin().deleteTopics(['mail.jobs.failed'])

    await queue.add('a')
    await sleep(2000)
    await worker.close()
    await sleep(10_000)
    assert.deepEqual(await queue.counts(), { ...EMPTY, failed: 1 })
  },
  SHORT_RETENTION
)

scenario('a job has the bytes that it had at the call of add', async ({ kafka }) => {
  const queue = kafka.queue('mail', { value: buffer() })
  const bytes = Buffer.from('a')
  const adding = queue.add(bytes, { headers: { trace: bytes } })
  bytes.fill('b')
  await adding

  const [{ value, headers }] = await queue.listWaiting()
  assert.deepEqual([String(value), String(headers[0].value)], ['a', 'a'])
})

scenario('a handler that changes its bytes changes no later attempt and no failed job', async ({ kafka, sleep }) => {
  const value: Serde<{ bytes: Buffer }> = { serialize: ({ bytes }) => bytes, deserialize: (bytes) => ({ bytes }) }
  const queue = kafka.queue('mail', { value })
  const seen: string[] = []
  await queue.add({ bytes: Buffer.from('abc') }, { headers: { trace: 't' } })
  void queue.work(
    ({ value, headers }) => {
      seen.push(`${value.bytes} ${headers[0].value}`)
      value.bytes.fill('x')
      headers[0].value?.fill('x')
      throw new Error('no database')
    },
    { attempts: 2 }
  )
  await sleep(4000)

  const [{ rawValue, headers }] = await queue.listFailed()
  assert.deepEqual([...seen, `${rawValue} ${headers[0].value}`], Array(3).fill('abc t'))
})

scenario('a failed job with the headers of a report is listed', async ({ queue, sleep }) => {
  await queue.add('a', { headers: { 'dlq.report.only': 'true' } })
  void queue.work(() => Promise.reject(new PermanentError('no such address')))
  await sleep(3000)

  assert.deepEqual(await queue.counts(), { ...EMPTY, failed: 1 })
})

for (const isTransactional of [false, true]) {
  scenario(
    `a job that is added ${isTransactional ? 'in a transaction ' : ''}right after the deletion of its topic waits beyond retention`,
    async ({ kafka, queue, sleep }) => {
      await queue.add('deleted')
      await queue.add('deleted too')
      await kafka.admin().deleteTopics(['mail.jobs'])

      const producer = kafka.producer({ transactionalId: 'shop' })
      await (isTransactional ? producer.transaction((transaction) => queue.add('a', { transaction })) : queue.add('a'))
      await sleep(15_000)
      assert.deepEqual(await queue.counts(), { ...EMPTY, waiting: 1 })
    },
    SHORT_RETENTION
  )
}

scenario(
  'a job that has no delivery left is kept beyond retention after the deletion of the failed ones',
  async ({ kafka, queue, connect, sleep }) => {
    await queue.add('a', { delayMs: 5000 })
    const ops = [{ name: 'share.delivery.count.limit', value: '2' }]
    await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: 'mail.jobs', ops }])

    // This consumer holds the job in its only run, as a worker does that is about to crash.
    const dying = kafka.shareConsumer({ groupId: 'mail.jobs', shareAcknowledgementMode: 'explicit' })
    dying.subscribe('mail.jobs')
    await dying.poll(20_000)
    const worker = connect()
    collect(worker.queue('mail'))
    await sleep(2000)

    await kafka.admin().deleteTopics(['mail.jobs.failed'])
    await dying.close()
    await sleep(2000)
    await worker.close()
    await sleep(10_000)
    assert.deepEqual(await queue.counts(), { ...EMPTY, failed: 1 })
  },
  SHORT_RETENTION
)

scenario('a transaction waits for the jobs that were not awaited, and fails with them', async (scene) => {
  const { kafka, queue, sleep } = scene
  const producer = kafka.producer({ transactionalId: 'shop' })
  await producer.transaction(async (transaction) => void queue.add('late', { transaction, delayMs: 1000 }))

  const withInvalidJob = producer.transaction((transaction) =>
    Promise.allSettled([
      queue.add('valid', { transaction }),
      queue.add('invalid', { transaction, delayMs: Number.NaN })
    ])
  )
  await assert.rejects(withInvalidJob, /delayMs must be/)

  producer.beginTransaction()
  void queue.add('aborted', { transaction: producer, delayMs: 1 })
  await producer.abortTransaction()
  producer.beginTransaction()
  void queue.add('by hand', { transaction: producer })
  await sleep(1000)
  await producer.commitTransaction()

  const done = collect(queue)
  await sleep(3000)
  assert.deepEqual(done.sort(), ['by hand', 'late'])
})

scenario('a job waits through an outage of the source of its schema', async ({ kafka, sleep, now }) => {
  const backAtMs = now() + 4000
  let hasSchema = false
  const value: Serde<string> = {
    serialize: (text) => text,
    load: async () => {
      assert.ok(now() >= backAtMs, 'the registry is away')
      hasSchema = true
    },
    deserialize: (bytes) => (hasSchema ? String(bytes) : assert.fail('no schema'))
  }

  const queue = kafka.queue('mail', { value })
  await queue.add('a')
  const done = collect(queue)
  await sleep(15_000)
  assert.deepEqual(done, ['a'])
})

scenario('a key that is not a string is given as bytes, even after a retry', async (scene) => {
  const { kafka, queue, sleep } = scene
  const bytes = Buffer.from([0xff, 0x01])
  await queue.setUp()
  await kafka.producer().send('mail.jobs', { key: bytes, value: '"a"' })
  await failAll(scene, 1)
  const seen: Pick<Job<string>, 'key' | 'rawKey'>[] = await queue.listFailed()

  await queue.retryFailed('all')
  void queue.work((job) => seen.push(job))
  await sleep(3000)
  assert.deepEqual(
    seen.map(({ key, rawKey }) => ({ key, rawKey })),
    Array(2).fill({ key: null, rawKey: bytes })
  )
})

for (const leadMs of [0, 2, 4, 6, 8, 12]) {
  scenario(
    `a job that fails ${leadMs} ms before a crash of the broker is finished or failed, and not both`,
    async ({ queue, connect, brokers, sleep }) => {
      const { promise: gatewayTimeout, reject } = Promise.withResolvers<void>()
      const done: unknown[] = []
      await queue.add('a')
      void queue.work(() => gatewayTimeout, { attempts: 1 })
      await sleep(2000)

      reject(new Error('the gateway hangs'))
      await sleep(leadMs)
      brokers[0].kill()
      brokers[0].start()
      void connect()
        .queue('mail')
        .work(({ value }) => done.push(value))
      await sleep(30_000)
      assert.deepEqual(await queue.counts(), { ...EMPTY, failed: 1 - done.length })
    }
  )
}

scenario('an add with a transaction that has ended is refused', async ({ kafka, queue, sleep }) => {
  const transaction = await kafka.producer({ transactionalId: 'shop' }).transaction(async (tx) => tx)
  await assert.rejects(queue.add('late', { transaction }), /transaction has ended/)
  await sleep(1000)
  await assert.rejects(queue.counts(), /no queue mail yet/)
})

scenario('each attempt gets a new value, and a job that JSON would empty is not added', async ({ kafka, sleep }) => {
  const carts = kafka.queue<{ items: unknown }>('carts')
  const jobs = [{ value: { items: [] } }, { value: { items: new Set(['tea']) } }]
  await assert.rejects(carts.addMany(jobs), { outcome: 'not-done', message: /value\.items is a Set/ })

  const seen: unknown[] = []
  await carts.add({ items: ['tea'] })
  void carts.work(
    ({ value }) => {
      seen.push(value.items)
      value.items = []
      throw new Error('no')
    },
    // The attempt after an outage reuses the record, whereas a retry is fetched again.
    { attempts: 2, isOutage: () => seen.length === 1 }
  )
  await sleep(30_000)
  assert.deepEqual(seen, [['tea'], ['tea'], ['tea']])
})
