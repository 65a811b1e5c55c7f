// Tiered topics that Apache Kafka and Odradek hand to each other or share, and `odradek start --tier` with a real S3
// server.
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { globSync, mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import { Kafka } from '@odradek/client'
import { eventually } from '../client/eventually.ts'
import { type BrokerKind, freePort, shortBrokerSessions, startBroker, temporaryDir } from '../support/brokers.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { startSeaweed } from '../support/seaweed.ts'
import { aivenSettings, localTieredSettings, quickTiering } from '../support/tiered.ts'
import {
  aivenClassPath,
  quickJava,
  repositoryRoot,
  seaweedProgram,
  tieredClassPath,
  toolchain
} from '../support/toolchains.ts'

const WAIT_MS = 120_000
const ledger = { topic: 'ledger', partition: 0 }
const run = promisify(execFile)
const bin = (name: string): string => join(repositoryRoot, 'node_modules/.bin', name)

function folder(t: TestContext): string {
  const path = temporaryDir('tiered')
  t.after(() => rmSync(path, { recursive: true, force: true }))
  return path
}

/** The tiered topic, and the records that were committed to it. */
class Ledger {
  readonly #committed: { offset: number; key: string; timestamp: number }[] = []
  #rounds = 0
  #lastTimestamp = 0

  async create(brokers: string, replicas: readonly number[]): Promise<void> {
    await using kafka = new Kafka({ brokers })
    const configs = {
      'remote.storage.enable': 'true',
      'retention.ms': '-1',
      'local.retention.ms': '1000',
      'segment.bytes': '1048576'
    }
    const topic = { name: ledger.topic, replicasAssignments: { 0: replicas }, configs }
    await eventually(() => kafka.admin().createTopics([topic], { ifNotExists: true }), WAIT_MS)
  }

  /** Three transactions over three segments. The second is aborted, and spans two of them. */
  async write(brokers: string): Promise<void> {
    await using kafka = new Kafka({ brokers })
    const round = this.#rounds++
    const producer = kafka.producer({ transactionalId: `writer-${round}`, maxBlockMs: WAIT_MS })
    await producer.initTransactions()
    for (const part of ['first', 'aborted', 'last']) {
      producer.beginTransaction()
      const send = async (index: number) => {
        const key = `${round} ${part} ${index}`
        const timestamp = Math.max(Date.now(), this.#lastTimestamp) + 1
        this.#lastTimestamp = timestamp
        const { offset } = await producer.send(ledger.topic, { key, value: key.padEnd(10_000, key), timestamp })
        return { offset, key, timestamp }
      }
      // The first record waits for the marker before it, so the timestamp of each other one is the highest so far.
      const sent = [await send(0), ...(await Promise.all(Array.from({ length: 79 }, (_, index) => send(index + 1))))]
      await (part === 'aborted' ? producer.abortTransaction() : producer.commitTransaction())
      if (part !== 'aborted') this.#committed.push(...sent)
    }
    // A commit is acknowledged before its marker is written. After a kill in between, Apache Kafka can skip the marker
    // (KAFKA-20734).
    await eventually(async () => {
      const [{ state }] = (await kafka.admin().describeTransactions([`writer-${round}`])).values()
      assert.equal(state, 'CompleteCommit')
    }, WAIT_MS)
  }

  /** Resolves when the leader has none of the committed records on its disk. */
  async whenRemote(brokers: string): Promise<void> {
    await using kafka = new Kafka({ brokers })
    const lastOffset = this.#committed.at(-1)?.offset ?? 0
    await eventually(async () => assert.ok((await listOffset(kafka, 'earliestLocal')) > lastOffset), WAIT_MS)
  }

  /** Apache Kafka responds with errors until it has loaded the metadata of the remote segments. */
  async check(brokers: string, leader: BrokerKind): Promise<void> {
    await using kafka = new Kafka({ brokers })
    const sample = this.#committed[this.#committed.length - 40]
    const read = async () => ({
      records: await readCommitted(kafka, this.#committed.length),
      start: await listOffset(kafka, 'earliest'),
      byTime: await listOffset(kafka, { timestamp: sample.timestamp })
    })
    const found = await (leader === 'apache' ? eventually(read, WAIT_MS) : read())
    assert.deepEqual(found, { records: this.#committed, start: 0, byTime: sample.offset })
  }
}

async function listOffset(kafka: Kafka, spec: 'earliest' | 'earliestLocal' | { timestamp: number }): Promise<number> {
  const [{ offset }] = (await kafka.admin().listOffsets([{ ...ledger, spec }], { timeoutMs: WAIT_MS })).values()
  return offset
}

async function readCommitted(kafka: Kafka, count: number) {
  await using consumer = kafka.consumer({ isolationLevel: 'read_committed', autoOffsetReset: 'none' })
  consumer.assign([ledger])
  consumer.seek(ledger, 0)
  const records = []
  while (records.length < count) {
    const polled = await consumer.poll({ timeoutMs: WAIT_MS })
    assert.notEqual(polled.count, 0, `nothing follows ${records.length} of ${count} records`)
    for (const { offset, key, value, timestamp } of polled) {
      assert.equal(String(value), String(key).padEnd(10_000, String(key)))
      records.push({ offset, key: String(key), timestamp })
    }
  }
  return records
}

type Turn = readonly [kind: BrokerKind, end?: 'stop' | 'kill']

/**
 * Each broker reads what all before it have written, and writes more. One that is killed leaves records that are not
 * copied yet.
 */
async function handOver(dataDir: string, classPath: string, settings: Record<string, string>, turns: readonly Turn[]) {
  const topic = new Ledger()
  const overrides = { ...settings, ...quickTiering(1), ...shortBrokerSessions }
  const port = await freePort()
  for (const [index, [kind, end]] of turns.entries()) {
    await using broker = await startBroker({ kind, dataDir, port, classPath, overrides, startTimeoutMs: WAIT_MS })
    const brokers = broker.bootstrapServers
    try {
      await eventually(() => assert.match(broker.output(), /Kafka Server started/), WAIT_MS)
      await (index === 0 ? topic.create(brokers, [1]) : topic.check(brokers, kind))
      if (end !== undefined) {
        await topic.write(brokers)
        await topic.whenRemote(brokers)
      }
      if (end === 'kill') await topic.write(brokers)
    } catch (cause) {
      throw new Error(`turn ${index} of ${kind} has failed:\n${broker.output().slice(-8000)}`, { cause })
    }
    await (end === 'stop' ? broker.stop() : broker.kill())
  }
}

test('Kafka 4.4 with LocalTieredStorage hands a tiered topic over and takes it back, clean and after kill -9', async (t) => {
  if (toolchain(t, 'Apache Kafka 4.4 with LocalTieredStorage', tieredClassPath) === undefined) return
  const dataDir = folder(t)
  await handOver(dataDir, tieredClassPath(), localTieredSettings(folder(t)), [
    ['apache', 'stop'],
    ['odradek', 'stop'],
    ['apache', 'kill'],
    ['odradek', 'kill'],
    ['apache']
  ])
  const files = globSync(join(dataDir, '__remote_log_metadata-*/*.log')).join()
  const args = ['--remote-log-metadata-decoder', '--files', files]
  const [ours, theirs] = await Promise.all([
    run(bin('kafka-dump-log'), args),
    run('java', [...quickJava(), '-cp', tieredClassPath(), 'org.apache.kafka.tools.DumpLogSegments', ...args])
  ])
  const payloads = (text: string) => text.match(/payload: .*/g)
  assert.match(ours.stdout, /COPY_SEGMENT_FINISHED/)
  assert.deepEqual(payloads(ours.stdout), payloads(theirs.stdout))
})

test("Kafka with Aiven's plug-in hands a compressed tiered topic over and takes it back", async (t) => {
  if (toolchain(t, "Apache Kafka with Aiven's plug-in", aivenClassPath) === undefined) return
  const settings = {
    ...aivenSettings(folder(t)),
    'rsm.config.compression.enabled': 'true',
    'rsm.config.custom.metadata.fields.include': 'REMOTE_SIZE'
  }
  await handOver(folder(t), aivenClassPath(), settings, [['apache', 'kill'], ['odradek', 'stop'], ['apache']])
})

test('brokers of both kinds share a tiered topic, and an empty one of each kind begins at the local start', async (t) => {
  if (toolchain(t, 'Apache Kafka 4.4 with LocalTieredStorage', tieredClassPath) === undefined) return
  const [APACHE, ODRADEK, THIRD] = [2, 3, 4]
  await using cluster = await ProcessCluster.start(
    [
      { kind: 'odradek', roles: 'controller' },
      { kind: 'apache', roles: 'broker' },
      { kind: 'odradek', roles: 'broker' },
      { kind: 'odradek', roles: 'broker' }
    ],
    {
      ...localTieredSettings(folder(t)),
      ...quickTiering(3),
      ...shortBrokerSessions,
      'transaction.state.log.replication.factor': '3'
    },
    { classPath: tieredClassPath() }
  )
  const brokers = cluster.node(THIRD).bootstrapServers
  await using kafka = new Kafka({ brokers })
  const [admin, metadata] = [kafka.admin(), kafka.consumer()]
  const topic = new Ledger()
  const partition = async () => (await admin.describeTopics([ledger.topic])).get(ledger.topic)?.partitions[0]
  const whenInSync = (id: number, isInSync: boolean) =>
    eventually(
      async () =>
        assert.equal(
          (await partition())?.isr.some((node) => node.id === id),
          isInSync
        ),
      WAIT_MS
    )
  const makeLeader = (id: number) =>
    eventually(async () => {
      const replicas = [id, ...[APACHE, ODRADEK, THIRD].filter((other) => other !== id)]
      await admin.alterPartitionReassignments([{ ...ledger, targetReplicas: replicas }])
      await admin.electLeaders('PREFERRED', [ledger]).outcomes()
      assert.equal((await partition())?.leader?.id, id)
    }, WAIT_MS)
  /** The new broker can have the old records only from the store, and must then serve them. */
  const replace = async (id: number, kind: BrokerKind): Promise<void> => {
    await topic.write(brokers)
    await topic.whenRemote(brokers)
    await eventually(async () => {
      const partitions = [...(await metadata.listTopics()).values()].flat()
      assert.deepEqual(
        partitions.filter(({ inSyncReplicas }) => inSyncReplicas.length < 3),
        []
      )
    }, WAIT_MS)
    const { dataDir } = cluster.node(id)
    await cluster.kill(id)
    rmSync(dataDir, { recursive: true })
    await whenInSync(id, false)
    await cluster.startNode(id)
    await whenInSync(id, true)
    await makeLeader(id)
    assert.ok((await eventually(() => listOffset(kafka, 'earliestLocal'), WAIT_MS)) > 0)
    await topic.check(brokers, kind)
  }
  try {
    await topic.create(brokers, [APACHE, ODRADEK, THIRD])
    await replace(ODRADEK, 'odradek')
    await replace(APACHE, 'apache')
  } catch (cause) {
    throw new Error(cluster.output(), { cause })
  }
})

test('odradek start --tier keeps the records of three brokers in S3, until their topic is deleted', async (t) => {
  if (toolchain(t, 'SeaweedFS', seaweedProgram) === undefined) return
  await using seaweed = await startSeaweed()
  const data = join(folder(t), 'data')
  mkdirSync(data)
  const overrides = Object.entries(quickTiering()).flatMap((setting) => ['--override', setting.join('=')])
  const args = [
    'start',
    '--tier',
    's3://records/a/b',
    '--brokers',
    '3',
    '--port',
    '0',
    '--console',
    'off',
    '--data',
    data
  ]
  const child = spawn(bin('odradek'), [...args, ...overrides], { env: { PATH: process.env.PATH, ...seaweed.env } })
  const closed = once(child, 'close')
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  try {
    const welcome = /bootstrap server +(\S+)\n.*\n +tiered storage +s3:\/\/records\/a\/b,/
    const [, brokers] = await eventually(() => welcome.exec(output) ?? assert.fail('no welcome'), WAIT_MS)
    const topic = new Ledger()
    await topic.create(brokers, [1, 2, 3])
    await topic.write(brokers)
    await topic.whenRemote(brokers)
    await topic.check(brokers, 'odradek')
    assert.match((await seaweed.keys()).join(), /a\/b\/ledger-.{22}\/0\/0{20}-.{22}\.rsm-manifest/)
    await using kafka = new Kafka({ brokers })
    await kafka.admin().deleteTopics([ledger.topic])
    await eventually(async () => assert.deepEqual(await seaweed.keys(), []), 2 * WAIT_MS)
  } catch (cause) {
    throw new Error(output.slice(-8000), { cause })
  } finally {
    child.kill('SIGTERM')
    await closed
  }
})
