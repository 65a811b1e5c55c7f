// Two instances of a service (faults-service.ts) with the least permissions, PostgreSQL and three brokers, all real
// processes. Every record, job and effect is compared with its row. SEED chooses the writes and the order of the faults,
// and FAULTS is a pattern for their names.
import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, fork } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { schema } from '@odradek/outbox'
import { Kafka } from '@odradek/queue'
import { createScratchFolder } from '../release/formats/format.ts'
import { freePort, quickHeartbeats, shortBrokerSessions } from '../support/brokers.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { postgresTest, soon, type TestDatabase } from '../support/postgres/server.ts'
import { repositoryRoot } from '../support/toolchains.ts'
import type { Command, Report } from './faults-service.ts'
import { connectionOptions } from './inbox-service.ts'
import { readCommitted } from './support.ts'

const SEED = Number(process.env.SEED ?? 1)
const ACCOUNTS = 8
const TAKEOVER_MS_MAX = 10_000

const TABLES = `CREATE TABLE accounts AS SELECT n::text AS id, 0 AS version FROM generate_series(0, ${ACCOUNTS - 1}) n;
  CREATE TABLE changes (account text, version integer, value text);
  CREATE TABLE ledger (id serial, account text, value text);
  CREATE TABLE mails (value text);
  ${schema};
  REVOKE CREATE ON SCHEMA public, odradek FROM writer;
  REVOKE TRUNCATE ON ALL TABLES IN SCHEMA public, odradek FROM writer`

const USER = `apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata: { name: shop }
spec:
  authorization:
    roles:
      - { role: outbox-relay, topic: changes }
      - { role: dead-letter-consumer, topic: changes, group: ledger, deadLetterTopic: changes.failed }
      - { role: queue-producer, queue: mail }
      - { role: queue-worker, queue: mail }
`

/** The service logs in on the first listener. The brokers and the test use the other one, as a superuser. */
const BROKERS = {
  ...shortBrokerSessions,
  ...quickHeartbeats,
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,REPLICATION:PLAINTEXT,CONTROLLER:PLAINTEXT',
  'inter.broker.listener.name': 'REPLICATION',
  'sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config':
    'org.apache.kafka.common.security.plain.PlainLoginModule required user_shop="secret";',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.replication.factor': '3',
  'share.coordinator.state.topic.replication.factor': '3',
  'group.share.min.session.timeout.ms': '6000',
  'group.share.session.timeout.ms': '6000',
  'group.share.record.lock.duration.ms': '15000'
}

class Instance {
  readonly child: ChildProcess
  readonly exit: Promise<unknown[]>
  readonly #reports: Report[] = []

  constructor(settings: object, log: string[]) {
    this.child = fork(join(import.meta.dirname, 'faults-service.ts'), [JSON.stringify(settings)], { silent: true })
    this.exit = once(this.child, 'exit')
    this.child.on('message', (report: Report) => this.#reports.push(report))
    for (const stream of [this.child.stdout, this.child.stderr]) stream?.on('data', (text) => log.push(String(text)))
  }

  /** Also forgets the earlier reports. */
  tell(command: Command): void {
    this.#reports.length = 0
    this.child.send(command)
  }

  has(report: Report): boolean {
    return this.#reports.includes(report)
  }

  async end(signal: NodeJS.Signals): Promise<unknown> {
    this.child.kill(signal)
    return (await this.exit)[0]
  }
}

class Service implements AsyncDisposable {
  readonly log: string[] = []
  readonly takeoversMs: number[] = []
  readonly instances = new Set<Instance>()
  readonly #settings: object
  #starts = 0

  constructor(settings: object) {
    this.#settings = settings
  }

