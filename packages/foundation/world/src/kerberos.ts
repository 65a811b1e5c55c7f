// The interface to the system's Kerberos library. Calls reject with KERBEROS_FAILED, which is retriable if the KDC or
// the library did not respond.

export interface KerberosKey {
  /** Default: the owner of the ticket cache. For a listener, `*` means each principal of the keytab. */
  readonly principal: string | undefined
  /** Empty for the default keytab of the machine; undefined for none. */
  readonly keytab: string | undefined
}

export interface KerberosLogin extends KerberosKey {
  /** Tried before the keytab. An empty string means the user's default cache; undefined means no cache. */
  readonly ticketCache: string | undefined
  /** A ticket is renewed after this fraction of its lifetime, plus a random fraction of `renewJitter`. */
  readonly renewWindowFactor: number
  readonly renewJitter: number
  readonly reloginMinMs: number
}

export interface KerberosContext {
  /** Valid until `release`, and for a minute at most. */
  readonly contextId: string
  /** The token to send to the peer. Empty if the client did not request mutual authentication. */
  readonly token: Buffer
}

export interface AcceptedTicket extends KerberosContext {
  readonly principal: string
  /** Empty when krb5.conf has none. */
  readonly defaultRealm: string
}

export interface KerberosCalls {
  /** Fails when the keytab has no key of the principal. */
  checkKey(key: KerberosKey): void
  /** Verifies a client's first token against the current keytab, without contacting the KDC. */
  accept(key: KerberosKey, token: Buffer): AcceptedTicket
  initiate(login: KerberosLogin, target: { service: string; host: string }): Promise<KerberosContext>
  /** Called when a broker rejects a ticket, possibly because the broker's key was rotated. */
  onRefused(login: KerberosLogin): void
  wrap(contextId: string, message: Buffer): Buffer
  unwrap(contextId: string, token: Buffer): Buffer
  release(contextId: string): void
}

export type Kerberos = <Name extends keyof KerberosCalls>(
  name: Name,
  ...values: Parameters<KerberosCalls[Name]>
) => Promise<Awaited<ReturnType<KerberosCalls[Name]>>>
