// The web console that a node serves in addition to its listeners. The console is an ordinary client without
// credentials, so if the node authenticates clients, the console either requires a login or is disabled.
import { isLoopback, isWildcard, OdradekError } from '@odradek/base'
import { subjectClaim } from '@odradek/broker'
import type { BrokerConfig, Endpoint, HostPort } from '@odradek/config'
import {
  advertisedHost,
  clientAddressOf,
  type NodeClient,
  planRegistry,
  type RegistryPlan,
  type ServingNode,
  type TokenListener
} from '../registry/node-client.ts'
import { type ConsoleAddress, type ConsoleListener, listenForConsole } from '../services/listener.ts'
import type { RegistryAccess } from './schemas.ts'

export { type ConsoleAddress, type ConsoleListener, DEFAULT_CONSOLE_ADDRESS } from '../services/listener.ts'
export { clientAddressOf }

/** Plain data, because the node of a development cluster sends it to the process that serves the console. */
export interface ConsolePlan {
  /** The value of odradek.console.listener. */
  readonly listener: HostPort | 'off' | undefined
  readonly registry: RegistryPlan
  /** The value of odradek.http.listener, and the other settings of the HTTP service without their prefix. */
  readonly http: { readonly listener: HostPort | undefined; readonly properties: Readonly<Record<string, string>> }
  /** How the console connects to the node, or the reason why it cannot. */
  readonly access: Access | string
  readonly hasAcls: boolean
  readonly isReadOnly?: boolean
  /** The PEM file with the console's TLS key and certificates. */
  readonly keyStore?: string
  readonly hostNames: readonly string[]
}

interface Access {
  readonly brokers: string
  readonly settings: Readonly<Record<string, string>>
  readonly hasLogin: boolean
}

export interface NodeConsole extends Partial<ConsoleListener> {
  /** For display: the console's URL and whether it requires a login, or the reason why it is disabled. */
  readonly text: string
}

const TRUST = [
  'ssl.truststore.type',
  'ssl.truststore.location',
  'ssl.truststore.password',
  'ssl.truststore.certificates',
  'ssl.endpoint.identification.algorithm'
] as const

export function planConsole(server: ServingNode): ConsolePlan {
  const { config } = server
  return {
    listener: config.consoleListener,
    registry: { ...planRegistry(server), tokens: tokenListeners(server) },
    http: { listener: config.httpListener, properties: config.httpProperties },
    access: consoleAccess(server),
    hasAcls: Boolean(config.get('authorizer.class.name')),
    isReadOnly: config.get('odradek.console.read.only'),
    keyStore: config.get('odradek.console.ssl.keystore.location') ?? undefined,
    hostNames: config.advertisedListeners.map(({ host }) => host)
  }
}

/**
 * Without `fallback`, the console is served only if odradek.console.listener is set. Rejects if the configured address
 * cannot be used.
 */
export async function serveNodeConsole(
  plan: Omit<ConsolePlan, 'registry' | 'http'>,
  fallback?: ConsoleAddress,
  registry?: RegistryAccess
): Promise<NodeConsole | undefined> {
  const { listener = fallback, access, hasAcls } = plan
  if (listener === undefined || listener === 'off') return undefined
  if (typeof access === 'string') return { text: `none, because this node has ${access}` }
  const host = listener.host || '0.0.0.0'
  const isLocal = isLoopback(host)
  // ACLs distinguish anonymous clients by host, and all visitors would have the console's host.
  if (hasAcls && !access.hasLogin && !isLocal)
    throw new OdradekError(
      'CONSOLE_ADDRESS',
      `A console at ${host} would bypass the ACLs of this node, because no listener supports password authentication: use 127.0.0.1`
    )
  const hostNames = isLocal
    ? []
    : [host, ...plan.hostNames].filter((name) => name !== '').map((name) => name.toLowerCase())
  const pem =
    plan.keyStore === undefined ? undefined : (await import('../services/key-store.ts')).readKeyStore(plan.keyStore)
  const load = async () => {
    const { ServedByChild } = await import('../services/served-by-child.ts')
    return new ServedByChild(
      { name: 'console', program: 'console/console-process', isBackground: true, growsWithCluster: true },
      { ...access, hostNames, isReadOnly: plan.isReadOnly, pem, keyStore: plan.keyStore, registry }
    )
  }
  try {
    const served = await listenForConsole({ ...listener, host, hasTls: pem !== undefined }, load)
    const open = isLocal ? '' : ` (no login: every visitor may read${plan.isReadOnly ? '' : ' and change'} the cluster)`
    return { ...served, text: `${served.url}${access.hasLogin ? ' (log in as a user of the cluster)' : open}` }
  } catch (error) {
    if (plan.listener !== undefined) throw error
    return { text: `none. ${(error as Error).message}` }
  }
}