  async start(): Promise<void> {
    const instance = new Instance({ ...this.#settings, seed: 1000 * SEED + ++this.#starts }, this.log)
    this.instances.add(instance)
    await soon(() => assert.ok(instance.has('started'), this.log.join('')))
  }

  /** Resolves to the first instance that reports `report` after the command. */
  find(command: Command, report: Report, among = [...this.instances]): Promise<Instance> {
    for (const each of among) each.tell(command)
    return soon(() => among.find((each) => each.has(report)) ?? assert.fail(this.log.join('')))
  }

  findLeader(): Promise<Instance> {
    return this.find('resume', 'sent')
  }

  async awaitTakeover(leader: Instance): Promise<void> {
    const startMs = performance.now()
    const others = [...this.instances].filter((each) => each !== leader)
    await this.find('resume', 'sent', others)
    this.takeoversMs.push(Math.round(performance.now() - startMs))
  }

  async replace(leader: Instance, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    const [code] = await Promise.all([leader.end(signal), this.awaitTakeover(leader)])
    assert.equal(code, signal === 'SIGTERM' ? 0 : null, this.log.join(''))
    this.instances.delete(leader)
    await this.start()
  }

  async freeze(leader: Instance): Promise<void> {
    leader.child.kill('SIGSTOP')
    await this.awaitTakeover(leader)
    await sleep(1500)
    leader.tell('resume')
    leader.child.kill('SIGCONT')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.instances].map((each) => each.end('SIGKILL')))
  }
}

function listFaults(service: Service, cluster: ProcessCluster, { server }: TestDatabase) {
  const hold = (point: Command) => service.find(point, 'held')
  const crashBroker = async (id: number): Promise<void> => {
    await cluster.kill(id)
    await service.findLeader()
    await cluster.startNode(id)
  }
  return Object.entries({
    'kill after a claim': async () => service.replace(await hold('after its claim'), 'SIGKILL'),
    'kill after a commit': async () => service.replace(await hold('after its commit in Kafka'), 'SIGKILL'),
    'freeze after a claim': async () => service.freeze(await hold('after its claim')),
    'freeze at any point': async () => service.freeze(await service.findLeader()),
    deployment: async () => service.replace(await service.findLeader(), 'SIGTERM'),
    'database crash after a commit': async () => {
      await hold('after its commit in Kafka')
      await server.stop('SIGQUIT')
      for (const each of service.instances) each.tell('resume')
      // This outlasts the consumer's retries.
      await sleep(8000)
      await server.start()
    },
    'broker crash': () => crashBroker(1 + (SEED % 3)),
    'second broker crash': () => crashBroker(1 + ((SEED + 1) % 3))
  }).filter(([name]) => name.match(process.env.FAULTS ?? ''))
}

async function setUp(kafka: Kafka, brokers: string): Promise<void> {
  await kafka.admin().createTopics([
    { name: 'changes', numPartitions: 3 },
    { name: 'changes.failed', numPartitions: 3, configs: { 'retention.ms': '-1' } }
  ])
  await kafka.queue('mail', { partitions: 2 }).setUp()
  using folder = createScratchFolder()
  const file = join(folder.path, 'user.yaml')
  writeFileSync(file, USER)
  execFileSync(join(repositoryRoot, 'node_modules/.bin/odradek'), ['apply', file, '-b', brokers])
}

/** Workers delete finished jobs, so the queue's topic is read during the run. A retry is a copy of its job. */
function watchJobs(kafka: Kafka): string[] {
  const jobs: string[] = []
  const consumer = kafka.consumer({ groupId: 'test', isolationLevel: 'read_committed', autoOffsetReset: 'earliest' })
  const offsets = new Set<string>()
  void consumer.run('mail.jobs', (job) => {
    const position = `${job.partition}-${job.offset}`
    if (!offsets.has(position) && job.header('queue.retry') === undefined) jobs.push(String(job.value))
    offsets.add(position)
  })
  return jobs
}

/** Resolves to the number of committed changes. */
async function compare(kafka: Kafka, database: TestDatabase, jobs: readonly string[]): Promise<number> {
  await database.shows('SELECT count(*) FROM odradek.odradek_outbox', ['0'])
  const expected = await database.sql('SELECT value FROM changes ORDER BY account, version')
  const read = async (topic: string) => (await readCommitted(kafka, topic)).map(({ value }) => String(value))
  const byAccount = (a: string, b: string) => Number.parseInt(a, 10) - Number.parseInt(b, 10)
  assert.deepEqual((await read('changes')).sort(byAccount), expected)

  await soon(async () => {
    assert.partialDeepStrictEqual(await kafka.queue('mail').counts(), { waiting: 0, delayed: 0, failed: 0 })
    for (const table of ['ledger', 'mails']) {
      assert.deepEqual(await database.sql(`SELECT value FROM changes EXCEPT SELECT value FROM ${table}`), [])
    }
  })
  assert.deepEqual(await database.sql('SELECT value FROM ledger ORDER BY account, id'), expected)
  assert.deepEqual((await database.sql('SELECT value FROM mails')).sort(), expected.toSorted())
  assert.deepEqual(await read('changes.failed'), [])

  assert.ok(jobs.length > 0)
  assert.deepEqual(jobs, [...new Set(jobs)])
  return expected.length
}

postgresTest(
  `nothing is lost, repeated or reordered when instances, brokers and the database fail, seed ${SEED}`,
  async (database, context) => {
    const ports = [await freePort(), await freePort(), await freePort()]
    const nodes = ports.map((port) => ({ replication: { port, advertisedPort: port } }))
    await using cluster = await ProcessCluster.start(nodes, BROKERS)
    const brokers = ports.map((port) => `localhost:${port}`).join()
    await using kafka = new Kafka({ brokers, logger: {} })
    await Promise.all([database.sql(TABLES), setUp(kafka, brokers)])
    const jobs = watchJobs(kafka)

    await using service = new Service({
      brokers: cluster.bootstrapServers,
      sasl: { mechanism: 'plain', username: 'shop', password: 'secret' },
      connection: connectionOptions(database),
      accounts: ACCOUNTS
    })
    await Promise.all([service.start(), service.start()])
    await database.shows('SELECT EXISTS (TABLE ledger) AND EXISTS (TABLE mails)', ['t'])
    const startLog = service.log.join('')

    const faults = listFaults(service, cluster, database)
    for (let state = SEED; faults.length > 0;) {
      state = (state * 48_271) % 2_147_483_647
      const [[name, run]] = faults.splice(state % faults.length, 1)
      await run()
      await service.findLeader()
      context.diagnostic(`${name}: over after ${Math.round(process.uptime())} s`)
      await sleep(1000)
    }

    await Promise.all([...service.instances].map((each) => service.find('stop writing', 'stopped writing', [each])))
    context.diagnostic(`takeovers: ${service.takeoversMs.join(', ')} ms`)
    context.diagnostic(`${await compare(kafka, database, jobs)} changes`)
    assert.ok(Math.max(...service.takeoversMs) <= TAKEOVER_MS_MAX)
    assert.equal(startLog, '')
    assert.doesNotMatch(service.log.join(''), /\bERROR\b|AUTHORIZATION_FAILED/)
  },
  [{ isRestricted: true }]
)
