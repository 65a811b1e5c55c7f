// One token for all connections of a client. A JWT contains its expiry: it is used for most of its lifetime and then
// replaced (according to sasl.login.refresh.*). Any other token is requested each time. Simultaneous callers share one
// request.
import { errorText, OdradekError } from '@odradek/base'
import type { AdminSettings } from '@odradek/config'
import type { OAuthToken, TokenSource } from '@odradek/security'
import type { World } from '@odradek/world'
import { jwtTimes } from './jwt.ts'

export type RefreshSettings = Pick<AdminSettings, Extract<keyof AdminSettings, `sasl.login.refresh.${string}`>>

type Fetch = () => Promise<string | OAuthToken>

export class CachedToken implements TokenSource {
  readonly #world: World
  readonly #settings: RefreshSettings
  readonly #fetch: Fetch
  #token: OAuthToken | undefined
  #expiresAtMs = 0
  #refreshAtMs = 0
  #fetching: Promise<OAuthToken> | undefined

  constructor(world: World, settings: RefreshSettings, fetch: Fetch) {
    this.#world = world
    this.#settings = settings
    this.#fetch = fetch
  }

  async token(): Promise<OAuthToken> {
    const now = this.#world.clock.now()
    if (this.#token !== undefined && now < this.#refreshAtMs) return this.#token
    this.#fetching ??= this.#refresh().finally(() => {
      this.#fetching = undefined
    })
    try {
      return await this.#fetching
    } catch (error) {
      if (this.#token === undefined || this.#world.clock.now() >= this.#expiresAtMs) throw error
      this.#world.logger.log(
        'WARN',
        'odradek.client.Login',
        'No new token is available; the last one is used until it expires',
        error
      )
      return this.#token
    }
  }

  forget(): void {
    this.#token = undefined
  }

  async #refresh(): Promise<OAuthToken> {
    const token = toToken(await this.#fetch().catch(rethrow))
    const times = jwtTimes(token.value)
    const now = this.#world.clock.now()
    this.#token = token
    this.#expiresAtMs = times?.expiresAtMs ?? now
    this.#refreshAtMs = times === undefined ? now : this.#refreshTime(times.issuedAtMs ?? now, times.expiresAtMs)
    return token
  }

  /**
   * A token is refreshed after a fraction of its lifetime, but neither right after it is issued nor too close to its
   * expiry.
   */
  #refreshTime(issuedAtMs: number, expiresAtMs: number): number {
    const settings = this.#settings
    const jitter = settings['sasl.login.refresh.window.jitter'] * (this.#world.random.below(1001) / 1000)
    const lifeMs = expiresAtMs - issuedAtMs
    const wanted = issuedAtMs + lifeMs * Math.min(1, settings['sasl.login.refresh.window.factor'] + jitter)
    const bufferMs = settings['sasl.login.refresh.buffer.seconds'] * 1000
    const periodMs = settings['sasl.login.refresh.min.period.seconds'] * 1000
    // A token with a very short lifetime uses only the fraction.
    if (lifeMs <= bufferMs + periodMs) return wanted
    return Math.max(Math.min(wanted, expiresAtMs - bufferMs), issuedAtMs + periodMs)
  }
}

const FETCH_MS = 30_000

/** Limits the wait for a user function, which would otherwise block every connection. */
export async function tokenInTime(
  world: World,
  fetch: () => string | OAuthToken | Promise<string | OAuthToken>
): Promise<string | OAuthToken> {
  const { promise, reject } = Promise.withResolvers<never>()
  const timer = world.timers.schedule(FETCH_MS, () =>
    reject(loginFailed(`the token function returned no token within ${FETCH_MS} ms`))
  )
  try {
    return await Promise.race([fetch(), promise])
  } finally {
    timer.cancel()
  }
}

function toToken(given: string | OAuthToken): OAuthToken {
  const token = typeof given === 'string' ? { value: given } : given
  if (typeof token?.value !== 'string' || token.value === '') throw loginFailed('the token function returned none')
  return token
}

/** Converts any error of the user's function to a login error. */
function rethrow(error: unknown): never {
  if (error instanceof OdradekError) throw error
  throw loginFailed(errorText(error), error)
}

/** `what` never contains a secret. */
export function loginFailed(what: string, cause?: unknown): OdradekError {
  return new OdradekError('SASL_LOGIN_FAILED', `No token for OAUTHBEARER: ${what}`, { cause })
}
