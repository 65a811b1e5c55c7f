// Job ids and schedules through the public API, on one simulated broker.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Kafka, PermanentError, type Queue, type SimulatedKafka, simulateKafka } from 'odradek'

interface Scene extends Pick<SimulatedKafka, 'sleep' | 'now' | 'brokers'> {
  readonly kafka: Kafka
  readonly queue: Queue<string>
  /** `id:value` of each run that has started. */
  readonly runs: string[]
  work(handle?: (value: string) => unknown, concurrency?: number): void
}

const config = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1
}

function scenario(name: string, body: (scene: Scene) => Promise<void>): void {
  test(name, () =>
    simulateKafka({ brokers: 1, config }, async (cluster) => {
      const warnings: string[] = []
      await using kafka = cluster.kafka({ logger: { warn: (text: string) => warnings.push(text) } })
      const queue = kafka.queue<string>('sync')
      const runs: string[] = []
      const work: Scene['work'] = (handle, concurrency = 4) =>
        void queue.work(
          async ({ customId, value, headers }) => {
            runs.push(`${customId}:${value}${headers.map(({ key }) => ` ${key}`).join('')}`)
            await handle?.(value)
          },
          { concurrency, attempts: 2 }
        )
      await body({ kafka, queue, runs, work, sleep: cluster.sleep, now: cluster.now, brokers: cluster.brokers })
      assert.deepEqual(
        warnings.filter((text) => !text.startsWith('The handler failed')),
        []
      )
    })
  )
}

const counts = async (queue: Queue<string>) => {
  const { waiting, active, delayed, failed } = await queue.counts()
  return [waiting, active, delayed, failed]
}

scenario('a pending job is kept, replaced, updated or cancelled', async ({ queue, runs, work, sleep, now }) => {
  assert.deepEqual([await queue.get('a'), await queue.listSchedules()], [{ isRunning: false }, []])
  await queue.add('first', { id: 'kept', headers: { trace: 't' } })
  await queue.add('second', { id: 'kept' })
  await queue.addMany(['first', 'second'].map((value) => ({ value, id: 'replaced', ifPending: 'replace' })))
  await queue.add('first', { id: 'updated', delayMs: 20_000 })
  const dueAt = (await queue.get('updated')).pending?.dueAt ?? 0
  await queue.add('second', { id: 'updated', ifPending: 'update' })
  await Promise.all([queue.add('first', { id: 'cancelled' }), queue.cancel('cancelled'), queue.cancel('unknown')])

  assert.ok(dueAt > now() + 19_000)
  assert.deepEqual(await queue.get('updated'), { pending: { value: 'second', dueAt }, isRunning: false })
  assert.deepEqual(await counts(queue), [2, 0, 1, 0])
  const listed = [...(await queue.listWaiting()), ...(await queue.listDelayed())]
  assert.deepEqual(
    listed.map(({ customId, value }) => `${customId}:${value}`),
    ['kept:first', 'replaced:second', 'updated:second']
  )

  work()
  await sleep(10_000)
  assert.deepEqual(runs, ['kept:first trace', 'replaced:second'])
  await queue.add('third', { id: 'kept' })
  await sleep(12_000)
  assert.deepEqual(runs.slice(2), ['kept:third', 'updated:second'])
  assert.deepEqual(await counts(queue), [0, 0, 0, 0])
})

scenario('a job waits for the running one, and counts as lag', async ({ kafka, queue, runs, work, sleep }) => {
  work(() => sleep(5000))
  await queue.add('first', { id: 'a' })
  await sleep(3000)
  await queue.add('second', { id: 'a' })
  await sleep(500)

  const { pending, isRunning } = await queue.get('a')
  assert.deepEqual([runs, pending?.value, isRunning], [['a:first'], 'second', true])
  assert.deepEqual(await counts(queue), [1, 1, 0, 0])
  const [offsets] = (await kafka.admin().listShareGroupOffsets(['sync.jobs'])).values()
  assert.deepEqual(
    [...offsets.values()].map((offset) => offset?.lag),
    [2]
  )

  await sleep(12_000)
  assert.deepEqual([runs, await queue.get('a')], [['a:first', 'a:second'], { isRunning: false }])
})

