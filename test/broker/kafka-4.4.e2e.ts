// Apache Kafka 4.4.0 as the judge: log directories both ways, mixed clusters and quorums, an upgrade from 4.3 under
// load, and Java's clients with the new request versions. Kafka 4.3 appears where a cluster or a directory must still
// work with it.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import { gunzipSync } from 'node:zlib'
import { type Admin, Kafka } from '@odradek/client'
import { readTar, writeTree } from '@odradek/testkit'
import { nodeDisk } from '@odradek/world/node'
import { eventually } from '../client/eventually.ts'
import { settings, stateOf } from '../release/program.ts'
import {
  type BrokerKind,
  type BrokerOptions,
  type BrokerProcess,
  freePort,
  quickHeartbeats,
  startBroker,
  temporaryDir
} from '../support/brokers.ts'
import { Controllers } from '../support/controllers.ts'
import {
  compiledJava,
  kafka43ClassPath,
  kafka44ClassPath,
  quickJava,
  repositoryRoot,
  toolchain
} from '../support/toolchains.ts'

const WAIT_MS = 60_000
const run = promisify(execFile)
const command = (name: string, ...args: string[]) => run(join(repositoryRoot, 'node_modules/.bin', name), args)
const hasJava = (t: TestContext): boolean => toolchain(t, 'Apache Kafka 4.4', kafka44ClassPath) !== undefined

const start = (kind: BrokerKind, options: BrokerOptions = {}): Promise<BrokerProcess> =>
  startBroker({ kind, classPath: kafka44ClassPath(), startTimeoutMs: 120_000, ...options })

/** Node 2, a broker whose controller is `first`. */
async function startSecondBroker(
  kind: BrokerKind,
  first: BrokerProcess,
  options: BrokerOptions = {}
): Promise<BrokerProcess> {
  const port = await freePort()
  const overrides = {
    'process.roles': 'broker',
    'node.id': '2',
    'controller.quorum.voters': `1@localhost:${first.controllerPort}`,
    listeners: `PLAINTEXT://localhost:${port}`
  }
  return start(kind, { ...options, port, overrides })
}

function folder(t: TestContext): string {
  const path = temporaryDir('kafka44')
  t.after(() => rmSync(path, { recursive: true, force: true }))
  return path
}

async function levels(admin: Admin): Promise<unknown[]> {
  const { finalizedFeatures } = await admin.describeFeatures()
  return ['metadata.version', 'share.version'].map((name) => finalizedFeatures.get(name)?.maxVersionLevel)
}

async function values({ bootstrapServers }: BrokerProcess, topic: string, count: number): Promise<string[]> {
  const options = ['--topic', topic, '--partition', '0', '--offset', 'earliest', '--max-messages', String(count)]
  const { stdout } = await command(
    'kafka-console-consumer',
    '--bootstrap-server',
    bootstrapServers,
    '--timeout-ms',
    String(WAIT_MS),
    ...options
  )
  return stdout.trim().split('\n')
}

test("a directory of Kafka 4.4 is taken over, serves Java's 4.4 clients, and is given back", async (t) => {
  if (!hasJava(t)) return
  const dataDir = folder(t)
  const overrides = {
    'group.streams.initial.rebalance.delay.ms': '0',
    'group.streams.min.heartbeat.interval.ms': '500',
    'group.streams.heartbeat.interval.ms': '500',
    ...quickHeartbeats
  }
  {
    await using apache = await start('apache', { dataDir, overrides })
    await using kafka = new Kafka({ brokers: apache.bootstrapServers })
    await kafka.admin().createTopics([{ name: 'in', numPartitions: 1 }])
    await kafka.producer().send('in', { value: Buffer.from('a') })
  }
  {
    await using odradek = await start('odradek', { dataDir, overrides })
    await using kafka = new Kafka({ brokers: odradek.bootstrapServers })
    assert.deepEqual(await levels(kafka.admin()), [33, 2])
    const classPath = compiledJava('NewVersions', kafka44ClassPath())
    const flags = [...quickJava(classPath), '-Dorg.slf4j.simpleLogger.log.org.apache.kafka.clients.NetworkClient=debug']
    const { stdout, stderr } = await run(
      'java',
      [...flags, '-cp', classPath, 'NewVersions', odradek.bootstrapServers, folder(t)],
      { timeout: 180_000, maxBuffer: 64 << 20 }
    )
    assert.deepEqual(stdout.trim().split('\n'), [
      'committed: 1',
      'deleted again: GroupIdNotFoundException',
      'unregistered: ControllerIdNotRegisteredException',
      'streamed: a',
      'described: 1 NOT_STORED'
    ])
    const versions = {
      API_VERSIONS: 5,
      TXN_OFFSET_COMMIT: 6,
      DELETE_GROUPS: 3,
      STREAMS_GROUP_HEARTBEAT: 1,
      STREAMS_GROUP_DESCRIBE: 1
    }
    for (const [api, version] of Object.entries(versions))
      assert.ok(stderr.includes(`apiKey=${api}, apiVersion=${version},`), `${api} ${version} was used`)
    await kafka.producer().send('in', { value: Buffer.from('b') })
  }
  await using apache = await start('apache', { dataDir, overrides })
  await using kafka = new Kafka({ brokers: apache.bootstrapServers })
  assert.deepEqual(await values(apache, 'in', 2), ['a', 'b'])
  await eventually(async () => assert.match(JSON.stringify(await kafka.admin().listGroups()), /"app"/), WAIT_MS)
})

