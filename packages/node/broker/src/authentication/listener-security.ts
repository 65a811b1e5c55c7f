// The certificates, token keys and PLAIN users of a node's listeners. They are checked at the start and before a change
// of settings is accepted, and an accepted change applies to new connections.
import { OdradekError } from '@odradek/base'
import type { BrokerConfig, Endpoint } from '@odradek/config'
import { type PlainUsers, parseJaasSection, plainUsers, principalMapper } from '@odradek/security'
import { requireKerberos } from '@odradek/transport'
import type { World } from '@odradek/world'
import { checkCertificateChange } from './certificate-change.ts'
import { GSSAPI, type KerberosListener, readKerberosListener } from './gssapi-server.ts'
import { ListenerTls, loadListenerTls } from './listener-tls.ts'
import { checkInterBrokerChange } from './peer-security.ts'
import type { ServicesStatus } from './service-status.ts'
import { OAUTHBEARER, readKeySource, TokenKeys } from './token-keys.ts'

const built: readonly string[] = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', OAUTHBEARER, GSSAPI]

export class ListenerSecurity {
  readonly #world: World
  readonly #config: BrokerConfig
  readonly #certificates = new Map<string, ListenerTls>()
  readonly #tokenKeys = new Map<string, TokenKeys>()
  /**
   * Caches the PLAIN users together with the dynamic settings that they were parsed from, because parsing a long list
   * for each login is slow.
   */
  readonly #plainUsers = new Map<string, { dynamic: BrokerConfig['dynamic']; users: PlainUsers }>()
  readonly #kerberos = new Map<string, KerberosListener & { dynamic: BrokerConfig['dynamic'] }>()
  readonly #unsubscribe: () => void
  #services: ServicesStatus = { open: [], certificates: {} }
  #reloads: Promise<unknown> = Promise.resolve()

  constructor(world: World, config: BrokerConfig) {
    this.#world = world
    this.#config = config
    this.#unsubscribe = config.subscribe((changed) => void this.reload([...changed]))
  }

