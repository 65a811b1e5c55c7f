// Identifies clients according to the security protocol of their listener. Clients of plain listeners are anonymous;
// those of SASL listeners must authenticate first.
import type { BrokerConfig, Endpoint } from '@odradek/config'
import { type MetadataDelta, type MetadataImage, scramCredentialKey } from '@odradek/metadata'
import { ScramMechanism } from '@odradek/protocol'
import {
  anonymous,
  type CheckedToken,
  CLUSTER_NAME,
  checkUnsecuredToken,
  distinguishedName,
  Identity,
  oauthBearerServer,
  plainServer,
  principalMapper,
  type SaslProof,
  type ScramMechanismName,
  ScramServer,
  type ScramUser,
  type TokenRules
} from '@odradek/security'
import { TokenVerifier } from '@odradek/security/token-verifier'
import { RateLimitedLog, type ServerConnection } from '@odradek/transport'
import { exactBackoffMs, type Socket, type World } from '@odradek/world'
import type { AuditLog } from '../access/audit-log.ts'
import { LoginCounts, type SaslListener, SaslSession, type ServerExchange } from '../request/sasl-session.ts'
import { TokenLogins } from './delegation-tokens.ts'
import { GSSAPI, GssapiServer } from './gssapi-server.ts'
import { ListenerSecurity } from './listener-security.ts'
import { OAUTHBEARER, unsecuredOptions } from './token-keys.ts'

export interface AuthenticationOptions {
  readonly world: World
  readonly config: BrokerConfig
  /** Returns the metadata image that contains the SCRAM users. */
  readonly image: () => MetadataImage
  readonly audit?: AuditLog
}

/** A client that was rejected before it authenticated. */
export interface UnauthenticatedClient {
  readonly host: string
  readonly connectionId: string
  readonly listenerName: string
}

const NONCE_BYTES = 24
const scramTypes = {
  'SCRAM-SHA-256': ScramMechanism.SCRAM_SHA_256,
  'SCRAM-SHA-512': ScramMechanism.SCRAM_SHA_512
} as const
/** The maximum delay of a failure response. The delay doubles with each consecutive failure from the same address. */
const BACKOFF_MAX_MS = 5_000
const FAILING_MAX = 10_000
const FAILURE_EXPIRY_MS = 60_000
/** The maximum number of failures that are logged per ten seconds. */
const LOGGED_FAILURES_MAX = 100
const LOGGER = 'org.apache.kafka.common.network.Selector'

export class Authentication {
  readonly #options: AuthenticationOptions
  readonly #sessions = new WeakMap<ServerConnection, SaslSession>()
  readonly #log: RateLimitedLog
  readonly listeners: ListenerSecurity
  readonly #decoySecret: Buffer
  readonly #tokenLogins: TokenLogins
  readonly #tokenVerifier: TokenVerifier
  readonly #counts = new Map<string, LoginCounts>()
  /** Failures in a row and the time of the last one, by address. */
  readonly #failures = new Map<string, { count: number; atMs: number }>()
  /** The sources of credentials at the last `closeRevoked`. All are immutable. */
  #checkedSources: readonly unknown[] = []
  readonly #revoked = new WeakSet<Identity>()

