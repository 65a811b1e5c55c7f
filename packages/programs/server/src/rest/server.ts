// Connects the HTTP service to the HTTP server of `world`, for a node and for `kafka-rest-start`.
import { type ClientOptions, RestService, type RestSettings } from '@odradek/rest-server'
import { createHttpServer } from '@odradek/world/http-server'
import { createNodeLogger, createNodeWorld } from '@odradek/world/node'
import type { RegistryAccess } from '../console/schemas.ts'
import { type KeySource, readPem } from '../services/key-store.ts'
import {
  type ConnectionTaker,
  type ConsoleAddress,
  type ConsoleListener,
  listenForConsole
} from '../services/listener.ts'
import { type Properties, readRestProperties } from './properties.ts'

export { readRestVariables } from './properties.ts'

/** Plain data, because a node sends it to the process of its service. */
export interface RestServerOptions {
  readonly properties: Properties
  /** The node's registry, used unless the properties configure another. */
  readonly registry?: RegistryAccess | undefined
  /** The current key of the listener that the service follows. It replaces the keystore of the properties. */
  readonly keySource?: KeySource | undefined
  readonly otherListeners?: ClientOptions['otherListeners']
  /** The test clock of embedded brokers. Only for a service in their process. */
  readonly brokerClock?: { now(): number } | undefined
}

export interface RestServer extends ConnectionTaker {
  readonly settings: RestSettings
  readonly address: ConsoleAddress
}

/** Rejects for invalid properties. Nothing connects before the first request. */
export async function createRestServer(
  given: RestServerOptions,
  currentKeys = () => given.keySource
): Promise<RestServer> {
  const { properties, registry, otherListeners, brokerClock } = given
  const { keySource, ...options } = await readRestProperties(properties)
  const readTls = async () => {
    const pem = await readPem(currentKeys() ?? keySource)
    return { key: pem, cert: pem, clientAuth: 'none' } as const
  }
  const tls = options.settings.address.hasTls ? { tls: await readTls(), renewTls: readTls } : {}

  // At WARN, anyone could fill the log with wrong passwords or failed handshakes.
  const logger = createNodeLogger({ level: 'ERROR', write: (lines) => process.stderr.write(lines) })
  const world = createNodeWorld({ logger, ignoresFakeTimers: true })
  const service = new RestService({
    ...options,
    registry: options.registry ?? registry,
    otherListeners,
    world,
    brokerClock
  })
  const server = createHttpServer({ ...service.serverOptions, ...tls, logger }, service.handle)
  const { connectionsMax } = service.serverOptions
  const address = { ...options.settings.address, connectionsMax, name: 'HTTP service' }
  const close = async (): Promise<void> => {
    // Idle connections close as early as possible, so that a proxy sends its next request to another instance.
    await Promise.all([service.close(), server.drain().then(server.close)])
    // The service may have produced its last responses after the first drain timed out.
    await server.drain()
  }
  return { settings: options.settings, address, take: server.take, close }
}

/** Serves in this process. */
export async function startRest(options: RestServerOptions): Promise<ConsoleListener & Pick<RestServer, 'settings'>> {
  const server = await createRestServer(options)
  let closed: Promise<void> | undefined
  const close = (): Promise<void> => (closed ??= server.close())
  try {
    const listener = await listenForConsole(server.address, async () => ({ take: server.take, close }))
    // The listener closes the server only if it has had a connection.
    return { ...listener, settings: server.settings, close: () => listener.close().then(close) }
  } catch (error) {
    await server.close()
    throw error
  }
}
