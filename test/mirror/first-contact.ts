// Connect, MirrorMaker, Streams, the console and the commands on a cluster that has none of their topics. No step waits
// for the brokers to learn of the step before it: that is the work of the product.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { MirrorMaker, parseRoutes } from '@odradek/mirror'
import { Kafka } from '@odradek/queue'
import { KafkaStreams } from '@odradek/streams'
import { startConsole } from '@odradek/testkit/console'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { counts, lines, wordCount } from '../../packages/libraries/streams/test/support/word-count.ts'
import { main as consume } from '../../packages/programs/cli/src/commands/kafka-console-consumer.ts'
import { main as produce } from '../../packages/programs/cli/src/commands/kafka-console-producer.ts'
import { main as topics } from '../../packages/programs/cli/src/commands/kafka-topics.ts'
import { memoryIo } from '../../packages/programs/cli/test/support/memory-io.ts'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { TestCluster } from '../connect/cluster.ts'
import { quiet, read } from './clusters.ts'

const PATIENCE_MS = 150_000

async function connect(brokers: string): Promise<void> {
  await using cluster = await TestCluster.on(brokers, {
    'status.storage.partitions': '1',
    'offset.storage.partitions': '1'
  })
  const { herder } = await cluster.add()
  const [from, to] = [join(cluster.folder, 'in'), join(cluster.folder, 'out')]
  await writeFile(from, 'one\n')
  for (const settings of [
    { name: 'in', 'connector.class': 'FileStreamSource', file: from, topic: 'file' },
    { name: 'out', 'connector.class': 'FileStreamSink', file: to, topics: 'file' }
  ] as Record<string, string>[])
    await eventually(() => herder.configure(settings))
  await eventually(async () => {
    assert.match(await readFile(to, 'utf8'), /^one\n/)
    assert.equal(herder.connectorStatus('out').tasks[0].state, 'RUNNING')
  }, PATIENCE_MS)
}

async function mirror(brokers: string, kafka: Kafka): Promise<void> {
  await using source = await startKafka()
  await using client = new Kafka({ brokers: source.bootstrapServers })
  await client.producer().send('news', { value: 'first' })
  const routes = parseRoutes({
    clusters: 'old,new',
    'old.bootstrap.servers': source.bootstrapServers,
    'new.bootstrap.servers': brokers,
    'old->new.enabled': 'true',
    'emit.heartbeats.enabled': 'false',
    'emit.checkpoints.enabled': 'false',
    'offset.storage.partitions': '1',
    'status.storage.partitions': '1'
  })
  const maker = new MirrorMaker(createNodeWorld({ logger: quiet }), '4.3.1', routes)
  try {
    await maker.start()
    await eventually(async () => assert.match((await read(kafka, 'old.news')).join(), /first/), PATIENCE_MS)
  } finally {
    await maker.stop()
  }
}

async function streams(brokers: string, kafka: Kafka): Promise<void> {
  await kafka.admin().createTopics([lines.name, counts.name])
  await using application = new KafkaStreams(wordCount(), { applicationId: 'first', brokers, commitIntervalMs: 100 })
  await Promise.all([application.start(), kafka.producer().send(lines, { value: 'a b a' })])
  await eventually(() => assert.equal(application.keyValueStore<string, number>('words').get('a'), 2), PATIENCE_MS)
}

/** The console waits some seconds for each change, so `isPrompt` is for brokers whose delay is known. */
async function browse(kafka: Kafka, isPrompt: boolean): Promise<void> {
  await using shown = await startConsole(kafka)
  const shows = async (path: string, pattern: RegExp): Promise<void> => {
    const check = async () => assert.match(JSON.stringify(await shown.api(path)), pattern)
    await (isPrompt ? check() : eventually(check))
  }
  assert.equal(await shown.submit('/topics', { name: 'shown' }), '/topics/shown')
  await shows('/topics/shown', /"partition":0/)
  await shown.submit('/topics/shown/settings', { name: 'max.message.bytes', value: '54321' })
  await shows('/topics/shown', /"54321"/)
  await shown.submit('/access/users', { name: 'alice', password: 'secret' })
  await shows('/access', /SCRAM-SHA-512/)
  await shown.submit('/access/quotas', { entity: 'user=alice', name: 'producer_byte_rate', value: '12345' })
  await shows('/access', /12345/)
}

async function commands(brokers: string): Promise<void> {
  const run = async (command: typeof topics, args: string, input = ''): Promise<string> => {
    const io = memoryIo({
      input: (async function* () {
        yield Buffer.from(input)
      })()
    })
    assert.equal(
      await command(['--bootstrap-server', brokers, '--topic', 'typed', ...args.split(' ')], io),
      0,
      io.stderr()
    )
    return io.stdout()
  }
  await run(topics, '--create')
  const consumed = run(consume, `--from-beginning --max-messages 1 --timeout-ms ${PATIENCE_MS}`)
  const [text] = await Promise.all([consumed, run(produce, '--sync', 'hello\n')])
  assert.equal(text, 'hello\n')
}

export async function firstContact(brokers: string, { isPrompt = false } = {}): Promise<void> {
  await using kafka = new Kafka({ brokers })
  const parts = [
    connect(brokers),
    mirror(brokers, kafka),
    streams(brokers, kafka),
    browse(kafka, isPrompt),
    commands(brokers)
  ]
  const failures = (await Promise.allSettled(parts)).flatMap((part) =>
    part.status === 'rejected' ? [part.reason] : []
  )
  assert.deepEqual(failures, [])
}
