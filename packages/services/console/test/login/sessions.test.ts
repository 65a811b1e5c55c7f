// A model-based test: one person uses two consoles, while time passes, consoles restart, and the provider fails or
// withdraws the account. The provider rotates refresh tokens, and the model says which status each request must get.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import type { Clients } from '@odradek/operations'
import { testSeeds } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import type { HttpRequest, World } from '@odradek/world'
import { Console, type Proof } from '../../src/index.ts'
import { Jar } from './jar.ts'

const ISSUER = 'https://provider.example'
const HOUR_MS = 3_600_000
/** No route has this path, so an admitted request gets status 404. */
const [UNKNOWN, ADMITTED] = ['/api/unknown', 404]

interface Login {
  readonly endsAtMs: number
  /** Undefined for sign-on. */
  readonly password?: string
  readonly grant: { expiresAtMs: number; refreshToken: string; isRevoked: boolean }
}

/** The provider, the cluster and the clock. */
class Site {
  nowMs = 1_000_000
  isDown = false
  password = 'first'
  reuses = 0
  /** The cluster rejects these, as it does after the provider has withdrawn their signing key. */
  readonly rejectedTokens = new Set<string>()
  readonly grants: Login['grant'][] = []
  readonly #tokens = new Map<string, number>()
  readonly #lifetimeMs: number

  constructor(lifetimeMs: number) {
    this.#lifetimeMs = lifetimeMs
  }

