// Follows docs/operate/manage/erasure.md on a broker, advances its clock, and searches the bytes of every file.
// test/cluster/copies/erasure.sim.ts covers followers.
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { Kafka, retryTopics, startKafka, string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder } from 'odradek/streams'
import { runToSuccess } from '../../packages/plugins/iceberg/test/integration/support/run-command.ts'
import { parseSteps } from '../house/transcript.ts'

const DAY_MS = 86_400_000
/** The checks of the cleaner and of retention, and file.delete.delay.ms. */
const MINUTES_MS = 10 * 60_000
const VALUE = 'ann@example.com'
const KEY = 'customer-17'
const customers = topic('customers', { key: string(), value: string() })
const steps = parseSteps(readFileSync(join(import.meta.dirname, '../../docs/operate/manage/erasure.md'), 'utf8'))

function contains(path: string, text: string): boolean {
  try {
    return readFileSync(path).includes(text)
  } catch (error) {
    // A broker has renamed or removed the file since it was listed.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false
    throw error
  }
}

/** The folders with a file that contains `text`. */
function findCopies(root: string, text: string): string[] {
  const files = readdirSync(root, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
  const found = files.filter(({ parentPath, name }) => contains(join(parentPath, name), text))
  return [...new Set(found.map(({ parentPath }) => relative(root, parentPath)))].sort()
}

/** Copies the customer to a changelog, a retry topic, a dead letter and a failed job. */
async function makeCopies(kafka: Kafka, streams: KafkaStreams): Promise<void> {
  await streams.start()
  await eventually(() => assert.equal(streams.keyValueStore('known').get(KEY), VALUE), 30_000)

  const configs = { 'retention.ms': String(7 * DAY_MS), 'segment.ms': String(DAY_MS) }
  const admin = kafka.admin()
  await admin.createTopics(['customers.retry.1', 'customers.dlq'].map((name) => ({ name, configs })))
  const fail = (): never => assert.fail(`cannot reach ${VALUE}`)
  const stop = new AbortController()
  await using consumer = kafka.consumer({ groupId: 'mailer', autoOffsetReset: 'earliest' })
  const retry = retryTopics({ delaysMs: [1] })
  const running = consumer.run(customers, fail, { signal: stop.signal, retry, deadLetter: 'customers.dlq' })
  await eventually(async () => {
    const ends = await admin.listOffsets([{ topic: 'customers.dlq', partition: 0, spec: 'latest' }])
    assert.equal(ends.get('customers.dlq-0')?.offset, 1)
  }, 30_000)
  stop.abort()
  await running

  const mail = kafka.queue('mail', { failedRetentionMs: 4 * DAY_MS })
  const stopWork = new AbortController()
  await mail.add(VALUE)
  const working = mail.work(fail, { signal: stopWork.signal, attempts: 1 })
  await eventually(async () => assert.equal((await mail.counts()).failed, 1), 30_000)
  stopWork.abort()
  await working
  await mail.removeFailed('all')
}

test('an erased value leaves the files where the guide says so, and only there', { timeout: 180_000 }, async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'odradek-erasure-'))
  t.after(() => rmSync(root, { recursive: true, force: true }))
  await using cluster = await startKafka({ dataDir: join(root, 'data'), tier: join(root, 'tier'), logLevel: 'OFF' })
  const brokers = cluster.bootstrapServers

  async function type(line: string): Promise<void> {
    const [, input, args] = /^(?:echo ?(\S*) \| )?odradek (.*)$/.exec(line) ?? assert.fail(line)
    const options = { cwd: root, env: {}, input: input === undefined ? '' : `${input}\n` }
    await runToSuccess([...args.split(' '), '-b', brokers], options)
  }
  const follow = async (...indexes: number[]): Promise<void> => {
    for (const index of indexes) await type(steps[index].line)
  }
  const PLACES = [
    'customers-',
    'changelog',
    'visits-',
    'retry',
    'dlq',
    'mail.jobs-',
    'mail.jobs.failed',
    'tier/visits',
    'backups'
  ]
  const expectCopies = (text: string, places: string[]) =>
    eventually(async () => {
      // A round of retention that was under way during a jump of the clock repeats five minutes after its real I/O.
      await cluster.clock.advance(30_000)
      const found = findCopies(root, text).map((folder) => PLACES.findLast((place) => folder.includes(place)) ?? folder)
      assert.deepEqual(new Set(found), new Set(places))
    }, 30_000)
  assert.equal(steps.length, 6)

  // Store the value everywhere.
  await follow(0, 1, 3, 4)
  await type('odradek config set topic visits local.retention.ms=1000')
  {
    await using kafka = new Kafka({ brokers, logger: {} })
    const builder = new StreamsBuilder()
    const logging = { 'max.compaction.lag.ms': String(DAY_MS) }
    builder.table(customers, { store: 'known', logging, caching: false })
    await using streams = new KafkaStreams(builder.build(), { applicationId: 'app', brokers })
    await makeCopies(kafka, streams)
    await type('odradek backup backups')
    for (const place of ['customers-', 'changelog']) {
      const isPlace = (folder: string) => folder.startsWith('data') && folder.includes(place)
      await eventually(() => assert.ok(findCopies(root, VALUE).some(isPlace), String(findCopies(root, VALUE))), 5000)
    }

    await follow(2)
    await eventually(() => assert.equal(streams.keyValueStore('known').get(KEY), undefined), 30_000)
  }

  const retained = ['retry', 'dlq', 'mail.jobs-', 'mail.jobs.failed', 'backups', 'tier/visits']
  await cluster.clock.advance(DAY_MS + MINUTES_MS)
  await expectCopies(VALUE, retained)

  await cluster.clock.advance(7 * DAY_MS)
  await expectCopies(VALUE, ['mail.jobs-', 'backups'])
  await expectCopies(KEY, ['backups'])

  await type('odradek queue delete mail')
  await follow(5)
  await expectCopies(VALUE, [])
  await expectCopies(KEY, [])
})
