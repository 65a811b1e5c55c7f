// Decides which Kafka listeners the console, the schema registry and the HTTP service follow. No other code chooses a
// listener for their callers. docs/internals/server.md has the invariants.
import { unsecuredOptions } from '@odradek/broker'
import type { BrokerConfig, SecurityProtocol } from '@odradek/config'

export interface ListenerFacts {
  readonly name: string
  readonly protocol: SecurityProtocol
  readonly isInterBroker: boolean
  /** The SASL mechanisms that work without a client certificate. */
  readonly mechanisms: readonly string[]
  /** Anyone can make a token for any user. */
  readonly takesUnsignedTokens?: boolean
  /** The ssl.client.auth of an SSL listener. */
  readonly clientAuth: string
  /** Equal for listeners whose static settings name the same keystore. */
  readonly keyStore: string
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
  /** The listeners of `tokens` that the HTTP service uses. */
  readonly httpTokens: readonly ListenerFacts[]
  /** The listener whose truststore verifies client certificates. A port can have only one. */
  readonly certificates: ListenerFacts | undefined
  /** The listeners whose certificates the services present. Without one, a service has no TLS. */
  readonly httpKey: ListenerFacts | undefined
  readonly registryKey: ListenerFacts | undefined
}

const hasTls = ({ protocol }: ListenerFacts): boolean => protocol.endsWith('SSL')
const takesPasswords = ({ mechanisms }: ListenerFacts): boolean =>
  mechanisms.some((one) => /^(PLAIN$|SCRAM-)/.test(one))
const takesTokens = ({ mechanisms }: ListenerFacts): boolean => mechanisms.includes('OAUTHBEARER')
const takesCertificates = ({ protocol, clientAuth }: ListenerFacts): boolean =>
  protocol === 'SSL' && clientAuth !== 'none'
const isAnonymousTls = ({ protocol, clientAuth }: ListenerFacts): boolean =>
  protocol === 'SSL' && clientAuth !== 'required'
const takesAnonymous = (listener: ListenerFacts): boolean =>
  listener.protocol === 'PLAINTEXT' || isAnonymousTls(listener)

/** The inter-broker listener counts as a client listener only if clients have no other. */
function clientListeners(listeners: readonly ListenerFacts[]): readonly ListenerFacts[] {
  return listeners.length === 1 ? listeners : listeners.filter(({ isInterBroker }) => !isInterBroker)
}

export const requiresCredentials = (listeners: readonly ListenerFacts[]): boolean =>
  !clientListeners(listeners).some(takesAnonymous)

/** `names` is the value of odradek.services.listener.names. If it has names, no other listener counts. */
export function chooseListeners(listeners: readonly ListenerFacts[], names: readonly string[]): FollowedListeners {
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
  // An unsigned token proves nothing, so a private listener's must not open services that clients have to log in to.
  const isLeak = (one: ListenerFacts): boolean =>
    one.takesUnsignedTokens === true && !clients.includes(one) && requiresCredentials(listeners)
  const tokens = all.filter((one) => takesTokens(one) && !isLeak(one))
  // A private listener counts only if the HTTP service connects through it anyway.
  const httpTokens = tokens.filter((one) => clients.includes(one) || one === (passwords.at(0) ?? tokens[0]))
  const certificates = clients.find(takesCertificates) ?? all.find(takesCertificates)

  const httpKey = isNamed ? named.find(hasTls) : defaultKey(all, clients)
  // Clients that send passwords to a listener without TLS also expect a registry without TLS.
  const registryKey = httpKey ?? (passwords.length === 0 ? certificates : undefined)

  const hasAnonymousTls = passwords.length === 0 && all.some(isAnonymousTls) && clients.some(takesAnonymous)
  const main = [...named, ...passwords, ...tokens, certificates, ...clients].find((one) => one && clients.includes(one))
  return { main, open, hasAnonymousTls, passwords, tokens, httpTokens, certificates, httpKey, registryKey }
}

/** Existing callers may trust only the inter-broker listener's certificate, so a different one never replaces it. */
function defaultKey(all: readonly ListenerFacts[], clients: readonly ListenerFacts[]): ListenerFacts | undefined {
  const found = all.find(({ protocol }) => protocol === 'SASL_SSL') ?? all.find(isAnonymousTls)
  if (found === undefined || clients.includes(found)) return found
  return clients.find((client) => hasTls(client) && client.keyStore === found.keyStore) ?? found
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

export function readListenerFacts(config: BrokerConfig): ListenerFacts[] {
  return config.brokerListeners.map(({ listenerName: name, securityProtocol: protocol }) => {
    const prefix = `listener.name.${name.toLowerCase()}.`
    const needsCertificate = protocol === 'SASL_SSL' && config.textOf(`${prefix}ssl.client.auth`)?.trim() === 'required'
    const hasSasl = protocol.startsWith('SASL') && !needsCertificate
    const keyStore = ['ssl.keystore.location', 'ssl.keystore.certificate.chain'].map(
      (key) => config.staticTexts.get(prefix + key) ?? config.staticTexts.get(key)
    )
    return {
      name,
      protocol,
      isInterBroker: name === config.interBrokerListenerName,
      mechanisms: hasSasl ? config.getForListener(name, 'sasl.enabled.mechanisms') : [],
      takesUnsignedTokens: hasSasl && unsecuredOptions(config, name) !== undefined,
      clientAuth: config.getForListener(name, 'ssl.client.auth'),
      keyStore: keyStore.join()
    }
  })
}

export const followedListeners = (config: BrokerConfig): FollowedListeners =>
  chooseListeners(readListenerFacts(config), config.get('odradek.services.listener.names'))