  constructor(options: AuthenticationOptions) {
    this.#options = options
    this.listeners = new ListenerSecurity(options.world, options.config)
    this.#log = new RateLimitedLog(options.world, LOGGER, {
      linesMax: LOGGED_FAILURES_MAX
    })
    this.#decoySecret = options.world.random.bytes(32)
    this.#tokenLogins = new TokenLogins((size) => options.world.random.bytes(size))
    this.#tokenVerifier = new TokenVerifier(options.world)
  }

  /**
   * Undefined when the client has to authenticate by SASL; unknown when its certificate is valid but no rule maps it to
   * a principal.
   */
  identify({ listenerName, securityProtocol }: Endpoint, socket: Socket): Identity | 'unknown' | undefined {
    if (securityProtocol.startsWith('SASL')) return undefined
    const identity = this.#transportIdentity(listenerName, socket)
    if (securityProtocol === 'SSL') this.loginCounts(listenerName)[identity === 'unknown' ? 'failed' : 'succeeded']++
    return identity
  }

  loginCounts(listenerName: string): LoginCounts {
    return this.#counts.getOrInsertComputed(listenerName, () => new LoginCounts())
  }

  #transportIdentity(listenerName: string, { remoteAddress: host, peerCertificate }: Socket): Identity | 'unknown' {
    if (peerCertificate === undefined) return anonymous(host)
    try {
      const subject = distinguishedName(peerCertificate)
      const name = principalMapper(this.#options.config.getForListener(listenerName, 'ssl.principal.mapping.rules'))(
        subject
      )
      if (name !== undefined) return new Identity({ principal: { type: 'User', name }, host, proof: 'TLS' })
      this.#log.log(
        'WARN',
        'principal',
        `No rule of ssl.principal.mapping.rules matches the certificate of ${subject}, from ${host}`
      )
    } catch (error) {
      // Principal mapping rules that were stored through a controller are not validated, and OpenSSL accepts some
      // certificates that are not valid DER.
      this.#log.log('WARN', 'principal', `The certificate from ${host} has no principal: ${(error as Error).message}`)
    }
    this.auditRefusal(host, listenerName, 'TLS')
    return 'unknown'
  }

  /** Undefined for listeners without SASL. */
  createSaslSession(connection: ServerConnection): SaslSession | undefined {
    const { config, world } = this.#options
    const known = this.#sessions.get(connection)
    if (known !== undefined) return known
    const { listenerName, socket } = connection
    if (config.securityProtocols.get(listenerName)?.startsWith('SASL') !== true) return undefined
    const client = {
      host: socket.remoteAddress,
      get identity() {
        return connection.identity
      },
      set identity(identity: Identity | undefined) {
        connection.identity = identity
      }
    }
    const session = new SaslSession(this.#listener(listenerName), client, world.clock)
    this.#sessions.set(connection, session)
    return session
  }

  /** Records a failed authentication. Returns how long to delay the response, which slows down password guessing. */
  onFailure({ host, connectionId, listenerName }: UnauthenticatedClient, reason: string): number {
    const { config, world } = this.#options
    const nowMs = world.clock.monotonicMs()
    const before = this.#failures.get(host)
    const count = before === undefined || nowMs - before.atMs > FAILURE_EXPIRY_MS ? 0 : before.count
    this.#failures.delete(host)
    const [oldest] = this.#failures.keys()
    if (this.#failures.size >= FAILING_MAX) this.#failures.delete(oldest)
    this.#failures.set(host, { count: count + 1, atMs: nowMs })
    this.#log.log(
      'INFO',
      'authentication',
      `Failed authentication with /${host} (channelId=${connectionId}) (${reason})`
    )
    this.auditRefusal(host, listenerName, 'SaslAuthenticate')
    const delayMs = config.get('connection.failed.authentication.delay.ms')
    return exactBackoffMs({ initialMs: delayMs, maxMs: Math.max(delayMs, BACKOFF_MAX_MS) }, count)
  }

  /** Logs neither the name nor the reason from the client, because they may contain a password. */
  auditRefusal(host: string, listener: string, request: string): void {
    const { name: principal, host: client } = anonymous(host)
    const what = { request, operation: 'AUTHENTICATE', resource: `CLUSTER:${CLUSTER_NAME}`, outcome: 'DENIED' }
    this.#options.audit?.logOnce({ principal, client, listener, ...what })
  }

  /** Records a failed authentication that the SASL exchange itself does not report. */
  onAbortedLogin({ id: connectionId, listenerName, socket, identity }: ServerConnection, reason: string): void {
    this.loginCounts(listenerName)[identity === undefined ? 'failed' : 'failedRenewals']++
    this.onFailure({ host: socket.remoteAddress, connectionId, listenerName }, reason)
  }

  /** A client whose token was rejected may disconnect without reading the error. That still counts as a failure. */
  onClosed(connection: ServerConnection): void {
    const refusal = this.#sessions.get(connection)?.pendingRefusal
    if (refusal !== undefined) this.onAbortedLogin(connection, refusal)
  }

  onSuccess(host: string): void {
    this.#failures.delete(host)
  }

  /**
   * Closes the connections whose credentials no longer exist. Called for each metadata image. A changed password closes
   * nothing, so that a rotation does not interrupt clients.
   */
  closeRevoked(servers: readonly { readonly connections: Iterable<ServerConnection> }[], delta: MetadataDelta): void {
    const { scramCredentials, delegationTokens } = this.#options.image()
    const sources = [scramCredentials, delegationTokens, this.#options.config.dynamic]
    if (sources.every((source, index) => source === this.#checkedSources[index])) return
    this.#checkedSources = sources

    for (const connection of servers.flatMap(({ connections }) => [...connections])) {
      const { id, listenerName, identity } = connection
      const session = this.#sessions.get(connection)
      if (!session?.credentials.some((proof) => this.#isRevoked(listenerName, session.mechanism, proof, delta)))
        continue
      this.#log.log('INFO', 'revoked', `Closing connection ${id}: its credentials were removed`)
      if (identity !== undefined) this.#revoked.add(identity)
      connection.closeAfterResponses()
    }
  }

  /** True if the credentials of this login were removed while its last requests were running. */
  wasRevoked(identity: Identity): boolean {
    return this.#revoked.has(identity)
  }

  #isRevoked(listenerName: string, mechanism: string, proof: SaslProof, delta: MetadataDelta): boolean {
    const { user, tokenId, expiresAtMs = 0 } = proof
    if (tokenId !== undefined) {
      // If the token's life was shortened, the client must log in again to get a shorter session.
      const token = this.#options.image().delegationTokens.get(tokenId)
      return token === undefined || token.expirationTimestamp < expiresAtMs
    }
    if (mechanism === 'PLAIN') return this.listeners.hasPlainUser(listenerName, user) === false
    if (!Object.hasOwn(scramTypes, mechanism)) return false
    const key = scramCredentialKey(scramTypes[mechanism as ScramMechanismName], user)
    return delta.removedScramCredentials.has(key) || !this.#options.image().scramCredentials.has(key)
  }

  #listener(listenerName: string): SaslListener {
    const { config } = this.#options
    const enabled = (): readonly string[] => config.getForListener(listenerName, 'sasl.enabled.mechanisms')
    return {
      counts: this.loginCounts(listenerName),
      get mechanisms() {
        return enabled()
      },
      begin: (mechanism) => (enabled().includes(mechanism) ? this.#begin(listenerName, mechanism) : undefined),
      sessionMs: (mechanism) => config.getForMechanism(listenerName, mechanism, 'connections.max.reauth.ms')
    }
  }

  #begin(listenerName: string, mechanism: string): ServerExchange | undefined {
    if (mechanism === GSSAPI) return new GssapiServer(this.#options.world, () => this.listeners.kerberos(listenerName))
    if (mechanism === 'PLAIN') return plainServer(this.listeners.plainUsers(listenerName))
    if (mechanism === OAUTHBEARER) return oauthBearerServer((token) => this.#checkToken(listenerName, token))
    if (!Object.hasOwn(scramTypes, mechanism)) return undefined
    const { random } = this.#options.world
    return new ScramServer({
      mechanism: mechanism as ScramMechanismName,
      find: (name, isToken) =>
        (isToken ? this.#tokenUser : this.#scramUser).call(this, mechanism as ScramMechanismName, name),
      nonce: () => random.bytes(NONCE_BYTES).toString('base64url'),
      decoySecret: this.#decoySecret
    })
  }

  #scramUser(mechanism: ScramMechanismName, user: string): ScramUser | undefined {
    const keys = this.#options.image().scramCredentials.get(scramCredentialKey(scramTypes[mechanism], user))
    return keys === undefined ? undefined : { keys, proof: { user } }
  }

  #tokenUser(mechanism: ScramMechanismName, tokenId: string): ScramUser | undefined {
    const { config, image, world } = this.#options
    const token = image().delegationTokens.get(tokenId)
    return this.#tokenLogins.find(token, config.get('delegation.token.secret.key'), mechanism, world.clock.now())
  }

  async #checkToken(listenerName: string, token: string): Promise<CheckedToken> {
    const { config, world } = this.#options
    const unsecured = unsecuredOptions(config, listenerName)
    const groupsClaim = config.groupsClaim(listenerName)
    if (unsecured !== undefined) return checkUnsecuredToken(token, unsecured, world.clock.now(), groupsClaim)
    const keys = this.listeners.tokenKeys(listenerName)
    const rules: TokenRules = {
      keys: keys?.keys ?? [],
      audiences: config.getForMechanism(listenerName, OAUTHBEARER, 'sasl.oauthbearer.expected.audience') ?? [],
      allowsUnverifiedAudience: config.getForMechanism(
        listenerName,
        OAUTHBEARER,
        'sasl.oauthbearer.allow.unverified.audience'
      ),
      issuer: config.getForMechanism(listenerName, OAUTHBEARER, 'sasl.oauthbearer.expected.issuer'),
      clockSkewMs: config.getForMechanism(listenerName, OAUTHBEARER, 'sasl.oauthbearer.clock.skew.seconds') * 1000,
      scopeClaim: config.getForMechanism(listenerName, OAUTHBEARER, 'sasl.oauthbearer.scope.claim.name'),
      subjectClaim: config.getForMechanism(listenerName, OAUTHBEARER, 'sasl.oauthbearer.sub.claim.name'),
      groupsClaim
    }
    try {
      return await this.#tokenVerifier.check(token, rules)
    } catch (error) {
      keys?.refreshSoon()
      throw error
    }
  }
}
