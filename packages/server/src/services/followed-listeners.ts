// Decides which Kafka listeners the console, the schema registry and the HTTP service follow. No other code chooses a
// listener for their callers. admission.ts decides whom a service may admit. docs/internals/server.md has the invariants.
import { unsecuredOptions } from '@odradek/broker'
import type { BrokerConfig, HostPort } from '@odradek/config'
import {
  admitsExtraUsers,
  type CredentialKind,
  clientListeners,
  isAnonymousTls,
  type ListenerFacts,
  mayAdmit,
  mayAdmitAnonymous,
  mayAdmitUnsignedTokens,
  takesAnonymous
} from './admission.ts'

/** The names that stand for a listener in metrics. */
export type ServiceName = 'CONSOLE' | 'SCHEMA_REGISTRY' | 'HTTP'
export type ServiceHosts = Readonly<Record<ServiceName, string>>

/** What the startup warning and the doctor report about a service. */
export interface ServiceReview {
  /** The client listeners at the service's address do not admit anonymous callers. */
  readonly requiresCredentials: boolean
  /** For display: the credentials that the service accepts, although those listeners do not. */
  readonly extraLogins: readonly string[]
}

export interface FollowedListeners {
  /** Undefined for a node that is only a controller. */
  readonly main: ListenerFacts | undefined
  /** The listener through which callers act without a login, if the followed listeners are all PLAINTEXT. */
  readonly open: ListenerFacts | undefined
  /** The registry serves callers without credentials, as an SSL listener does. */
  readonly hasAnonymousTls: boolean
  /** In the order in which a password is tried. */
  readonly passwords: readonly ListenerFacts[]
  readonly tokens: readonly ListenerFacts[]
  /** The HTTP service's equivalent of `tokens`, which are the registry's. */
  readonly httpTokens: readonly ListenerFacts[]
  /** The listener whose truststore verifies client certificates. A port can have only one. */
  readonly certificates: ListenerFacts | undefined
  /** The listeners whose certificates the services present. Without one, a service has no TLS. */
  readonly httpKey: ListenerFacts | undefined
  readonly registryKey: ListenerFacts | undefined
}

const PLAIN_USER = /\buser_[^\s=]+\s*=\s*("[^"]*"|[^\s;]+)/g
const TOKEN_PROVIDER = [
  'sasl.oauthbearer.jwks.endpoint.url',
  'sasl.oauthbearer.expected.issuer',
  'sasl.oauthbearer.expected.audience'
] as const
const CLIENT_TRUST = ['ssl.truststore.location', 'ssl.truststore.certificates'] as const

const hasTls = ({ protocol }: ListenerFacts): boolean => protocol.endsWith('SSL')
const takesPasswords = ({ mechanisms }: ListenerFacts): boolean =>
  mechanisms.some((one) => /^(PLAIN$|SCRAM-)/.test(one))
const takesTokens = ({ mechanisms }: ListenerFacts): boolean => mechanisms.includes('OAUTHBEARER')
const takesCertificates = ({ protocol, clientAuth }: ListenerFacts): boolean =>
  protocol === 'SSL' && clientAuth !== 'none'

