// What the calls of a queue accept, and what they report.
import assert from 'node:assert/strict'
import { JOB_ID_BYTES_MAX } from '@odradek/protocol'
import { type JobFailure, PermanentError, type ProducerInterceptor } from 'odradek'
import { EMPTY, scenario } from './support/queue-scenario.ts'

scenario('addMany reports the one job that is too large', async ({ queue }) => {
  const jobs = ['a', 'x'.repeat(2_000_000), 'b'].map((value) => ({ value }))
  await assert.rejects(queue.addMany(jobs), { reason: 'JOB_TOO_LARGE', outcomes: ['added', 'not-done', 'added'] })
  assert.equal((await queue.counts()).waiting, 2)
})

scenario('after a timeout, addMany reports the jobs on their way as unknown', async ({ queue, brokers, sleep }) => {
  await queue.add('first')
  brokers[0].pause()
  const adding = queue.addMany([{ value: 'a' }, { value: 'b' }], { timeoutMs: 1000 })
  await assert.rejects(adding, { code: 'REQUEST_TIMED_OUT', outcome: 'unknown', outcomes: ['unknown', 'unknown'] })
  brokers[0].resume()
  await sleep(1000)
  assert.equal((await queue.counts()).waiting, 3)
})

scenario("add, addMany and submit take a handler's context as their options", async ({ kafka, queue, sleep }) => {
  const reports = kafka.queue<string>('reports', { results: {} })
  const next = kafka.queue<string>('next', { results: {} })
  for (const source of [queue, reports]) {
    await source.add('job')
    void source.work(async (_, context) => {
      await next.add('one', context)
      await next.add('two', { ...context, group: 'a' })
      await next.addMany([{ value: 'three' }], context)
      await next.submit('four', context)
    })
  }
  await sleep(5000)
  assert.deepEqual([await queue.counts(), await reports.counts()], [EMPTY, EMPTY])
  assert.equal((await next.counts()).waiting, 8)
  await assert.rejects(next.add('five', { attempts: 3 } as never), { code: 'INVALID_CONFIG' })
})

scenario('onFailure and the warning identify the job', async ({ kafka, queue, sleep, warnings }) => {
  await queue.add('page', { id: 'p1', group: 'acme' })
  await kafka.producer().send('mail.jobs', { value: 'not JSON' })
  const failures: JobFailure<string>[] = []
  void queue.work(() => Promise.reject(new PermanentError('no')), { onFailure: (_, failure) => failures.push(failure) })
  await sleep(5000)

  const jobs = failures.map(({ job }) => job && [job.value, job.customId, job.group])
  assert.deepEqual(jobs.sort(), [['page', 'p1', 'acme'], undefined])
  assert.equal(warnings.filter((text) => text.includes('id "p1", group "acme"')).length, 1)
})

scenario('counts() waits for a worker that is creating the queue', async ({ queue }) => {
  void queue.work(() => {})
  assert.deepEqual(await queue.counts(), EMPTY)
})

scenario('a listed job has only the headers that it was given', async ({ queue }) => {
  await queue.add('later', { id: 'a', delayMs: 60_000, headers: { own: 'header' } })
  const [{ headers }] = await queue.listDelayed()
  assert.deepEqual(
    headers.map(({ key }) => key),
    ['own']
  )
})

scenario('a refusal describes a list or an object by its type', async ({ queue }) => {
  await assert.rejects(queue.add('v', { id: ['p1'] as never }), /, not a list/)
  for (const id of [{ a: 1 }, Object.create(null)]) await assert.rejects(queue.add('v', { id }), /, not an object/)
})

scenario('interceptors change each job and learn its offset, and do not see a cancellation', async ({ kafka }) => {
  const heard: unknown[] = []
  const offsets: number[] = []
  const marking: ProducerInterceptor = {
    onSend: ({ key, value, ...record }) => ({
      ...record,
      key: `${key}!`,
      value: `${value}!`,
      headers: { seen: 'yes' }
    }),
    onAcknowledgement: ({ offset }, error, record) => {
      heard.push(error ?? record?.value)
      offsets.push(offset)
    }
  }
  const queue = kafka.queue<string>('marked', { interceptorClasses: [marking] })
  await queue.addMany([
    { key: 'k', value: 'a' },
    { key: 'l', value: 'b' }
  ])
  await queue.add('c', { key: 'm', id: 'later', delayMs: 60_000 })

  const jobs = [...(await queue.listWaiting()), ...(await queue.listDelayed())]
  assert.deepEqual(
    jobs.map(({ key, value, headers }) => `${key} ${value} ${headers.map((each) => `${each.key}=${each.value}`)}`),
    ['k! a! seen=yes', 'l! b! seen=yes', 'm! c! seen=yes']
  )
  await queue.cancel('later')
  assert.deepEqual(await queue.counts(), { ...EMPTY, waiting: 2 })
  assert.deepEqual(
    [heard, offsets.slice(0, 2)],
    [
      ['a!', 'b!', 'c!'],
      [0, 1]
    ]
  )
})

scenario('addMany writes no job if an interceptor throws for one', async ({ kafka }) => {
  const cause = new Error('cannot mask')
  const masking: ProducerInterceptor = { onSend: (record) => (record.value === 'card' ? assert.fail(cause) : record) }
  const queue = kafka.queue<string>('masked', { interceptorClasses: [masking] })
  await queue.add('first')

  const adding = queue.addMany(['a', 'card', 'b'].map((value) => ({ value })))
  await assert.rejects(adding, { code: 'INTERCEPTOR_FAILED', outcome: 'not-done', cause })
  await queue.add('last')
  assert.deepEqual(
    (await queue.listWaiting()).map(({ value }) => value),
    ['first', 'last']
  )
})

scenario('options that would be ignored or misread are refused', async ({ queue }) => {
  await queue.setUp()
  for (const filter of [{ group: 'a' }, { batch: 'x' }, { id: 'p' }]) {
    for (const name of ['retrying', 'breakdown']) {
      await assert.rejects(queue.counts({ ...filter, [name]: true }), /without retrying and breakdown/)
      assert.deepEqual(await queue.counts({ ...filter, [name]: false }), EMPTY)
    }
  }
  await assert.rejects(queue.pause({ forMs: null as never }), /forMs is null/)
})

scenario('the refusal of a long name reports the size that is accepted', async ({ queue }) => {
  for (const [scope, parts] of [
    [{ group: 'é' }, 'A group and an id'],
    [{ group: 'a', batch: 'x' }, 'A group, a batch and an id']
  ] as const) {
    const add = (bytes: number) => queue.add('v', { ...scope, id: 'i'.repeat(bytes - 2) })
    const { message } = await add(JOB_ID_BYTES_MAX).catch((error) => error)
    const bytesMax = Number(/at most (\d+) bytes/.exec(message)?.[1])

    const refusal = `${parts} together have at most ${bytesMax} bytes, not ${bytesMax + 1}: use a hash`
    await assert.rejects(add(bytesMax + 1), { code: 'INVALID_CONFIG', message: refusal })
    await add(bytesMax)
  }
  assert.equal((await queue.counts()).waiting, 2)
})
