import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'
import { PermanentError, type SimulatedKafka, simulateKafka } from 'odradek'

const DAY_MS = 24 * 3_600_000
const TOPIC = 'exports.jobs.results'
const config = { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }

function scenario(title: string, run: (cluster: SimulatedKafka) => Promise<void>): void {
  test(title, () => simulateKafka({ brokers: 1, config }, run))
}

function open(cluster: SimulatedKafka, name = 'exports') {
  return cluster.kafka({ logger: {} }).queue<number, unknown>(name, { results: {} })
}

async function deleteResults(cluster: SimulatedKafka): Promise<void> {
  await cluster
    .kafka()
    .admin()
    .deleteRecords([{ topic: TOPIC, partition: 0, beforeOffset: -1 }])
}

scenario('another process sees the states, the coalesced progress and the result', async (cluster) => {
  const [queue, other] = [open(cluster), open(cluster)]
  const ticket = await queue.submit(21, { headers: { user: 'ann' } })
  assert.equal(encodeURIComponent(ticket), ticket)
  assert.deepEqual(await other.status(ticket), { state: 'waiting' })
  assert.equal((await queue.listWaiting())[0].ticket, ticket)

  const finish = Promise.withResolvers<void>()
  void open(cluster).work(async (job, { progress }) => {
    assert.deepEqual([job.ticket, job.headers.map(({ key }) => key)], [ticket, ['user']])
    for (let done = 1; done <= 1000; done++) {
      progress({ done })
      if (done % 10 === 0) await cluster.sleep(10)
    }
    await finish.promise
    return job.value * 2
  })
  const seen: unknown[] = []
  const result = other.result(ticket, { onProgress: (progress) => seen.push(progress) })
  await cluster.sleep(20_000)
  assert.deepEqual(await other.status(ticket), { state: 'active', progress: { done: 1000 } })
  assert.ok(seen.length >= 3 && seen.length <= 12, `${seen.length} updates`)
  assert.deepEqual(seen.at(-1), { done: 1000 })

  finish.resolve()
  assert.equal(await result, 42)
  assert.deepEqual(await other.status(ticket), { state: 'completed', result: 42 })
})

scenario('null, undefined and the words of share consumers are results', async (cluster) => {
  const queue = open(cluster)
  const results = [null, undefined, 'reject', 0]
  void queue.work(({ value }) => results[value])
  for (const [at, result] of results.entries()) assert.equal(await queue.result(await queue.submit(at)), result)
})

scenario(
  'a result that is too large or cannot be serialized makes result() reject, and completes the job',
  async (cluster) => {
    const queue = open(cluster)
    let runs = 0
    void queue.work(({ value }) => [++runs && 'x'.repeat(2_000_000), { toJSON: () => assert.fail('no JSON') }][value])

    for (const [value, message] of [/2000002 bytes is too large/, /cannot be serialized: .*no JSON/].entries()) {
      const ticket = await queue.submit(value)
      await assert.rejects(queue.result(ticket), { code: 'RESULT_NOT_STORED', message })
      const status = await open(cluster).status(ticket)
      assert.ok(status.state === 'completed')
      assert.match(String(status.resultError), message)
    }
    await cluster.sleep(30_000)
    assert.deepEqual([runs, await queue.listFailed()], [2, []])
  }
)

scenario('a job is completed even if the results topic refuses every record', async (cluster) => {
  const queue = open(cluster)
  const ticket = await queue.submit(1)
  const ops = [{ name: 'max.message.bytes', value: '0' }]
  await cluster
    .kafka()
    .admin()
    .incrementalAlterConfigs([{ type: 'TOPIC', name: TOPIC, ops }])
  let runs = 0
  void queue.work(() => ++runs)

  await assert.rejects(queue.result(ticket), { reason: 'JOB_REMOVED' })
  await cluster.sleep(60_000)
  assert.deepEqual([runs, await queue.listFailed()], [1, []])
})