/** `names` is the value of odradek.services.listener.names. If it has names, no other listener counts. */
export function chooseListeners(
  listeners: readonly ListenerFacts[],
  names: readonly string[],
  hosts: ServiceHosts
): FollowedListeners {
  const named = names.flatMap((name) => listeners.filter((listener) => listener.name === name.toUpperCase()))
  const isNamed = named.length > 0
  const all = isNamed ? named : listeners
  const clients = isNamed ? named : clientListeners(listeners)

  // A plaintext listener next to secured ones is often private, with all permissions for anonymous clients.
  const isOpen = all.every(({ protocol }) => protocol === 'PLAINTEXT')
  // In a container, the external address may be unreachable from the node, but the inter-broker address always works.
  const open = isOpen ? (all.find(({ isInterBroker }) => isInterBroker) ?? all.at(0)) : undefined

  // Existing users depend on this listener, even if it is the inter-broker listener, so it is tried first.
  const usable = isNamed ? [] : all.filter(takesPasswords)
  const first = usable.find(({ protocol }) => protocol === 'SASL_PLAINTEXT') ?? usable.at(0)
  const passwords = [...new Set([first ?? [], clients.filter(takesPasswords)].flat())]
  const tokensAt = (host: string) =>
    all
      .filter(takesTokens)
      .filter((one) => isNamed || !one.takesUnsignedTokens || mayAdmitUnsignedTokens(listeners, host, one))
  const tokens = tokensAt(hosts.SCHEMA_REGISTRY)
  // A private listener counts only if the HTTP service connects through it anyway.
  const httpFirst = passwords.at(0) ?? all.find(takesTokens)
  const httpTokens = tokensAt(hosts.HTTP).filter((one) => clients.includes(one) || one === httpFirst)
  const certificates = clients.find(takesCertificates) ?? all.find(takesCertificates)

  const httpKey = isNamed ? named.find(hasTls) : defaultKey(all, clients)
  // Clients that send passwords to a listener without TLS also expect a registry without TLS.
  const registryKey = httpKey ?? (passwords.length === 0 ? certificates : undefined)

  const mayBeAnonymous = isNamed || mayAdmitAnonymous(listeners, hosts.SCHEMA_REGISTRY)
  const hasAnonymousTls = passwords.length === 0 && all.some(isAnonymousTls) && mayBeAnonymous
  const main = [...named, ...passwords, ...tokens, certificates, ...clients].find((one) => one && clients.includes(one))
  return { main, open, hasAnonymousTls, passwords, tokens, httpTokens, certificates, httpKey, registryKey }
}

/** Existing callers may trust only the inter-broker listener's certificate, so a different one never replaces it. */
function defaultKey(all: readonly ListenerFacts[], clients: readonly ListenerFacts[]): ListenerFacts | undefined {
  const found = all.find(({ protocol }) => protocol === 'SASL_SSL') ?? all.find(isAnonymousTls)
  if (found === undefined || clients.includes(found)) return found
  return clients.find((client) => hasTls(client) && client.keyStore === found.keyStore) ?? found
}

/** Valid credentials that break the rule are still accepted, because users of earlier releases depend on them. */
export function reviewServices(
  listeners: readonly ListenerFacts[],
  followed: FollowedListeners,
  { hosts, isNamed }: { readonly hosts: ServiceHosts; readonly isNamed: boolean }
): Record<ServiceName, ServiceReview> {
  const { passwords, tokens, httpTokens, certificates, registryKey } = followed
  const review = (host: string, accepted: [CredentialKind, readonly ListenerFacts[]][]): ServiceReview => ({
    requiresCredentials: !mayAdmit(listeners, host, takesAnonymous),
    extraLogins: accepted.flatMap(([kind, sources]) =>
      listeners
        .filter(({ name }) => sources.some((source) => source.name === name))
        .filter((listener) => !isNamed && admitsExtraUsers(listeners, host, { listener, kind }))
        .map(({ name }) => `the ${kind} of listener ${name}`)
    )
  })
  return {
    CONSOLE: review(hosts.CONSOLE, [['passwords', passwords]]),
    SCHEMA_REGISTRY: review(hosts.SCHEMA_REGISTRY, [
      ['passwords', passwords],
      ['tokens', tokens],
      ['client certificates', registryKey && certificates ? [certificates] : []]
    ]),
    HTTP: review(hosts.HTTP, [
      ['passwords', passwords],
      ['tokens', httpTokens]
    ])
  }
}

