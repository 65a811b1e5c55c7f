// Instances in Java and in TypeScript are one application: they share its tasks, and each continues with the counts and
// windows of the other.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { KafkaStreams, StreamsBuilder, TimeWindows, type Topology } from '@odradek/streams'
import { readUntil } from '../../packages/libraries/streams/test/support/read-until.ts'
import { quickGroups } from '../../packages/libraries/streams/test/support/streams-groups.ts'
import { counts, lines, text } from '../../packages/libraries/streams/test/support/word-count.ts'
import { brokerOfSuite } from '../client/broker-of-suite.ts'
import { compiledJava, quickJava, toolchain } from '../support/toolchains.ts'
import { manyOperators, read, written } from './many-operators.ts'

const dailyCounts = { ...counts, name: 'daily-counts' }
/** All lines have this time, so that they are in one window. */
const timestamp = Date.now()

/** The same as test/support/java/WordCount.java. */
function wordCount(): Topology {
  const builder = new StreamsBuilder()
  const words = builder
    .stream(lines)
    .flatMapValues((_, line) => line.split(' '))
    .groupBy((_, word) => word, { ...text, name: 'words' })
  words.count({ store: 'words' }).toStream().to(counts)
  words
    .windowedBy(new TimeWindows(86_400_000, { graceMs: 0 }))
    .count({ store: 'days' })
    .toStream(({ key }) => key)
    .to(dailyCounts)
  return builder.build()
}

describe('one application in Java and TypeScript', { timeout: 480_000 }, () => {
  const own = brokerOfSuite({ overrides: quickGroups })
  const stateDir = mkdtempSync(join(tmpdir(), 'odradek-streams-'))
  const children = new Set<ChildProcess>()

  before(async () => {
    const topics = ['lines', 'counts', 'daily-counts', ...read, ...written]
    await own.kafka.admin().createTopics(topics.map((name) => ({ name, numPartitions: 2, replicationFactor: 1 })))
  })
  after(() => {
    for (const child of children) child.kill('SIGKILL')
    rmSync(stateDir, { recursive: true, force: true })
  })

  /** Resolves when the program runs its tasks. */
  const startJava = async (program: string, ...args: readonly string[]): Promise<ChildProcess> => {
    const classPath = compiledJava(program)
    const child = spawn(
      'java',
      ['-Xmx256m', ...quickJava(), '-cp', classPath, program, own.broker.bootstrapServers, ...args],
      {
        stdio: ['ignore', 'pipe', 'ignore']
      }
    )
    children.add(child)
    let output = ''
    for await (const data of child.stdout) {
      output += data
      if (output.includes('STATE RUNNING')) return child
    }
    return assert.fail(`${program} has ended: ${output}`)
  }

  for (const [guarantee, protocol] of [
    ['at_least_once', 'classic'],
    ['exactly_once_v2', 'classic'],
    ['exactly_once_v2', 'streams']
  ] as const)
    test(`stopped and started in turn, with ${guarantee} in a ${protocol} group`, async (t) => {
      if (toolchain(t, 'Java with Maven', () => compiledJava('WordCount')) === undefined) return
      const { kafka, broker } = own
      const producer = kafka.producer()
      const applicationId = `words-${guarantee}-${protocol}`
      /** Words of this test alone. */
      const [a, b] = [`a-${applicationId}`, `b-${applicationId}`]
      const counted = (ofA: number, ofB: number) =>
        Promise.all(
          [counts, dailyCounts].map((topic) =>
            readUntil(kafka, topic, (last) => last.get(a) === ofA && last.get(b) === ofB)
          )
        )
      const send = (...values: string[]) =>
        producer.sendBatch(
          lines,
          values.map((value) => ({ value, timestamp }))
        )
      const startWords = () => startJava('WordCount', applicationId, stateDir, guarantee, protocol)
      const startOurs = async (): Promise<KafkaStreams> => {
        const options = {
          brokers: broker.bootstrapServers,
          processingGuarantee: guarantee,
          groupProtocol: protocol,
          commitIntervalMs: 100
        }
        const streams = new KafkaStreams(wordCount(), { applicationId, ...options })
        t.after(() => streams.close())
        await streams.start()
        return streams
      }

      const java = await startWords()
      await send(`${a} ${b} ${a}`, a)
      await counted(3, 1)

      const ours = await startOurs()
      await send(`${a} ${b}`, b)
      await counted(4, 3)

      java.kill('SIGTERM')
      await once(java, 'exit')
      await send(`${a} ${b}`)
      await counted(5, 4)
      // The other partition may still be restored.
      assert.equal(ours.keyValueStore<string, number>('words', { staleStores: true }).get(a), 5)

      const successor = await startWords()
      await ours.close()
      await send(`${b} ${b}`)
      await counted(5, 6)
      // The next test counts the same lines into the same topic.
      successor.kill('SIGKILL')
      await once(successor, 'exit')
    })
  test('a topology of many operators is the same to a streams group', async (t) => {
    if (toolchain(t, 'Java with Maven', () => compiledJava('ManyOperators')) === undefined) return
    await startJava('ManyOperators', 'many', stateDir)
    const options = { applicationId: 'many', brokers: own.broker.bootstrapServers, groupProtocol: 'streams' } as const
    await using streams = new KafkaStreams(manyOperators(), options)
    await streams.start()
  })
})
