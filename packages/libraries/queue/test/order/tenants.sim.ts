// Batches, and the operations on one group, on a real broker in virtual time.
import assert from 'node:assert/strict'
import { PermanentError, RetryLater } from '@odradek/client'
import { CALL_ID } from '../../src/order/batches.ts'
import { collect, EMPTY, type Scene, scenario } from '../support/queue-scenario.ts'

const TOPIC = { type: 'TOPIC', name: 'mail.jobs' } as const
const DOC = { group: 'acme', batch: 'doc' }
const LAST = { value: 'last', ...DOC, isLast: true }
const createJobs = (values: string[], options: object = DOC) => values.map((value) => ({ value, ...options }))

async function restart({ brokers: [broker], sleep }: Scene): Promise<void> {
  await broker.kill()
  await broker.start()
  await sleep(5000)
}

scenario(
  'the last job runs when the others have completed, failed, timed out or been postponed',
  async ({ queue, sleep }) => {
    await queue.addMany([
      LAST,
      ...createJobs(['good', 'bad', 'slow', 'later']),
      { value: 'other', ...DOC, batch: 'x', delayMs: 1e7 }
    ])
    const runs: string[] = []
    const handle = async ({ value }: { value: string }) => {
      runs.push(value)
      if (value === 'bad') throw new Error('no')
      if (value === 'slow') await sleep(2500)
      if (value === 'later' && runs.filter((each) => each === value).length < 4) throw new RetryLater({ afterMs: 5000 })
    }
    void queue.work(handle, { attempts: 2, timeoutMs: 2000, concurrency: 4 })
    await sleep(30_000)
    assert.deepEqual([runs.length, runs.indexOf('last')], [10, 9])
    assert.deepEqual(
      (await queue.listFailed()).map(({ value, group, batch }) => ({ value, group, batch })),
      createJobs(['bad', 'slow'])
    )
  }
)

scenario('a retried failed job delays a waiting last job, and repeats none that has run', async ({ queue, sleep }) => {
  const runs: string[] = []
  void queue.work(
    async ({ value }) => {
      await sleep(value === 'part' ? 3000 : 0)
      runs.push(value)
      if (value === 'part') throw new PermanentError('no')
    },
    { concurrency: 4 }
  )
  await queue.addMany([...createJobs(['part']), LAST])
  await sleep(6000)
  await queue.retryFailed('all')
  await sleep(6000)
  assert.deepEqual(runs, ['part', 'last', 'part'])

  await queue.retryFailed('all')
  await queue.addMany([LAST])
  await sleep(6000)
  assert.deepEqual(runs.slice(3), ['part', 'last'])
})

scenario('the last job waits for a job that runs through a restart', async (scene) => {
  const { queue, sleep } = scene
  await queue.addMany([...createJobs(['part']), LAST])
  const ended: string[] = []
  void queue.work(({ value }) => sleep(value === 'part' ? 20_000 : 0).then(() => ended.push(value)), { concurrency: 2 })
  await sleep(3000)
  await restart(scene)
  await sleep(20_000)
  assert.deepEqual(ended, ['part', 'last'])
})

scenario('a partly added batch has no last job', async ({ queue, sleep }) => {
  await queue.setUp()
  await queue.add('first', DOC)
  await assert.rejects(queue.addMany([LAST, ...createJobs(['x'.repeat(2e6), 'part'])]), { reason: 'JOB_TOO_LARGE' })
  const values = collect(queue)
  await sleep(5000)
  assert.deepEqual([values.includes('first'), values.includes('last')], [true, false])
})

scenario(
  'a cancellation drops the rest of a call, even after a restart, and the name can be used again',
  async (scene) => {
    const { kafka, queue, sleep } = scene
    const ofOneCall = { ...DOC, [CALL_ID]: 'call' }
    await queue.addMany(createJobs(['a'], ofOneCall))
    await kafka.producer({ transactionalId: 'open' }).transaction(async (transaction) => {
      await queue.addMany(createJobs(['b'], ofOneCall), { transaction })
      assert.equal(await queue.cancel(DOC), true)
    })
    await restart(scene)
    await queue.addMany([...createJobs(['c'], ofOneCall), { ...LAST, ...ofOneCall }])
    assert.equal(await queue.cancel(DOC), false)

    await queue.addMany([...createJobs(['new']), LAST])
    const values = collect(queue)
    await sleep(5000)
    assert.deepEqual(values, ['new', 'last'])
  }
)