test('a job stays in its queue until its result is stored', () => {
  const settings = {
    'share.coordinator.state.topic.replication.factor': '1',
    'share.coordinator.state.topic.min.isr': '1',
    'share.coordinator.state.topic.num.partitions': '1'
  }
  return withCluster({ settings }, async (cluster) => {
    const queue = cluster.kafka.queue('exports', { results: {} })
    const ticket = await queue.submit(1)
    const outage = cluster.inject('Produce', { error: 'NOT_ENOUGH_REPLICAS' })
    void cluster
      .connect(cluster.machine('worker').world)
      .queue('exports', { results: {} })
      .work(() => 'done')

    await cluster.sleep(20_000)
    assert.partialDeepStrictEqual(await queue.counts(), { active: 1 })
    outage.remove()
    assert.equal(await queue.result(ticket), 'done')
  })
})

scenario('a failure is found even if the results topic rejects it', async (cluster) => {
  const queue = open(cluster)
  const admin = cluster.kafka().admin()
  const ticket = await queue.submit(1)
  const limitSize = (value: string) =>
    admin.incrementalAlterConfigs([{ type: 'TOPIC', name: TOPIC, ops: [{ name: 'max.message.bytes', value }] }])
  await limitSize('0')
  void queue.work(() => Promise.reject(new PermanentError('no disk')))
  await assert.rejects(queue.result(ticket), { reason: 'JOB_FAILED' })
})

scenario('a ticket follows retryFailed, and reports the last failure until then', async (cluster) => {
  const queue = open(cluster)
  const runs = [0, 0]
  void queue.work(async ({ value }) => {
    await cluster.sleep(3000)
    if (++runs[value] < 3) throw new PermanentError(`no disk ${runs[value]}`)
    return 'done'
  })

  for (const [value, options] of [{}, { id: 'a' }].entries()) {
    const ticket = await queue.submit(value, options)
    for (const run of [1, 2]) {
      const error = { name: 'PermanentError', message: `no disk ${run}` }
      await assert.rejects(queue.result(ticket), { code: 'JOB_NOT_COMPLETED', details: { queue: 'exports', error } })
      for (const reader of [queue, open(cluster)]) {
        assert.deepEqual(await reader.status(ticket), { state: 'failed', error })
        await assert.rejects(reader.result(ticket, { timeoutMs: 500 }), { reason: 'JOB_FAILED' })
      }

      await queue.pause()
      assert.equal(await queue.retryFailed('all'), 1)
      assert.deepEqual(await queue.status(ticket), { state: 'waiting' })
      await queue.resume()
    }
    assert.equal(await queue.result(ticket), 'done')
    assert.deepEqual(await open(cluster).status(ticket), { state: 'completed', result: 'done' })
  }
})

scenario('a ticket follows retryFailed to a lower offset of another partition', async (cluster) => {
  const queue = open(cluster)
  const stop = new AbortController()
  const ticket = await queue.submit(1, { key: 'a' })
  await queue.work(() => Promise.reject(new PermanentError('no disk')), {
    onFailure: () => stop.abort(),
    signal: stop.signal
  })
  await cluster.kafka().admin().createPartitions({ 'exports.jobs': 8 })
  await cluster.sleep(1000)

  const operator = open(cluster)
  await operator.retryFailed('all')
  assert.match((await operator.listWaiting())[0].id, /^[1-7]-0-/)
  assert.deepEqual(await operator.status(ticket), { state: 'waiting' })
})

scenario('a job is failed, not waiting, before its worker has acknowledged it', async (cluster) => {
  const queue = open(cluster)
  const ticket = await queue.submit(1)
  const value = JSON.stringify({ name: 'Error', message: 'no disk', partition: 0, offset: 0 })
  await cluster
    .kafka()
    .producer()
    .send(TOPIC, { key: ticket, value, headers: { 'queue.result': 'failed' } })
  assert.deepEqual(await queue.status(ticket), { state: 'failed', error: { name: 'Error', message: 'no disk' } })
})