test('a broker of Odradek joins a cluster of Kafka 4.4 and replicates', async (t) => {
  if (!hasJava(t)) return
  await using apache = await start('apache')
  await using odradek = await startSecondBroker('odradek', apache)
  await using kafka = new Kafka({ brokers: odradek.bootstrapServers })
  await createReplicated(kafka.admin())
  assert.deepEqual(await levels(kafka.admin()), [33, 2])
  for (const partition of [0, 1]) await kafka.producer().send('both', { partition, value: Buffer.from('a') })
  assert.deepEqual(await values(odradek, 'both', 1), ['a'])
})

/** Each broker leads one partition, and a write needs both. */
function createReplicated(admin: Admin): Promise<unknown> {
  const topic = { name: 'both', numPartitions: 2, replicationFactor: 2, configs: { 'min.insync.replicas': '2' } }
  return eventually(() => admin.createTopics([topic]), WAIT_MS)
}

/** Writes a number after the other to the first partition of `topic`, until it is stopped. */
function startLoad(kafka: Kafka, topic: string) {
  const producer = kafka.producer({ deliveryTimeoutMs: 300_000 })
  const sent: string[] = []
  let isRunning = true
  const load = async (): Promise<void> => {
    while (isRunning) {
      await producer.send(topic, { partition: 0, value: Buffer.from(String(sent.length)) })
      sent.push(String(sent.length))
    }
  }
  const ended = load()
  // A failure is reported by `stop`.
  ended.catch(() => {})
  return {
    async advances(): Promise<void> {
      const count = sent.length + 10
      await Promise.race([ended, eventually(async () => assert.ok(sent.length >= count), WAIT_MS)])
    },
    async stop(): Promise<string[]> {
      isRunning = false
      await ended
      return sent
    }
  }
}

test('a cluster with a broker of Kafka 4.3 is upgraded and raised to 4.4 under load, and Kafka 4.4 opens its directory', async (t) => {
  if (toolchain(t, 'Apache Kafka 4.3 and 4.4', () => [kafka43ClassPath(), kafka44ClassPath()]) === undefined) return
  const [dataDir, apacheDir] = [folder(t), folder(t)]
  let sent: string[]
  {
    await using odradek = await start('odradek', { dataDir, format: ['--release-version', '4.3'] })
    await using old = await startSecondBroker('apache', odradek, { dataDir: apacheDir, classPath: kafka43ClassPath() })
    await using kafka = new Kafka({ brokers: odradek.bootstrapServers })
    const admin = kafka.admin()
    // Apache Kafka leads, and each write needs both brokers.
    const topic = { name: 'both', replicasAssignments: { 0: [2, 1] }, configs: { 'min.insync.replicas': '2' } }
    await eventually(() => admin.createTopics([topic], { ifNotExists: true }), WAIT_MS)
    const raise = ({ bootstrapServers }: BrokerProcess) =>
      command('kafka-features', '--bootstrap-server', bootstrapServers, 'upgrade', '--release-version', '4.4')
    const load = startLoad(kafka, 'both')
    await load.advances()
    await assert.rejects(raise(odradek), ({ stdout, stderr }) => /Broker 2 only supports/.test(stdout + stderr))
    assert.deepEqual(await levels(admin), [30, 1])

    await old.stop()
    await using apache = await startSecondBroker('apache', odradek, { dataDir: apacheDir })
    await load.advances()
    await raise(apache)
    await eventually(async () => assert.deepEqual(await levels(admin), [33, 2]), WAIT_MS)
    await load.advances()
    await eventually(async () => {
      await admin.electLeaders('PREFERRED', [{ topic: 'both', partition: 0 }]).catch(() => {})
      assert.equal((await admin.describeTopics(['both'])).get('both')?.partitions[0].leader?.id, 2)
    }, WAIT_MS)
    await load.advances()
    sent = await load.stop()
    assert.deepEqual(await values(apache, 'both', sent.length), sent)
    // Node 1 is opened alone, and its high watermark must be able to reach the last record then.
    await admin.incrementalAlterConfigs([
      { type: 'TOPIC', name: 'both', ops: [{ name: 'min.insync.replicas', value: '1' }] }
    ])
  }
  await using apache = await start('apache', { dataDir })
  await using kafka = new Kafka({ brokers: apache.bootstrapServers })
  assert.deepEqual(await levels(kafka.admin()), [33, 2])
  assert.deepEqual(await values(apache, 'both', sent.length), sent)
})

