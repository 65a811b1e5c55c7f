// The rule for the callers of a node's services: a service admits nobody whom the client listeners at its address
// would not admit. Pure functions over the facts of the listeners. docs/internals/server.md has the invariants.
import { isLoopback, isWildcard } from '@odradek/base'
import type { SecurityProtocol } from '@odradek/config'

export interface ListenerFacts {
  readonly name: string
  /** The address to which the listener is bound. */
  readonly host: string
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
  /** Each string identifies a set of users, such as a SCRAM mechanism's. It can contain a password. */
  readonly users: Readonly<Record<CredentialKind, readonly string[]>>
}

export type CredentialKind = 'passwords' | 'tokens' | 'client certificates'
type Admits = (listener: ListenerFacts) => boolean

export const isAnonymousTls: Admits = ({ protocol, clientAuth }) => protocol === 'SSL' && clientAuth !== 'required'
export const takesAnonymous: Admits = (listener) => listener.protocol === 'PLAINTEXT' || isAnonymousTls(listener)

/** The inter-broker listener counts as a client listener only if clients have no other. */
export function clientListeners(listeners: readonly ListenerFacts[]): readonly ListenerFacts[] {
  return listeners.length === 1 ? listeners : listeners.filter(({ isInterBroker }) => !isInterBroker)
}

/** Whoever can connect to `host` can also connect to the listener. Host names are not resolved. */
const isReachableFrom = (listener: ListenerFacts, host: string): boolean =>
  isWildcard(listener.host) || isLoopback(host) || listener.host.toLowerCase() === host.toLowerCase()

/** Whether a service that is bound to `host` may admit a caller. `admits` says which listeners admit that caller. */
export function mayAdmit(listeners: readonly ListenerFacts[], host: string, admits: Admits): boolean {
  const clients = clientListeners(listeners)
  const admitting = clients.filter(admits)
  if (admitting.some((one) => isReachableFrom(one, host))) return true

  // The service has an address that those listeners lack. That is harmless unless a listener would refuse the caller.
  const remote = admitting.filter((one) => !isLoopback(one.host))
  if (remote.length === 0) return listeners.every(admits)
  return clients.every((client) => remote.some((one) => isReachableFrom(one, client.host)))
}

/**
 * If clients log in on loopback, a proxy or a tunnel may bring remote callers to that address. A plaintext listener
 * there is then as private as the inter-broker listener.
 */
export function mayAdmitAnonymous(listeners: readonly ListenerFacts[], host: string): boolean {
  const hasLocalLogin = clientListeners(listeners).some((one) => isLoopback(one.host) && !takesAnonymous(one))
  const isPrivate: Admits = (one) => hasLocalLogin && one.protocol === 'PLAINTEXT' && isLoopback(one.host)
  return mayAdmit(listeners, host, (one) => takesAnonymous(one) && !isPrivate(one))
}

/** Anyone can forge such a token, so it must not get a caller past a client listener that requires credentials. */
export function mayAdmitUnsignedTokens(listeners: readonly ListenerFacts[], host: string, of: ListenerFacts): boolean {
  const clients = clientListeners(listeners)
  if (!clients.includes(of))
    return clients.every(takesAnonymous) || (isLoopback(host) && mayAdmitAnonymous(listeners, host))

  const isForgeable: Admits = (one) => one.takesUnsignedTokens === true
  return mayAdmit(listeners, host, isForgeable) || listeners.every((one) => isForgeable(one) || takesAnonymous(one))
}

/** Whether a service at `host` that accepts these credentials of `listener` admits users against the rule. */
export function admitsExtraUsers(
  listeners: readonly ListenerFacts[],
  host: string,
  { listener, kind }: { readonly listener: ListenerFacts; readonly kind: CredentialKind }
): boolean {
  // The service's callers can use these credentials at that listener anyway.
  if (isReachableFrom(listener, host)) return false
  // If no client listener has a login, a service that has one is stricter, unless anyone can forge it.
  const exposesForgery = kind === 'tokens' && listener.takesUnsignedTokens
  if (clientListeners(listeners).every(takesAnonymous) && !exposesForgery) return false

  return listener.users[kind].some((users) => {
    const admits: Admits = (one) => one.users[kind].includes(users)
    return !clientListeners(listeners).every(admits) && !mayAdmit(listeners, host, admits)
  })
}
