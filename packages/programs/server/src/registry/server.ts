// A schema registry behind the HTTP server of the console, which limits connections, requests and bodies.
import type { Registry } from '@odradek/registry-server'
import type { TlsListenerOptions } from '@odradek/world'
import { createConsoleServer } from '../console/server.ts'
import type { KeySource } from '../services/key-store.ts'
import type { ConnectionTaker } from '../services/listener.ts'
import type { Audit } from './audit.ts'
import { Guard, type GuardOptions } from './guard.ts'
import { LargeSchemas } from './large-schemas.ts'
import { type OpenOptions, openRegistry } from './open-registry.ts'

export interface RegistryServerOptions extends OpenOptions, GuardOptions {
  /** The key and the certificates for TLS. */
  readonly pem?: string
  readonly keySource?: KeySource
  /** The trusted CAs for client certificates. */
  readonly trust?: Partial<TlsListenerOptions> | undefined
  readonly isAudited?: boolean | undefined
  /** Allows a child process for large schemas. A registry embedded in a user's program never forks. */
  readonly mayFork?: boolean
}

export function createRegistryServer(
  options: RegistryServerOptions,
  audit?: Audit,
  currentKeys = () => options.keySource
): ConnectionTaker & Pick<Registry, 'load'> {
  const large = options.mayFork ? new LargeSchemas() : undefined
  const registry = openRegistry({ ...options, runElsewhere: large && ((job) => large.run(job)) })
  const { login, needsName, authorizer, isAudited } = options
  const guard =
    login || needsName || authorizer || isAudited
      ? new Guard(registry, options, isAudited ? audit : undefined)
      : undefined
  const close = async (): Promise<void> => {
    await Promise.all([guard?.close(), large?.close(), registry.close()])
  }
  const server = createConsoleServer(
    { answer: (request) => (guard ?? registry).handle(request), close },
    options.pem,
    options.keySource && currentKeys,
    options.trust
  )
  return { ...server, load: registry.load }
}
