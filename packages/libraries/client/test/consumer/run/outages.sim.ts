// `isOutage` of `run` and `runBatch`, on a simulated broker.
import assert from 'node:assert/strict'
import { type BatchOptions, backoff, type ConsumerRecord, PermanentError, retryTopics } from '../../../src/index.ts'
import { type Application, scenariosOn } from '../../support/application.ts'

const scenario = scenariosOn({ topics: { t: 1, dlq: 1, 't.retry.1': 1 } })
const FIRST = { topic: 't', partition: 0 }
const MEMBER = {
  groupId: 'g',
  autoOffsetReset: 'earliest',
  groupProtocol: 'classic',
  partitionAssignmentStrategy: 'range',
  heartbeatIntervalMs: 200,
  maxPollIntervalMs: 10_000
} as const
const VALUES = ['a1', 'b1', 'a2', 'b2', 'a3', 'b3']

const refused = () => Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' })
const isOutage = (error: unknown) => Object(error).code === 'ECONNREFUSED'

/** Runs a member over VALUES, whose letters are their keys. Its handler calls `fail` first, until that is replaced. */
async function start(application: Application, method: 'run' | 'runBatch', options: BatchOptions = {}) {
  const logged: string[] = []
  const { world } = application.cluster.machine('member')
  const log = (level: string, _name: string, text: string) => void (/WARN|ERROR/.test(level) && logged.push(text))
  const kafka = application.cluster.connect({ ...world, logger: { isEnabled: () => true, log } })
  await kafka.producer().sendBatch(
    't',
    VALUES.map((value) => ({ key: value[0], value }))
  )

  const database = {
    fail: (_values: string[]): unknown => Promise.reject(refused()),
    rows: [] as string[],
    tries: [] as { size: number; attempt: number }[]
  }
  const handler = async (records: ConsumerRecord | ConsumerRecord[], { attempt }: { attempt: number }) => {
    const values = [records].flat().map(({ value }) => String(value))
    database.tries.push({ size: values.length, attempt })
    await database.fail(values)
    database.rows.push(...values)
  }

  const failures: string[] = []
  const onFailure: BatchOptions['onFailure'] = (_, { value }, { next }) => void failures.push(`${value} ${next}`)
  const consumer = kafka.consumer(MEMBER)
  const running = consumer[method]('t', handler, { isOutage, deadLetter: 'dlq', onFailure, ...options })
  const recover = () => {
    database.fail = () => {}
  }
  return { kafka, consumer, running, database, recover, failures, logged }
}

for (const method of ['run', 'runBatch'] as const) {
  const byKey = { concurrency: { by: 'key', max: 4 }, ...(method === 'runBatch' && { maxRecords: 2 }) } as const

  for (const [what, options] of Object.entries({
    'by partition': { retry: backoff(1) },
    'by key': { ...byKey, retry: retryTopics({ delaysMs: [100] }) }
  })) {
    scenario(`${method} ${what} outlasts an outage in order, and stays a healthy member`, async (application) => {
      const { cluster } = application
      const rebalances: unknown[] = []
      const listener = { onRevoked: () => void rebalances.push('revoked'), onLost: () => void rebalances.push('lost') }
      const { kafka, database, recover, failures, logged } = await start(application, method, { ...options, listener })
      await cluster.sleep(40_000)

      const { isStalled, waiting = [] } = kafka.health({ stalledAfterMs: 2000 })
      assert.deepEqual([isStalled, waiting[0].kind, waiting[0].lastError], [false, 'outage', 'Error ECONNREFUSED'])
      assert.ok(database.tries.length < 40, 'the tries back off')
      assert.equal(new Set(database.tries.map(({ size, attempt }) => `${size} ${attempt}`)).size, 1)

      recover()
      assert.ok((await application.measureMs(cluster.until(() => database.rows.length === VALUES.length))) < 6500)
      assert.deepEqual(
        database.rows.toSorted((a, b) => a[0].localeCompare(b[0])),
        VALUES.toSorted()
      )
      assert.deepEqual([failures, rebalances, logged.length, kafka.health().waiting ?? []], [[], [], 1, []])
    })
  }

  scenario(`${method} closes at once during an outage, and commits nothing`, async (application) => {
    const { kafka, running, failures } = await start(application, method, byKey)
    await application.cluster.sleep(15_000)

    assert.ok((await application.measureMs(Promise.all([kafka.close(), running]))) < 500)
    assert.deepEqual([(await application.committed(FIRST)) ?? 0, failures], [0, []])
  })

  scenario(`${method} gives up its partition during an outage, and skips no record`, async (application) => {
    const { cluster } = application
    const { database, recover, running, kafka } = await start(application, method, {
      ...byKey,
      ...(method === 'runBatch' && { maxRecords: 3 })
    })
    await cluster.sleep(15_000)

    const other = application.kafka.consumer(MEMBER)
    const assigned = Promise.withResolvers<void>()
    const listener = { onAssigned: () => assigned.resolve() }
    void other.run('t', () => Promise.reject(refused()), { isOutage, listener })
    assert.ok((await application.measureMs(assigned.promise)) < 1000)
    await other.close()

    recover()
    await cluster.sleep(15_000)
    assert.deepEqual(
      database.rows.toSorted((a, b) => a[0].localeCompare(b[0])),
      VALUES.toSorted()
    )
    await Promise.all([kafka.close(), running])
  })

  scenario(`a seek ends the wait of ${method}`, async (application) => {
    const { consumer, database } = await start(application, method)
    database.fail = (values) => values.includes('a1') && Promise.reject(refused())
    await application.cluster.sleep(15_000)

    consumer.seek(FIRST, 4)
    await application.cluster.sleep(1500)
    assert.deepEqual(database.rows, ['a3', 'b3'])
  })

  scenario(`${method} keeps the attempts of a bad record through an outage`, async (application) => {
    const { database, failures } = await start(application, method, { retry: backoff(1) })
    let calls = 0
    database.fail = (values) => values.includes('a2') && Promise.reject(calls++ % 3 < 2 ? refused() : new Error('bad'))

    await application.cluster.until(() => database.rows.length === 5)
    assert.deepEqual(failures, ['a2 retry', 'a2 deadLetter'])
  })
}