scenario('the first result stays, even if the job runs again', async (cluster) => {
  const queue = open(cluster)
  void queue.work(() => 1)
  const ticket = await queue.submit(1)
  await queue.result(ticket)
  const producer = cluster.kafka().producer()
  for (const kind of ['completed', 'completed-null', 'completed-unstored', 'failed']) {
    await producer.send(TOPIC, { key: ticket, value: '2', headers: { 'queue.result': kind } })
  }
  assert.deepEqual(await open(cluster).status(ticket), { state: 'completed', result: 1 })
  assert.equal(await open(cluster).result(ticket), 1)
})

scenario('all callers of a deduplicated job get its result', async (cluster) => {
  const [queue, other] = [open(cluster), open(cluster)]
  await queue.setUp()
  const tickets = await Promise.all([1, 2, 3].map((value) => queue.submit(value, { id: 'a' })))
  tickets.push(await other.submit(4, { id: 'a' }))
  let runs = 0
  void queue.work(({ value }) => ++runs && value)
  assert.deepEqual(await Promise.all(tickets.map((ticket) => other.result(ticket))), [1, 1, 1, 1])
  assert.equal(runs, 1)

  // The job that was kept may be released before its other callers have asked for its ticket.
  for (let round = 0; round < 10; round++) {
    const racing = await Promise.all([queue, other, queue].map((each) => each.submit(5, { id: 'a' })))
    assert.deepEqual(await Promise.all(racing.map((ticket) => other.result(ticket))), [5, 5, 5])
  }
})

scenario('cancel reports whether it was in time', async (cluster) => {
  const queue = open(cluster)
  await queue.add(1, { id: 'pending' })
  await queue.schedule('daily', 1, { everyMs: DAY_MS })
  const ids = ['unknown', 'pending', 'pending', 'daily']
  assert.deepEqual(await Promise.all(ids.map((id) => queue.cancel(id))), [false, true, false, true])

  const ran = new Set<number>()
  void queue.work(({ value }) => cluster.sleep(50).then(() => ran.add(value).size))
  await cluster.sleep(8000)
  const answers = []
  for (let value = 0; value < 20; value++) {
    await queue.add(value, { id: 'a', delayMs: 100 })
    await cluster.sleep(85 + value)
    const wasInTime = await queue.cancel('a')
    await cluster.sleep(1000)
    assert.equal(wasInTime, !ran.has(value))
    answers.push(wasInTime)
  }
  assert.deepEqual(new Set(answers), new Set([true, false]))
})

scenario('a job is found, and its removal is noticed, beyond the length of any list', async (cluster) => {
  const queue = open(cluster)
  await queue.addMany(Array.from({ length: 10_500 }, (_, value) => ({ value, delayMs: DAY_MS })))
  const delayed = await queue.submit(1, { delayMs: 2 * DAY_MS })
  const withoutResult = await queue.submit(2)
  const worker = cluster.kafka({ logger: {} }).queue('exports')
  void worker.work(() => {})
  await assert.rejects(queue.result(withoutResult, { timeoutMs: 30_000 }), { reason: 'JOB_REMOVED' })

  await deleteResults(cluster)
  assert.deepEqual(await open(cluster).status(delayed), { state: 'waiting' })
})

scenario('a job that finishes during a call of status is not reported as removed', async (cluster) => {
  const [queue, other] = [open(cluster), open(cluster)]
  void queue.work(() => cluster.sleep(30))
  for (let job = 0; job < 10; job++) {
    const ticket = await queue.submit(job, job % 2 === 0 ? { id: 'a' } : {})
    let state = 'waiting'
    while (state === 'waiting' || state === 'active') state = (await other.status(ticket)).state
    assert.equal(state, 'completed')
  }
})

scenario('a replaced job is removed while its replacement still waits', async (cluster) => {
  const queue = open(cluster)
  const replaced = await queue.submit(1, { id: 'a', delayMs: DAY_MS })
  const replacement = await queue.submit(2, { id: 'a', delayMs: DAY_MS, ifPending: 'replace' })
  assert.deepEqual(await queue.status(replaced), { state: 'removed' })
  assert.deepEqual(await queue.status(replacement), { state: 'waiting' })
})

