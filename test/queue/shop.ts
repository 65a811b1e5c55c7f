// The service of examples/shop on three nodes, through a deployment and kills. It runs in
// test/package/publish-features.e2e.ts, which has a project with the installed package.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { Kafka } from '@odradek/queue'
import type { Order } from '../../examples/shop/service/orders.ts'
import { freePort, shortBrokerSessions } from '../support/brokers.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { PASSWORD, postgresTest, soon, type TestDatabase } from '../support/postgres/server.ts'
import { repositoryRoot } from '../support/toolchains.ts'

const SETTINGS = {
  ...shortBrokerSessions,
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
  'transaction.state.log.replication.factor': '3',
  'transaction.state.log.min.isr': '2',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
  'share.coordinator.state.topic.num.partitions': '3',
  'share.coordinator.state.topic.replication.factor': '3',
  'share.coordinator.state.topic.min.isr': '2'
}
const ORDER_INTERVAL_MS = 25

export function testShop(findProject: () => string): void {
  postgresTest(
    'runs the shop through a deployment and kills, and every order is accounted for',
    async (database, t) => {
      const project = findProject()
      const builtPackage = join(project, 'node_modules/odradek')
      const nodes = Array.from({ length: 3 }, () => ({ kind: 'odradek' as const }))
      await using cluster = await ProcessCluster.start(nodes, SETTINGS, { builtPackage })
      await using kafka = new Kafka({ brokers: cluster.bootstrapServers, logger: {} })

      const folder = copyShop(project)
      const url = `postgres://postgres:${encodeURIComponent(PASSWORD)}@127.0.0.1:${database.server.port}/${database.name}`
      const env = { BROKERS: cluster.bootstrapServers, DATABASE_URL: url, DRAIN_MS: '200' }
      using first = new Instance(folder, await freePort(), env)
      using second = new Instance(folder, await freePort(), env)
      const instances = [first, second]
      await Promise.all(instances.map((instance) => instance.start()))

      await using customers = new Customers(instances)
      await awaitMoreReceipts(database)
      await soon(async () => assert.ok(Number(await first.get('/spent/c-0')) > 0))

      for (const instance of instances) {
        assert.equal(await instance.end('SIGTERM'), 0, instance.output)
        await instance.start()
        await awaitMoreReceipts(database)
      }

      await first.end('SIGKILL')
      await first.start()

      const [{ partitions }] = (await kafka.admin().describeTopics(['receipts.jobs'])).values()
      const leader = partitions[0].leader?.id ?? assert.fail('the queue has no leader')
      await cluster.kill(leader)
      await awaitMoreReceipts(database)
      await cluster.startNode(leader)

      await database.server.stop('SIGQUIT')
      await assert.rejects(second.get('/ready'), /status 503/)
      await database.server.start()
      await awaitMoreReceipts(database)

      const orders = await customers.finish()
      await accountFor(orders, { database, kafka, instances })
      for (const instance of instances) assert.equal(await instance.end('SIGTERM'), 0, instance.output)
      t.diagnostic(`${orders.length} orders`)
    }
  )
}

interface Shop {
  readonly database: TestDatabase
  readonly kafka: Kafka
  readonly instances: readonly Instance[]
}

/** Each order has a receipt or is a failed job, and counts once in its customer's spending. */
async function accountFor(orders: readonly Order[], { database, kafka, instances }: Shop): Promise<void> {
  const sortedIds = (some: readonly Order[]) => some.map(({ id }) => id).sort()
  const { good = [], bad = [] } = Object.groupBy(orders, ({ email }) => (email.includes('@') ? 'good' : 'bad'))
  await database.shows('SELECT id FROM orders ORDER BY 1', sortedIds(orders))
  await database.shows('SELECT count(*) FROM odradek.odradek_outbox', ['0'])
  await database.shows('SELECT order_id FROM receipts ORDER BY 1', sortedIds(good))

  const receipts = kafka.queue<Order>('receipts')
  await soon(async () => assert.deepEqual(await receipts.listWaiting(), []))
  const failed = await receipts.listFailed({ limit: 10_000 })
  assert.deepEqual(new Set(failed.map(({ key }) => key)), new Set(sortedIds(bad)))
  assert.deepEqual(new Set(failed.map(({ error }) => error.message)), new Set(['nobody is no address']))

  for (const [customer, own] of Map.groupBy(orders, (order) => order.customer)) {
    const spent = own.reduce((sum, { cents }) => sum + cents, 0)
    for (const instance of instances) {
      await soon(async () => assert.equal(Number(await instance.get(`/spent/${customer}`)), spent, customer))
    }
  }
}

