// The visitors of a service with a login. Each has clients that authenticate with the visitor's own password, so that
// the cluster's ACLs, quotas and audit log apply. The number of visitors is limited, and a password is checked again
// after a minute.
import { createHash } from 'node:crypto'
import { OdradekError, Shares } from '@odradek/base'
import { Kafka, type KafkaOptions, type SaslOptions } from '@odradek/client'
import { worldOf } from '@odradek/client/world'
import type { Clock } from '@odradek/world'

interface Credentials {
  readonly username: string
  readonly password: string
}

export interface LoginOptions<Clients> {
  readonly brokers: KafkaOptions['brokers']
  /** More options of each `Kafka`, such as `tls` and `world`. */
  readonly client?: KafkaOptions
  /** The settings of an admin client, without credentials. */
  readonly settings: Readonly<Record<string, string>>
  readonly clientsOf: (kafka: Kafka, credentials: Credentials, sasl: SaslOptions) => Clients
  /** Default 64. */
  readonly visitsMax?: number
  /** The passwords are tokens for OAUTHBEARER. */
  readonly takesTokens?: boolean
}

interface Visit<Clients> {
  readonly kafka: Kafka
  readonly clients: Clients
  checkedAtMs: number
}

interface Visitor {
  readonly address?: string | undefined
  /** Aborted when the visitor has left. */
  readonly signal?: AbortSignal | undefined
}

type Release = () => void

const MECHANISMS = ['SCRAM-SHA-512', 'SCRAM-SHA-256', 'PLAIN'] as const
const VISITS_MAX = 64
/** The broker delays its refusals, so wrong passwords hold their checks for long. */
const CHECKS_MAX = 1024
/** More than an address has connections, so that a login waits only behind checks whose visitors have left. */
const CHECKS_PER_ADDRESS_MAX = 256
/** Clients with an outdated password, or guesses at one user's, leave room for other users at the same address. */
const CHECKS_PER_USER_MAX = 32
/** More than the server has connections. */
const WAITING_MAX = 2048
const TRUST_MS = 60_000
const silent = { isEnabled: () => false, log: () => {} }

export class Logins<Clients extends object> implements AsyncDisposable {
  readonly #options: LoginOptions<Clients>
  /** The least recently used visit comes first. */
  readonly #visits = new Map<string, Visit<Clients>>()
  readonly #checks = new Map<string, Promise<Visit<Clients> | undefined>>()
  readonly #shares = new Shares(CHECKS_MAX, CHECKS_PER_ADDRESS_MAX)
  readonly #userShares = new Shares(CHECKS_MAX, CHECKS_PER_USER_MAX)
  /** The logins that wait for a share, in their order. Each function tries to take one. */
  readonly #waiting = new Set<() => void>()
  /**
   * After wrong passwords the broker delays these refusals too, which would delay right passwords of other mechanisms.
   */
  readonly #unsupportedAtMs = new Map<string, number>()
  readonly #clock: Clock
  #isClosed = false

  constructor(options: LoginOptions<Clients>) {
    this.#options = options
    this.#clock = worldOf({ world: options.client?.world }).clock
  }

