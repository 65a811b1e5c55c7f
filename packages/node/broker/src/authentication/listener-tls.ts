// The certificates of a listener. Stores are read again when their settings change and once a minute, so that new
// connections get a renewed certificate without a restart. When a store cannot be read, the previous certificates stay
// in use.

import { SerialQueue } from '@odradek/base'
import type { BrokerConfig, Endpoint } from '@odradek/config'
import { type CertificateExpiry, chainExpiries, storeInvalid } from '@odradek/security'
import { checkListenerTls, type TlsSettings, tlsLoader } from '@odradek/transport'
import type { TimerHandle, TlsListenerOptions, World } from '@odradek/world'

const RELOAD_MS = 60_000
const DAY_MS = 86_400_000
const LOGGER = 'org.apache.kafka.common.security.ssl.SslFactory'

export function tlsSettings(config: BrokerConfig, listenerName: string): TlsSettings {
  return withDefaultTrustStore(config, {
    'ssl.cipher.suites': config.getForListener(listenerName, 'ssl.cipher.suites'),
    'ssl.enabled.protocols': config.getForListener(listenerName, 'ssl.enabled.protocols'),
    'ssl.endpoint.identification.algorithm': config.getForListener(
      listenerName,
      'ssl.endpoint.identification.algorithm'
    ),
    'ssl.key.password': config.getForListener(listenerName, 'ssl.key.password'),
    'ssl.keystore.certificate.chain': config.getForListener(listenerName, 'ssl.keystore.certificate.chain'),
    'ssl.keystore.key': config.getForListener(listenerName, 'ssl.keystore.key'),
    'ssl.keystore.location': config.getForListener(listenerName, 'ssl.keystore.location'),
    'ssl.keystore.password': config.getForListener(listenerName, 'ssl.keystore.password'),
    'ssl.keystore.type': config.getForListener(listenerName, 'ssl.keystore.type'),
    'ssl.truststore.certificates': config.getForListener(listenerName, 'ssl.truststore.certificates'),
    'ssl.truststore.location': config.getForListener(listenerName, 'ssl.truststore.location'),
    'ssl.truststore.password': config.getForListener(listenerName, 'ssl.truststore.password'),
    'ssl.truststore.type': config.getForListener(listenerName, 'ssl.truststore.type')
  })
}

/**
 * If the settings have no trust store, uses `-Djavax.net.ssl.trustStore`, as Java does, instead of the public
 * certificate authorities.
 */
export function withDefaultTrustStore({ javaOptions }: BrokerConfig, settings: TlsSettings): TlsSettings {
  const { trustStore } = javaOptions
  const hasOwn = settings['ssl.truststore.location'] !== null || settings['ssl.truststore.certificates'] !== null
  if (trustStore === undefined || hasOwn) return settings
  const { location, password } = trustStore
  return {
    ...settings,
    'ssl.truststore.location': location,
    'ssl.truststore.password': password,
    'ssl.truststore.type': 'JKS'
  }
}

type StoreLoader = ReturnType<typeof tlsLoader>

export function storeLoader({ disk, machineDisk = disk, clock }: World, side: 'client' | 'server'): StoreLoader {
  return tlsLoader((path) => machineDisk.readFile(path), { side, clock })
}

export class ListenerTls {
  readonly #world: World
  readonly #config: BrokerConfig
  readonly #endpoint: Endpoint
  readonly #load: StoreLoader
  /** Serializes reloads, so that a slow read cannot restore an older store. */
  readonly #reads = new SerialQueue()
  #timer: TimerHandle | undefined
  #current: TlsListenerOptions
  #expiries: readonly CertificateExpiry[] | undefined
  #isClosed = false
  #warnedAtMs = Number.NEGATIVE_INFINITY

  /** Rejects with SSL_STORE_INVALID. */
  static async open(world: World, config: BrokerConfig, endpoint: Endpoint): Promise<ListenerTls> {
    const load = storeLoader(world, 'server')
    return new ListenerTls(world, config, endpoint, {
      load,
      current: await loadListenerTls(world, config, endpoint, load)
    })
  }