async function awaitMoreReceipts(database: TestDatabase): Promise<void> {
  const [before] = await soon(() => database.sql('SELECT count(*) FROM receipts'))
  await database.shows(`SELECT count(*) >= ${before} + 20 FROM receipts`, ['t'])
}

function copyShop(project: string): string {
  const folder = join(project, 'shop')
  cpSync(join(repositoryRoot, 'examples/shop'), folder, { recursive: true })
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
  mkdirSync(join(folder, 'node_modules'))
  symlinkSync(join(repositoryRoot, 'node_modules/pg'), join(folder, 'node_modules/pg'))
  return folder
}

/** One instance of the service, across its restarts. */
class Instance implements Disposable {
  readonly host: string
  output = ''
  readonly #folder: string
  readonly #env: NodeJS.ProcessEnv
  #child: ChildProcess | undefined

  constructor(folder: string, port: number, env: NodeJS.ProcessEnv) {
    this.host = `127.0.0.1:${port}`
    this.#folder = folder
    this.#env = { ...env, SERVER: this.host, TMPDIR: join(folder, `tmp-${port}`) }
    mkdirSync(join(folder, `tmp-${port}`))
  }

  async start(): Promise<void> {
    const child = spawn(process.execPath, ['service/main.ts'], { cwd: this.#folder, env: this.#env })
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (this.output += text))
    this.#child = child
    await soon(() => this.get('/ready'))
  }

  async get(path: string): Promise<string> {
    assert.equal(this.#child?.exitCode, null, this.output)
    const response = await fetch(`http://${this.host}${path}`)
    const text = await response.text()
    assert.ok(response.ok, `${path} has status ${response.status}\n${this.output.slice(-3000)}`)
    return text
  }

  /** Resolves to the exit code. */
  async end(signal: NodeJS.Signals): Promise<number | null> {
    const child = this.#child
    assert.ok(child?.kill(signal) && child, `the instance has ended by itself:\n${this.output}`)
    const [exitCode] = await once(child, 'exit', { signal: AbortSignal.timeout(90_000) })
    return exitCode
  }

  [Symbol.dispose](): void {
    this.#child?.kill('SIGKILL')
  }
}

/** Places orders at the instances in turn, and repeats each until it is accepted. */
class Customers implements AsyncDisposable {
  readonly #accepted: Order[] = []
  readonly #running: Promise<void>
  #state: 'ordering' | 'finishing' | 'gone' = 'ordering'

  constructor(instances: readonly Instance[]) {
    this.#running = this.#order(instances)
  }

  /** Resolves to all orders, when the last one is accepted. */
  async finish(): Promise<Order[]> {
    this.#state = 'finishing'
    await soon(() => assert.equal(this.#state, 'gone'))
    return this.#accepted
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#state = 'gone'
    await this.#running
  }

  async #order(instances: readonly Instance[]): Promise<void> {
    for (let turn = 0; this.#state !== 'gone'; turn++) {
      await setTimeout(ORDER_INTERVAL_MS)
      const number = this.#accepted.length
      const email = number % 25 === 7 ? 'nobody' : 'ann@example.com'
      const order = { id: `o-${number}`, customer: `c-${number % 6}`, email, cents: 100 + number }

      const { host } = instances[turn % instances.length]
      const request = { method: 'POST', body: JSON.stringify(order), signal: AbortSignal.timeout(10_000) }
      const response = await fetch(`http://${host}/orders`, request).catch(() => undefined)
      if (response?.status !== 202) continue

      this.#accepted.push(order)
      if (this.#state === 'finishing') this.#state = 'gone'
    }
  }
}