scenario('a job can be cancelled for as long as all workers are busy', async ({ queue, runs, work, sleep }) => {
  work(() => sleep(5000), 1)
  await queue.addMany(['a', 'b', 'c'].map((id) => ({ value: 'v', id })))
  await sleep(4000)
  await queue.cancel('b')
  await sleep(15_000)
  assert.deepEqual(runs, ['a:v', 'c:v'])
})

scenario('jobs with ids take their turn during a backlog that never ends', async ({ queue, runs, work, sleep }) => {
  await queue.addMany(Array.from({ length: 5 }, () => ({ value: 'again' })))
  await queue.addMany(Array.from({ length: 10 }, (_, at) => ({ value: 'once', id: `id${at}` })))
  work((value) => Promise.all([value === 'again' && queue.add(value), sleep(100)]), 1)
  while (runs.length < 30) await sleep(100)
  assert.equal(runs.filter((run) => run.startsWith('id')).length, 10)
})

scenario('jobs with ids alternate with a backlog', async ({ queue, runs, work, sleep }) => {
  const ordinary = Array.from({ length: 300 }, (_, at) => `${at}`)
  await queue.addMany(ordinary.map((value) => ({ value })))
  await queue.addMany(Array.from({ length: 100 }, (_, at) => ({ value: 'v', id: `id${at}` })))
  work(() => sleep(100), 8)
  while (runs.length < 100) await sleep(50)
  const early = runs.slice(0, 100).filter((run) => run.startsWith('id')).length
  assert.ok(early >= 40 && early <= 50, `${early} of the first 100 jobs have an id`)

  await queue.cancel('id99')
  await sleep(40_000)
  const expected = [...ordinary.map((at) => `undefined:${at}`), ...ordinary.slice(0, 99).map((at) => `id${at}:v`)]
  assert.deepEqual(runs.toSorted(), expected.sort())
  assert.deepEqual(await counts(queue), [0, 0, 0, 0])
})

scenario('a retry keeps the id, even if the id has a pending job', async ({ queue, runs, work, sleep }) => {
  work(async (value) => {
    if (value === 'old') await queue.add('new', { id: 'b' })
    if (value !== 'new') throw new Error('no')
  })
  await queue.add('broken', { id: 'a' })
  await queue.add('old', { id: 'b' })
  await sleep(10_000)

  assert.deepEqual(runs.sort(), ['a:broken', 'a:broken', 'b:new', 'b:old', 'b:old'])
  const failed = await queue.listFailed()
  assert.deepEqual(failed.map(({ customId, headers }) => [customId, headers]).sort(), [
    ['a', []],
    ['b', []]
  ])
})

scenario('retryFailed runs its jobs before a pending job, in a queue with added partitions', async (scene) => {
  const { kafka, queue, runs, work, sleep } = scene
  let isBroken = true
  work(() => (isBroken ? Promise.reject(new PermanentError('no')) : undefined))
  await queue.add('failed', { id: 'a' })
  await queue.add('older', { id: 'b' })
  await sleep(5000)
  await kafka.admin().createPartitions({ 'sync.jobs': { totalCount: 4 } })
  await queue.add('newer', { id: 'b' })
  await sleep(2000)

  isBroken = false
  runs.length = 0
  await queue.add('pending', { id: 'a', delayMs: 3000 })
  assert.equal(await queue.retryFailed('all'), 3)
  await sleep(6000)
  assert.deepEqual(
    [runs, await counts(queue)],
    [
      ['a:failed', 'b:older', 'b:newer', 'a:pending'],
      [0, 0, 0, 0]
    ]
  )
})

scenario('a schedule keeps its time when it is declared again', async ({ queue, runs, work, sleep }) => {
  await queue.schedule('tick', 'old', { everyMs: 10_000 })
  await queue.schedule('daily', 'v', { cron: '0  9 * * *', timeZone: 'Europe/Berlin' })
  const [tick, { nextRunAt: _, ...daily }] = await queue.listSchedules()
  assert.deepEqual(daily, { id: 'daily', value: 'v', cron: '0 9 * * *', timeZone: 'Europe/Berlin' })
  await sleep(4000)
  await queue.schedule('tick', 'new', { everyMs: 10_000 })
  assert.deepEqual((await queue.listSchedules())[0], {
    id: 'tick',
    value: 'new',
    everyMs: 10_000,
    nextRunAt: tick.nextRunAt
  })
  assert.deepEqual(await counts(queue), [0, 0, 0, 0])

  await sleep(28_000)
  assert.deepEqual(await counts(queue), [1, 0, 0, 0], 'three occurrences without a worker are one job')
  work()
  await sleep(12_000)
  await queue.cancel('tick')
  await sleep(20_000)
  assert.deepEqual([runs, (await queue.listSchedules()).length], [['tick:new', 'tick:new'], 1])
})

