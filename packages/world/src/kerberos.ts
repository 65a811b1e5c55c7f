// The port to the Kerberos library of the machine. Calls reject with KERBEROS_FAILED, which is retriable when the KDC
// or the library has given no response.

export interface KerberosKey {
  /** Default: the owner of the ticket cache. For a listener, `*` means each principal of the keytab. */
  readonly principal: string | undefined
  /** Empty for the default keytab of the machine; undefined for none. */
  readonly keytab: string | undefined
}

export interface KerberosLogin extends KerberosKey {
  /** It is tried before the keytab. Empty for the default cache of the user; undefined for none. */
  readonly ticketCache: string | undefined
  /** A ticket is renewed after this share of its life, plus a random part of `renewJitter`. */
  readonly renewWindowFactor: number
  readonly renewJitter: number
  readonly reloginMinMs: number
}

export interface KerberosContext {
  /** Valid until `release`, and for a minute at most. */
  readonly contextId: string
  /** For the peer. It is empty when a client has not asked for mutual authentication. */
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
  /** Checks a client's first token with the keytab as it is now. The KDC is not needed. */
  accept(key: KerberosKey, token: Buffer): AcceptedTicket
  initiate(login: KerberosLogin, target: { service: string; host: string }): Promise<KerberosContext>
  /** A broker has refused a ticket, perhaps because its key was replaced. */
  onRefused(login: KerberosLogin): void
  wrap(contextId: string, message: Buffer): Buffer
  unwrap(contextId: string, token: Buffer): Buffer
  release(contextId: string): void
}

export type Kerberos = <Name extends keyof KerberosCalls>(
  name: Name,
  ...values: Parameters<KerberosCalls[Name]>
) => Promise<Awaited<ReturnType<KerberosCalls[Name]>>>
