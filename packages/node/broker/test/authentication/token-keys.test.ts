import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { TokenKeys } from '../../src/authentication/token-keys.ts'
import { type Outcome, scriptedCluster } from '../support/scripted-cluster.ts'
import { SecuredNode, signingKey } from '../support/secured-node.ts'

const body = signingKey('first').keySet
const settings = {
  'sasl.enabled.mechanisms': 'OAUTHBEARER',
  'sasl.oauthbearer.jwks.endpoint.url': 'http://127.0.0.1:1'
}

function open(script: Outcome[]) {
  const bench = scriptedCluster(script, (status) => ({ status, body }), settings)
  const { world, config } = bench.cluster
  return { ...bench, opening: TokenKeys.open({ ...world, network: partial(bench) }, config, 'PLAINTEXT') }
}

test('a provider that stays away fails startup', async () => {
  const { opening, finish } = open([503])
  await finish(assert.rejects(opening, { code: 'CONFIG_INVALID', message: /status 503/ }))
})

test('the keys outlast failed reloads, which continue, and refused tokens cause one reload at a time', async () => {
  const { world, state, opening, finish } = open(['lost', 503, 200, 'lost'])
  const keys = await finish(opening)
  keys.refreshSoon()
  keys.refreshSoon()
  assert.equal(state.requests, 4)
  await world.advance(2 * 3_600_000)
  keys.close()
  assert.equal(state.requests, 6)
  assert.equal(keys.keys.length, 1)
  assert.equal(world.pendingTimers, 0)
})

/**
 * Keys that have been read once. Each later request waits until the test responds with a key of an id, or with a
 * failure.
 */
async function openHeld() {
  const { world, config } = new SecuredNode('SASL_PLAINTEXT', settings)
  const responders: ((response: object) => void)[] = []
  Object.assign(world.network, { request: () => new Promise((resolve) => responders.push(resolve)) })
  const opening = TokenKeys.open(world, config, 'ONE')
  responders.shift()?.({ status: 200, body })
  const keys = await opening
  const ids = () => keys.keys.map(({ id }) => id)
  async function respond(index: number, id?: string) {
    responders[index](id === undefined ? { status: 503, body } : { status: 200, body: signingKey(id).keySet })
    await world.settle()
    return ids()
  }
  return { config, keys, ids, respond }
}

test('the keys of a replaced provider are dropped at once, and stay away while the new one is down', async () => {
  const { config, keys, ids, respond } = await openHeld()
  void keys.reload()
  assert.deepEqual(ids(), ['first'])
  const perBroker = new Map([['listener.name.one.sasl.oauthbearer.jwks.endpoint.url', 'http://127.0.0.1:1/new']])
  config.reconfigure({ perBroker, clusterWide: new Map() })
  void keys.reload()
  assert.deepEqual([ids(), await respond(1), await respond(0, 'late')], [[], [], []])
  void keys.reload()
  assert.deepEqual(await respond(2, 'new'), ['new'])
})

test('a slow response does not bring a revoked key back, but counts if no later request has succeeded', async () => {
  const { keys, respond } = await openHeld()
  for (let count = 0; count < 3; count++) void keys.reload()
  assert.deepEqual(
    [await respond(2), await respond(1, 'new'), await respond(0, 'revoked')],
    [['first'], ['new'], ['new']]
  )
})

test('startup attempts use an increasing backoff', async () => {
  const { world, state, opening, finish } = open([503])
  const failing = assert.rejects(opening)
  await world.advance(1_000)
  assert.equal(state.requests, 4)
  await finish(failing)
})
