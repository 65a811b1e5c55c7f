import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OdradekError } from '@odradek/base'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { CachedToken, oauthBearerMechanism, tokenInTime, unsecuredJwt } from '../src/index.ts'

function setUp(lifeSeconds: number, periodSeconds = 60) {
  const world = new VirtualWorld()
  const source = { calls: 0, fetch: async () => unsecuredJwt({ exp: world.clock.now() / 1000 + lifeSeconds }) }
  const settings = {
    'sasl.login.refresh.window.jitter': 0,
    'sasl.login.refresh.window.factor': 0.5,
    'sasl.login.refresh.buffer.seconds': 300,
    'sasl.login.refresh.min.period.seconds': periodSeconds
  }
  return {
    world,
    source,
    cache: new CachedToken(partial(world), settings, () => source.fetch().finally(() => source.calls++))
  }
}

test('a token is refreshed in time, and serves after failed refreshes until it expires', async () => {
  for (const [lifeSeconds, refreshSeconds] of [
    [1000, 500],
    [400, 100],
    [100, 50]
  ]) {
    const { world, source, cache } = setUp(lifeSeconds)
    const [first] = await Promise.all([cache.token(), cache.token()])
    source.fetch = () => Promise.reject(new Error('away'))
    for (const [index, ms] of [refreshSeconds * 1000 - 1, 1, (lifeSeconds - refreshSeconds) * 1000 - 1].entries()) {
      await world.advance(ms)
      assert.deepEqual(await cache.token(), first)
      assert.deepEqual(source.calls, index + 1)
    }
    await world.advance(1)
    await assert.rejects(cache.token(), { code: 'SASL_LOGIN_FAILED' })
  }
})

test('a token that is refused or has no expiry is not used again', async () => {
  const { source, cache } = setUp(1000)
  await cache.token()
  oauthBearerMechanism(cache).onRefused?.()
  for (const value of ['opaque', 'a.b.c', unsecuredJwt({ exp: '9e12' }), '']) {
    source.fetch = () => Promise.reject(new OdradekError('CONFIG_INVALID', 'its own'))
    await assert.rejects(cache.token(), { code: 'CONFIG_INVALID' })
    source.fetch = async () => value
    assert.deepEqual(await cache.token().catch(({ code }) => code), value === '' ? 'SASL_LOGIN_FAILED' : { value })
  }
})

test('a function for tokens has 30 seconds, and leaves no timer', async () => {
  const world = new VirtualWorld()
  await assert.rejects(tokenInTime(partial(world), () => assert.fail()))
  assert.equal(world.pendingTimers, 0)
  await Promise.all([
    assert.rejects(
      tokenInTime(partial(world), () => new Promise(() => {})),
      /within 30000 ms/
    ),
    world.advance(30_000)
  ])
})

test('the lifetime of a token counts from its issue, and one that expires during a failed refresh is not used', async () => {
  const { world, source, cache } = setUp(0)
  const seconds = world.clock.now() / 1000
  source.fetch = async () => unsecuredJwt({ iat: seconds - 1000, exp: seconds + 1000 })
  await cache.token()
  source.fetch = () => world.advance(1_000_000).then(() => assert.fail('away'))
  await assert.rejects(cache.token(), { code: 'SASL_LOGIN_FAILED' })
})

test('a token is not refreshed within the minimum period', async () => {
  const { world, source, cache } = setUp(1000, 600)
  for (const ms of [0, 599_999, 1]) {
    await world.advance(ms).then(() => cache.token())
    assert.equal(source.calls, ms === 1 ? 2 : 1)
  }
})
