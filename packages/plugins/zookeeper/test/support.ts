// A service on a memory disk and a free port, and helpers of the tests.
import type { TestContext } from 'node:test'
import type { Disk, Logger, World } from '@odradek/world'
import { createMemoryDisk, createNodeWorld, type TestClock } from '@odradek/world/node'
import { type ClientOptions, ZooKeeperClient } from '../src/client.ts'
import { serviceSettingsFrom, ZooKeeperServer, type ZooKeeperServerOptions } from '../src/index.ts'

export interface ServiceOptions extends Partial<Pick<ZooKeeperServerOptions, 'watchBytesMax'>> {
  readonly properties?: Readonly<Record<string, string>>
  readonly disk?: Disk
  readonly clock?: TestClock
}

export interface Service {
  readonly world: World
  readonly server: ZooKeeperServer
  readonly disk: Disk
  /** Warnings and errors that were logged. */
  readonly warnings: string[]
  connect(options?: Partial<ClientOptions>): Promise<ZooKeeperClient>
}

export async function startService(t: TestContext, options: ServiceOptions = {}): Promise<Service> {
  const { disk = createMemoryDisk(), properties, watchBytesMax, clock } = options
  const warnings: string[] = []
  const logger: Logger = {
    log: (level, _, message) => {
      if (level !== 'INFO') warnings.push(message)
    },
    isEnabled: () => true
  }
  const world = createNodeWorld({
    disk,
    logger,
    clock,
    onHalt: (reason, error) => {
      throw new Error(reason, { cause: error })
    }
  })
  const settings = serviceSettingsFrom(
    new Map(
      Object.entries({
        dataDir: '/data',
        clientPort: '0',
        clientPortAddress: '127.0.0.1',
        '4lw.commands.whitelist': '*',
        ...properties
      })
    )
  )
  const server = await ZooKeeperServer.start({ world, settings, watchBytesMax })
  t.after(() => server.stop())
  const clients: ZooKeeperClient[] = []
  t.after(() => {
    for (const client of clients) client.abandon()
  })
  return {
    world,
    server,
    disk,
    warnings,
    async connect(given) {
      const client = await ZooKeeperClient.connect({ world, servers: `127.0.0.1:${server.port}`, ...given })
      clients.push(client)
      return client
    }
  }
}

export async function until(condition: () => boolean, what: string): Promise<void> {
  const deadline = Date.now() + 20_000
  while (!condition()) {
    if (Date.now() > deadline) throw new Error(`not in time: ${what}`)
    await new Promise((resolve) => setTimeout(resolve, 5))
  }
}