scenario('a job with an id is not removed while a worker has it and has not reported', async (cluster) => {
  const queue = open(cluster)
  const ticket = await queue.submit(1, { id: 'a' })
  const worker = cluster.kafka({ logger: {} }).queue('exports')
  await new Promise<void>((onStart) => {
    void worker.work(async () => {
      onStart()
      await cluster.sleep(10_000)
    })
  })
  assert.deepEqual(await queue.status(ticket), { state: 'waiting' })
  await assert.rejects(queue.result(ticket), { reason: 'JOB_REMOVED' })
})

scenario('a job that kills its workers fails', async (cluster) => {
  const queue = open(cluster)
  const startWorker = () => {
    const worker = cluster.spawn({ logger: {} })
    void worker.kafka.queue('exports', { results: {} }).work(async () => {
      await worker.sleep(200)
      worker.kill()
      startWorker()
      await worker.sleep(1)
    })
  }
  startWorker()
  await assert.rejects(queue.result(await queue.submit(1)), { reason: 'JOB_FAILED', message: /never finished/ })
})

scenario('a forged, foreign or malformed ticket is unknown', async (cluster) => {
  const queue = open(cluster)
  const foreign = await open(cluster, 'other').submit(1)
  assert.deepEqual(await queue.status(foreign), { state: 'unknown' })

  await queue.submit(1)
  const ticket = await queue.submit(2)
  const at = (offset: unknown) => ticket.replace(/\d+$/, String(offset))
  const strings = [foreign, at(0), at(3), at(1e14), at('02'), at(-1), `${ticket}\n`, '', 'x'.repeat(1e6), undefined]
  for (const text of strings as string[]) {
    assert.deepEqual(await queue.status(text), { state: 'unknown' })
    await assert.rejects(queue.result(text), { reason: 'TICKET_UNKNOWN' })
  }
})

scenario('a forged ticket with the offset of a real one does not get its result', async (cluster) => {
  const queue = open(cluster)
  void queue.work(() => 'secret')
  const ticket = await queue.submit(1)
  await queue.result(ticket)
  const forged = ticket.replace(/\.[\w-]{22}\./, `.${'A'.repeat(22)}.`)
  const reader = open(cluster)
  assert.deepEqual(await Promise.all([reader.status(ticket), reader.status(forged)]), [
    { state: 'completed', result: 'secret' },
    { state: 'unknown' }
  ])
})

scenario('a ticket expires with its outcome, but not while its job is in the queue', async (cluster) => {
  const queue = open(cluster)
  void queue.work(({ value }) => value)
  const finished = await queue.submit(1)
  await queue.result(finished)
  const delayed = await queue.submit(2, { delayMs: 30 * DAY_MS })
  const named = await queue.submit(3, { delayMs: 30 * DAY_MS, id: 'a' })
  const waits = Promise.all([queue.result(delayed), queue.result(named)])

  await cluster.skip(3 * DAY_MS)
  await cluster.sleep(10_000)
  for (const reader of [queue, open(cluster)]) {
    assert.deepEqual(await reader.status(finished), { state: 'expired' })
    await assert.rejects(reader.result(finished), { reason: 'TICKET_EXPIRED' })
    for (const ticket of [delayed, named]) assert.deepEqual(await reader.status(ticket), { state: 'waiting' })
  }

  await cluster.skip(28 * DAY_MS)
  assert.deepEqual(await waits, [2, 3])
  assert.deepEqual(await open(cluster).status(delayed), { state: 'completed', result: 2 })
  await deleteResults(cluster)
  assert.deepEqual(await queue.status(delayed), { state: 'expired' })
})