/** For the startup message: the main listener, and whatever the services take from other listeners. */
export function describeListeners(followed: FollowedListeners): string | undefined {
  const { main, passwords, tokens, certificates, registryKey } = followed
  if (main === undefined) return undefined

  const others = Object.entries({
    passwords,
    tokens,
    'client certificates': [registryKey && certificates],
    'server certificate': [registryKey]
  }).flatMap(([what, listeners]) => {
    const names = listeners.flatMap((one) => (one === undefined || one === main ? [] : one.name))
    return names.length === 0 ? [] : `the ${what} of ${names.join(', ')}`
  })
  return others.length === 0 ? main.name : `${main.name}, and also use ${others.join(' and ')}`
}

function readListenerFacts(config: BrokerConfig): ListenerFacts[] {
  return config.brokerListeners.map(({ listenerName: name, host, securityProtocol: protocol }) => {
    const prefix = `listener.name.${name.toLowerCase()}.`
    const needsCertificate = protocol === 'SASL_SSL' && config.textOf(`${prefix}ssl.client.auth`)?.trim() === 'required'
    const hasSasl = protocol.startsWith('SASL') && !needsCertificate
    const keyStore = ['ssl.keystore.location', 'ssl.keystore.certificate.chain'].map(
      (key) => config.staticTexts.get(prefix + key) ?? config.staticTexts.get(key)
    )
    const mechanisms = hasSasl ? config.getForListener(name, 'sasl.enabled.mechanisms') : []
    return {
      name,
      host,
      protocol,
      isInterBroker: name === config.interBrokerListenerName,
      mechanisms,
      takesUnsignedTokens: mechanisms.includes('OAUTHBEARER') && unsecuredOptions(config, name) !== undefined,
      clientAuth: config.getForListener(name, 'ssl.client.auth'),
      keyStore: keyStore.join(),
      users: readUsers(config, name, mechanisms)
    }
  })
}

function readUsers(config: BrokerConfig, name: string, mechanisms: readonly string[]): ListenerFacts['users'] {
  const plain = mechanisms.includes('PLAIN') ? config.jaasConfig(name, 'PLAIN') : undefined
  const provider = TOKEN_PROVIDER.map((key) => config.getForListener(name, key))
  const trust = CLIENT_TRUST.map((key) => config.getForListener(name, key))
  const isSsl = config.securityProtocols.get(name) === 'SSL'
  const checksCertificates = isSsl && config.getForListener(name, 'ssl.client.auth') !== 'none'
  return {
    // All listeners share the SCRAM users, but each has its own PLAIN users.
    passwords: [...mechanisms.filter((one) => one.startsWith('SCRAM-')), ...(plain?.match(PLAIN_USER) ?? [])],
    tokens: mechanisms.includes('OAUTHBEARER') ? [JSON.stringify(provider)] : [],
    'client certificates': checksCertificates ? [JSON.stringify(trust)] : []
  }
}

/** Without a setting, a service is either off or on loopback. */
function serviceHosts(config: BrokerConfig): ServiceHosts {
  const host = (listener: HostPort | 'off' | undefined) => (typeof listener === 'object' ? listener.host : '127.0.0.1')
  return {
    CONSOLE: host(config.consoleListener),
    SCHEMA_REGISTRY: host(config.registryListener),
    HTTP: host(config.httpListener)
  }
}

export const followedListeners = (config: BrokerConfig): FollowedListeners =>
  chooseListeners(readListenerFacts(config), config.get('odradek.services.listener.names'), serviceHosts(config))

export const reviewNode = (config: BrokerConfig, followed: FollowedListeners): Record<ServiceName, ServiceReview> =>
  reviewServices(readListenerFacts(config), followed, {
    hosts: serviceHosts(config),
    isNamed: config.get('odradek.services.listener.names').length > 0
  })

/** A listener accepts tokens, but none counts for the HTTP service, because they are unsigned. */
export const hasOnlyUnsafeTokens = (config: BrokerConfig, { httpTokens }: FollowedListeners): boolean =>
  httpTokens.length === 0 &&
  config.get('odradek.services.listener.names').length === 0 &&
  readListenerFacts(config).some(takesTokens)
