// Workers of one cluster as processes of their own, with a broker in this process.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kafka } from '@odradek/client'
import { startKafka } from 'odradek'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { freePort } from '../support/brokers.ts'

const command = join(import.meta.dirname, '../../packages/programs/cli/bin/connect-distributed.mjs')

/** Each task counts to `until`, a few hundred numbers a second. */
const numbers = `export default {
  type: 'source',
  name: 'numbers',
  version: '1',
  tasks: (settings, tasksMax) => Array.from({ length: tasksMax }, (_, id) => ({ ...settings, id: String(id) })),
  async *read({ settings, signal, offsetOf }) {
    const partition = { id: settings.id }
    let last = Number((await offsetOf(partition))?.last ?? 0)
    while (!signal.aborted && last < Number(settings.until)) {
      const records = []
      for (let i = 0; i < 5; i++) {
        last++
        records.push({ key: settings.id, value: settings.id + ':' + last, partition, offset: { last } })
      }
      yield records
      await new Promise((resolve) => setTimeout(resolve, 10))
    }
    await new Promise((resolve) => signal.addEventListener('abort', resolve))
  }
}`

export class Processes implements AsyncDisposable {
  readonly folder: string
  readonly kafka: Kafka
  readonly #children: ChildProcess[] = []
  readonly #broker: Awaited<ReturnType<typeof startKafka>>

  static async start(): Promise<Processes> {
    const folder = await mkdtemp(join(tmpdir(), 'odradek-connect-'))
    await writeFile(join(folder, 'numbers.mjs'), numbers)
    return new Processes(folder, await startKafka())
  }

  private constructor(folder: string, broker: Awaited<ReturnType<typeof startKafka>>) {
    this.folder = folder
    this.#broker = broker
    this.kafka = new Kafka({ brokers: broker.bootstrapServers })
  }

  /** Resolves when the worker answers. */
  async worker(): Promise<{ url: string; child: ChildProcess }> {
    const port = await freePort()
    const url = `http://127.0.0.1:${port}`
    const file = join(this.folder, `${port}.properties`)
    const converter = 'org.apache.kafka.connect.storage.StringConverter'
    const settings = {
      'bootstrap.servers': this.#broker.bootstrapServers,
      'group.id': 'workers',
      'key.converter': converter,
      'value.converter': converter,
      'config.storage.topic': 'configs',
      'config.storage.replication.factor': 1,
      'offset.storage.topic': 'offsets',
      'offset.storage.replication.factor': 1,
      'status.storage.topic': 'status',
      'status.storage.replication.factor': 1,
      'offset.flush.interval.ms': 200,
      'session.timeout.ms': 6000,
      'heartbeat.interval.ms': 500,
      'consumer.session.timeout.ms': 6000,
      'scheduled.rebalance.max.delay.ms': 0,
      'exactly.once.source.support': 'enabled',
      'plugin.path': join(this.folder, 'numbers.mjs'),
      listeners: url
    }
    await writeFile(
      file,
      Object.entries(settings)
        .map(([name, value]) => `${name}=${value}\n`)
        .join('')
    )
    const child = spawn(process.execPath, [command, file], { stdio: ['ignore', 'ignore', 'pipe'] })
    this.#children.push(child)
    let errors = ''
    child.stderr?.on('data', (chunk) => {
      errors += chunk
    })
    await eventually(async () => {
      assert.equal(child.exitCode, null, errors)
      assert.equal((await fetch(`${url}/health`)).status, 200)
    }, 60_000)
    return { url, child }
  }

  /** The values that readers of committed records see. */
  async values(topic: string): Promise<string[]> {
    const consumer = this.kafka.consumer({ 'isolation.level': 'read_committed', 'auto.offset.reset': 'earliest' })
    const topicPartition = { topic, partition: 0 }
    consumer.assign([topicPartition])
    consumer.seekToBeginning([topicPartition])
    const end = (await consumer.endOffsets([topicPartition])).get(`${topic}-0`) ?? 0
    const found: string[] = []
    while ((await consumer.position(topicPartition)) < end)
      for (const { rawValue } of await consumer.poll({ timeoutMs: 50 })) found.push(String(rawValue))
    await consumer.close()
    return found
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children) if (child.exitCode === null) child.kill('SIGKILL')
    await this.kafka.close()
    await this.#broker.stop()
    await rm(this.folder, { recursive: true, force: true })
  }
}

export async function put(url: string, path: string, body: unknown): Promise<void> {
  const response = await fetch(url + path, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body)
  })
  assert.ok(response.ok, await response.text())
}
