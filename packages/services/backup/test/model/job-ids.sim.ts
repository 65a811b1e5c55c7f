// Jobs with ids and schedules are added, replaced, cancelled and run between two backups, while the queue may clean up.
// Each moment in between is then restored as a copy, whose ids are compared with the model's.
import assert from 'node:assert/strict'
import { PermanentError, RetryLater } from '@odradek/client'
import type { Queue } from '@odradek/queue'
import { type Fixture, scenario, WITH_SHARES } from '../support/restore-fixture.ts'

const HOUR_MS = 3_600_000
const YEAR_MS = 8760 * HOUR_MS
const IDS = ['a', 'b', 'c', 'd']
const settings = {
  ...WITH_SHARES,
  'transaction.state.log.num.partitions': '1',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1'
}

/** The value of each pending job and schedule, by `job ID` or `schedule ID`. No two commands have the same value. */
type Slots = Map<string, number>

async function readSlots(queue: Queue<number>): Promise<Slots> {
  const slots: Slots = new Map()
  for (const id of IDS) {
    const { pending } = await queue.get(id)
    if (pending !== undefined && pending.attempts === undefined) slots.set(`job ${id}`, pending.value!)
  }
  for (const { id, value } of await queue.listSchedules()) slots.set(`schedule ${id}`, value!)
  return slots
}

async function isBlocked(queue: Queue<number>, id: string): Promise<boolean> {
  const hasRetry = (await queue.listDelayed({ id })).some(({ attempts }) => attempts !== undefined)
  return hasRetry || (await queue.get(id)).isRunning
}

/** Runs a worker until no job is waiting, and returns the values that it has seen. */
async function drain(site: Fixture, queue: Queue<number>, handle: (value: number) => void = () => {}) {
  const stop = new AbortController()
  const values: number[] = []
  const handler = ({ value }: { value: number }): void => {
    values.push(value)
    handle(value)
  }
  const backoff = { initialMs: YEAR_MS, maxMs: YEAR_MS }
  const working = queue.work(handler, { attempts: 2, backoff, signal: stop.signal })
  for (let left = 1; left > 0;) {
    await site.sleep(1000)
    // A kept retry blocks the waiting job of its id.
    const jobs = await queue.listWaiting()
    const retries = (await queue.listDelayed()).filter(({ attempts }) => attempts !== undefined)
    const blocked = new Set([...retries, ...jobs.filter(({ isActive }) => isActive)].map(({ customId }) => customId))
    left = jobs.filter(({ customId }) => customId === undefined || !blocked.has(customId)).length
  }
  stop.abort()
  await working
  return values
}

async function cleanUp(site: Fixture): Promise<void> {
  await site.admin.deleteRecords([{ topic: 'mail.jobs', partition: 0, beforeOffset: -1 }], { cancelDelayed: false })
}

/** A queue whose group has committed offsets. */
async function openQueue(site: Fixture): Promise<Queue<number>> {
  const queue = site.kafka.queue<number>('mail', { partitions: 1 })
  await queue.add(0)
  await drain(site, queue)
  return queue
}

async function restoreCopy(site: Fixture, asOfMs?: number) {
  const name = `copy${asOfMs ?? ''}`
  const { findings } = await site.restore({ topics: ['mail.jobs'], newName: `${name}.jobs`, asOfMs })
  await site.restore({ topics: ['mail.jobs.failed'], newName: `${name}.jobs.failed`, asOfMs })
  const unproven = findings.flatMap((each) => (each.code === 'JOBS_MAYBE_CANCELLED' ? each.count : [])).at(0) ?? 0
  return { copy: site.kafka.queue<number>(name), unproven }
}

