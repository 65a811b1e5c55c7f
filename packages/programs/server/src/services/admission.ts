// The rule for the callers of a node's services: whoever could not connect to the client listeners, or to those that
// the operator has named, cannot use a service. Pure functions. docs/internals/server.md has the invariants.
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
  /** The ssl.client.auth of an SSL listener. */
  readonly clientAuth: string
}

/**
 * The only listeners whose callers the services may admit. `names` is the value of odradek.services.listener.names, and
 * `hosts` has the addresses to which the services are bound.
 */
export function admittingListeners(
  listeners: readonly ListenerFacts[],
  { names, hosts }: { readonly names: readonly string[]; readonly hosts: readonly string[] }
): readonly ListenerFacts[] {
  if (names.length > 0) return names.flatMap((name) => listeners.filter((one) => one.name === name.toUpperCase()))

  // All listeners admit the same callers, so a service at another address bypasses none of them.
  if (listeners.length === 1 || listeners.every(({ protocol }) => protocol === 'PLAINTEXT')) return listeners

  return listeners.filter((one) => !one.isInterBroker && hosts.every((host) => isReachableFrom(one, host)))
}

/** Whoever can connect to `host` can also connect to the listener. Host names are not resolved. */
const isReachableFrom = (listener: ListenerFacts, host: string): boolean =>
  isWildcard(listener.host) || isLoopback(host) || listener.host.toLowerCase() === host.toLowerCase()