scenario('full names of days and months are stored as every leader reads them', async ({ queue }) => {
  await queue.schedule('a', 'v', { cron: '0 9 * January,may,JUNE Monday-Friday,SundayL' })
  assert.equal((await queue.getSchedule('a'))?.cron, '0 9 * Jan,may,JUN Mon-Fri,SunL')
})

scenario('an ambiguous schedule is refused with a form that works', async ({ queue }) => {
  const refuses = (options: object, message: RegExp) =>
    assert.rejects(queue.schedule('a', 'v', options), { code: 'INVALID_CONFIG', message })
  await refuses({ cron: '0 10 * * ? *' }, /Write "0 10 \* \* \*"/)
  await refuses({ cron: '0 0 9 13 * FRI' }, /"0 0 9 13 \* \+FRI" for the meaning in Spring/)
  await refuses({ cron: '0 9 * * *', timeZone: 'BST' }, /Europe\/London/)
  await refuses({ cron: '0 9 * * *', strict: false }, /Remove the option/)
  assert.equal(await queue.getSchedule('a'), undefined)
  await queue.schedule('a', 'v', { cron: '0 10 * * *', timeZone: 'Europe/London', strict: true })
})

test('the weekday numbers of Quartz are refused, and the advice runs from Monday to Friday', () =>
  simulateKafka({ brokers: 1, config }, async (cluster) => {
    await using kafka = cluster.kafka()
    const declare = (cron: string) => kafka.queue('reports').schedule('a', 'v', { cron })
    const refusal = String(await declare('0 0 9 ? * 2-6 *').catch(String))
    assert.match(refusal, /on TUE-SAT here, but on MON-FRI in Quartz/)

    await declare(/Write "(.*?)"/.exec(refusal)?.[1] ?? '')
    const days: number[] = []
    while (days.length < 5) {
      const nextRunAt = (await kafka.queue('reports').getSchedule('a'))?.nextRunAt ?? 0
      days.push(new Date(nextRunAt).getUTCDay())
      await cluster.skip(nextRunAt - cluster.now() + 1000)
      await cluster.sleep(1000)
    }
    assert.deepEqual(days.sort(), [1, 2, 3, 4, 5])
  }))

scenario('one schedule is looked up, and pages follow the ids while schedules run', async ({ queue, sleep }) => {
  assert.deepEqual([await queue.getSchedule('c'), await queue.listSchedules({ after: '' })], [undefined, []])
  for (const [at, id] of [...'edcba'].entries()) await queue.schedule(id, id, { everyMs: 700 + 300 * at })
  await queue.add('job', { id: 'f', delayMs: 1e9 })
  assert.deepEqual([(await queue.getSchedule('c'))?.everyMs, await queue.getSchedule('f')], [1300, undefined])

  const pages: string[] = []
  for (let after: string | undefined = ''; after !== undefined; await sleep(1000)) {
    const ids: string[] = (await queue.listSchedules({ after, limit: 2 })).map(({ id }) => id)
    pages.push(ids.join(''))
    after = ids.at(-1)
  }
  assert.deepEqual(pages, ['ab', 'cd', 'e', ''])
})

scenario('the list of schedules is complete although it needs several responses', async ({ queue }) => {
  const ids = Array.from({ length: 20 }, (_, at) => `${at}`)
  for (const id of ids) await queue.schedule(id, 'x'.repeat(950_000), { everyMs: 1e6 * (Number(id) + 1) })
  assert.deepEqual(
    (await queue.listSchedules()).map(({ id }) => id),
    ids
  )
})