scenario('a cancellation drops the rest of a call whose first jobs have ids, or have ended', async (scene) => {
  const { queue, sleep } = scene
  const values = collect(queue)
  const calls = [
    { first: { id: 'one', delayMs: 1e7 }, scope: DOC },
    { first: { id: 'two', delayMs: 1e7 }, scope: { group: 'acme' } },
    { first: {}, scope: DOC },
    { first: {}, scope: { ...DOC, batch: 'other' } }
  ]
  for (const [at, { first, scope }] of calls.entries()) {
    const ofCall = { ...DOC, [CALL_ID]: `call${at}` }
    await queue.addMany(createJobs([`first ${at}`], { ...ofCall, ...first }))
    await sleep(2000)
    await queue.cancel(scope)
    await queue.addMany([{ ...ofCall, value: `last ${at}`, id: 'last', isLast: true }])
    await sleep(2000)
  }
  assert.deepEqual(values, ['first 2', 'first 3', 'last 3'])
})

scenario('a cancellation takes only its own jobs, including those of the same request', async ({ queue, sleep }) => {
  const scopes = [DOC, { group: 'acme' }, { batch: 'doc' }, { group: 'other', batch: 'doc' }, { ...DOC, batch: 'doc2' }]
  const add = () => Promise.all(scopes.map((scope, at) => queue.add(String(at), { ...scope, id: 'same' })))
  const list = async () => (await queue.listWaiting()).map(({ value }) => value).sort()
  for (const [scope, left] of [
    [DOC, '1234'],
    [{ group: 'acme' }, '23'],
    [{ batch: 'doc' }, '0134']
  ] as const) {
    await Promise.all([add(), queue.cancel(scope)])
    assert.deepEqual(await list(), [...left])
  }
  assert.equal((await queue.get('same', DOC)).pending?.value, '0')
  assert.equal(await queue.cancel('same', DOC), true)
  await sleep(100)
  assert.deepEqual(await list(), [...'134'])
})

for (const hasRestart of [false, true]) {
  scenario(
    `cancelled running jobs are aborted, and neither retried nor failed${hasRestart ? ', across a restart' : ''}`,
    async (scene) => {
      const { queue, sleep } = scene
      const endings = {
        throws: new Error('no'),
        fails: new PermanentError('no'),
        waits: new RetryLater({ afterMs: 100 })
      }
      await queue.addMany([...createJobs(Object.keys(endings)), LAST])
      const reasons: string[] = []
      void queue.work(
        async ({ value }, { signal }) => {
          while (!signal.aborted) await sleep(100)
          reasons.push(signal.reason.reason)
          throw endings[value as keyof typeof endings]
        },
        { concurrency: 5 }
      )
      await sleep(3000)
      assert.equal(await queue.cancel({ group: 'acme' }), true)
      await (hasRestart ? restart(scene) : sleep(1500))
      assert.deepEqual(reasons, Array(3).fill('JOB_CANCELLED'))
      await sleep(60_000)
      assert.deepEqual([reasons.length, await queue.counts()], [3, EMPTY])
    }
  )
}

scenario('the retry of a job that fails before it hears of its cancellation is dropped', async ({ queue, sleep }) => {
  await queue.add('part', DOC)
  let runs = 0
  void queue.work(async () => {
    if (++runs === 1) await queue.cancel(DOC)
    throw new Error('no')
  })
  await sleep(20_000)
  assert.deepEqual([runs, await queue.counts()], [1, EMPTY])
})

scenario('for a plain share consumer, the last job waits, and a cancelled job does not return', async (scene) => {
  const { kafka, queue, now } = scene
  await queue.setUp()
  await queue.addMany([...createJobs(['part']), LAST, { value: 'cancelled', group: 'gone' }])
  const open = () => {
    const consumer = kafka.shareConsumer({ groupId: TOPIC.name, shareAcknowledgementMode: 'explicit' })
    consumer.subscribe([TOPIC.name])
    return consumer
  }
  const receive = async (consumer: ReturnType<typeof open>, type: 'accept' | 'release', countMax: number) => {
    const values: string[] = []
    for (const endMs = now() + 8000; now() < endMs && values.length < countMax;) {
      for (const record of await consumer.poll({ timeoutMs: 500 })) {
        values.push(JSON.parse(String(record.value)))
        consumer.acknowledge(record, type)
      }
    }
    await consumer.close()
    return values
  }
  assert.deepEqual((await receive(open(), 'release', 2)).sort(), ['cancelled', 'part'])

  await queue.cancel({ group: 'gone' })
  assert.deepEqual([await queue.counts({ group: 'gone' }), (await queue.counts()).waiting], [EMPTY, 2])
  // The deletion writes a new list, from which the restarted leader loads the cancellation.
  await kafka.admin().deleteRecords([{ topic: TOPIC.name, partition: 0, beforeOffset: 1 }])
  await restart(scene)
  assert.deepEqual(await receive(open(), 'accept', Infinity), ['part', 'last'])
  assert.deepEqual(await queue.counts(), EMPTY)
})

