// The keys that verify OAUTHBEARER tokens, from `sasl.oauthbearer.jwks.endpoint.url`. They are read at the start,
// periodically, and soon after a token names an unknown key.

import { fileURLToPath } from 'node:url'
import { fileText, OdradekError } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import { type JaasEntry, parseJaasSection, readKeySet, type VerificationKey } from '@odradek/security'
import { loadTls, readTlsSettings, type TlsSettings } from '@odradek/transport'
import { backoffMs, sleep, type TimerHandle, type World } from '@odradek/world'
import { withDefaultTrustStore } from './listener-tls.ts'

export const OAUTHBEARER = 'OAUTHBEARER'
const TIMEOUT_MS = 10_000
const BYTES_MAX = 1024 * 1024
/** The shortest time between two requests for unknown key ids, because a client can invent any number of them. */
const REFRESH_INTERVAL_MS_MIN = 10_000
const LOGGER = 'org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator'
const UNSECURED_HINT = 'Outside of tests, set sasl.oauthbearer.jwks.endpoint.url'

interface KeySource {
  readonly url: string
  readonly tls: TlsSettings
}

/** Undefined for a listener without OAUTHBEARER, or with unsecured tokens. Throws CONFIG_INVALID. */
export function readKeySource(config: BrokerConfig, listenerName: string): KeySource | undefined {
  if (!isEnabled(config, listenerName) || unsecuredOptions(config, listenerName) !== undefined) return undefined
  const url = config.getForMechanism(listenerName, OAUTHBEARER, 'sasl.oauthbearer.jwks.endpoint.url')
  if (url === null)
    throw invalid(
      'is missing: set it to the URL of the keys that verify tokens. Tests can have unsigned tokens with the option ' +
        'unsecuredLoginStringClaim_sub in the login module, and no sasl.server.callback.handler.class'
    )
  return { url, tls: withDefaultTrustStore(config, readTlsSettings(loginOptions(config, listenerName))) }
}

/**
 * Returns the login module's options if the listener accepts unsigned tokens. Apache Kafka accepts them by default.
 * Here, a JAAS option must enable them explicitly, and no setting may require signatures.
 */
export function unsecuredOptions(config: BrokerConfig, listenerName: string): JaasEntry['options'] | undefined {
  const ofSignatures = ['sasl.oauthbearer.jwks.endpoint.url', 'sasl.server.callback.handler.class'] as const
  if (
    !isEnabled(config, listenerName) ||
    ofSignatures.some((name) => config.getForMechanism(listenerName, OAUTHBEARER, name) !== null)
  )
    return undefined
  const options = loginOptions(config, listenerName)
  return Object.keys(options).some((name) => /^unsecured(Login|Validator)/.test(name)) ? options : undefined
}

/** The claim from which the listener takes the name of a user. */
export function subjectClaim(config: BrokerConfig, listenerName: string): string {
  const unsecured = unsecuredOptions(config, listenerName)
  if (unsecured !== undefined) return unsecured.unsecuredValidatorPrincipalClaimName?.trim() || 'sub'
  return config.getForMechanism(listenerName, OAUTHBEARER, 'sasl.oauthbearer.sub.claim.name')
}

function isEnabled(config: BrokerConfig, listenerName: string): boolean {
  return config.getForListener(listenerName, 'sasl.enabled.mechanisms').includes(OAUTHBEARER)
}

function loginOptions(config: BrokerConfig, listenerName: string): JaasEntry['options'] {
  return (
    parseJaasSection(config.jaasConfig(listenerName, OAUTHBEARER) ?? '').find(({ module }) => module === 'oauthbearer')
      ?.options ?? {}
  )
}

export class TokenKeys {
  readonly #world: World
  readonly #config: BrokerConfig
  readonly #listenerName: string
  #url: string | undefined
  #isUnsecured = false
  #keys: readonly VerificationKey[] = []
  /** Sequence numbers for overlapping reads. A late response to an earlier read may still contain a revoked key. */
  readonly #reads = { begun: 0, applied: 0 }
  #readAtMs: number
  #timer: TimerHandle | undefined

