// Declarations set a queue's limits, and never touch its pause.
import assert from 'node:assert/strict'
import { executePlan, mergeDeclarations, NOTHING, parseDeclarations, planApply } from '@odradek/operations/apply'
import type { LimitChanges } from '@odradek/queue'
import { odradek } from './operator.ts'
import { topic } from './resources.ts'
import { scenario, signal } from './scene.ts'

const rate = { jobs: 100, perMs: 60_000 }
const declare = (limits?: LimitChanges) => ({ ...NOTHING, queues: [{ name: 'sms', place: { file: 'f' }, limits }] })

scenario(
  'a queue declares its limits, and only --complete removes those that it omits',
  async ({ cluster, clients }) => {
    const queue = cluster.kafka.queue('sms')
    const deploy = async (limits?: LimitChanges, options = {}) => {
      const { failures } = await executePlan(await planApply(clients, declare(limits), options), { signal })
      assert.deepEqual(failures, [])
      const { concurrency, rate, pause } = await queue.limits()
      return [concurrency, rate, pause?.by]
    }

    assert.deepEqual(await deploy({ concurrency: 3, rate }), [3, rate, undefined])
    await queue.pause()
    assert.deepEqual(await deploy(), [3, rate, 'operator'])
    assert.deepEqual(await deploy({ concurrency: 9 }, { onlyMissing: true }), [3, rate, 'operator'])
    assert.deepEqual(await deploy({ concurrency: null }), [null, rate, 'operator'])
    assert.deepEqual(await deploy({ concurrency: 5 }, { isComplete: true }), [5, null, 'operator'])

    const other = parseDeclarations([
      { file: 'g', text: topic('sms.jobs', 'config: { odradek.queue.concurrency: 2 }') }
    ])
    assert.throws(() => mergeDeclarations([declare({ concurrency: 5 }), other]), /needs odradek.queue.concurrency=5/)

    // Only setUp() replaces a stored limit.
    const declared = cluster.kafka.queue('sms', { limits: { concurrency: null, rate } })
    await declared.add('job')
    assert.equal((await queue.limits()).concurrency, 5)
    await declared.setUp()
    assert.deepEqual(await deploy(), [null, rate, 'operator'])
    assert.throws(() => cluster.kafka.queue('bad', { limits: { concurrency: 0 } }), { code: 'INVALID_CONFIG' })
  },
  1,
  { 'num.partitions': '3' }
)

scenario('a pause is not exported, ended or reported as drift', async ({ cluster, apply, refuse, configure }) => {
  const queue = cluster.kafka.queue('sms', { limits: { concurrency: 3, rate } })
  await queue.add('job')
  const exportQueue = async () => (await odradek(cluster, 'export topics --match sms')).out
  const exported = await exportQueue()
  assert.match(exported, /odradek.queue.concurrency: 3\n +odradek.queue.rate: "?100\/60000/)

  await queue.pause()
  await configure('sms.jobs', { 'odradek.queue.worker.pause': 'for:3600000' })
  const paused = await queue.limits()
  assert.equal(await exportQueue(), exported)
  assert.doesNotMatch(await apply(exported, '--complete --check'), /pause/)

  await apply(topic('sms.jobs', ''))
  assert.deepEqual(await queue.limits(), paused)
  // The rate is still the program's.
  await queue.setLimits({ concurrency: 4 })
  await apply(topic('sms.jobs', ''), '--complete')
  assert.deepEqual(await queue.limits(), { ...paused, concurrency: null })

  for (const value of ['false', 'null']) {
    await refuse(topic('sms.jobs', `config: { odradek.queue.pause: ${value} }`), /cannot declare odradek.queue.pause/)
  }
  await refuse(topic('sms.jobs', 'config: { odradek.queue.rate: 100 }'), /JOBS\/MS/)
})

scenario('a rate may have a unit, and the plan shows what a bare number means', async ({ cluster, apply, refuse }) => {
  const queue = cluster.kafka.queue('sms', { partitions: 1 })
  await queue.add('job')
  const withRate = (text: string) => topic('sms.jobs', `config: { odradek.queue.rate: ${text} }`)

  await apply(withRate('100/min'))
  assert.deepEqual((await queue.limits()).rate, rate)
  await apply(withRate('100/60s'), '--check')

  assert.match(await apply(withRate('100/60')), /100 jobs in 60 ms/)
  assert.deepEqual((await queue.limits()).rate, { jobs: 100, perMs: 60 })
  await refuse(withRate('100/moon'), /cannot be 100\/moon/)
})
