// Workers and brokers of earlier releases, loaded from their commits, share a queue with current ones.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import { Kafka, startKafka } from 'odradek'
import { createScratchFolder } from '../release/formats/format.ts'
import { hasCommit } from '../release/previous/overlay.ts'
import { ROOT } from '../release/releases.ts'

const COMMIT_0_5 = 'e343369e'
const COMMIT_0_8 = '3ff6a25b'
const WAIT_MS = 60_000

function unpackRelease(commit: string, folder: string): void {
  execFileSync('git', ['archive', `--output=${join(folder, 'release.tar')}`, commit, 'packages'], { cwd: ROOT })
  execFileSync('tar', ['-xf', 'release.tar'], { cwd: folder })
  mkdirSync(join(folder, 'node_modules/@odradek'), { recursive: true })
  for (const name of readdirSync(join(folder, 'packages'))) {
    symlinkSync(join(folder, 'packages', name), join(folder, 'node_modules/@odradek', name))
  }
  for (const name of readdirSync(join(ROOT, 'node_modules')).filter((each) => !each.includes('odradek'))) {
    symlinkSync(join(ROOT, 'node_modules', name), join(folder, 'node_modules', name))
  }
}

test('workers of 0.5 and current workers finish the parked jobs and retries of each other', {
  skip: !hasCommit(COMMIT_0_5)
}, async () => {
  using scratch = createScratchFolder()
  unpackRelease(COMMIT_0_5, scratch.path)
  const ReleasedKafka: typeof Kafka = (await import(join(scratch.path, 'packages/client/src/index.ts'))).Kafka
  await using broker = await startKafka({ config: { 'num.partitions': 1 } })
  await using current = new Kafka({ brokers: broker.bootstrapServers, logger: {} })
  await using released = new ReleasedKafka({ brokers: broker.bootstrapServers, logger: {} })
  const admin = current.admin()
  const ops = [{ name: 'share.partition.max.record.locks', value: '100' }]
  await admin.incrementalAlterConfigs([{ type: 'GROUP', name: 'mail.jobs', ops }])
  const queue = current.queue<number>('mail')
  await queue.addMany(Array.from({ length: 150 }, (_, value) => ({ value })))

  // The old worker can hold 150 jobs only by parking some. The new one turns all of them into delayed retries.
  for (const [kafka, counts] of [
    [released, { active: 150, waiting: 0 }],
    [current, { delayed: 150, active: 0 }]
  ] as const) {
    await using worker = kafka.queue('mail')
    void worker.work(() => assert.fail('no database'), { concurrency: 50, backoff: { initialMs: 300_000 } })
    await eventually(async () => assertFields(await queue.counts(), counts), WAIT_MS)
  }
  assert.ok((await admin.listTopics()).has('mail.jobs.set-aside'))
  await broker.clock.advance(300_000)

  const failedOnce = new Set<number>()
  const started = new Set<Kafka>()
  const done: number[] = []
  for (const kafka of [released, current]) {
    void kafka.queue<number>('mail').work(
      async ({ value }) => {
        started.add(kafka)
        await eventually(() => assert.equal(started.size, 2), WAIT_MS)
        if (failedOnce.has(value)) return done.push(value)
        failedOnce.add(value)
        throw new Error('not yet')
      },
      { concurrency: 10, backoff: { initialMs: 50 } }
    )
  }
  await eventually(
    async () => assertFields(await queue.counts(), { waiting: 0, active: 0, delayed: 0, failed: 0 }),
    WAIT_MS
  )
  assert.deepEqual([done.length, new Set(done).size], [150, 150])
})

test('jobs with ids are retried between current workers and a broker of 0.8, and the reverse', {
  skip: !hasCommit(COMMIT_0_8)
}, async () => {
  using scratch = createScratchFolder()
  unpackRelease(COMMIT_0_8, scratch.path)
  const current = { Kafka, startKafka }
  const released: typeof current = await import(join(scratch.path, 'packages/odradek/src/index.ts'))

  for (const [brokers, workers] of [
    [released, current],
    [current, released]
  ]) {
    const warnings: string[] = []
    const logger = { warn: (text: string) => void warnings.push(text) }
    await using broker = await brokers.startKafka()
    await using kafka = new workers.Kafka({ brokers: broker.bootstrapServers, logger })
    const variants = workers === current ? [{}, { keepRetries: true }] : [{}]

    for (const [at, options] of variants.entries()) {
      const queue = kafka.queue<string>(`sync${at}`)
      const done: string[] = []
      await queue.addMany(['alone', 'chained'].map((id) => ({ id, value: id })))
      void queue.work(
        async ({ value }, { attempt }) => {
          if (value === 'chained') await queue.add('next', { id: value })
          if (value !== 'next' && attempt < 3) throw new Error('not yet')
          done.push(value)
        },
        { ...options, backoff: { initialMs: 10 } }
      )
      const expected = 'keepRetries' in options ? ['alone', 'chained', 'next'] : ['alone', 'next']
      await eventually(() => assert.deepEqual(done.toSorted(), expected), WAIT_MS)
    }
    assert.equal(warnings.filter((text) => text.includes('supersede')).length, workers === current ? 1 : 0)
  }
})
