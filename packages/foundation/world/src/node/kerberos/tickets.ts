// The tickets of one login. In Apache Kafka: KerberosLogin.
//
// Tickets obtained with a keytab are stored in a private in-memory cache, so that the user's other tickets cannot mask
// an invalid keytab. Tickets are renewed in the background, and the old tickets are used until the new ones arrive.
import { randomUUID } from 'node:crypto'
import type { KerberosLogin } from '../../kerberos.ts'
import { KerberosError, type Krb5, type Library, type Out, Scope } from './library.ts'

/** Tickets expire on whole seconds, and must stay valid until the KDC or the broker has received them. */
const LIFE_MIN_MS = 2000
/** How long a login failure is cached, so that the login is not repeated for each connection. */
const FAILURE_KEPT_MS = 1000
const TIMER_MAX_MS = 2 ** 31 - 1
/** More than the size of a krb5_creds, whose members only the library reads. */
const CREDS_BYTES = 1024
/** Keeps the library from logging in by itself with the user's default keytab. */
const NO_KEYTAB = 'MEMORY:none'

export class Tickets {
  readonly #library: Library
  readonly #login: KerberosLogin
  readonly #ownCache = `MEMORY:${randomUUID()}`
  #loggingIn: Promise<void> | undefined
  #loginAtMs = Number.NEGATIVE_INFINITY
  #timer: NodeJS.Timeout | undefined
  #isUsed = false

  constructor(library: Library, login: KerberosLogin) {
    this.#library = library
    this.#login = login
  }

  /** Reads the ticket cache on every call, so that a later kinit takes effect. */
  async credential(scope: Scope): Promise<unknown> {
    const { ticketCache, keytab } = this.#login
    this.#isUsed = true
    if (ticketCache !== undefined) {
      try {
        return this.#use(scope, ticketCache)
      } catch (error) {
        const cache = ticketCache ? `The ticket cache ${ticketCache}` : 'The ticket cache'
        if (keytab === undefined) throw KerberosError.about(`${cache} has no valid ticket; run kinit`, error)
      }
    }
    try {
      return this.#use(scope, this.#ownCache)
    } catch {
      await this.#logIn()
      return this.#use(scope, this.#ownCache)
    }
  }

  onRefused(): void {
    const { keytab, reloginMinMs } = this.#login
    if (keytab !== undefined && performance.now() - this.#loginAtMs >= reloginMinMs) this.#logIn().catch(() => {})
  }

  close(): void {
    clearTimeout(this.#timer)
    using scope = new Scope()
    const krb5 = this.#library.krb5(scope)
    krb5.call('cc_resolve', this.#ownCache, krb5.out('cc_destroy'))
  }

  #use(scope: Scope, cache: string): unknown {
    const { principal, renewWindowFactor, renewJitter, reloginMinMs } = this.#login
    const store = { ccache: cache, client_keytab: NO_KEYTAB }
    const { handle, lifeMs } = this.#library.credential(scope, 'initiate', principal, store)
    if (lifeMs < (cache === this.#ownCache ? LIFE_MIN_MS : 1)) throw new KerberosError('Ticket expired')
    const wantedMs = lifeMs * (renewWindowFactor + renewJitter * Math.random())
    const latestMs = lifeMs - LIFE_MIN_MS
    const delayMs = Math.min(Math.max(wantedMs, reloginMinMs < latestMs ? reloginMinMs : 0), latestMs, TIMER_MAX_MS)
    this.#timer ??= setTimeout(() => void this.#renew(cache), Math.max(delayMs, FAILURE_KEPT_MS))
    return handle
  }

  /** Retries a failed renewal while the old ticket is valid. After that, the next connection reports the failure. */
  async #renew(cache: string): Promise<void> {
    const isOwn = cache === this.#ownCache
    // A keytab can obtain a ticket at any time, but a ticket from a cache must be renewed before it expires.
    const isWanted = this.#isUsed || !isOwn
    this.#isUsed = false
    if (isWanted) await (isOwn ? this.#logIn() : this.#renewCache(cache)).catch(() => {})
    this.#timer = undefined
    using scope = new Scope()
    try {
      if (isWanted) this.#use(scope, cache)
    } catch {
      // The ticket has expired.
    }
  }

  #logIn(): Promise<void> {
    const { principal, keytab } = this.#login
    const forget = (): void => {
      this.#loggingIn = undefined
    }
    this.#loggingIn ??= this.#askWithKeytab().then(forget, (error) => {
      setTimeout(forget, FAILURE_KEPT_MS)
      throw KerberosError.about(`${principal} cannot log in with the keytab ${keytab || 'of the machine'}`, error)
    })
    return this.#loggingIn
  }

  async #askWithKeytab(): Promise<void> {
    this.#loginAtMs = performance.now()
    using scope = new Scope()
    const krb5 = this.#library.krb5(scope)
    const [client, keytab, cache] = [krb5.out('free_principal'), krb5.out('kt_close'), krb5.out('cc_close')]
    krb5.call('parse_name', this.#login.principal, client)
    if (this.#login.keytab) krb5.call('kt_resolve', this.#login.keytab, keytab)
    else krb5.call('kt_default', keytab)
    krb5.call('cc_resolve', this.#ownCache, cache)
    const ticket = Buffer.alloc(CREDS_BYTES)
    await krb5.callOnThread('get_init_creds_keytab', ticket, client[0], keytab[0], 0, null, null)
    replaceTickets(krb5, ticket, { cache, client })
  }

  /** Does what `kinit -R` does. */
  async #renewCache(name: string): Promise<void> {
    using scope = new Scope()
    const krb5 = this.#library.krb5(scope)
    const [client, cache] = [krb5.out('free_principal'), krb5.out('cc_close')]
    if (name) krb5.call('cc_resolve', name, cache)
    else krb5.call('cc_default', cache)
    krb5.call('cc_get_principal', cache[0], client)
    const ticket = Buffer.alloc(CREDS_BYTES)
    await krb5.callOnThread('get_renewed_creds', ticket, client[0], cache[0], null)
    replaceTickets(krb5, ticket, { cache, client })
  }
}

/** The new content is moved into place, so that other readers of the cache do not find it empty. */
function replaceTickets(krb5: Krb5, ticket: Buffer, { cache, client }: { cache: Out; client: Out }): void {
  krb5.out('free_cred_contents')[0] = ticket
  const next = krb5.out('cc_destroy')
  krb5.call('cc_new_unique', 'MEMORY', null, next)
  krb5.call('cc_initialize', next[0], client[0])
  krb5.call('cc_store_cred', next[0], ticket)
  krb5.call('cc_move', next[0], cache[0])
  next[0] = null
}
