// The parts of the service, their Kafka resources, and their deployment. `connect` is a standalone worker that copies
// two tables through Kafka, and every other part is a program in service/.
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { findPackage } from '../previous/checkout.ts'
import { ROOT } from '../releases.ts'
import { type Nodes, PASSWORD } from './nodes.ts'
import type { Launch, Processes, RunningProcess } from './processes.ts'
import { STEPS, undoStep } from './steps.ts'

const CHANGE_TOPICS = ['shop.public.orders', 'shop.public.carts']
const TOPICS = ['orders', 'payments', 'clicks', 'receipts', 'totals', ...CHANGE_TOPICS]

/** Each part is a user with only these roles, which the latest release grants. So a new permission needs a step. */
const ROLES = {
  connect: [
    { role: 'producer', topic: CHANGE_TOPICS },
    { role: 'consumer', topic: CHANGE_TOPICS, group: 'connect-sink' }
  ],
  shop: [
    { role: 'producer', topic: 'clicks' },
    { role: 'outbox-relay', topic: ['orders', 'payments'] },
    { role: 'queue-creator', queue: 'charges' },
    { role: 'queue-producer', queue: 'charges' }
  ],
  billing: [{ role: 'consumer', topic: 'orders', group: 'billing' }],
  worker: [
    { role: 'queue-creator', queue: 'charges' },
    { role: 'queue-worker', queue: 'charges' }
  ],
  tracker: [{ role: 'consumer', topic: 'clicks', group: 'tracker' }],
  reports: [
    {
      role: 'streams-application',
      applicationId: 'reports',
      input: ['orders', 'payments'],
      output: ['receipts', 'totals']
    }
  ],
  audit: [{ role: 'consumer', topic: ['receipts', 'totals', CHANGE_TOPICS[0]], group: 'audit' }]
}
const CONNECT_ACLS = CHANGE_TOPICS.map((name) => ({
  resource: { type: 'topic', name },
  operations: ['DescribeConfigs']
}))

export type Part = keyof typeof ROLES
export const PARTS = Object.keys(ROLES) as Part[]
/** These keep files that only one process may use. The others overlap with their successors, as in a rolling deployment. */
const EXCLUSIVE: readonly Part[] = ['connect', 'reports']

/** For `odradek apply`. */
export function listResources({ hasUsers }: { hasUsers: boolean }): object[] {
  const declare = (kind: string, name: string, spec: object) => ({
    apiVersion: 'kafka.strimzi.io/v1',
    kind,
    metadata: { name },
    spec
  })
  const users = PARTS.map((part) =>
    declare('KafkaUser', part, {
      authentication: { type: 'scram-sha-512', password: `\${env:PASSWORD}` },
      authorization: { type: 'simple', roles: ROLES[part], acls: part === 'connect' ? CONNECT_ACLS : [] }
    })
  )
  return [...TOPICS.map((name) => declare('KafkaTopic', name, { partitions: 3 })), ...(hasUsers ? users : [])]
}

/** An installation of the service's programs. */
export interface Version {
  readonly checkout: string
  readonly folder: string
  readonly hasSteps: boolean
}

export function installVersion(version: Version): Version {
  const { checkout, folder, hasSteps } = version
  cpSync(join(import.meta.dirname, 'service'), folder, { recursive: true })
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
  symlinkSync(join(checkout, 'node_modules'), join(folder, 'node_modules'))
  for (const step of hasSteps ? [] : STEPS) {
    const file = join(folder, `${step.part}.ts`)
    writeFileSync(file, undoStep(readFileSync(file, 'utf8'), step))
  }
  return version
}

interface Surroundings {
  readonly processes: Processes
  readonly nodes: Nodes
  readonly databasePort: number
  readonly connectPort: number
}

export class Service {
  /** All that were started, the latest last. */
  readonly #instances: (RunningProcess & { readonly part: Part })[] = []
  readonly #surroundings: Surroundings

  constructor(surroundings: Surroundings) {
    this.#surroundings = surroundings
  }

  findLatest(part: Part): RunningProcess | undefined {
    return this.#instances.findLast((instance) => instance.part === part)
  }

  /** The instances that have stopped for lack of an upgrade step. */
  listFailed(): string[] {
    return this.#instances.filter(({ hasFailed }) => hasFailed).map(({ name }) => name)
  }

  /** Starts the part, or replaces its running instance. */
  async deploy(part: Part, version: Version): Promise<void> {
    const previous = this.findLatest(part)
    if (EXCLUSIVE.includes(part)) await previous?.stop()

    const name = `${part}-${this.#instances.filter((instance) => instance.part === part).length + 1}`
    const lacksSteps = version.checkout === ROOT && !version.hasSteps
    const mayFail = (printed: string): boolean =>
      lacksSteps && STEPS.some((step) => step.part === part && step.advice.test(printed))
    const launch = part === 'connect' ? this.#prepareConnect(version) : this.#prepareProgram(part, name)
    const started = await this.#surroundings.processes.start(name, { ...launch, cwd: version.folder, mayFail })
    this.#instances.push(Object.assign(started, { part }))
    await previous?.stop()
  }

  #prepareProgram(part: Part, instance: string): Omit<Launch, 'cwd'> {
    const { nodes, databasePort } = this.#surroundings
    const database = { host: '127.0.0.1', port: databasePort, user: 'postgres', ssl: false }
    const settings = JSON.stringify({ instance, login: nodes.login(part, PASSWORD), database })
    return { args: [`${part}.ts`], env: { SERVICE_SETTINGS: settings }, ready: /The part is ready/ }
  }

  #prepareConnect({ checkout, folder }: Version): Omit<Launch, 'cwd'> {
    const { nodes, databasePort, connectPort } = this.#surroundings
    const security = [
      'security.protocol=SASL_SSL',
      'sasl.mechanism=SCRAM-SHA-512',
      `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="connect" password="${PASSWORD}";`,
      'ssl.truststore.type=PEM',
      `ssl.truststore.location=${nodes.caFile}`
    ].flatMap((line) => ['', 'producer.', 'consumer.', 'admin.'].map((prefix) => prefix + line))
    const files = {
      'worker.properties': `bootstrap.servers=${nodes.brokers}
        listeners=http://127.0.0.1:${connectPort}
        key.converter=org.apache.kafka.connect.json.JsonConverter
        value.converter=org.apache.kafka.connect.json.JsonConverter
        offset.storage.file.filename=../connect.offsets
        ${nodes.isSecured ? security.join('\n') : ''}`,
      'source.properties': `name=source
        connector.class=PostgresSource
        database.hostname=127.0.0.1
        database.port=${databasePort}
        database.dbname=postgres
        database.user=postgres
        topic.prefix=shop
        table.include.list=public.orders,public.carts`,
      'sink.properties': `name=sink
        connector.class=PostgresSink
        topics=${CHANGE_TOPICS}
        connection.url=jdbc:postgresql://127.0.0.1:${databasePort}/postgres
        connection.user=postgres
        table.name.format=copy.\${source.table}
        insert.mode=upsert
        pk.mode=record_key
        delete.enabled=true
        truncate.enabled=true
        auto.create=true`
    }
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)

    const command = join(findPackage(checkout, '@odradek/cli'), 'bin/connect-standalone.mjs')
    return { args: [command, ...Object.keys(files)], ready: /Kafka Connect started/ }
  }
}
