// Three nodes, a Connect worker and MirrorMaker, each in its own process, with traffic and a Prometheus.
// MirrorMaker copies `clicks` from a broker in this process to `west.clicks`, which the connector `archive` consumes.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kafka } from '@odradek/client'
import { eventually } from '@odradek/testkit'
import { freePorts } from '@odradek/testkit/ports'
import { startKafka } from '../../packages/programs/odradek/src/index.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { WAIT_MS } from './prometheus-alerts.ts'
import { startPrometheus } from './prometheus-server.ts'

const HEAP_MEGABYTES = 256

/** A source that needs the file in `license` to start, and that fills the heap until it stops if `leaks` is set. */
const PLUGIN = `import { once } from 'node:events'
import { accessSync } from 'node:fs'
export default {
  type: 'source',
  name: 'faulty',
  version: '1',
  check: ({ license }) => void (license && accessSync(license)),
  async *read({ settings, signal }) {
    const kept = []
    while (settings.leaks && !signal.aborted) {
      gc()
      const missing = 0.9 * ${HEAP_MEGABYTES} - process.memoryUsage().heapUsed / 2 ** 20
      if (missing < 1) break
      for (let megabytes = 0; megabytes < missing / 2; megabytes++) kept.push(new Array(2 ** 17).fill(0.5))
    }
    if (!signal.aborted) await once(signal, 'abort')
    kept.length = 0
    gc()
  }
}`

type Properties = Readonly<Record<string, string | number | boolean>>

export function startCommand(folder: string, command: string, properties: Properties) {
  const file = join(folder, `${command}.properties`)
  const lines = Object.entries(properties).map(([name, value]) => `${name}=${value}\n`)
  writeFileSync(file, lines.join(''))
  const program = join(import.meta.dirname, `../../packages/programs/cli/bin/${command}.mjs`)
  const child = spawn(process.execPath, ['--expose-gc', `--max-old-space-size=${HEAP_MEGABYTES}`, program, file])
  const exited = once(child, 'exit')
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (data) => (output = (output + data).slice(-4000)))
  const stop = async (signal: NodeJS.Signals): Promise<void> => {
    child.kill(signal)
    await exited
  }
  return {
    stop,
    ready: () =>
      eventually(async () => {
        const response = await fetch(`http://${properties['odradek.metrics.listener']}/ready`).catch(() => undefined)
        assert.ok(response?.ok, output)
      }, WAIT_MS),
    [Symbol.asyncDispose]: () => stop('SIGKILL')
  }
}

function startNodes(folder: string, listeners: readonly string[]): Promise<ProcessCluster> {
  const twoDisks = { 'log.dirs': ['disk-a', 'disk-b'].map((name) => join(folder, name)).join() }
  return ProcessCluster.start(
    listeners.map((listener, index) => ({
      overrides: { 'odradek.metrics.listener': listener, ...(index === 2 ? twoDisks : {}) }
    })),
    { 'transaction.state.log.replication.factor': '3', 'auto.create.topics.enable': 'false' }
  )
}

export function workerProperties(folder: string, bootstrapServers: string): Properties {
  writeFileSync(join(folder, 'faulty.mjs'), PLUGIN)
  return {
    'bootstrap.servers': bootstrapServers,
    'group.id': 'workers',
    'key.converter': 'org.apache.kafka.connect.storage.StringConverter',
    'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
    'value.converter.schemas.enable': false,
    'config.storage.topic': 'configs',
    'offset.storage.topic': 'offsets',
    'offset.storage.partitions': 1,
    'status.storage.topic': 'status',
    'offset.flush.interval.ms': 2000,
    'plugin.path': join(folder, 'faulty.mjs'),
    'odradek.task.isolation': 'none',
    'odradek.file.connectors.allowed.paths': folder
  }
}

/** Returns a function that sends a request to a worker, and repeats it while the worker rebalances. */
export function connectorRequests(rest: string) {
  return (method: string, path: string, body?: Properties) =>
    eventually(async () => {
      const request = { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
      const response = await fetch(`http://${rest}/connectors/${path}`, request)
      assert.ok(response.ok, await response.text())
    })
}

export async function startTargets() {
  await using stack = new AsyncDisposableStack()
  const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'odradek-prometheus-')))
  const [rest, workerAddress, mirrorAddress, ...nodeAddresses] = (await freePorts(6)).map((port) => `127.0.0.1:${port}`)
  const cluster = stack.use(await startNodes(folder, nodeAddresses))
  const kafka = stack.use(new Kafka({ brokers: cluster.bootstrapServers }))
  const source = stack.use(await startKafka({ topics: [{ name: 'clicks', partitions: 6 }] }))
  const west = stack.use(new Kafka({ brokers: source.bootstrapServers })).producer()
  let sent = 0
  stack.use(setInterval(() => west.send('clicks', { partition: sent++ % 6, value: '1' }, () => {}), 200))

  const startMirror = (changes: Properties) =>
    startCommand(folder, 'connect-mirror-maker', {
      clusters: 'west,east',
      'west.bootstrap.servers': source.bootstrapServers,
      'east.bootstrap.servers': cluster.bootstrapServers,
      'east.offset.storage.partitions': 1,
      'west->east.enabled': true,
      'west->east.topics': 'clicks',
      'emit.heartbeats.enabled': false,
      'odradek.metrics.listener': mirrorAddress,
      ...changes
    })
  let mirror = startMirror({ 'east.producer.max.request.size': 10_000 })
  stack.defer(() => mirror.stop('SIGKILL'))
  const worker = stack.use(
    startCommand(folder, 'connect-distributed', {
      ...workerProperties(folder, cluster.bootstrapServers),
      listeners: `http://${rest}`,
      'odradek.metrics.listener': workerAddress
    })
  )
  await Promise.all([mirror.ready(), worker.ready()])

  const connectors = connectorRequests(rest)
  await eventually(async () => assert.ok((await kafka.admin().listTopics()).has('west.clicks')), WAIT_MS)
  const archive = { 'connector.class': 'FileStreamSink', topics: 'west.clicks', file: join(folder, 'archive') }
  await connectors('PUT', 'archive/config', archive)
  const prometheus = stack.use(await startPrometheus(folder, [nodeAddresses, [workerAddress], [mirrorAddress]]))

  async function restartMirror(changes: Properties): Promise<void> {
    await mirror.stop('SIGTERM')
    mirror = startMirror(changes)
    await mirror.ready()
  }
  const addresses = { nodes: nodeAddresses, worker: workerAddress, mirror: mirrorAddress }
  return Object.assign(stack.move(), { folder, addresses, cluster, kafka, west, prometheus, connectors, restartMirror })
}

export type Targets = Awaited<ReturnType<typeof startTargets>>