scenario('emptying or recreating the topics ends the waits', async (cluster) => {
  const queue = open(cluster)
  const admin = cluster.kafka().admin()
  const waitForAll = async (reason: string) => {
    const tickets = [
      await queue.submit(1),
      await queue.submit(2, { delayMs: DAY_MS }),
      await queue.submit(3, { id: 'a' })
    ]
    const waits = Promise.all(tickets.map((ticket) => assert.rejects(queue.result(ticket), { reason })))
    await cluster.sleep(3000)
    return { tickets, waits }
  }

  const emptied = await waitForAll('JOB_REMOVED')
  await admin.deleteRecords([{ topic: 'exports.jobs', partition: 0, beforeOffset: -1 }], { cancelDelayed: true })
  await emptied.waits

  for (const [topic, reason, state] of [
    ['exports.jobs', 'JOB_REMOVED', 'removed'],
    [TOPIC, 'TICKET_UNKNOWN', 'unknown']
  ]) {
    const { tickets, waits } = await waitForAll(reason)
    await admin.deleteTopics([topic])
    await queue.setUp()
    for (let value = 0; value < 20; value++) await queue.submit(value)
    await waits
    assert.deepEqual(await open(cluster).status(tickets[0]), { state })
  }
})

scenario('a job waits while its transaction is open, and is removed if that aborts', async (cluster) => {
  const kafka = cluster.kafka({ logger: {} })
  const queue = kafka.queue<number, number>('exports', { results: {} })
  const producer = kafka.producer({ transactionalId: 'shop' })
  void queue.work(({ value }) => value)

  for (const delayMs of [undefined, 1000]) {
    for (const commits of [true, false]) {
      let ticket = ''
      const ending = producer.transaction(async (transaction) => {
        ticket = await queue.submit(7, { transaction, ...(delayMs && { delayMs }) })
        await cluster.sleep(15_000)
        assert.deepEqual(await queue.status(ticket), { state: 'waiting' })
        if (!commits) throw new Error('sold out')
      })
      await (commits ? ending : assert.rejects(ending, /sold out/))
      if (commits) assert.equal(await queue.result(ticket), 7)
      else await assert.rejects(queue.result(ticket, { timeoutMs: 30_000 }), { reason: 'JOB_REMOVED' })
    }
  }
})

scenario('a timeout, a signal, a throwing callback and close end only their own wait', async (cluster) => {
  const kafka = cluster.kafka({ logger: {} })
  const [queue, closing] = [0, 1].map(() => kafka.queue<number, number>('exports', { results: {} }))
  const ticket = await queue.submit(1)
  const stop = new AbortController()
  const waits = Promise.all([
    assert.rejects(closing.result(ticket), { code: 'CLIENT_CLOSED' }),
    assert.rejects(queue.result(ticket, { signal: stop.signal }), /left/),
    assert.rejects(queue.result(ticket, { onProgress: () => assert.fail('no socket') }), /no socket/)
  ])
  const result = queue.result(ticket)
  await assert.rejects(queue.result(ticket, { timeoutMs: 5000 }), { code: 'REQUEST_TIMED_OUT' })
  stop.abort(new Error('left'))
  await closing.close()

  void queue.work(async (_, { progress }) => {
    progress(50)
    await cluster.sleep(1000)
    return 2
  })
  await waits
  assert.equal(await result, 2)

  const pending = assert.rejects(queue.result(await queue.submit(1, { delayMs: DAY_MS })), { code: 'CLIENT_CLOSED' })
  await kafka.close()
  await pending
})

scenario('a queue without results has no results topic, and add stores nothing in one', async (cluster) => {
  const kafka = cluster.kafka({ logger: {} })
  await kafka.queue('mail').setUp()
  const queue = open(cluster)
  await queue.add(1)
  await new Promise((resolve) => queue.work(resolve))
  await cluster.sleep(1000)

  const admin = kafka.admin()
  assert.deepEqual(
    [...(await admin.listTopics()).keys()].filter((name) => name.endsWith('results')),
    [TOPIC]
  )
  const [{ offset }] = (await admin.listOffsets([{ topic: TOPIC, partition: 0, spec: 'latest' }])).values()
  assert.equal(offset, 0)
})