function createSteps(site: Fixture, queue: Queue<number>, slots: Slots) {
  const { random } = site
  const due = new Set<number>()
  let value = 0

  const add = async (): Promise<void> => {
    const id = random.pick(IDS)
    const ifPending = random.pick(['keep', 'replace', 'replace'] as const)
    const isDue = random.chance(0.5)
    await queue.add(++value, { id, ifPending, delayMs: isDue ? undefined : YEAR_MS })
    if (isDue) due.add(value)
    if (ifPending === 'replace' || !slots.has(`job ${id}`)) slots.set(`job ${id}`, value)
  }
  const schedule = async (): Promise<void> => {
    const id = random.pick(IDS)
    await queue.schedule(id, ++value, { everyMs: YEAR_MS + value })
    slots.set(`schedule ${id}`, value)
  }
  const cancel = async (): Promise<void> => {
    const id = random.pick(IDS)
    await queue.cancel(id)
    for (const kind of ['job', 'schedule']) slots.delete(`${kind} ${id}`)
  }
  // A job that throws becomes a kept retry, which leaves the id's slot free.
  const work = async (): Promise<void> => {
    await drain(site, queue, (each) => {
      due.delete(each)
      for (const [slot, held] of slots) if (held === each) slots.delete(slot)
      if (random.chance(0.3)) throw new Error('retried')
      if (random.chance(0.3)) throw new PermanentError('failed')
    })
  }
  return { commands: [add, add, add, schedule, cancel], work, due }
}

scenario('a restore has the pending job and the schedule of each id', { settings, seeds: 8 }, async (site) => {
  const { random } = site
  const queue = await openQueue(site)
  const slots: Slots = new Map()
  const { commands, work, due } = createSteps(site, queue, slots)
  for (let left = 6; left > 0; left--) await random.pick(commands)()
  await site.backUp()
  const earlier = new Map(slots)

  const moments: { asOfMs: number; atTime: Slots; wereDue: Set<number>; endOffset: number }[] = []
  const readOffset = async (spec: 'earliest' | 'latest') =>
    (await site.admin.listOffsets([{ topic: 'mail.jobs', partition: 0, spec }])).get('mail.jobs-0')!.offset
  for (let left = 12; left > 0; left--) {
    await random.pick([...commands, work, () => cleanUp(site)])()
    const endOffset = await readOffset('latest')
    const asOfMs = site.pause()
    if (left % 4 === 2) moments.push({ asOfMs, atTime: new Map(slots), wereDue: new Set(due), endOffset })
  }
  await site.backUp()
  const startOffset = await readOffset('earliest')
  assert.deepEqual(await readSlots((await restoreCopy(site)).copy), slots)

  for (const { asOfMs, atTime, wereDue, endOffset } of moments) {
    const { copy, unproven } = await restoreCopy(site, asOfMs)
    const restored = await readSlots(copy)
    if (startOffset < endOffset)
      assert.deepEqual(restored, atTime, 'a time whose records are saved is restored exactly')

    const stale = [...restored].filter(([slot, value]) => atTime.get(slot) !== value)
    const isEarlier = ([slot, value]: [string, number]) => earlier.get(slot) === value
    assert.deepEqual(stale, stale.filter(isEarlier), 'only the earlier backup can have an outdated entry')
    assert.ok(stale.length <= unproven, 'outdated entries are reported')

    // A job that was due may be restored as released, if cleanup has deleted the time of its release.
    const run = await drain(site, copy)
    for (const [slot, value] of atTime) {
      const isSaved = earlier.get(slot) === value || slots.get(slot) === value
      const mustRun = wereDue.has(value) && !(await isBlocked(copy, slot.slice(-1)))
      if (isSaved) assert.ok(mustRun ? run.includes(value) : restored.get(slot) === value, slot)
    }
    const mayRun = [...atTime, ...stale].flatMap(([slot, value]) => (slot.startsWith('job') ? value : []))
    assert.deepEqual(
      run,
      [...new Set(run)].filter((value) => mayRun.includes(value)),
      'only pending jobs run, once'
    )
    await copy.close()
  }
})

scenario('a schedule keeps running after a restore to a time that was cleaned up', { settings }, async (site) => {
  const queue = await openQueue(site)
  await site.backUp()
  await queue.schedule('a', 1, { everyMs: HOUR_MS })
  const asOfMs = site.pause()
  await queue.schedule('b', 2, { everyMs: HOUR_MS })
  await cleanUp(site)
  await site.backUp()

  const { copy, unproven } = await restoreCopy(site, asOfMs)
  assert.equal(unproven, 0)
  assert.deepEqual(await drain(site, copy), [])
  for (let left = 2; left > 0; left--) {
    site.jump(HOUR_MS)
    await site.sleep(61_000)
    assert.deepEqual(await drain(site, copy), [1])
  }
})

