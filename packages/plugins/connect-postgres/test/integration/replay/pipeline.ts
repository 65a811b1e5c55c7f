// PostgreSQL, a broker and a standalone Connect worker, each in its own process.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Kafka } from '@odradek/client'
import { freePort, startBroker } from '../../../../../../test/support/brokers.ts'
import { Server, soon, TestDatabase } from '../../../../../../test/support/postgres/instance.ts'
import { postgresPrograms, repositoryRoot } from '../../../../../../test/support/toolchains.ts'
import { guideSettings } from '../../../../iceberg/test/integration/model/guide.ts'

type Settings = Record<string, string>
type Statuses = Record<string, { status: { tasks: { trace?: string }[] } }>

export class WorkerProcess implements AsyncDisposable {
  readonly url: string
  readonly logPath: string
  readonly #folder: string
  readonly #connectors = new Map<string, Settings>()
  #child: ChildProcess | undefined

  constructor(folder: string, settings: Settings) {
    this.url = settings.listeners
    this.logPath = join(folder, 'worker.log')
    this.#folder = folder
    const lines = Object.entries(settings).map((entry) => entry.join('='))
    writeFileSync(join(folder, 'worker.properties'), lines.join('\n'))
  }

  get pid(): number {
    return this.#child?.pid ?? assert.fail('the worker has not started')
  }

  /** A standalone worker stores only offsets, so this creates its connectors again. */
  async start(): Promise<void> {
    const log = openSync(this.logPath, 'a')
    const args = [join(repositoryRoot, 'packages/programs/cli/bin/connect-standalone.mjs'), 'worker.properties']
    this.#child = spawn(process.execPath, args, { cwd: this.#folder, stdio: ['ignore', log, log] })
    closeSync(log)
    await soon(async () => assert.ok((await fetch(`${this.url}/health`)).ok))
    for (const [name, settings] of this.#connectors) await this.#put(name, settings)
  }

  async kill(): Promise<void> {
    if (this.#child?.kill('SIGKILL')) await once(this.#child, 'exit')
  }

  async ensureConnector(name: string, settings: Settings): Promise<void> {
    if (this.#connectors.has(name)) return
    this.#connectors.set(name, settings)
    await this.#put(name, settings)
  }

  /** The error of each connector that has a failed task. */
  async failures(): Promise<Map<string, string>> {
    const statuses = (await (await fetch(`${this.url}/connectors?expand=status`)).json()) as Statuses
    return new Map(
      Object.entries(statuses).flatMap(([name, { status }]) =>
        status.tasks.flatMap(({ trace }) => (trace ? [[name, trace.replace(/\n\s+at .*/g, '')] as const] : []))
      )
    )
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill()
  }

  async #put(name: string, settings: Settings): Promise<void> {
    const response = await fetch(`${this.url}/connectors/${encodeURIComponent(name)}/config`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ ...settings, name })
    })
    assert.ok(response.ok, await response.text())
  }
}

export interface Pipeline {
  readonly kafka: Kafka
  readonly worker: WorkerProcess
  readonly database: TestDatabase
  /** The guide's source, for all tables of the `public` schema. */
  readonly sourceSettings: Settings
}

/** Disposing of `stack` stops all processes. */
export async function startPipeline(
  stack: AsyncDisposableStack,
  options: { folder: string; broker: Settings; worker: Settings }
): Promise<Pipeline> {
  const server = new Server(postgresPrograms(), await freePort())
  stack.defer(() => server.stop('SIGQUIT').then(() => rmSync(server.folder, { recursive: true })))
  await server.start('timezone=UTC')
  const database = stack.use(new TestDatabase(server, 'postgres'))

  const broker = stack.use(await startBroker({ kind: 'odradek', overrides: options.broker }))
  const kafka = stack.use(new Kafka({ brokers: broker.bootstrapServers }))
  const worker = stack.use(
    new WorkerProcess(options.folder, {
      ...guideSettings('bootstrap.servers=localhost:9092'),
      'bootstrap.servers': broker.bootstrapServers,
      listeners: `http://127.0.0.1:${await freePort()}`,
      ...options.worker
    })
  )
  await worker.start()

  const guide = guideSettings('connector.class=PostgresSource')
  const { 'schema.exclude.list': _, ...connection } = database.source
  const sourceSettings = { ...guide, ...connection, 'table.include.list': 'public[.].*', 'unlogged.changes': 'evolve' }
  return { kafka, worker, database, sourceSettings }
}
