// Lists, counts, retries and removals of failed jobs against a model. With one partition the leader's table answers, and
// with several the client reads the topic. The dead letters are written directly, as a worker of any release would.
import assert from 'node:assert/strict'
import { createPrng } from '@odradek/base'
import { formatJobName, JOB_ID_HEADER } from '@odradek/protocol'
import { parseSeeds } from '@odradek/testkit'
import type { JobFilter, Kafka } from 'odradek'
import { scenario } from './support/queue-scenario.ts'

const TOPIC = 'mail.jobs.failed'
const ERASURE_MS = 35_000

interface ModelJob extends JobFilter {
  readonly value: number
  readonly partition: number
}

function toLetter({ value, partition, id, ...scope }: ModelJob) {
  const name = formatJobName(id === undefined ? { ...scope, token: `t${value}` } : { ...scope, id })
  const origin = { topic: 'mail.jobs', partition: 0, offset: value, timestamp: 1 }
  const report = Object.entries(origin).map(([key, part]) => [`dlq.original.${key}`, `${part}`])
  return { partition, value: `${value}`, headers: { [JOB_ID_HEADER]: name, ...Object.fromEntries(report) } }
}

function matches(job: ModelJob, { group, batch, id }: JobFilter): boolean {
  if (id !== undefined && job.id !== id) return false
  if (batch !== undefined) return job.batch === batch && job.group === group
  return group === undefined || job.group === group
}

async function readStored(kafka: Kafka, partitions: number): Promise<number[]> {
  await using consumer = kafka.consumer({ autoOffsetReset: 'earliest', isolationLevel: 'read_uncommitted' })
  consumer.assign(Array.from({ length: partitions }, (_, partition) => ({ topic: TOPIC, partition })))
  const values: number[] = []
  for (let polls = 0; polls < 3; polls++) {
    for (const { rawValue } of await consumer.poll({ timeoutMs: 500 })) if (rawValue) values.push(Number(`${rawValue}`))
  }
  return values
}

