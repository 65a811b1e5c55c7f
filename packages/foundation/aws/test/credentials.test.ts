import assert from 'node:assert/strict'
import { test } from 'node:test'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { type AwsCredentials, AwsCredentialsSource, needsProviders } from '../src/index.ts'

test('keys in the environment need no package of AWS, unless a profile is named', (t) => {
  t.mock.property(process, 'env', { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' })
  assert.deepEqual([needsProviders({}), needsProviders({ profile: 'backup' })], [false, true])
})

/** Each search reads the given keys, so no provider of AWS is asked. */
function openSource(lifetimeMs?: number) {
  const world = new VirtualWorld()
  const provider = { searches: 0, state: 'up' }
  const source = new AwsCredentialsSource(world, {
    get keys() {
      const accessKeyId = String(++provider.searches)
      if (provider.state === 'down') throw new Error('down')
      if (provider.state === 'silent') return new Promise(() => undefined) as unknown as AwsCredentials
      const expiration = lifetimeMs === undefined ? undefined : new Date(world.clock.now() + lifetimeMs)
      return { accessKeyId, secretAccessKey: '', expiration }
    }
  })
  return { world, provider, source, id: async () => (await source.get()).accessKeyId }
}

test('credentials are renewed five minutes early, and outlast a failed renewal until they expire', async () => {
  const { world, provider, id } = openSource(900_000)
  assert.deepEqual(await Promise.all([id(), id()]), ['1', '1'])
  await world.advance(599_999)
  assert.equal(await id(), '1')
  await world.advance(1)
  assert.equal(await id(), '2')
  provider.state = 'down'
  await world.advance(899_999)
  assert.equal(await id(), '2')
  await world.advance(1)
  await assert.rejects(id(), { code: 'AWS_CREDENTIALS_MISSING', message: /down/ })
  provider.state = 'up'
  assert.equal(await id(), '5')
  assert.equal(world.pendingTimers, 0)
})

test('credentials that were refused, or that have no expiry, do not outlast a failed search', async () => {
  for (const lifetimeMs of [900_000, undefined]) {
    const { world, provider, source, id } = openSource(lifetimeMs)
    await id()
    provider.state = 'down'
    await assert.rejects(source.renew(), /down/)
    assert.equal(await id(), '1')
    if (lifetimeMs === undefined) await world.advance(300_000)
    else source.forget()
    await assert.rejects(id(), /down/)
  }
})

test('a search that never ends times out', async () => {
  const { world, provider, id } = openSource()
  provider.state = 'silent'
  await Promise.all([assert.rejects(id(), /did not respond within 30000 ms/), world.advance(30_000)])
  provider.state = 'up'
  assert.equal(await id(), '2')
})

test('given keys come before those of the environment, which are read again with their token', async (t) => {
  const env = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret', AWS_SESSION_TOKEN: '' }
  t.mock.property(process, 'env', env)
  const [world, keys] = [new VirtualWorld(), { accessKeyId: 'given', secretAccessKey: '' }]
  assert.deepEqual([needsProviders({}), needsProviders({ keys, role: { arn: '', sessionName: '' } })], [false, true])
  assert.equal(await new AwsCredentialsSource(world, { keys }).get(), keys)
  const source = new AwsCredentialsSource(world)
  for (const sessionToken of [undefined, 'rotated']) {
    env.AWS_SESSION_TOKEN = sessionToken ?? ''
    assert.deepEqual(await source.get(), { accessKeyId: 'id', secretAccessKey: 'secret', sessionToken })
    await world.advance(300_000)
  }
})