scenario('a group is paused and limited on its own', async ({ queue, sleep }) => {
  await queue.setLimits({ concurrencyPerGroup: 2 })
  await Promise.all([
    queue.setLimits({ group: 'gold', concurrency: 5 }),
    queue.pause({ group: '__proto__' }),
    queue.pause({ group: 'timed', forMs: 20_000 })
  ])
  for (const group of ['gold', 'plain', '__proto__', 'timed'])
    await queue.addMany(createJobs(Array(9).fill(group), { group }))
  const running: Record<string, number> = Object.create(null)
  void queue.work(
    ({ value }, { signal }) => {
      running[value] = (running[value] ?? 0) + 1
      return new Promise((resolve) => signal.addEventListener('abort', resolve))
    },
    { concurrency: 30 }
  )
  const read = (ms: number) => sleep(ms).then(() => Object.entries(running).sort().join(' '))

  assert.equal(await read(10_000), 'gold,5 plain,2')
  const { groups = [], pause } = await queue.limits()
  assert.deepEqual(
    [pause, groups.map((own) => `${own.group} ${own.concurrency} ${own.pause?.by}`).sort()],
    [null, ['__proto__ null operator', 'gold 5 undefined', 'timed null operator']]
  )
  assert.equal(await read(11_000), 'gold,5 plain,2 timed,2')
  await queue.resume({ group: '__proto__' })
  assert.equal(await read(1000), '__proto__,2 gold,5 plain,2 timed,2')
  await queue.setLimits({ group: 'gold', concurrency: null })
  assert.equal((await queue.limits()).groups, undefined)
})

scenario(
  'with pauseGroup, only the jobs of that group wait, and the pause leaves no setting',
  async ({ kafka, queue, sleep }) => {
    await queue.setLimits({ concurrencyPerGroup: 1 })
    for (const group of ['a', 'b']) await queue.addMany(createJobs(Array(5).fill(group), { group }))
    let runs = ''
    void queue.work(({ value }) => {
      runs += value
      if (value === 'a' && runs.indexOf('a') === runs.length - 1)
        throw new RetryLater({ afterMs: 20_000, pauseGroup: true })
    })
    await sleep(15_000)
    assert.equal([...runs].sort().join(''), 'abbbbb')
    assert.equal((await queue.limits()).groups?.[0].pause?.by, 'worker')
    await sleep(45_000)
    assert.equal(runs.slice(6), 'aaaaa')
    const [{ entries }] = (await kafka.admin().describeConfigs([TOPIC])).values()
    assert.equal(entries.get('odradek.queue.groups')?.value ?? null, null)
  }
)

scenario('invalid batches, scopes and settings are refused', async ({ kafka, queue }) => {
  await queue.setUp()
  const alter = (value: string) =>
    kafka.admin().incrementalAlterConfigs([{ ...TOPIC, ops: [{ name: 'odradek.queue.groups', value }] }])
  const calls = [
    ...['', 7, 'a\n', 'x'.repeat(86)].map((batch) => () => queue.add('x', { batch: batch as string })),
    () => queue.add('x', { isLast: true }),
    () => queue.add('x', { batch: 'b', isLast: 'yes' as never }),
    ...[{}, { group: undefined }, { group: 'a', batch: undefined }, { group: '' }, { group: 'a', id: 'x' }].map(
      (scope) => () => queue.cancel(scope as never)
    ),
    () => queue.pause({ group: '' }),
    () => queue.pause({ group: undefined } as never),
    () => queue.resume({ group: undefined } as never),
    () => queue.pause({ batch: 'b' } as never),
    () => queue.setLimits({ group: undefined, concurrency: 1 } as never),
    () => queue.setLimits({ group: 'a', rate: null } as never),
    ...['[]', '{"a":1}', '{"a":{"rate":"1/1"}}', '{"a":{"concurrency":0}}', '{"":{"pause":true}}', '{'].map(
      (value) => () => alter(value)
    )
  ]
  for (const call of calls) await assert.rejects(call(), { code: 'INVALID_CONFIG' }, String(call))
  await queue.add('x', { group: 'g'.repeat(40), batch: 'b'.repeat(45) })

  const many = Array.from({ length: 600 }, (_, at) => [String(at).padStart(36, 'g'), { concurrency: 5 }])
  await alter(JSON.stringify(Object.fromEntries(many.slice(0, 500))))
  await assert.rejects(alter(JSON.stringify(Object.fromEntries(many.slice(500)))), { code: 'POLICY_VIOLATION' })
  assert.equal((await queue.limits()).groups?.length, 500)
})