  private constructor(
    world: World,
    config: BrokerConfig,
    endpoint: Endpoint,
    { load, current }: { load: StoreLoader; current: TlsListenerOptions }
  ) {
    this.#world = world
    this.#config = config
    this.#endpoint = endpoint
    this.#load = load
    this.#current = current
    this.#warnOfExpiry()
    this.#schedule()
  }

  get current(): TlsListenerOptions {
    return this.#current
  }

  /** The certificates in the listener's chain, earliest expiry first. */
  get expiries(): readonly CertificateExpiry[] {
    this.#expiries ??= chainExpiries(String(this.#current.cert), this.#current.ca?.map(String) ?? [])
    return this.#expiries
  }

  /** The first certificate in the chain that has expired or is due for renewal. */
  get expiring(): CertificateExpiry | undefined {
    return this.expiries.find(({ warnAtMs }) => warnAtMs <= this.#world.clock.now())
  }

  reload(): Promise<void> {
    return this.#reads.run(() => this.#read())
  }

  async #read(): Promise<void> {
    const { logger } = this.#world
    const { listenerName } = this.#endpoint
    try {
      const next = await loadListenerTls(this.#world, this.#config, this.#endpoint, this.#load)
      if (this.#isClosed || JSON.stringify(next) === JSON.stringify(this.#current)) return
      this.#current = next
      this.#expiries = undefined
      logger.log('INFO', LOGGER, `New connections to listener ${listenerName} get its new certificate`)
    } catch (error) {
      logger.log(
        'ERROR',
        LOGGER,
        `The certificates of listener ${listenerName} could not be reloaded; the previous ones stay in use`,
        error
      )
    }
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  /** Warns once a day, because a client that rejects an expired certificate sends the broker only a TLS alert. */
  #warnOfExpiry(): void {
    const { clock, logger } = this.#world
    const nowMs = clock.now()
    const { expiring } = this
    if (expiring === undefined || nowMs - this.#warnedAtMs < DAY_MS) return
    this.#warnedAtMs = nowMs

    const { subject, isAuthority, expiresAtMs } = expiring
    const certificate = `The certificate ${isAuthority ? 'authority ' : ''}${subject} of listener ${this.#endpoint.listenerName}`
    const expiry = `${expiresAtMs < nowMs ? 'expired' : 'expires'} on ${new Date(expiresAtMs).toISOString()}`
    const advice = isAuthority ? 'rotate it (for --secure, see odradek certs rotate --help)' : 'replace its key store'
    logger.log('WARN', LOGGER, `${certificate} ${expiry}: ${advice}`)
  }

  #schedule(): void {
    this.#timer = this.#world.timers.schedule(RELOAD_MS, () => {
      void this.reload().then(() => {
        if (this.#isClosed) return
        this.#warnOfExpiry()
        this.#schedule()
      })
    })
  }
}

/** Rejects with SSL_STORE_INVALID. */
export async function loadListenerTls(
  world: World,
  config: BrokerConfig,
  { listenerName, securityProtocol }: Endpoint,
  load = storeLoader(world, 'server')
): Promise<TlsListenerOptions> {
  const settings = tlsSettings(config, listenerName)
  const hasKey = settings['ssl.keystore.location'] !== null || settings['ssl.keystore.key'] !== null
  if (!hasKey) throw noKey(listenerName)
  // With SASL, a client certificate adds nothing, so it is requested only if the listener-specific setting asks for it.
  const own = `listener.name.${listenerName.toLowerCase()}.ssl.client.auth`
  const isAsked = securityProtocol === 'SSL' || config.textOf(own) !== undefined
  const clientAuth = isAsked ? config.getForListener(listenerName, 'ssl.client.auth') : 'none'
  const stores = await load(settings)
  const options = { ...stores, clientAuth: clientAuth as TlsListenerOptions['clientAuth'] }
  await checkListenerTls(world.network, options, `listener ${listenerName}`)
  return options
}

function noKey(listenerName: string): Error {
  const prefix = `listener.name.${listenerName.toLowerCase()}.`
  return storeInvalid(
    `Listener ${listenerName} has no certificate: set ssl.keystore.location, or ${prefix}ssl.keystore.location for this listener only`
  )
}
