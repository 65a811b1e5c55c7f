// Priorities, groups, retries and rates with the workers and brokers of release 0.11.
import assert from 'node:assert/strict'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '@odradek/testkit'
import * as current from 'odradek'
import { installCommit, loadEntryPoint } from '../release/previous/checkout.ts'
import { hasCommit } from '../release/previous/overlay.ts'

const COMMIT = '35c2bcc13'
const WAIT_MS = 30_000
const options = { skip: !hasCommit(COMMIT) && 'no git history', timeout: 120_000 }
const JOBS = [
  { value: 'id', id: 'a' },
  { value: 'priority', priority: 3 },
  { value: 'group', group: 'acme' },
  { value: 'all', id: 'a', priority: 9, group: 'acme' }
]
const VALUES = JOBS.map(({ value }) => value)

async function importOldRelease(): Promise<typeof current> {
  return loadEntryPoint(installCommit(COMMIT), 'odradek')
}

test('a worker of 0.11 retries held jobs, and logs that it does', options, async () => {
  const old = await importOldRelease()
  const warnings: string[] = []
  await using broker = await current.startKafka()
  const brokers = broker.bootstrapServers
  await using kafka = new current.Kafka({ brokers })
  await using oldKafka = new old.Kafka({ brokers, logger: { warn: (text: string) => void warnings.push(text) } })
  const queue = kafka.queue<string>('imports')
  await queue.addMany(JOBS)

  const runs: string[] = []
  void oldKafka.queue<string>('imports').work(
    async ({ value }, { attempt }) => {
      runs.push(`${value} ${attempt}`)
      if (value === 'id' && attempt === 1) await queue.add('newer', { id: 'a' })
      throw new Error('again')
    },
    { attempts: 2, backoff: { initialMs: 50 } }
  )
  await eventually(async () => assert.equal((await queue.counts()).failed, 5), WAIT_MS)

  assert.deepEqual(runs.sort(), [...VALUES, 'newer'].flatMap((value) => [`${value} 1`, `${value} 2`]).sort())
  const failed = await queue.listFailed()
  assert.partialDeepStrictEqual(
    failed.find(({ value }) => value === 'all'),
    { customId: 'a', priority: 9, group: 'acme' }
  )
  const fates = warnings.filter((text) => text.includes('try 1')).map((text) => /\): (.*): again/.exec(text)?.[1])
  assert.deepEqual(fates, Array(5).fill('it is retried'))
})

test('after a rollback to 0.11, stored jobs run once, and new ones are refused', options, async () => {
  const old = await importOldRelease()
  await using folder = await mkdtempDisposable(join(tmpdir(), 'odradek-rollback-'))
  await using first = await current.startKafka({ dataDir: folder.path })
  const { bootstrapServers: brokers, port } = first
  await using kafka = new current.Kafka({ brokers, logger: {} })
  const queue = kafka.queue<string>('imports', { limits: { concurrencyPerGroup: 1 } })
  await queue.addMany(JOBS)
  await queue.add('dropped', { id: 'a', priority: 5 })
  await first[Symbol.asyncDispose]()

  await using _ = await old.startKafka({ dataDir: folder.path, port })
  await using later = new current.Kafka({ brokers, logger: {} })
  // The first client has already checked the broker, so only the leader can refuse its jobs.
  for (const client of [queue, later.queue<string>('imports')]) {
    const refusal = { code: 'UNSUPPORTED_VERSION', message: /Priorities and groups need Odradek 0.12/ }
    for (const job of JOBS.slice(1)) await assert.rejects(client.addMany([job]), refusal)
    await assert.rejects(client.counts({ group: 'acme' }), refusal)
    await assert.rejects(client.setLimits({ concurrencyPerGroup: 2 }), /needs Odradek 0.12/)
  }

  const runs: string[] = []
  void later.queue<string>('imports').work(({ value }) => void runs.push(value))
  const empty = { waiting: 0, active: 0, delayed: 0, failed: 0 }
  await eventually(async () => assert.partialDeepStrictEqual(await queue.counts(), empty), WAIT_MS)
  assert.deepEqual(runs.sort(), VALUES.toSorted())
})

