// A standalone worker in this process, with its own broker and a temporary folder for its files.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  FileBacking,
  type HerderOptions,
  handleRequest,
  OffsetStore,
  type Plugin,
  Plugins,
  type RestResponse,
  StandaloneHerder
} from '@odradek/connect'
import { binaryDataConverter, cloudEventsConverter, registryConverters } from '@odradek/connectors'
import { Kafka } from '@odradek/queue'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import type { Check } from '@odradek/testkit'
import { createNodeWorld, type TestClock } from '@odradek/world/node'
import { startKafka } from 'odradek'

export const JSON_CONVERTERS = {
  'key.converter': 'org.apache.kafka.connect.json.JsonConverter',
  'value.converter': 'org.apache.kafka.connect.json.JsonConverter'
}

export class TestWorker implements AsyncDisposable {
  readonly kafka: Kafka
  readonly folder: string
  readonly herder: StandaloneHerder
  readonly #stop: () => Promise<unknown>

  static async start(
    options: {
      worker?: Record<string, string>
      connectors?: readonly Plugin[]
      folder?: string
      bootstrapServers?: string
      resolve?: HerderOptions['resolve']
      /** The time of the worker, but not that of its clients. */
      clock?: TestClock
      onWarning?: (message: string) => void
    } = {}
  ) {
    const broker = options.bootstrapServers === undefined ? await startKafka() : undefined
    const folder = options.folder ?? (await mkdtemp(join(tmpdir(), 'odradek-connect-')))
    const kafka = new Kafka({ brokers: options.bootstrapServers ?? broker?.bootstrapServers })
    const log = (level: string, _name: string, message: string): void => {
      if (level === 'WARN') options.onWarning?.(message)
    }
    const world = createNodeWorld({ clock: options.clock, logger: { log, isEnabled: () => false } })
    const plugins = new Plugins()
    for (const connector of [
      ...ownConnectors(world, '4.3.1'),
      ...registryConverters('4.3.1'),
      ...(options.connectors ?? [])
    ])
      plugins.add(connector)
    for (const create of [binaryDataConverter, cloudEventsConverter]) plugins.add(create(plugins, '4.3.1'))
    const offsets = new OffsetStore(new FileBacking(world.disk, join(folder, 'offsets')))
    const worker = {
      ...JSON_CONVERTERS,
      'offset.flush.interval.ms': '50',
      'task.shutdown.graceful.timeout.ms': '60000',
      ...options.worker
    }
    const herder = new StandaloneHerder({
      world,
      kafka,
      worker,
      plugins,
      offsets,
      workerId: '<WORKER>',
      resolve: options.resolve
    })
    await herder.start()
    return new TestWorker(kafka, folder, herder, async () => {
      await herder.stop()
      await kafka.close()
      await broker?.stop()
      if (options.folder === undefined) await rm(folder, { recursive: true, force: true })
    })
  }

  private constructor(kafka: Kafka, folder: string, herder: StandaloneHerder, stop: () => Promise<unknown>) {
    this.kafka = kafka
    this.folder = folder
    this.herder = herder
    this.#stop = stop
  }

  request(method: string, url: string, body?: unknown): Promise<RestResponse> {
    return handleRequest(this.herder, {
      method,
      url,
      contentType: 'application/json',
      body: body === undefined ? '' : JSON.stringify(body)
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop()
  }
}

/** Repeats the check until it passes, or throws its last error. */
export async function eventually<T>(check: Check<T>, timeoutMs = 90_000): Promise<T> {
  const end = performance.now() + timeoutMs
  // Many checks open clients, and would take the processor from the work that they wait for.
  for (let delayMs = 20; ; delayMs = Math.min(delayMs * 1.2, 200)) {
    try {
      return await check()
    } catch (error) {
      if (performance.now() > end) throw error
      await new Promise((resolve) => setTimeout(resolve, delayMs))
    }
  }
}
