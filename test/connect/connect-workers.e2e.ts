// Workers of Apache Kafka and of Odradek in one cluster: the same group, the same topics, the same connectors.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { TestCluster } from '../connect/cluster.ts'
import { freePort } from '../support/brokers.ts'
import { connect44ClassPath, lightJava, toolchain } from '../support/toolchains.ts'

const converter = 'org.apache.kafka.connect.storage.StringConverter'
const light = ['-Xmx400m', ...lightJava]

class JavaWorker implements AsyncDisposable {
  readonly url: string
  readonly #child: ChildProcess

  static async start(classPath: string, cluster: TestCluster, settings: Record<string, string>): Promise<JavaWorker> {
    const url = `http://127.0.0.1:${await freePort()}`
    const file = join(cluster.folder, 'java.properties')
    // without a search through all jars, which takes most of the start
    const own = { 'bootstrap.servers': cluster.bootstrapServers, listeners: url, 'plugin.discovery': 'service_load' }
    const all = { ...cluster.settings, ...own, ...settings }
    await writeFile(
      file,
      Object.entries(all)
        .map(([name, value]) => `${name}=${value}\n`)
        .join('')
    )
    const args = [...light, '-cp', classPath, 'org.apache.kafka.connect.cli.ConnectDistributed', file]
    const child = spawn('java', args, { stdio: ['ignore', 'ignore', 'pipe'] })
    let log = ''
    child.stderr.on('data', (chunk) => {
      log = (log + chunk).slice(-10_000)
    })
    await eventually(async () => {
      assert.equal(child.exitCode, null, log)
      assert.equal((await fetch(`${url}/health`)).status, 200)
    })
    return new JavaWorker(url, child)
  }

  private constructor(url: string, child: ChildProcess) {
    this.url = url
    this.#child = child
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null) return
    const exited = new Promise((resolve) => this.#child.once('exit', resolve))
    this.#child.kill()
    await exited
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}

async function ask(url: string, method: string, path: string, body?: unknown): Promise<unknown> {
  const response = await fetch(url.replace(/\/$/, '') + path, {
    method,
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body)
  })
  const text = await response.text()
  assert.ok(response.ok, `${method} ${path}: ${response.status} ${text}`)
  return text === '' ? undefined : JSON.parse(text)
}

/** A worker refuses changes during a rebalance, and each of these may be repeated. */
const change = (...request: Parameters<typeof ask>): Promise<unknown> => eventually(() => ask(...request))

/** The workers of all connectors and tasks, when everything runs. */
async function placesOf(url: string): Promise<Set<string>> {
  const found = Object.values((await ask(url, 'GET', '/connectors?expand=status')) as Record<string, Expanded>)
  const units = found.flatMap(({ status }) => [status.connector, ...status.tasks])
  assert.equal(units.length, 8, JSON.stringify(units))
  for (const { state } of units) assert.equal(state, 'RUNNING', JSON.stringify(found))
  return new Set(units.map(({ worker_id }) => `http://${worker_id}`))
}

interface Expanded {
  status: { connector: { state: string; worker_id: string }; tasks: { state: string; worker_id: string }[] }
}

for (const mode of ['disabled', 'enabled']) {
  test(`workers of both kinds divide the work and take over from each other (exactly-once sources ${mode})`, async (t) => {
    const classPath = toolchain(t, 'Java with Maven', connect44ClassPath)
    if (classPath === undefined) return
    // Records are repeated after a timeout, so none may be near on a slow machine.
    const settings = {
      'exactly.once.source.support': mode,
      'session.timeout.ms': '45000',
      'worker.sync.timeout.ms': '45000',
      'offset.flush.timeout.ms': '45000',
      'task.shutdown.graceful.timeout.ms': '45000'
    }
    await using cluster = await TestCluster.start({
      worker: {
        'key.converter': converter,
        'value.converter': converter,
        'offset.flush.interval.ms': '500',
        ...settings
      }
    })
    const names = ['a', 'b']
    const input = (name: string): string => join(cluster.folder, `${name}.in`)
    const output = (name: string): string => join(cluster.folder, `${name}.out`)
    const say = async (text: string): Promise<void> => {
      for (const name of names) await appendFile(input(name), `${text}\n`)
    }
    const heard = (texts: string[]): Promise<void> =>
      eventually(async () => {
        for (const name of names) assert.deepEqual((await readFile(output(name), 'utf8')).trimEnd().split('\n'), texts)
      })

    // ours begins, and one of Apache's joins it
    const ours = await cluster.add()
    await say('one')
    for (const name of names)
      await change(ours.url, 'PUT', `/connectors/from-${name}/config`, {
        'connector.class': 'FileStreamSource',
        file: input(name),
        topic: name
      })
    const theirs = await JavaWorker.start(classPath, cluster, {})
    // the follower forwards requests, and the worker of a connector sends the task configs to the leader
    for (const name of names)
      await change(theirs.url, 'PUT', `/connectors/to-${name}/config`, {
        'connector.class': 'FileStreamSink',
        file: output(name),
        topics: name
      })
    await heard(['one'])
    for (const url of [ours.url, theirs.url]) await eventually(async () => assert.equal((await placesOf(url)).size, 2))

    // Apache Kafka's worker continues alone, and leads
    await ours.stop()
    await say('two')
    await heard(['one', 'two'])
    await eventually(async () => assert.deepEqual(await placesOf(theirs.url), new Set([theirs.url])))

    // ours joins the cluster that Apache's leads, and is left alone in the end
    const next = await cluster.add()
    await eventually(async () => assert.equal((await placesOf(next.url)).size, 2))
    await change(next.url, 'POST', '/connectors/from-a/restart?includeTasks=true')
    await say('three')
    await heard(['one', 'two', 'three'])
    await theirs.stop()
    await say('four')
    await heard(['one', 'two', 'three', 'four'])
    await eventually(async () => assert.equal((await placesOf(next.url)).size, 1))
  })
}
