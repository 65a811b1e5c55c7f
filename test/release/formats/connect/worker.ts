// A Connect worker in this process, whose connectors are either stored in the cluster or given again at each startup.
import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import {
  DistributedHerder,
  FileBacking,
  handleRequest,
  OffsetStore,
  Plugins,
  type Settings,
  StandaloneHerder
} from '@odradek/connect'
import { registryConverters } from '@odradek/connectors'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import { eventually } from '@odradek/testkit'
import type { HttpRequest, HttpResponse } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { withRequests } from '../../../../packages/plugins/iceberg/test/integration/support/fake-lake.ts'
import { JSON_CONVERTERS } from '../../../../packages/services/connect/test/support/test-worker.ts'
import type { TestNode } from '../test-node.ts'

export const MODES = ['standalone', 'distributed'] as const
export type Mode = (typeof MODES)[number]

/** These placeholders keep the ports of the recording out of the stored configs, as a config provider does. */
export const POSTGRES_PORT = ['$', '{test:postgres}'].join('')
const REGISTRY_URL = ['$', '{test:registry}'].join('')
/** Requests to this address go to `Options.mock`, and never to the network. */
export const MOCK_URL = 'http://127.0.0.1:1'
const DEFAULTS_FILE = 'defaults'

const WORKER = {
  ...JSON_CONVERTERS,
  'offset.flush.interval.ms': '50',
  'task.shutdown.graceful.timeout.ms': '60000'
}
const CLUSTER = {
  'group.id': 'workers',
  'config.storage.topic': 'connect-configs',
  'offset.storage.topic': 'connect-offsets',
  'status.storage.topic': 'connect-status',
  'config.storage.replication.factor': '1',
  'offset.storage.replication.factor': '1',
  'status.storage.replication.factor': '1',
  'offset.storage.partitions': '1',
  'status.storage.partitions': '1',
  'heartbeat.interval.ms': '100',
  'scheduled.rebalance.max.delay.ms': '0'
}

export interface Options {
  readonly mode: Mode
  /** The worker creates those that it does not have yet. */
  readonly connectors: Readonly<Record<string, Settings>>
  readonly postgresPort: number
  readonly mock?: (request: HttpRequest) => HttpResponse
}

export interface Worker {
  get<Body>(path: string): Promise<Body>
  /** The error of the connector's task, if it has failed. */
  findFailure(connector: string): Promise<string | undefined>
}

/** The worker stores its offsets when it stops, after `action` has resolved. */
export async function withWorker(node: TestNode, options: Options, action: (worker: Worker) => Promise<void>) {
  const herder = createHerder(node, options)
  await using stack = new AsyncDisposableStack()
  stack.defer(() => herder.stop())
  await herder.start()

  const request = async (method: string, url: string, body?: object) => {
    const contentType = 'application/json'
    const response = await handleRequest(herder, { method, url, contentType, body: body ? JSON.stringify(body) : '' })
    assert.ok(response.status < 300, `${method} ${url}: ${JSON.stringify(response)}`)
    return response.body
  }
  const get = async <Body>(path: string) => (await request('GET', path)) as Body
  const findFailure = async (connector: string) =>
    (await get<{ tasks: { trace?: string }[] }>(`/connectors/${connector}/status`)).tasks[0]?.trace

  const stored = await eventually(() => get<string[]>('/connectors'))
  for (const [name, config] of Object.entries(options.connectors))
    if (!stored.includes(name)) await eventually(() => request('PUT', `/connectors/${name}/config`, config), 30_000)

  await action({ get, findFailure }).catch(async (cause) => {
    const statuses = JSON.stringify(await get('/connectors?expand=status'))
    throw new Error(`${cause.message}\nThe connectors: ${statuses}`, { cause })
  })
}

function createHerder({ broker, kafka }: TestNode, { mode, postgresPort, mock }: Options) {
  const real = createNodeWorld({ logLevel: 'OFF' })
  const world = withRequests(real, async (request) =>
    new URL(request.url).origin === MOCK_URL
      ? (mock ?? assert.fail(request.url))(request)
      : real.network.request(request)
  )
  const plugins = new Plugins()
  for (const plugin of [...ownConnectors(world, '4.3.1'), ...registryConverters('4.3.1')]) plugins.add(plugin)

  const fill = (text: string) =>
    text.replace(POSTGRES_PORT, String(postgresPort)).replace(REGISTRY_URL, () => String(broker.schemaRegistryUrl))
  const resolve = (settings: Settings) =>
    Object.fromEntries(Object.entries(settings).map(([name, value]) => [name, value && fill(value)]))

  const common = { world, kafka, plugins, resolve, workerId: 'worker:8083' }
  if (mode === 'standalone') {
    const offsets = new OffsetStore(new FileBacking(world.disk, 'offsets'))
    return new StandaloneHerder({ ...common, worker: WORKER, offsets })
  }
  const clients = { 'bootstrap.servers': broker.bootstrapServers }
  return new DistributedHerder({ ...common, worker: { ...WORKER, ...CLUSTER }, clients, url: undefined })
}

/** The settings of a converter that uses the node's schema registry. */
export const registryConverter = (part: 'key' | 'value', className: string): Settings => ({
  [`${part}.converter`]: `io.confluent.connect.${className}`,
  [`${part}.converter.schema.registry.url`]: REGISTRY_URL
})

/** Marks a fixture whose connectors got the defaults of 0.12. */
export const noteDefaults = (): void => writeFileSync(DEFAULTS_FILE, '0.12')
export const hasOldDefaults = (): boolean => !existsSync(DEFAULTS_FILE)