  /**
   * Returns the certificates of a listener with TLS. Rejects with an OdradekError when no client could use the
   * listener.
   */
  async open(endpoint: Endpoint): Promise<ListenerTls | undefined> {
    const { listenerName, securityProtocol } = endpoint
    checkSettings(this.#config, endpoint)
    if (hasKerberos(this.#config, endpoint)) await checkKeytab(this.#world, this.#config, listenerName)
    this.remove(listenerName)
    if (securityProtocol.startsWith('SASL'))
      this.#tokenKeys.set(listenerName, await TokenKeys.open(this.#world, this.#config, listenerName))
    if (securityProtocol.endsWith('SSL'))
      this.#certificates.set(listenerName, await ListenerTls.open(this.#world, this.#config, endpoint))
    return this.#certificates.get(listenerName)
  }

  remove(listenerName: string): void {
    for (const parts of [this.#certificates, this.#tokenKeys]) {
      parts.get(listenerName)?.close()
      parts.delete(listenerName)
    }
  }

  /** By the name of each TLS listener, and of each service that has its own keystore. */
  get certificates(): ReadonlyMap<string, Pick<ListenerTls, 'expiries' | 'expiring'>> {
    const nowMs = this.#world.clock.now()
    const ofServices = Object.entries(this.#services.certificates).map(([name, expiries]) => {
      const expiring = expiries.find(({ warnAtMs }) => warnAtMs <= nowMs)
      // A listener may have the name of a service, and metrics need distinct labels.
      return [this.#certificates.has(name) ? `${name}_SERVICE` : name, { expiries, expiring }] as const
    })
    return new Map([...this.#certificates, ...ofServices])
  }

  get services(): ServicesStatus {
    return this.#services
  }

  reportServices(status: ServicesStatus): void {
    this.#services = status
  }

  tokenKeys(listenerName: string): TokenKeys | undefined {
    return this.#tokenKeys.get(listenerName)
  }

  plainUsers(listenerName: string): PlainUsers {
    const { dynamic } = this.#config
    const known = this.#plainUsers.get(listenerName)
    if (known?.dynamic === dynamic) return known.users
    const users = readPlainUsers(this.#config, listenerName)
    this.#plainUsers.set(listenerName, { dynamic, users })
    return users
  }

  /** Undefined if the listener does not offer PLAIN, or if its list of users is invalid. */
  hasPlainUser(listenerName: string, user: string): boolean | undefined {
    const hasSasl = this.#config.securityProtocols.get(listenerName)?.startsWith('SASL') === true
    if (!hasSasl || !this.#config.getForListener(listenerName, 'sasl.enabled.mechanisms').includes('PLAIN'))
      return undefined
    try {
      return this.plainUsers(listenerName).has(user)
    } catch {
      // Settings that were stored through a controller are not validated.
      return undefined
    }
  }

  kerberos(listenerName: string): KerberosListener {
    const { dynamic } = this.#config
    const known = this.#kerberos.get(listenerName)
    if (known?.dynamic === dynamic) return known
    const listener = { ...readKerberosListener(this.#world, this.#config, listenerName), dynamic }
    this.#kerberos.set(listenerName, listener)
    return listener
  }

  /** Rejects with an OdradekError when the settings `names` of `next` would break a listener. */
  async checkChange(next: BrokerConfig, names: readonly string[]): Promise<void> {
    const world = this.#world
    for (const endpoint of next.listeners) {
      const { listenerName, securityProtocol } = endpoint
      const isNew = !this.#config.listeners.some((old) => old.listenerName === listenerName)
      if (!isNew && !affectsListener(names, listenerName)) continue
      checkSettings(next, endpoint)
      if (hasKerberos(next, endpoint)) await checkKeytab(world, next, listenerName)
      if (listenerName === next.interBrokerListenerName) checkInterBrokerChange(world, { before: this.#config, next })
      if (!securityProtocol.endsWith('SSL')) continue
      const after = await loadListenerTls(world, next, endpoint)
      const before = this.#certificates.get(listenerName)?.current
      if (before !== undefined)
        checkCertificateChange(this.#config, listenerName, { before, after, wallClockMs: world.clock.now() })
    }
  }

  /** Reloads the stores and keys of the listeners that the settings in `names` affect, or of all listeners. */
  async reload(names?: readonly string[]): Promise<void> {
    const parts = [...this.#certificates, ...this.#tokenKeys].filter(
      ([listenerName]) => names === undefined || affectsListener(names, listenerName)
    )
    const reloads = Promise.all(parts.map(([, part]) => part.reload()))
    this.#reloads = this.#reloads.then(() => reloads)
    await reloads
  }

  /** Resolves once all dynamic settings received so far have been applied. */
  async whenCurrent(): Promise<void> {
    await this.#reloads
  }

  close(): void {
    this.#unsubscribe()
    for (const listenerName of [...this.#certificates.keys(), ...this.#tokenKeys.keys()]) this.remove(listenerName)
  }
}

function affectsListener(names: readonly string[], listenerName: string): boolean {
  const prefix = `listener.name.${listenerName.toLowerCase()}.`
  return names.some(
    (name) =>
      /^(ssl|sasl)\./.test(name) || (name.startsWith(prefix) && /\b(ssl|sasl)\./.test(name.slice(prefix.length)))
  )
}

function checkSettings(config: BrokerConfig, { listenerName, securityProtocol }: Endpoint): void {
  if (securityProtocol === 'SSL') principalMapper(config.getForListener(listenerName, 'ssl.principal.mapping.rules'))
  if (!securityProtocol.startsWith('SASL')) return
  for (const mechanism of config.getForListener(listenerName, 'sasl.enabled.mechanisms')) {
    if (mechanism === 'PLAIN') readPlainUsers(config, listenerName)
    else if (mechanism === OAUTHBEARER) readKeySource(config, listenerName)
    else if (!built.includes(mechanism)) throw unsupportedMechanism(listenerName, mechanism)
  }
}

const hasKerberos = (config: BrokerConfig, { listenerName, securityProtocol }: Endpoint): boolean =>
  securityProtocol.startsWith('SASL') && config.getForListener(listenerName, 'sasl.enabled.mechanisms').includes(GSSAPI)

async function checkKeytab(world: World, config: BrokerConfig, listenerName: string): Promise<void> {
  const { key } = readKerberosListener(world, config, listenerName)
  await requireKerberos(world)('checkKey', key)
}

function readPlainUsers(config: BrokerConfig, listenerName: string): PlainUsers {
  const key = `listener.name.${listenerName.toLowerCase()}.plain.sasl.jaas.config`
  const text = config.jaasConfig(listenerName, 'PLAIN')
  if (text === undefined) {
    const example = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="…";'
    throw new OdradekError('CONFIG_INVALID', `${key} is missing: set it to the users of PLAIN, for example ${example}`)
  }
  const entries = parseJaasSection(text).filter(({ module }) => module === 'plain')
  if (entries.length === 0)
    throw new OdradekError(
      'CONFIG_INVALID',
      `${key} must name the PlainLoginModule, unless the section KafkaServer of a JAAS file does`
    )
  // If several modules list a user, the password in the first module wins.
  return new Map(entries.reverse().flatMap(({ options }) => [...plainUsers(options)]))
}

function unsupportedMechanism(listenerName: string, mechanism: string): OdradekError {
  const key = `listener.name.${listenerName.toLowerCase()}.sasl.enabled.mechanisms`
  const how = `set ${key}, or sasl.enabled.mechanisms for all listeners, to one or more of ${built.join(', ')}`
  return new OdradekError('CONFIG_INVALID', `Listener ${listenerName}: ${mechanism} is not supported; ${how}`)
}