test('Kafka 4.3 replaces a broker that was added to a cluster of level 4.3 without a release version', async (t) => {
  const classPath = toolchain(t, 'Apache Kafka 4.3', kafka43ClassPath)
  if (classPath === undefined) return
  const dataDir = folder(t)
  await using first = await start('odradek', { format: ['--release-version', '4.3'] })
  {
    await using _added = await startSecondBroker('odradek', first, { dataDir })
    await using kafka = new Kafka({ brokers: first.bootstrapServers })
    const topic = { name: 'kept', replicasAssignments: { 0: [2] } }
    await eventually(() => kafka.admin().createTopics([topic], { ifNotExists: true }), WAIT_MS)
    await kafka.producer().send('kept', { value: 'a' })
  }
  await using apache = await startSecondBroker('apache', first, { dataDir, classPath })
  assert.deepEqual(await values(apache, 'kept', 1), ['a'])
})

test('Kafka 4.3 opens a directory of the first release of Odradek after this one has written to it', async (t) => {
  const classPath = toolchain(t, 'Apache Kafka 4.3', kafka43ClassPath)
  if (classPath === undefined) return
  const dataDir = folder(t)
  const read = (file: string) => readFileSync(join(repositoryRoot, 'test/release/fixtures/8ee7d4b', file))
  await writeTree(readTar(gunzipSync(read('killed.tar.gz'))), nodeDisk, dataDir)
  const overrides = Object.fromEntries(Object.entries(settings).map(([name, value]) => [name, String(value)]))
  const expected = JSON.parse(read('killed.json').toString())
  {
    await using odradek = await start('odradek', { dataDir, overrides })
    await using kafka = new Kafka({ brokers: odradek.bootstrapServers })
    const admin = kafka.admin()
    await admin.createTopics([{ name: 'new', configs: { 'max.decompressed.message.bytes': '1000' } }])
    const producer = kafka.producer({ transactionalId: 'new' })
    await producer.transaction((transaction) => transaction.send('new', { value: Buffer.from('a') }))
    // Its record is one that 4.3 cannot read.
    await assert.rejects(admin.unregisterController(2), /metadata.version/)
  }
  await using apache = await start('apache', { dataDir, overrides, classPath })
  await using kafka = new Kafka({ brokers: apache.bootstrapServers })
  const admin = kafka.admin()
  assert.deepEqual(await values(apache, 'new', 1), ['a'])
  await eventually(async () => assert.match(JSON.stringify(await admin.listTransactions()), /"new"/), WAIT_MS)
  await admin.deleteTopics(['new'])
  await eventually(async () => assert.deepEqual(await stateOf(kafka), expected), WAIT_MS)
})

test('a quorum with controllers of Kafka 4.4 unregisters a controller', async (t) => {
  if (!hasJava(t)) return
  const options = { classPath: kafka44ClassPath() }
  await using quorum = await Controllers.start(['apache', 'odradek', 'odradek'], options)
  await using kafka = new Kafka({ bootstrapControllers: quorum.bootstrapControllers })
  const admin = kafka.admin({ defaultApiTimeoutMs: WAIT_MS })
  const registered = (ids: number[]) =>
    eventually(
      async () => assert.deepEqual((await admin.describeCluster()).nodes.map(({ id }) => id).sort(), ids),
      WAIT_MS
    )
  await registered([1, 2, 3])
  await quorum.stop(3)
  // Each commit needs both implementations now.
  await eventually(
    () =>
      command(
        'kafka-cluster',
        'unregister-controller',
        '--bootstrap-controller',
        quorum.bootstrapControllers,
        '--id',
        '3'
      ),
    WAIT_MS
  )
  await registered([1, 2])
  quorum.start(3)
  await registered([1, 2, 3])
})
