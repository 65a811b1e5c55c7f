// Builds and starts NATS with JetStream, which syncs every write, and connects its client.
import { rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { freePort, temporaryDir } from '../../test/support/brokers.ts'
import { cached, hashOf, run } from '../../test/support/toolchains.ts'
import { startProcess } from '../peers/setup.ts'

const PACKAGES = ['@nats-io/transport-node@3.5.0', '@nats-io/jetstream@3.5.0']
/** Debian's 2.9 has no `sync_interval`. */
const NATS_VERSION = 'v2.15.3'

export function installNats(): { program: string; clientFolder: string } {
  const clientFolder = cached(`nats-client-${hashOf(PACKAGES.join())}`, (target) => {
    run('npm', ['install', '--prefix', target, '--ignore-scripts', '--no-audit', '--no-fund', ...PACKAGES])
  })
  const installed = cached(`nats-${NATS_VERSION}`, (target) => {
    run('go', ['install', `github.com/nats-io/nats-server/v2@${NATS_VERSION}`], { env: { GOBIN: target } })
  })
  return { program: join(installed, 'nats-server'), clientFolder }
}

/** Resolves to a function that stores a message in one stream, which has a subject for each partition. */
export async function startNats(
  stack: AsyncDisposableStack
): Promise<(partition: number, value: string) => Promise<unknown>> {
  const { program, clientFolder } = installNats()
  const folder = stack.adopt(temporaryDir('nats'), (path) => rmSync(path, { recursive: true, force: true }))
  const servers = `127.0.0.1:${await freePort()}`
  const file = join(folder, 'nats.conf')
  writeFileSync(file, `listen: ${servers}\njetstream { store_dir: "${folder}", sync_interval: always }\n`)
  stack.use(startProcess(program, ['--config', file, '--log', join(folder, 'nats.log')]))

  const load = createRequire(join(clientFolder, 'package.json'))
  const patience = { waitOnFirstConnect: true, reconnectTimeWait: 100, maxReconnectAttempts: 100 }
  const connection = await load('@nats-io/transport-node').connect({ servers, ...patience })
  stack.defer(() => connection.close())
  const { jetstream, jetstreamManager } = load('@nats-io/jetstream')
  await (await jetstreamManager(connection)).streams.add({ name: 't', subjects: ['t.*'] })
  const stream = jetstream(connection)
  return (partition, value) => stream.publish(`t.${partition}`, value, { timeout: 60_000 })
}
