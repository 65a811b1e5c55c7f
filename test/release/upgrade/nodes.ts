// The nodes of a run: one secured node, or three that have joined one another. Restarts follow the manual's rolling
// upgrade, and each is checked with the commands of these sources.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { globSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Kafka } from '@odradek/client'
import { assertOnlyListedFiles } from '../../cluster/unlisted-files.ts'
import { readJson } from '../formats/format.ts'
import { findOdradekCommand } from '../previous/checkout.ts'
import { ROOT } from '../releases.ts'
import type { Processes, RunningProcess } from './processes.ts'

/** Of every part's user. Commands find it in the variable of this name. */
export const PASSWORD = 'upgrade-secret'
const HOUR_MS = 3_600_000

export class Nodes {
  readonly ids: readonly number[]
  readonly brokers: string
  readonly isSecured: boolean
  /** The times between which a node was stopped and started again. */
  readonly restarts: { readonly fromMs: number; readonly toMs: number }[] = []
  /** The setting of the first node at its next start. */
  retentionHours = 720
  readonly #processes: Processes
  readonly #ports: readonly number[]
  readonly #running = new Map<number, { readonly checkout: string; readonly node: RunningProcess }>()

  constructor(processes: Processes, ports: readonly number[]) {
    this.#processes = processes
    this.#ports = ports
    this.ids = ports.map((_, index) => index + 1)
    this.brokers = ports.map((port) => `localhost:${port}`).join()
    this.isSecured = ports.length === 1
  }

  get caFile(): string {
    return join(this.#processes.folder, 'data-1-secure/ca.pem')
  }

  get #adminFile(): string {
    return join(this.#processes.folder, 'data-1-secure/admin.properties')
  }

  /** The options of a client. */
  login(username: string, password: string, mechanism: 'plain' | 'scram-sha-512' = 'scram-sha-512') {
    if (!this.isSecured) return { brokers: this.brokers }
    return {
      brokers: this.brokers,
      tls: { ca: readFileSync(this.caFile, 'utf8') },
      sasl: { mechanism, username, password }
    }
  }

  async start(checkout: string, resources: readonly object[]): Promise<void> {
    for (const id of this.ids) await this.#start(checkout, id)
    if (!this.isSecured) await this.#odradek(checkout, 'cluster', 'replicas', '3', '--min-isr', '2')

    const file = join(this.#processes.folder, 'resources.yaml')
    writeFileSync(file, resources.map((resource) => JSON.stringify(resource)).join('\n---\n'))
    await this.#odradek(checkout, 'apply', file)
  }

  async checkBeforeUpgrade(): Promise<void> {
    await this.#checkVersions()
    await this.#odradek(ROOT, 'cluster', 'may-upgrade', '--wait', '120')
    await this.backUp()
    await this.backUp()
  }

  async restart(checkout: string, id: number): Promise<void> {
    // A single node cannot stop without an outage.
    if (!this.isSecured) await this.#odradek(checkout, 'node', 'may-stop', String(id), '--wait', '120')
    const fromMs = Date.now()
    await this.#running.get(id)?.node.stop()
    await this.#start(checkout, id)
    this.restarts.push({ fromMs, toMs: Date.now() })
    await this.#checkVersions()
  }

  /** A backup must not leave settings that old nodes hide: the next one takes those for secrets, or for lost metadata. */
  async backUp(): Promise<void> {
    const location = join(this.#processes.folder, 'backups')
    await this.#odradek(ROOT, 'backup', location)

    const manifests = globSync(`${location}/backups/*.json`)
    assert.ok(manifests.length > 0)
    for (const file of manifests) assert.doesNotMatch(readFileSync(file, 'utf8'), /metadataSince|the setting odradek/)
  }

  /** Every node has the first node's settings, and `odradek doctor` of the checkout finds no problem. */
  async checkHealth(checkout: string): Promise<void> {
    const password = this.isSecured ? /password="(.*)"/.exec(readFileSync(this.#adminFile, 'utf8'))?.[1] : ''
    await using kafka = new Kafka(this.login('admin', password ?? '', 'plain'))
    for (const id of this.ids) {
      await this.#processes.waitUntil(`node ${id} has the cluster's settings`, async () => {
        const [{ entries }] = (await kafka.admin().describeConfigs([{ type: 'BROKER', name: String(id) }])).values()
        for (const [name, value] of Object.entries(this.#clusterSettings))
          assert.equal(entries.get(name)?.value, `${value}`, name)
      })
    }
    await this.#processes.waitUntil('odradek doctor passes', () => this.#odradek(checkout, 'doctor'))
  }

  checkFiles(): void {
    for (const id of this.ids)
      assertOnlyListedFiles(
        readdirSync(join(this.#processes.folder, `data-${id}`), { recursive: true, encoding: 'utf8' })
      )
  }

  get #clusterSettings(): Record<string, number> {
    return { 'log.retention.hours': this.retentionHours, 'log.cleaner.min.compaction.lag.ms': HOUR_MS }
  }

  /** Only the first node has the cluster's settings. The others inherit them. */
  async #start(checkout: string, id: number): Promise<void> {
    const settings = {
      'odradek.schema.registry.listener': 'off',
      'offsets.topic.num.partitions': 3,
      'transaction.state.log.num.partitions': 3,
      'share.coordinator.state.topic.num.partitions': 3,
      ...(id === 1 && this.#clusterSettings)
    }
    const args = [
      ...[findOdradekCommand(checkout), 'start', '--console', 'off'],
      ...['--port', String(this.#ports[id - 1]), '--data', `data-${id}`],
      ...(this.isSecured ? ['--secure'] : ['--host', 'localhost', '--voter']),
      ...(id === 1 ? [] : ['--join', `localhost:${this.#ports[0]}`]),
      ...Object.entries(settings).flatMap(([name, value]) => ['--override', `${name}=${value}`])
    ]
    const launch = { args, cwd: this.#processes.folder, ready: /bootstrap server {2}/ }
    this.#running.set(id, { checkout, node: await this.#processes.start(`node-${id}`, launch) })
  }

  #checkVersions(): Promise<void> {
    const readVersion = (checkout: string) => readJson<{ version: string }>(join(checkout, 'package.json')).version
    return this.#processes.waitUntil('odradek node ls shows the versions', async () => {
      const lines = (await this.#odradek(ROOT, 'node', 'ls', '-o', 'json')).trim().split('\n')
      assert.deepEqual(
        lines.map((line) => JSON.parse(line).version),
        Array.from(this.#running.values(), ({ checkout }) => readVersion(checkout))
      )
    })
  }

  async #odradek(checkout: string, ...args: string[]): Promise<string> {
    const connection = ['-b', this.brokers, ...(this.isSecured ? ['--command-config', this.#adminFile] : [])]
    const all = [findOdradekCommand(checkout), ...args, ...connection]
    return (await promisify(execFile)(process.execPath, all, { env: { ...process.env, PASSWORD } })).stdout
  }
}
