// Implements `KerberosCalls` in the child process that loads the library. Accepting a token needs no KDC, so it runs
// immediately even if this node's logins are waiting for the KDC.
import { randomUUID } from 'node:crypto'
import { lookup, lookupService } from 'node:dns/promises'
import { isIP } from 'node:net'
import type { AcceptedTicket, KerberosCalls, KerberosContext, KerberosKey, KerberosLogin } from '../../kerberos.ts'
import { descriptor, type Handle, KerberosError, Library, type Out, Scope } from './library.ts'
import { Tickets } from './tickets.ts'

const CONTEXT_MS = 60_000
const CONTEXTS_MAX = 10_000
const LOGINS_MAX = 1000
/** Shorter than a broker waits for the first token. The library call continues, so a retry finds the ticket. */
const KDC_MS = 8000
const GSS_C_INTEG_FLAG = 32

interface Target {
  readonly service: string
  readonly host: string
}

export class Contexts implements KerberosCalls {
  readonly #library = new Library()
  readonly #contexts = new Map<string, { handle: Handle; timer: NodeJS.Timeout }>()
  /** The least recently used login comes first. */
  readonly #logins = new Map<string, Tickets>()
  /** The latest call for each login and target. Calls are serialized, so that only the first contacts the KDC. */
  readonly #initiations = new Map<string, Promise<unknown>>()

  checkKey(key: KerberosKey): void {
    using scope = new Scope()
    this.#acceptor(scope, key)
  }

  accept(key: KerberosKey, token: Buffer): AcceptedTicket {
    const library = this.#library
    using scope = new Scope()
    const credential = this.#acceptor(scope, key)
    const [context, client, output, name] = [this.#newContext(scope), library.name(scope), descriptor(), descriptor()]
    try {
      library.gss(
        'accept_sec_context',
        context,
        credential,
        descriptor(token),
        null,
        client,
        null,
        output,
        null,
        null,
        null
      )
    } catch (error) {
      library.take(output)
      throw KerberosError.about('The token is refused', error)
    }
    const response = library.take(output)
    library.gss('display_name', client[0], name, null)
    const principal = library.take(name).toString()
    return { principal, defaultRealm: library.defaultRealm(), ...this.#keep(context, response) }
  }

  initiate(login: KerberosLogin, target: Target): Promise<KerberosContext> {
    const key = JSON.stringify([login, target])
    return new Promise((resolve, reject) => {
      let isLate = false
      const timer = setTimeout(() => {
        isLate = true
        reject(new KerberosError(`The KDC has not responded within ${KDC_MS} ms`, true))
      }, KDC_MS)
      const turn = Promise.resolve(this.#initiations.get(key)).then(async () => {
        if (!isLate) await this.#initiate(login, target).then(resolve, reject)
        clearTimeout(timer)
        if (this.#initiations.get(key) === turn) this.#initiations.delete(key)
      })
      this.#initiations.set(key, turn)
    })
  }

  onRefused(login: KerberosLogin): void {
    this.#tickets(login).onRefused()
  }

  wrap(contextId: string, message: Buffer): Buffer {
    const output = descriptor()
    this.#library.gss('wrap', this.#find(contextId), 0, 0, descriptor(message), null, output)
    return this.#library.take(output)
  }

  unwrap(contextId: string, token: Buffer): Buffer {
    const output = descriptor()
    try {
      this.#library.gss('unwrap', this.#find(contextId), descriptor(token), output, null, null)
    } catch (error) {
      this.#library.take(output)
      throw error
    }
    return this.#library.take(output)
  }

  release(contextId: string): void {
    const context = this.#contexts.get(contextId)
    if (context === undefined) return
    this.#contexts.delete(contextId)
    clearTimeout(context.timer)
    this.#library.gss('delete_sec_context', [context.handle], null)
  }

  #acceptor(scope: Scope, { principal, keytab }: KerberosKey): Handle {
    try {
      return this.#library.credential(scope, 'accept', principal === '*' ? undefined : principal, { keytab }).handle
    } catch (error) {
      throw KerberosError.about(`The keytab ${keytab || 'of the machine'} cannot be used for ${principal}`, error)
    }
  }

  async #initiate(login: KerberosLogin, { service, host }: Target): Promise<KerberosContext> {
    using scope = new Scope()
    const credential = await this.#tickets(login).credential(scope)
    try {
      return await this.#firstToken(credential, { service, host })
    } catch (error) {
      if ((error as KerberosError).retriable) throw error
      // The second attempt also covers a ticket that expired or was replaced during the first.
      const target = { service, host: (await fullName(host)) ?? host }
      return await this.#firstToken(await this.#tickets(login).credential(scope), target)
    }
  }

  /** The principal is spelled out, because the library would follow aliases in DNS, which Java does not. */
  async #firstToken(credential: Handle, { service, host }: Target): Promise<KerberosContext> {
    const library = this.#library
    using scope = new Scope()
    const name = host.toLowerCase().replace(/\.$/, '')
    const principal = `${service}/${name}@${library.hostRealm(name)}`
    const [context, output] = [this.#newContext(scope), descriptor()]
    try {
      const request = [credential, context, library.name(scope, principal)[0], null, GSS_C_INTEG_FLAG, 0]
      await library.gssOnThread('init_sec_context', ...request, null, null, null, output, null, null)
    } catch (error) {
      throw KerberosError.about(`The KDC issued no ticket for ${principal}`, error)
    }
    return this.#keep(context, library.take(output))
  }

  #tickets(login: KerberosLogin): Tickets {
    const key = JSON.stringify(login)
    const tickets = this.#logins.get(key) ?? new Tickets(this.#library, login)
    this.#logins.delete(key)
    const [[oldestKey, oldest]] = this.#logins.set(key, tickets)
    if (this.#logins.size > LOGINS_MAX && this.#logins.delete(oldestKey)) oldest.close()
    return tickets
  }

  #newContext(scope: Scope): Out {
    return scope.out((handle) => this.#library.gss('delete_sec_context', [handle], null))
  }

  /** Ids are random, so that an id from before a restart of this process cannot match another client's context. */
  #keep(context: Out, token: Buffer): KerberosContext {
    const [oldest] = this.#contexts.keys()
    if (this.#contexts.size >= CONTEXTS_MAX) this.release(oldest)
    const contextId = randomUUID()
    this.#contexts.set(contextId, { handle: context[0], timer: setTimeout(() => this.release(contextId), CONTEXT_MS) })
    context[0] = null
    return { contextId, token }
  }

  #find(contextId: string): Handle {
    const context = this.#contexts.get(contextId)
    if (context === undefined) throw new KerberosError('The Kerberos exchange has taken too long', true)
    return context.handle
  }
}

/** As in Java, resolves an IP address to its host name, and a short name to its fully qualified name. */
async function fullName(host: string): Promise<string | undefined> {
  try {
    const { hostname } = await lookupService((await lookup(host)).address, 0)
    return isIP(host) !== 0 || hostname.toLowerCase().startsWith(`${host.toLowerCase()}.`) ? hostname : undefined
  } catch {
    return undefined
  }
}