function consoleAccess({ config, listeners, image }: ServingNode): Access | string {
  // A plaintext listener next to secured ones is often the inter-broker listener, where anonymous clients have all
  // permissions.
  const isOpen = config.brokerListeners.every(({ securityProtocol }) => securityProtocol === 'PLAINTEXT')
  const usable = config.brokerListeners.filter(
    (endpoint) => isOpen || acceptsMechanism(config, endpoint, /^(PLAIN$|SCRAM-)/)
  )
  // In a container, the broker's external address may be unreachable, but its inter-broker address always works.
  const isBest = ({ listenerName, securityProtocol }: Endpoint): boolean =>
    isOpen ? listenerName === config.interBrokerListenerName : securityProtocol === 'SASL_PLAINTEXT'
  const chosen = usable.find(isBest) ?? usable.at(0)
  const bound = listeners.find(({ name }) => name === chosen?.listenerName)
  if (chosen === undefined || bound === undefined)
    return isOpen
      ? 'no listener for clients'
      : 'no listener that accepts a password alone; run odradek console --command-config FILE'
  if (isOpen) return { brokers: clientAddressOf(bound), settings: {}, hasLogin: false }
  return { ...saslClient({ config, image }, chosen, bound), hasLogin: true }
}

function tokenListeners(server: ServingNode): TokenListener[] {
  const { config, listeners } = server
  return config.brokerListeners.flatMap((endpoint) => {
    const bound = listeners.find(({ name }) => name === endpoint.listenerName)
    if (bound === undefined || !acceptsMechanism(config, endpoint, /^OAUTHBEARER$/)) return []
    return { ...saslClient(server, endpoint, bound), subjectClaim: subjectClaim(config, bound.name) }
  })
}

/** The connection settings for a listener, without credentials. */
function saslClient(
  { config, image }: Omit<ServingNode, 'listeners'>,
  chosen: Endpoint,
  bound: ServingNode['listeners'][number]
): NodeClient {
  const settings: Record<string, string> = { 'security.protocol': chosen.securityProtocol }
  for (const name of TRUST) {
    const value = config.getForListener(bound.name, name)
    if (value !== null) settings[name] = value
  }
  // For a wildcard listener, use the advertised host name, because the certificate was issued for that name.
  const hasTls = chosen.securityProtocol === 'SASL_SSL'
  const host = isWildcard(bound.host)
    ? advertisedHost({ config, image: hasTls ? image : undefined }, bound.name)
    : bound.host
  return { brokers: clientAddressOf({ host, port: bound.port }), settings }
}

function acceptsMechanism(
  config: BrokerConfig,
  { listenerName, securityProtocol }: Endpoint,
  mechanisms: RegExp
): boolean {
  const needsCertificate =
    securityProtocol === 'SASL_SSL' &&
    config.textOf(`listener.name.${listenerName.toLowerCase()}.ssl.client.auth`)?.trim() === 'required'
  if (!securityProtocol.startsWith('SASL') || needsCertificate) return false
  return config.getForListener(listenerName, 'sasl.enabled.mechanisms').some((mechanism) => mechanisms.test(mechanism))
}
