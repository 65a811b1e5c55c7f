// The README's programs, Streams and the commands, on imitations of other services.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync, readFileSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { Kafka, startKafka, string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder, TimeWindows } from 'odradek/streams'
import { runCommand } from '../../../packages/programs/odradek/test/support/run-command.ts'
import { parseSnippets, runSnippet, saveSnippet } from '../../house/snippets.ts'
import { repositoryRoot } from '../../support/toolchains.ts'
import { eventually } from '../eventually.ts'
import { imitate, SERVICES, type Service } from './services.ts'

const DAY_MS = 86_400_000
const WAIT_MS = 60_000
const words = topic('words', { key: string(), value: string(), config: { configs: { 'retention.ms': '-1' } } })

async function start(service: Service) {
  const stack = new AsyncDisposableStack()
  const broker = stack.use(await startKafka({ topics: [words], config: { 'group.initial.rebalance.delay.ms': 0 } }))
  const { address: brokers } = stack.use(await imitate(service, broker.bootstrapServers))
  const warnings: string[] = []
  const logger = { warn: (message: string) => void warnings.push(message) }
  const kafka = stack.use(new Kafka({ brokers, logger }))
  const folder = stack.use(mkdtempDisposableSync(join(tmpdir(), 'odradek-other-brokers-'))).path

  const createStreams = (builder: StreamsBuilder, more: object = {}): KafkaStreams => {
    const streams = new KafkaStreams(builder.build(), { applicationId: 'app', brokers, logger, ...more })
    stack.defer(() => streams.close())
    return streams
  }
  return { brokers, kafka, folder, warnings, createStreams, [Symbol.asyncDispose]: () => stack.disposeAsync() }
}

for (const [name, service] of Object.entries<Service>(SERVICES))
  describe(`on ${name}`, { timeout: 180_000 }, () => {
    const guarantee = service.refusesTransactions ? { processingGuarantee: 'at_least_once' } : {}

    test("the README's programs work, except that a queue reports what it needs", async () => {
      await using setup = await start(service)
      symlinkSync(join(repositoryRoot, 'node_modules'), join(setup.folder, 'node_modules'))
      const readme = readFileSync(join(repositoryRoot, 'README.md'), 'utf8')
      const snippets = parseSnippets(readme).filter(({ code }) => code.includes('localhost:9092'))
      assert.ok(snippets.length >= 2)

      for (const [index, snippet] of snippets.entries()) {
        const file = join(setup.folder, `snippet-${index}.mts`)
        saveSnippet(snippet, file, { brokers: setup.brokers, registryUrl: '' })
        const running = runSnippet(snippet, file, WAIT_MS)
        await (snippet.code.includes('.queue')
          ? assert.rejects(running, /A queue needs share groups|need brokers of Odradek/)
          : running)
      }
    })

    test('a queue reports that it needs share groups', async () => {
      await using setup = await start(service)
      await setup.kafka.admin().createTopics(['existing.jobs'])
      for (const queue of ['new', 'existing'].map((each) => setup.kafka.queue(each))) {
        await assert.rejects(queue.add('job'), /A queue needs share groups/)
        await assert.rejects(
          queue.work(() => {}),
          /A queue needs share groups/
        )
      }
    })

    test('a word count runs, and warns only if its repartition topic grows', async () => {
      await using setup = await start(service)
      const counts = new Map<string | null, unknown>()
      const builder = new StreamsBuilder()
      const table = builder
        .stream(words)
        .groupBy((_, word) => word)
        .count({ store: 'counts' })
      table.toStream().foreach((word, count) => void counts.set(word, count))
      const records = ['tea', 'milk', 'tea'].map((value) => ({ key: 'k', value }))
      await setup.kafka.producer().sendBatch(words, records)

      await setup
        .createStreams(builder, { ...guarantee, commitIntervalMs: 100, repartitionPurgeIntervalMs: 100 })
        .start()
      await eventually(async () => assert.deepEqual(Object.fromEntries(counts), { tea: 2, milk: 1 }))
      const growth = /repartition topics were not deleted.*they grow/
      if (service.missing !== undefined) await eventually(async () => assert.match(String(setup.warnings), growth))
      assert.deepEqual(
        setup.warnings.filter((line) => !growth.test(line)),
        []
      )
    })

    test('expired windows leave their changelog', async () => {
      await using setup = await start(service)
      const builder = new StreamsBuilder()
      builder
        .stream(words)
        .groupByKey()
        .windowedBy(new TimeWindows(60_000, { graceMs: 0 }))
        .count({ store: 'counts' })
      await setup.createStreams(builder, { ...guarantee, commitIntervalMs: 100 }).start()
      const visit = (_: unknown, day: number) => ({ key: 'k', value: 'v', timestamp: Date.now() - (9 - day) * DAY_MS })
      await setup.kafka.producer().sendBatch(words, Array.from({ length: 10 }, visit))

      const consumer = setup.kafka.consumer({ autoOffsetReset: 'earliest' })
      consumer.assign([{ topic: 'app-counts-changelog', partition: 0 }])
      let tombstones = 0
      for await (const { value } of consumer.stream(undefined, { signal: AbortSignal.timeout(30_000) })) {
        if (value === null && ++tombstones === 5) break
      }
      assert.equal(tombstones, 5)
    })

    test('doctor and backup skip the requests that the service lacks', async () => {
      // A backup needs topic ids, and says so.
      await using setup = await start({ ...service, hasTopicIds: true })
      await setup.kafka.producer().send(words, { key: 'k', value: 'tea' })
      const doctor = await runCommand(['doctor', '-b', setup.brokers])
      assert.doesNotMatch(doctor.text, /not respond/)
      assert.equal(doctor.code, 0, doctor.text)
      const backup = await runCommand(['backup', join(setup.folder, 'backup'), '-b', setup.brokers])
      assert.equal(backup.code, 0, backup.text)
    })
  })

test('without transactions, Streams with a store names the setting that runs it anyway', async () => {
  await using setup = await start(SERVICES['Event Hubs Standard'])
  const builder = new StreamsBuilder()
  builder.stream(words).groupByKey().count({ store: 'counts' })
  await assert.rejects(setup.createStreams(builder).start(), {
    reason: 'TRANSACTIONS_UNAVAILABLE',
    message: /at_least_once/
  })
})

test("without MSK's permission for idempotence, a send names that permission", async () => {
  await using setup = await start({ refusesIdempotence: true })
  await assert.rejects(setup.kafka.producer().send(words, { value: 'tea' }), {
    code: 'CLUSTER_AUTHORIZATION_FAILED',
    message: /IdempotentWrite.*WriteDataIdempotently/
  })
})
