// A schema registry behind the HTTP server of the console, which limits connections, requests and bodies.
import type { Registry } from '@odradek/registry-server'
import { createConsoleServer } from '../console/server.ts'
import type { KeySource } from '../services/key-store.ts'
import type { ConnectionTaker } from '../services/listener.ts'
import { Guard, type GuardOptions } from './guard.ts'
import { type OpenOptions, openRegistry } from './open-registry.ts'

export interface RegistryServerOptions extends OpenOptions, GuardOptions {
  /** The key and the certificates for TLS. */
  readonly pem?: string
  readonly keySource?: KeySource
}

export function createRegistryServer(options: RegistryServerOptions): ConnectionTaker & Pick<Registry, 'load'> {
  const registry = openRegistry(options)
  const guard = options.login || options.authorizer ? new Guard(registry, options) : undefined
  const close = async (): Promise<void> => {
    await Promise.all([guard?.close(), registry.close()])
  }
  const server = createConsoleServer(
    { answer: (request) => (guard ?? registry).handle(request), close },
    options.pem,
    options.keySource
  )
  return { ...server, load: registry.load }
}