scenario('cleanup removes replaced jobs, keeps the others, and then rests', async ({ kafka, queue, work, sleep }) => {
  const readRange = () =>
    Promise.all(
      (['earliest', 'latest'] as const).map(async (spec) => {
        const [{ offset }] = (await kafka.admin().listOffsets([{ topic: 'sync.jobs', partition: 0, spec }])).values()
        return offset
      })
    )
  await queue.schedule('yearly', 'v', { everyMs: 1e10 })
  await queue.addMany(
    Array.from({ length: 300 }, (_, at) => ({ value: `v${at}`, id: 'a', delayMs: 1e9, ifPending: 'replace' }))
  )
  work()
  await sleep(35_000)

  const [start, end] = await readRange()
  assert.ok(end - start <= 6, `${start} to ${end}`)
  await sleep(65_000)
  assert.deepEqual(await readRange(), [start, end])
  assert.deepEqual([(await queue.get('a')).pending?.value, (await queue.listSchedules()).length], ['v299', 1])
})

scenario('an emptied queue has forgotten its ids', async ({ kafka, queue }) => {
  await queue.add('old', { id: 'a', delayMs: 1e9 })
  await queue.schedule('a', 'v', { everyMs: 1e9 })
  await kafka.admin().deleteRecords([{ topic: 'sync.jobs', partition: 0, beforeOffset: -1 }], { cancelDelayed: true })
  await queue.add('new', { id: 'a' })
  assert.deepEqual([(await queue.get('a')).pending?.value, await queue.listSchedules()], ['new', []])
})

scenario('invalid ids and schedules are refused, and nothing is stored', async ({ kafka, queue }) => {
  await queue.setUp()
  const calls: [() => Promise<unknown>, RegExp][] = [
    [() => queue.add('v', { id: '' }), /non-empty/],
    [() => queue.add('v', { id: 'é'.repeat(65) }), /at most 128 bytes, not 130/],
    [() => queue.cancel(7 as never), /non-empty string/],
    [() => queue.add('v', { ifPending: 'replace' }), /needs an id/],
    [() => queue.add('v', { id: 'a', ifPending: 'drop' as never }), /ifPending must be/],
    [() => queue.add('v', { headers: { 'odradek.job.id': 'a' } }), /option id/],
    [() => queue.schedule('a', 'v', {}), /either cron or everyMs/],
    [() => queue.schedule('a', 'v', { everyMs: 0 }), /positive integer/],
    [() => queue.schedule('a', 'v', { cron: '61 * * * *' }), /^The cron expression "61 \* \* \* \*" is invalid/],
    [() => queue.schedule('a', 'v', { cron: '2030-01-01T09:00:00' }), /is invalid/],
    [() => queue.schedule('a', 'v', { cron: '0 0 30 2 *' }), /has no next run/],
    [() => queue.schedule('a', 'v', { cron: '0 9 * * *', timeZone: 'Europe/Bonn' }), /"Europe\/Bonn" is unknown/],
    [
      () =>
        kafka.producer({ transactionalId: 't' }).transaction((transaction) => queue.add('v', { id: 'a', transaction })),
      /in a transaction/
    ]
  ]
  for (const [call, message] of calls) await assert.rejects(call, { code: 'INVALID_CONFIG', message })

  const [{ offset }] = (
    await kafka.admin().listOffsets([{ topic: 'sync.jobs', partition: 0, spec: 'latest' }])
  ).values()
  assert.equal(offset, 0)
  await queue.add('v', { id: 'é'.repeat(64) })
})

test('a job that a stopping worker gives back overtakes the backlog again', () =>
  simulateKafka({ brokers: 1, config }, async (cluster) => {
    await using kafka = cluster.kafka()
    const queue = kafka.queue<string>('sync')
    await queue.addMany(Array.from({ length: 200 }, () => ({ value: 'ordinary' })))
    await queue.add('named', { id: 'a' })

    const runs: string[] = []
    const first = cluster.kafka()
    void first.queue<string>('sync').work(async ({ value }) => {
      runs.push(value)
      await cluster.sleep(value === 'named' ? 3_600_000 : 100)
    })
    while (!runs.includes('named')) await cluster.sleep(100)
    await first.close({ timeoutMs: 1000 })

    runs.length = 0
    void queue.work(async ({ value }) => {
      runs.push(value)
      await cluster.sleep(100)
    })
    while (!runs.includes('named')) await cluster.sleep(1000)
    assert.ok(runs.indexOf('named') < 20, `${runs.indexOf('named')} jobs ran first`)
  }))