scenario('a stop leaves the later records of a waiting key unhandled', async (application) => {
  const { kafka, database } = await start(application, 'run', { concurrency: { by: 'key', max: 4 } })
  database.fail = (values) => values.includes('a1') && Promise.reject(refused())
  await application.cluster.sleep(15_000)

  assert.ok((await application.measureMs(kafka.close())) < 500)
  assert.deepEqual([database.rows, (await application.committed(FIRST)) ?? 0], [['b1', 'b2', 'b3'], 0])
})

scenario('timeoutMs limits each try, and isOutage receives its error', async (application) => {
  const options = { timeoutMs: 1000, isOutage: (error: unknown) => Object(error).name === 'TimeoutError' }
  const { database, recover, failures } = await start(application, 'run', options)
  database.fail = () => new Promise(() => {})
  await application.cluster.sleep(15_000)

  recover()
  await application.cluster.until(() => database.rows.length === VALUES.length)
  assert.deepEqual([database.rows, failures], [VALUES, []])
})

scenario('an error that is marked as an outage needs no option', async (application) => {
  const { database, recover } = await start(application, 'run', { isOutage: undefined, deadLetter: undefined })
  database.fail = () => Promise.reject(Object.assign(new Error('down'), { [Symbol.for('odradek.outage')]: true }))
  await application.cluster.sleep(10_000)

  recover()
  await application.cluster.until(() => database.rows.length === VALUES.length)
  assert.deepEqual(database.rows, VALUES)
})

scenario('a PermanentError is never an outage', async (application) => {
  const { database, failures } = await start(application, 'run', { isOutage: () => true })
  database.fail = () => Promise.reject(new PermanentError('bad'))
  await application.cluster.until(() => failures.length === VALUES.length)
  assert.equal(failures[0], 'a1 deadLetter')
})

const BROKEN: Record<string, () => unknown> = { throws: () => JSON.parse('{'), 'is async': async () => true }

for (const [what, broken] of Object.entries(BROKEN)) {
  scenario(`if isOutage ${what}, that is logged, and the error uses an attempt`, async (application) => {
    const { failures, logged } = await start(application, 'run', { isOutage: broken as () => boolean })
    await application.cluster.until(() => failures.length === VALUES.length)
    assert.equal(logged.filter((text) => text.includes('isOutage failed')).length, VALUES.length)
  })
}

scenario('isOutage must be a function', async ({ kafka }) => {
  const options = { isOutage: true as unknown as () => boolean }
  await assert.rejects(async () => kafka.consumer(MEMBER).run('t', () => {}, options), { code: 'INVALID_CONFIG' })
  await assert.rejects(async () => kafka.queue('q').work(() => {}, options), { code: 'INVALID_CONFIG' })
})