for (const seed of parseSeeds(process.env.SEEDS) ?? [1, 2]) {
  const partitions = seed % 2 === 0 ? 3 : 1
  scenario(`failed jobs follow the model, in ${partitions} partitions (seed ${seed})`, async (scene) => {
    const { kafka, queue, sleep, brokers, warnings } = scene
    const random = createPrng(seed)
    const producer = kafka.producer()
    const other = scene.connect()
    await queue.setUp()
    if (partitions > 1) await kafka.admin().createPartitions({ [TOPIC]: partitions })
    await sleep(1000)

    let failed: ModelJob[] = []
    const removed: number[] = []
    let count = 0
    const drawFilter = (): JobFilter => ({
      ...(random.between(0, 2) > 0 && { group: random.pick(['a', 'b']) }),
      ...(random.between(0, 2) === 0 && { batch: random.pick(['x', 'y']) }),
      ...(random.between(0, 3) === 0 && { id: random.pick(['i', 'j']) })
    })
    const fail = async () => {
      const draw = () => ({ ...drawFilter(), value: count++, partition: random.between(0, partitions - 1) })
      const jobs = Array.from({ length: 8 }, draw)
      await producer.sendBatch(
        TOPIC,
        jobs.map((job) => toLetter(job))
      )
      failed = [...failed, ...jobs].sort((a, b) => a.partition - b.partition || a.value - b.value)
    }
    const resolve = (action: 'retryFailed' | 'removeFailed') => async () => {
      const filter = drawFilter()
      const isFiltered = Object.keys(filter).length > 1
      const jobs = isFiltered
        ? failed.filter((job) => matches(job, filter))
        : failed.filter(() => random.between(0, 4) === 0)
      const selection = isFiltered ? filter : jobs.map(({ value }) => `0-${value}-1`)
      assert.equal(await random.pick([queue, other.queue('mail')])[action](selection), jobs.length)
      failed = failed.filter((job) => !jobs.includes(job))
      if (action === 'removeFailed') removed.push(...jobs.map(({ value }) => value))
    }
    const awaitErasure = async () => {
      await sleep(ERASURE_MS)
      const stored = await readStored(kafka, partitions)
      assert.deepEqual(
        removed.filter((value) => stored.includes(value)),
        [],
        'removed jobs are readable'
      )
      assert.deepEqual(
        failed.filter(({ value }) => !stored.includes(value)),
        [],
        'failed jobs are lost'
      )
    }
    const restart = async () => {
      brokers[0].kill()
      brokers[0].start()
    }
    const steps = [fail, fail, resolve('retryFailed'), resolve('removeFailed'), awaitErasure]

    const first = [fail, fail, resolve('retryFailed'), awaitErasure, resolve('removeFailed'), awaitErasure, restart]
    for (const step of [...first, ...Array.from({ length: 12 }, () => random.pick(steps)), awaitErasure]) {
      await step()
      const page = {
        offset: random.between(0, 2),
        limit: random.between(1, 6),
        order: random.pick(['oldest', 'newest'] as const)
      }
      for (const options of [
        { offset: 0, limit: 1000, order: 'oldest' as const },
        { ...drawFilter(), ...page }
      ]) {
        const matching = failed.filter((job) => matches(job, options as JobFilter)).map(({ value }) => value)
        if (options.order === 'newest') matching.reverse()
        const listed = (await queue.listFailed(options)).map(({ value }) => value)
        assert.deepEqual(
          listed,
          matching.slice(options.offset, options.offset + options.limit),
          JSON.stringify(options)
        )
      }
      assert.equal((await queue.counts()).failed, failed.length)
      assert.equal((await queue.counts({ group: 'a' })).failed, failed.filter(({ group }) => group === 'a').length)
    }
    await other.close()
    assert.deepEqual(
      warnings.filter((text) => text.includes('stay on the disk')),
      []
    )
  })
}

scenario(
  "a tenant's failed jobs are counted, listed and resolved without reading the topic",
  async ({ kafka, queue }) => {
    await queue.setUp()
    const jobs = Array.from({ length: 2600 }, (_, value) => ({
      value,
      partition: 0,
      group: value % 1000 ? 'bulk' : 'small'
    }))
    await kafka.producer().sendBatch(
      TOPIC,
      jobs.map((job) => toLetter(job))
    )
    const listValues = async (options: object) => (await queue.listFailed(options)).map(({ value }) => value)
    const { consumer } = kafka
    kafka.consumer = () => assert.fail('the call has opened a consumer')

    assert.deepEqual(await listValues({ group: 'small' }), [0, 1000, 2000])
    assert.equal((await queue.counts({ group: 'small' })).failed, 3)
    assert.equal(await queue.removeFailed(['0-1000-1']), 1)
    assert.equal(await queue.retryFailed({ group: 'small' }), 2)

    const bulk = jobs.filter(({ group }) => group === 'bulk').map(({ value }) => value)
    assert.deepEqual(await listValues({ offset: 500, limit: 1500 }), bulk.slice(500, 2000))
    assert.deepEqual(await listValues({ group: 'bulk', order: 'newest', limit: 10_000 }), bulk.toReversed())
    kafka.consumer = consumer
  }
)

scenario('a filter that would select more than was meant is refused', async ({ queue }) => {
  const filters = [
    {},
    { group: undefined, batch: 'x' },
    { group: '' },
    { batch: '' },
    { grop: 'a' },
    { id: 7 },
    'a',
    null,
    [7],
    new Set(['a'])
  ]
  for (const filter of filters) {
    await assert.rejects(queue.removeFailed(filter as never), { code: 'INVALID_CONFIG' })
    await assert.rejects(queue.retryFailed(filter as never), { code: 'INVALID_CONFIG' })
  }
})