  /** Undefined when the cluster refuses the password. */
  async clientsFor(credentials: Credentials, visitor: Visitor = {}): Promise<Clients | undefined> {
    const key = createHash('sha256').update(JSON.stringify(credentials)).digest('hex')
    const known = this.#visits.get(key)
    if (known !== undefined) {
      this.#visits.delete(key)
      this.#visits.set(key, known)
      if (Math.abs(this.#clock.now() - known.checkedAtMs) < TRUST_MS) return known.clients
    }
    if (!this.#checks.has(key)) {
      // A logged-in visitor does not compete with unauthenticated requests.
      const take = () => this.#takeShare(credentials, visitor.address ?? '')
      const release = known === undefined ? (take() ?? (await this.#awaitShare(take, visitor))) : () => {}
      // Another request with these credentials may have had its turn earlier.
      if (known === undefined && (this.#checks.has(key) || this.#visits.has(key))) {
        release()
        return await this.clientsFor(credentials, visitor)
      }
      const check = known === undefined ? this.#open(key, credentials) : this.#renew(key, known)
      this.#checks.set(
        key,
        check.finally(() => {
          release()
          this.#checks.delete(key)
        })
      )
    }
    return (await this.#checks.get(key))?.clients
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    for (const retry of this.#waiting) retry()
    await Promise.allSettled(this.#checks.values())
    await Promise.all([...this.#visits.keys()].map((key) => this.#end(key)))
  }

  #takeShare({ username }: Credentials, address: string): Release | undefined {
    const releases = [this.#shares.take(address), this.#userShares.take(`${address} ${username}`)]
    const releaseAll = (): void => {
      for (const release of releases) release?.()
    }
    if (releases.includes(undefined)) return void releaseAll()
    return () => {
      releaseAll()
      for (const retry of this.#waiting) retry()
    }
  }

  /** A refusal would let wrong passwords take each share as soon as it is free. */
  #awaitShare(take: () => Release | undefined, { signal }: Visitor): Promise<Release> {
    return new Promise((resolve, reject) => {
      const retry = (): void => {
        const isOver = this.#isClosed || signal?.aborted === true || this.#waiting.size > WAITING_MAX
        const release = isOver ? undefined : take()
        if (!isOver && release === undefined) return
        this.#waiting.delete(retry)
        signal?.removeEventListener('abort', retry)
        if (release !== undefined) resolve(release)
        else reject(new OdradekError('CONSOLE_BUSY', 'Too many logins at once: try again', { retriable: true }))
      }
      this.#waiting.add(retry)
      signal?.addEventListener('abort', retry)
      retry()
    })
  }

  async #open(key: string, credentials: Credentials): Promise<Visit<Clients> | undefined> {
    const { brokers, client, settings, clientsOf, takesTokens } = this.#options
    for (const mechanism of takesTokens ? (['OAUTHBEARER'] as const) : MECHANISMS) {
      if (Math.abs(this.#clock.now() - (this.#unsupportedAtMs.get(mechanism) ?? -Infinity)) < TRUST_MS) continue
      const sasl =
        mechanism === 'OAUTHBEARER' ? { mechanism, token: () => credentials.password } : { mechanism, ...credentials }
      const kafka = new Kafka({
        ...settings,
        ...client,
        brokers,
        ...(client?.world === undefined && { logger: silent }),
        sasl
      })
      const refusal = await this.#refusal(kafka)
      if (refusal === 'UNSUPPORTED_SASL_MECHANISM') this.#unsupportedAtMs.set(mechanism, this.#clock.now())
      if (refusal !== undefined) continue
      const visit = {
        kafka,
        clients: { ...clientsOf(kafka, credentials, sasl), user: credentials.username },
        checkedAtMs: this.#clock.now()
      }
      this.#visits.set(key, visit)
      const [oldest] = this.#visits.keys()
      if (this.#visits.size > (this.#options.visitsMax ?? VISITS_MAX)) await this.#end(oldest)
      return visit
    }
    return undefined
  }

  async #renew(key: string, visit: Visit<Clients>): Promise<Visit<Clients> | undefined> {
    if ((await this.#refusal(visit.kafka)) === undefined) visit.checkedAtMs = this.#clock.now()
    else await this.#end(key)
    return this.#visits.get(key)
  }

  /** Uses a new connection, because a broker keeps open ones after a password has changed. */
  async #refusal(kafka: Kafka): Promise<string | undefined> {
    await using admin = kafka.admin()
    try {
      await admin.describeCluster()
      return undefined
    } catch (error) {
      const { code } = error as OdradekError
      if (['SASL_AUTHENTICATION_FAILED', 'UNSUPPORTED_SASL_MECHANISM'].includes(code)) return code
      throw error
    }
  }

  async #end(key: string): Promise<void> {
    const visit = this.#visits.get(key)
    this.#visits.delete(key)
    await visit?.kafka.close()
  }
}