  open(): Console {
    const world = partial<World>({
      clock: { now: () => this.nowMs, monotonicMs: () => this.nowMs },
      // Short pauses end at once, and no wait for the provider times out.
      timers: partial<World['timers']>({
        schedule(ms, run) {
          if (ms <= 1000) setImmediate(run)
          return { cancel() {} }
        }
      }),
      random: partial<World['random']>({ bytes: randomBytes }),
      network: partial<World['network']>({ request: async (request) => this.#respond(request) })
    })
    const signOn = { issuer: ISSUER, clientId: 'console', clientSecret: 'secret', token: 'access' } as const
    return new Console({ clients: (proof) => this.#check(proof), login: { world, signOn, secret: () => 'secret' } })
  }

  async #check({ isToken, password }: Proof): Promise<Clients | undefined> {
    // The console caches logins, so it must not rely on the cluster to notice an expiry.
    if (isToken) assert.ok((this.#tokens.get(password) ?? 0) > this.nowMs, 'an expired token is presented')
    const isAccepted = isToken ? !this.rejectedTokens.has(password) : password === this.password
    return isAccepted ? partial<Clients>({}) : undefined
  }

  #respond({ url, body }: HttpRequest) {
    const [status, content] = this.isDown ? [503, {}] : this.#serve(url, new URLSearchParams(String(body)))
    return { status, headers: { 'content-type': 'application/json' }, body: Buffer.from(JSON.stringify(content)) }
  }

  #serve(url: string, form: URLSearchParams): [number, object] {
    const endpoints = ['authorization', 'token', 'revocation'].map((name) => [`${name}_endpoint`, `${ISSUER}/${name}`])
    if (url.includes('.well-known')) return [200, { issuer: ISSUER, ...Object.fromEntries(endpoints) }]

    // The test passes the nonce as the code.
    const nonce = form.get('code')
    const given = form.get('refresh_token') ?? form.get('token') ?? ''
    if (nonce !== null) this.grants.push({ expiresAtMs: 0, refreshToken: '', isRevoked: false })
    const index = nonce === null ? Number.parseInt(given, 10) : this.grants.length - 1
    const grant = this.grants[index]
    if (url.endsWith('/revocation')) grant.isRevoked = true
    if (grant.isRevoked) return url.endsWith('/token') ? [400, { error: 'invalid_grant' }] : [200, {}]
    if (given !== grant.refreshToken) {
      this.reuses++
      return [400, { error: 'invalid_grant' }]
    }

    const token = `token-${this.#tokens.size}`
    Object.assign(grant, { expiresAtMs: this.nowMs + this.#lifetimeMs, refreshToken: `${index}-${token}` })
    this.#tokens.set(token, grant.expiresAtMs)
    const claims = { iss: ISSUER, aud: 'console', sub: 'ann', iat: 1, exp: 2 ** 32, nonce: nonce ?? undefined }
    const parts = [{ alg: 'RS256' }, claims, ''].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    const tokens = { access_token: token, refresh_token: grant.refreshToken, id_token: parts.join('.') }
    return [200, { ...tokens, token_type: 'Bearer', expires_in: this.#lifetimeMs / 1000 }]
  }
}

async function signOn(site: Site, jar: Jar, [start, end]: Console[]): Promise<Login> {
  const { headers } = await jar.send(start, '/login/sign-on', { form: {} })
  const query = new URL(headers.refresh.replace('0; url=', '')).searchParams
  const { status } = await jar.send(end, `/login/callback?state=${query.get('state')}&code=${query.get('nonce')}`)
  assert.equal(status, 303)
  return { endsAtMs: site.nowMs + 12 * HOUR_MS, grant: site.grants[site.grants.length - 1] }
}

async function visit(jar: Jar, shown: Console): Promise<number> {
  const { status } = await jar.send(shown, UNKNOWN)
  return status === 303 ? (await jar.send(shown, UNKNOWN)).status : status
}

function allowedStatuses(site: Site, login: Login | undefined): number[] {
  if (login === undefined || login.endsAtMs <= site.nowMs) return [401]
  if (login.password !== undefined) return [login.password === site.password ? ADMITTED : 401]

  const { expiresAtMs, isRevoked } = login.grant
  const isValid = expiresAtMs > site.nowMs
  const withoutRefresh = isValid ? ADMITTED : 503
  if (isRevoked) return isValid || site.isDown ? [401, withoutRefresh] : [401]
  return [site.isDown ? withoutRefresh : ADMITTED]
}

async function run(seed: number): Promise<void> {
  const prng = createPrng(seed)
  const pick = <T>(list: readonly T[]): T => list[prng.below(list.length)]
  const lifetimeMs = pick([60_000, HOUR_MS, 24 * HOUR_MS])
  const site = new Site(lifetimeMs)
  const nodes = [site.open(), site.open()]
  const jar = new Jar()
  let login: Login | undefined
  let copy: { jar: Jar; login: Login } | undefined

  const steps = {
    async signOn() {
      if (!site.isDown) login = await signOn(site, jar, [pick(nodes), pick(nodes)])
    },
    async password() {
      const { password, nowMs } = site
      await jar.send(pick(nodes), '/login', { form: { username: 'ann', password } })
      login = {
        endsAtMs: nowMs + 12 * HOUR_MS,
        password,
        grant: { expiresAtMs: 0, refreshToken: '', isRevoked: false }
      }
    },
    async logOut() {
      const [node, copied] = [pick(nodes), new Jar(jar)]
      await jar.send(node, '/logout', { form: {} })
      assert.equal(await visit(copied, node), 401, 'a copied cookie at the node of the logout')
      if (login?.password === undefined && login !== undefined && login.endsAtMs > site.nowMs && !site.isDown) {
        assert.ok(login.grant.isRevoked)
        copy = { jar: copied, login }
      }
      login = undefined
    },
    wait: () => (site.nowMs += Math.min(pick([0.1, 0.3, 0.6, 1, 3]) * lifetimeMs, 5 * HOUR_MS)),
    sleep: () => (site.nowMs += 6 * HOUR_MS),
    // A console tries the provider again within five seconds.
    outage: () => Object.assign(site, { isDown: !site.isDown, nowMs: site.nowMs + 5000 }),
    withdraw: () => Object.assign(login?.grant ?? {}, { isRevoked: true }),
    changePassword: () => (site.password += '!'),
    restart: () => nodes.splice(prng.below(2), 1, site.open())
  }
  const names = Object.keys(steps) as (keyof typeof steps)[]
  const weighted = [...names, 'signOn', 'signOn', 'outage', ...Array(12).fill('wait')] as typeof names

  for (let count = 0; count < 100; count++) {
    const name = pick(weighted)
    await steps[name]()

    const where = `seed ${seed}, step ${count} (${name})`
    const [allowed, node] = [allowedStatuses(site, login), pick(nodes)]
    const statuses = await Promise.all(Array.from({ length: pick([1, 3]) }, () => visit(jar, node)))
    for (const status of statuses) assert.ok(allowed.includes(status), `${where}: ${status} instead of ${allowed}`)
    if (copy !== undefined)
      assert.ok(allowedStatuses(site, copy.login).includes(await visit(copy.jar, pick(nodes))), `${where}: the copy`)
    assert.equal(site.reuses, 0, `${where}: a rotated refresh token is used again`)
  }
}

test('sessions follow the model', async () => {
  for (const seed of testSeeds(2)) await run(seed)
})

test('a session survives two nodes that refresh it at once', async () => {
  const site = new Site(HOUR_MS)
  const [nodes, jar] = [[site.open(), site.open()], new Jar()]
  await signOn(site, jar, nodes)
  site.nowMs += 2 * HOUR_MS

  const late = new Jar(jar)
  assert.equal(await visit(jar, nodes[0]), ADMITTED)
  const { status, headers, cookies = [] } = await late.send(nodes[1], UNKNOWN)
  assert.deepEqual([status, headers.location, site.reuses], [303, UNKNOWN, 1])
  assert.doesNotMatch(cookies.join(), /session/)
  assert.equal(await visit(jar, nodes[1]), ADMITTED)
})

/** A console with one session, whose token is `token-0` and lasts an hour. */
async function openSession() {
  const site = new Site(HOUR_MS)
  const [node, jar] = [site.open(), new Jar()]
  const { grant } = await signOn(site, jar, [node, node])
  const visitAfter = async (ms: number, shown = node) => {
    site.nowMs += ms
    return `${await visit(jar, shown)} ${grant.refreshToken.slice('0-'.length)}`
  }
  return { site, node, jar, grant, visitAfter }
}

test('a token is refreshed after half of its lifetime, and by another node after three quarters', async () => {
  const { site, visitAfter } = await openSession()
  assert.deepEqual([await visitAfter(HOUR_MS / 2 - 1), await visitAfter(1)], ['404 token-0', '404 token-1'])

  const other = site.open()
  const visits = [await visitAfter(0.75 * HOUR_MS - 1, other), await visitAfter(1, other)]
  assert.deepEqual(visits, ['404 token-1', '404 token-2'])
})

test('a session outlasts an outage of the provider, which is tried again after five seconds', async () => {
  const { site, visitAfter } = await openSession()
  site.isDown = true
  assert.deepEqual([await visitAfter(HOUR_MS - 1), await visitAfter(1)], ['404 token-0', '503 token-0'])

  site.isDown = false
  assert.deepEqual([await visitAfter(4998), await visitAfter(1)], ['503 token-0', '404 token-1'])
})

test('a token that the cluster rejects is refreshed early, but not within five seconds', async () => {
  const { site, visitAfter } = await openSession()
  site.rejectedTokens.add('token-0')
  assert.deepEqual([await visitAfter(4999), await visitAfter(1)], ['401 token-0', '404 token-1'])

  site.rejectedTokens.add('token-1')
  site.isDown = true
  assert.equal(await visitAfter(5000), '503 token-1')
})

test('a session ends when the provider refuses its refresh, even if its token is still valid', async () => {
  const { grant, visitAfter } = await openSession()
  grant.isRevoked = true
  assert.deepEqual([await visitAfter(HOUR_MS / 2 - 1), await visitAfter(1)], ['404 token-0', '401 token-0'])
})

test('a logout that the provider does not confirm ends the session, and reports that', async () => {
  const { site, node, jar, visitAfter } = await openSession()
  site.isDown = true
  const { headers } = await jar.send(node, '/logout', { form: {} })
  assert.match(String((await jar.send(node, headers.location)).body), /did not confirm the revocation/)
  assert.equal(await visitAfter(0), '401 token-0')
})

test('sign-on gives no session to another browser, after too long, or with a token that the cluster rejects', async () => {
  const complete = async (interfere: (site: Site, jar: Jar) => unknown) => {
    const site = new Site(HOUR_MS)
    const [node, jar] = [site.open(), new Jar()]
    const { headers } = await jar.send(node, '/login/sign-on', { form: {} })
    const query = new URL(headers.refresh.replace('0; url=', '')).searchParams
    interfere(site, jar)
    const { status } = await jar.send(node, `/login/callback?state=${query.get('state')}&code=${query.get('nonce')}`)
    return [status, await visit(jar, node)]
  }

  assert.deepEqual(await complete((site) => (site.nowMs += 600_000 - 1)), [303, ADMITTED])
  assert.deepEqual(await complete((site) => (site.nowMs += 600_000)), [400, 401])
  assert.deepEqual(await complete((_, jar) => jar.cookies.clear()), [400, 401])
  assert.deepEqual(await complete((site) => site.rejectedTokens.add('token-0')), [403, 401])
})