  /**
   * Rejects with CONFIG_INVALID if the source has no keys. Requests to a key server are retried, because that server
   * may also be starting.
   */
  static async open(world: World, config: BrokerConfig, listenerName: string): Promise<TokenKeys> {
    const keys = new TokenKeys(world, config, listenerName)
    const initialMs = config.getForMechanism(
      listenerName,
      OAUTHBEARER,
      'sasl.oauthbearer.jwks.endpoint.retry.backoff.ms'
    )
    const maxMs = config.getForMechanism(
      listenerName,
      OAUTHBEARER,
      'sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms'
    )
    const deadlineMs = world.clock.monotonicMs() + maxMs
    for (let failures = 0; ; failures++) {
      try {
        await keys.#read()
        keys.#schedule()
        return keys
      } catch (error) {
        const waitMs = backoffMs({ initialMs, maxMs }, failures, world)
        if (keys.#url?.startsWith('http') !== true || world.clock.monotonicMs() + waitMs >= deadlineMs)
          throw invalid(`returned no keys: ${(error as Error).message}`, error)
        await sleep(world, waitMs)
      }
    }
  }

  private constructor(world: World, config: BrokerConfig, listenerName: string) {
    this.#world = world
    this.#config = config
    this.#listenerName = listenerName
    this.#readAtMs = world.clock.monotonicMs()
  }

  get keys(): readonly VerificationKey[] {
    return this.#keys
  }

  /** A token was refused: the keys may have changed. */
  refreshSoon(): void {
    const nowMs = this.#world.clock.monotonicMs()
    if (nowMs - this.#readAtMs < REFRESH_INTERVAL_MS_MIN) return
    this.#readAtMs = nowMs
    void this.reload()
  }

  close(): void {
    this.#timer?.cancel()
  }

  #schedule(): void {
    const refreshMs = this.#config.getForMechanism(
      this.#listenerName,
      OAUTHBEARER,
      'sasl.oauthbearer.jwks.endpoint.refresh.ms'
    )
    this.#timer = this.#world.timers.schedule(refreshMs, () => {
      void this.reload()
      this.#schedule()
    })
  }

  async #read(): Promise<void> {
    const source = readKeySource(this.#config, this.#listenerName)
    const wasUnsecured = this.#isUnsecured
    this.#isUnsecured = unsecuredOptions(this.#config, this.#listenerName) !== undefined
    if (this.#isUnsecured && !wasUnsecured)
      this.#world.logger.log(
        'WARN',
        LOGGER,
        `Listener ${this.#listenerName} accepts unsigned tokens: any client can act as any user. ${UNSECURED_HINT}`
      )
    // The keys of a replaced provider are dropped at once, even when the new one does not respond.
    if (source?.url !== this.#url) this.#keys = []
    this.#url = source?.url
    if (source === undefined) return
    const sequence = ++this.#reads.begun
    const keys = await read(this.#world, source)
    if (source.url !== this.#url || sequence < this.#reads.applied) return
    this.#reads.applied = sequence
    this.#keys = keys
  }

  async reload(): Promise<void> {
    try {
      await this.#read()
    } catch (error) {
      this.#world.logger.log(
        'WARN',
        LOGGER,
        'The keys for tokens could not be reloaded; the previous ones stay in use',
        error
      )
    }
  }
}

async function read(
  { disk, machineDisk = disk, network }: World,
  { url, tls: settings }: KeySource
): Promise<readonly VerificationKey[]> {
  if (url.startsWith('file:')) return readKeySet(fileText(await machineDisk.readFile(fileURLToPath(url)), url))
  const tls = url.startsWith('https:') ? await loadTls(settings, (path) => machineDisk.readFile(path)) : undefined
  const headers = { accept: 'application/json' }
  const { status, body } = await network.request({
    url,
    method: 'GET',
    headers,
    tls,
    followsRedirects: true,
    timeoutMs: TIMEOUT_MS,
    bodyBytesMax: BYTES_MAX
  })
  if (status !== 200) throw new Error(`the server answered with status ${status}`)
  return readKeySet(body.toString('utf8'))
}

function invalid(what: string, cause?: unknown): OdradekError {
  return new OdradekError('CONFIG_INVALID', `sasl.oauthbearer.jwks.endpoint.url ${what}`, { cause })
}