scenario('a restored job waits for the job of its id that was running', { settings }, async (site) => {
  const queue = await openQueue(site)
  await site.backUp()
  await queue.add(1, { id: 'a' })
  const stop = new AbortController()
  const gate = Promise.withResolvers<void>()
  const fail = () => gate.promise.then(() => Promise.reject(new PermanentError('failed')))
  const working = queue.work(fail, { signal: stop.signal })
  while (!(await queue.get('a')).isRunning) await site.sleep(500)
  await queue.add(2, { id: 'a' })
  const asOfMs = site.pause()

  gate.resolve()
  while ((await queue.counts()).failed < 2) await site.sleep(500)
  stop.abort()
  await working
  await cleanUp(site)
  await site.backUp()

  await site.interruptEndOfRestore({ topics: ['mail.jobs'], newName: `copy${asOfMs}.jobs`, asOfMs })
  const { copy } = await restoreCopy(site, asOfMs)
  await copy.setUp()
  const { pending, isRunning } = await copy.get('a')
  assert.deepEqual([pending?.value, isRunning], [2, true])
  assert.deepEqual(await drain(site, copy), [1, 2])
})

for (const addsInGap of [false, true]) {
  scenario(
    `a restored kept retry runs before a job from ${addsInGap ? 'the gap' : 'a backup'}`,
    { settings },
    async (site) => {
      const queue = await openQueue(site)
      await queue.add(1, { id: 'a' })
      await drain(site, queue, () => assert.fail('retried'))
      if (!addsInGap) await queue.add(2, { id: 'a' })
      await site.backUp()
      await site.sleep(1000)
      if (addsInGap) await queue.add(2, { id: 'a' })
      const asOfMs = site.pause()

      // The retry ends in the gap, so that only the earlier backup has it.
      const copies = []
      await cleanUp(site)
      if (!addsInGap) {
        await site.backUp()
        copies.push((await restoreCopy(site)).copy)
      } else {
        site.jump(YEAR_MS + HOUR_MS)
        const stop = new AbortController()
        await queue.work(async () => void (await queue.add(3, { id: 'b' }).then(() => stop.abort())), {
          signal: stop.signal
        })
        await cleanUp(site)
        await site.backUp()
      }
      copies.push((await restoreCopy(site, asOfMs)).copy)

      if (!addsInGap) site.jump(YEAR_MS + HOUR_MS)
      for (const copy of copies) {
        await copy.setUp()
        const { pending } = await copy.get('a')
        const unfinished = [...(await copy.listWaiting({ id: 'a' })), ...(await copy.listDelayed({ id: 'a' }))]
        assert.deepEqual([pending?.value, unfinished.map(({ value }) => value).sort()], [2, [1, 2]])
        assert.deepEqual(await drain(site, copy), [1, 2])
      }
    }
  )
}

scenario('a job that was postponed twice is restored once', { settings }, async (site) => {
  const queue = await openQueue(site)
  const postpone = () =>
    drain(site, queue, () => {
      throw new RetryLater({ afterMs: HOUR_MS })
    })
  await queue.add(1)
  await postpone()
  await site.backUp()
  site.jump(HOUR_MS)
  await site.sleep(61_000)
  assert.deepEqual(await postpone(), [1])
  await cleanUp(site)
  const asOfMs = site.pause()
  await site.backUp()

  const { copy } = await restoreCopy(site, asOfMs)
  assert.deepEqual(await drain(site, copy), [])
  site.jump(HOUR_MS)
  await site.sleep(61_000)
  assert.deepEqual(await drain(site, copy), [1])
})

scenario('a job with an id that is retried by hand is either failed or waiting', { settings }, async (site) => {
  const queue = await openQueue(site)
  await queue.add(1, { id: 'a' })
  await drain(site, queue, () => {
    throw new PermanentError('failed')
  })
  await site.backUp()
  const failedMs = site.pause()
  await queue.retryFailed('all')
  await site.sleep(1000)
  const retriedMs = site.pause()
  await cleanUp(site)
  await site.backUp()

  const describe = async (asOfMs?: number) => {
    const { copy } = await restoreCopy(site, asOfMs)
    return [(await copy.listFailed()).length, (await copy.counts()).waiting, await drain(site, copy)]
  }
  assert.deepEqual(await describe(failedMs), [1, 0, []])
  assert.deepEqual(await describe(retriedMs), [0, 1, [1]])
  assert.deepEqual(await describe(), [0, 1, [1]])
})
