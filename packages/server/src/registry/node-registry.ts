// The schema registry that a node serves in addition to its listeners. It writes with the node's identity, and accepts
// the same users as the node's listeners.
import { isIP } from 'node:net'
import { isLoopback } from '@odradek/base'
import type { HostPort } from '@odradek/config'
import type { ConsolePlan, NodeConsole } from '../console/node-console.ts'
import type { RegistryAccess } from '../console/schemas.ts'
import { type ConnectionTaker, type ConsoleAddress, listenForConsole } from '../services/listener.ts'
import type { Audit } from './audit.ts'
import type { RegistryServerOptions } from './server.ts'

export { writeAudit } from './audit.ts'

export const DEFAULT_REGISTRY_ADDRESS: HostPort = { host: '127.0.0.1', port: 8081 }
export const REGISTRY_NAME = 'schema registry'

export interface NodeRegistry extends NodeConsole {
  /** How the node's console connects to the registry. */
  readonly access?: RegistryAccess
}

async function loadInChildProcess(options: RegistryServerOptions, audit?: Audit): Promise<ConnectionTaker> {
  const { ServedByChild } = await import('../services/served-by-child.ts')
  return new ServedByChild(
    { name: REGISTRY_NAME, program: 'registry/registry-process', audit },
    { ...options, mayFork: true }
  )
}

/**
 * Without `fallback`, the registry is served only if odradek.schema.registry.listener is set. Rejects if the configured
 * address cannot be used.
 */
export async function serveNodeRegistry(
  { registry: plan, access, audit }: Pick<ConsolePlan, 'registry' | 'access'> & { readonly audit?: Audit | undefined },
  fallback?: ConsoleAddress,
  load = loadInChildProcess
): Promise<NodeRegistry | undefined> {
  const { listener = fallback, client, authorizer, tokens, certificates, isAudited, matchConfluent } = plan
  if (listener === undefined || listener === 'off') return undefined
  if (client === undefined) return { text: 'none, because this node has no listener for clients' }
  const needsName = typeof access === 'string' ? !plan.hasAnonymousTls : access.hasLogin
  if (typeof access === 'string' && needsName && !tokens?.length && certificates === undefined)
    return {
      text: 'none, because no listener of this node accepts a password, a token or a certificate; see schema-registry-start'
    }
  const login = typeof access !== 'string' && access.hasLogin ? access : undefined
  const host = listener.host || '0.0.0.0'
  // Clients that send passwords to a listener without TLS also expect a registry without TLS.
  const listenerTls = plan.listenerTls ?? (login === undefined ? certificates?.tls : undefined)
  const keySource = { keyStore: plan.keyStore, listenerTls, clientTrust: certificates?.tls }
  const stores = (plan.keyStore ?? listenerTls) === undefined ? undefined : await import('../services/key-store.ts')
  const pem = await stores?.readPem(keySource, REGISTRY_NAME)
  const trust = await stores?.readClientTrust(keySource)
  const guard = { login, tokens, certificateRules: trust && certificates?.rules, needsName, authorizer, isAudited }
  const isLocal = isLoopback(host) && pem === undefined
  const options = { ...client, ...guard, pem, trust, keySource, isLocal, matchConfluent }
  try {
    const address = { ...listener, host, hasTls: pem !== undefined, name: REGISTRY_NAME }
    const served = await listenForConsole(address, () => load(options, audit))
    // Skip verification for an IP or loopback address: this process owns that socket, and the certificate is issued for
    // the node's public name.
    const tls = { rejectUnauthorized: isIP(host) === 0 && !isLoopback(host) }
    return {
      ...served,
      text: `${served.url}${needsName ? ' (log in as a user of the cluster)' : ''}`,
      access: { url: served.url, tls, inheritsLogin: true }
    }
  } catch (error) {
    if (plan.listener !== undefined) throw error
    return { text: `none. ${(error as Error).message}` }
  }
}
