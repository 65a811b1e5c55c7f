// The listener's side of SASL/GSSAPI (RFC 4752): the ticket, an empty message if the client has asked for mutual
// authentication, and the signed choice of no security layer.
import { errorText, OdradekError } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import { type JaasEntry, kerberosNamer, parseJaasSection, type SaslProof, type SaslServer } from '@odradek/security'
import { kerberosKey, kerberosModules, NO_SECURITY_LAYER, printable, requireKerberos } from '@odradek/transport'
import type { Kerberos, KerberosKey, World } from '@odradek/world'

export const GSSAPI = 'GSSAPI'
/** Twice the largest token of Active Directory. */
const TOKEN_BYTES_MAX = 128 * 1024
const REFUSAL =
  "Authentication failed due to invalid credentials with SASL mechanism GSSAPI; the broker's log has the cause"

export interface KerberosListener {
  readonly key: KerberosKey
  readonly namer: ReturnType<typeof kerberosNamer>
}

/** Throws CONFIG_INVALID. `setting` is the one that has selected GSSAPI, perhaps only by its default. */
export function kerberosOptions(
  world: World,
  config: BrokerConfig,
  listenerName: string,
  setting: string
): JaasEntry['options'][] {
  const modules = kerberosModules(world, parseJaasSection(config.jaasConfig(listenerName, GSSAPI) ?? ''))
  if (modules.length > 0) return modules
  const key = `listener.name.${listenerName.toLowerCase()}.gssapi.sasl.jaas.config`
  throw new OdradekError(
    'CONFIG_INVALID',
    `Listener ${listenerName}: GSSAPI (Kerberos), the default of Kafka, needs a Krb5LoginModule in ${key} or in a JAAS file. ` +
      `Without Kerberos, set ${setting} to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER`
  )
}

/** Throws an OdradekError when no client could log in. */
export function readKerberosListener(world: World, config: BrokerConfig, listenerName: string): KerberosListener {
  const keys = kerberosOptions(world, config, listenerName, 'sasl.enabled.mechanisms').map(kerberosKey)
  const key = keys.find(({ keytab }) => keytab !== undefined)
  if (key === undefined)
    throw new OdradekError('CONFIG_INVALID', `Listener ${listenerName}: Krb5LoginModule needs useKeyTab=true`)
  return { key, namer: kerberosNamer(config.getForListener(listenerName, 'sasl.kerberos.principal.to.local.rules')) }
}

export class GssapiServer implements SaslServer<Promise<Buffer>> {
  proof: SaslProof | undefined
  readonly #world: World
  readonly #listener: () => KerberosListener
  #contextId: string | undefined
  #user = ''
  #hasOffered = false

  constructor(world: World, listener: () => KerberosListener) {
    this.#world = world
    this.#listener = listener
  }

  async step(token: Buffer): Promise<Buffer> {
    try {
      if (token.length > TOKEN_BYTES_MAX) throw new Error(`The token has more than ${TOKEN_BYTES_MAX} bytes`)
      return await this.#step(requireKerberos(this.#world), token)
    } catch (error) {
      this.#release()
      // The cause contains keytab paths and principals, so it is logged but not sent to the client.
      const cause = `GSSAPI: ${printable(errorText(error))}`
      const retriable = error instanceof OdradekError && error.retriable
      throw new OdradekError('SASL_AUTHENTICATION_FAILED', REFUSAL, { cause, retriable })
    }
  }

  async #step(kerberos: Kerberos, token: Buffer): Promise<Buffer> {
    if (this.#contextId === undefined) {
      if (token.length === 0) throw new Error('The token is empty')
      const { key, namer } = this.#listener()
      const ticket = await kerberos('accept', key, token)
      this.#contextId = ticket.contextId
      this.#user = namer(ticket)
      if (ticket.token.length > 0) return ticket.token
    }
    if (!this.#hasOffered) {
      this.#hasOffered = true
      return await kerberos('wrap', this.#contextId, Buffer.of(NO_SECURITY_LAYER, 1, 0, 0))
    }
    const choice = await kerberos('unwrap', this.#contextId, token)
    if (choice.length < 4 || (choice[0] & NO_SECURITY_LAYER) === 0)
      throw new Error('The client demands a security layer')
    // An authorization id may follow. As in Apache Kafka it is ignored: the name always comes from the ticket.
    this.proof = { user: this.#user }
    this.#release()
    return Buffer.alloc(0)
  }

  #release(): void {
    if (this.#contextId !== undefined) this.#world.kerberos?.('release', this.#contextId).catch(() => {})
  }
}