test('a broker of 0.11 holds a delayed job just after the topic is deleted or its clock jumps', options, async () => {
  const HOUR_MS = 3_600_000
  await using broker = await (await importOldRelease()).startKafka({ logLevel: 'ERROR' })
  await using kafka = new current.Kafka({ brokers: broker.bootstrapServers, logger: {} })
  const queue = kafka.queue<string>('imports')
  for (const value of ['first', 'second']) await queue.add(value, { delayMs: HOUR_MS })

  await kafka.admin().deleteTopics(['imports.jobs'])
  await queue.add('recreated', { delayMs: 10 * HOUR_MS })
  await broker.clock.advance(2 * HOUR_MS)
  await queue.add('jumped', { delayMs: HOUR_MS })
  assert.deepEqual(
    (await queue.listDelayed()).map(({ value }) => value),
    ['jumped', 'recreated']
  )
})

test('a rollback to 0.11 loses no kept retry, and the rate still holds after the next upgrade', options, async () => {
  const old = await importOldRelease()
  await using folder = await mkdtempDisposable(join(tmpdir(), 'odradek-rollback-'))
  const config = {
    'offsets.topic.num.partitions': 1,
    'transaction.state.log.num.partitions': 1,
    'share.coordinator.state.topic.num.partitions': 1
  }
  async function withRelease(release: typeof current, use: (kafka: current.Kafka) => Promise<void>): Promise<void> {
    await using broker = await release.startKafka({ dataDir: folder.path, config, logLevel: 'ERROR' })
    await using kafka = new release.Kafka({ brokers: broker.bootstrapServers, logger: {} })
    await use(kafka)
  }
  /** Adds jobs, and waits until the rate has allowed `count` of them. */
  async function useRate(kafka: current.Kafka, { added, count }: { added: number; count: number }): Promise<void> {
    const queue = kafka.queue<number>('sms', { limits: { rate: { jobs: 4, perMs: 86_400_000 } } })
    await queue.addMany(Array(added).fill({ value: 0 }))
    let runs = 0
    void queue.work(() => void runs++)
    const heldBy = count < added ? 'rate' : null
    await eventually(async () => assert.deepEqual([(await queue.limits()).heldBy, runs], [heldBy, count]), WAIT_MS)
  }

  await withRelease(old, (kafka) => useRate(kafka, { added: 3, count: 3 }))
  await withRelease(current, async (kafka) => {
    await useRate(kafka, { added: 2, count: 1 })
    const failing = kafka.queue<string>('billing')
    const working = failing.work(() => Promise.reject(new current.PermanentError('no account')))
    for (const [failed, value] of ['January', 'February'].entries()) {
      await failing.add(value, { id: 'ann' })
      await eventually(async () => assert.equal((await failing.counts()).failed, failed + 1), WAIT_MS)
    }
    await Promise.all([failing.close(), working])

    const queue = kafka.queue<string>('billing')
    await queue.add('March', { id: 'ann' })
    await queue.retryFailed('all')
  })

  await withRelease(old, async (kafka) => {
    await useRate(kafka, { added: 1, count: 0 })
    const queue = kafka.queue<string>('billing')
    const runs: string[] = []
    void queue.work(
      async ({ value, customId }, { attempt }) => {
        runs.push(`${customId} ${value} ${attempt}`)
        if (value !== 'January' || attempt > 1) return

        // In 0.11, a pending job would supersede the retry.
        await eventually(() => assert.ok(runs.includes('ann March 1')), WAIT_MS)
        throw new Error('again')
      },
      { concurrency: 3, backoff: { initialMs: 50 } }
    )
    const empty = { waiting: 0, active: 0, delayed: 0, failed: 0 }
    await eventually(
      async () => assert.partialDeepStrictEqual([runs.length, await queue.counts()], [4, empty]),
      WAIT_MS
    )
    assert.deepEqual(runs.sort(), ['ann February 1', 'ann January 1', 'ann January 2', 'ann March 1'])
  })
  await withRelease(current, (kafka) => useRate(kafka, { added: 1, count: 0 }))
})
