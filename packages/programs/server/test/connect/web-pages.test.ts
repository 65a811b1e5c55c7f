// Web pages in the operator's browser cannot use the REST API of a worker on loopback.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:http'
import { type TestContext, test } from 'node:test'
import type { Settings } from '@odradek/connect'
import { createNodeWorld } from '@odradek/world/node'
import { openRest } from '../../src/connect/rest-listeners.ts'
import type { Authenticator } from '../../src/connect/rest-server.ts'

/** Returns a function that sends a POST with the given headers, and resolves to its status. */
async function listen(t: TestContext, settings: Settings = {}, admits?: Authenticator) {
  const rest = await openRest(createNodeWorld(), { listeners: 'http://127.0.0.1:0', ...settings }, admits)
  t.after(() => rest.close())
  rest.serve(async () => ({ status: 201 }))
  return async (headers: Record<string, string>): Promise<number> => {
    const sent = request(`${rest.urls[0]}connectors`, { method: 'POST', headers, agent: false }).end('{}')
    const [response] = await once(sent, 'response')
    return response.resume().statusCode
  }
}

test('a worker on loopback refuses rebound host names and pages of other sites', async (t) => {
  const post = await listen(t)
  assert.equal(await post({ host: 'rebound.example:8083', origin: 'http://rebound.example:8083' }), 421)
  assert.equal(await post({ origin: 'https://other.example' }), 403)
  assert.equal(await post({ 'sec-fetch-site': 'cross-site' }), 403)
  for (const host of ['localhost:8083', '127.0.0.1:8083', '[::1]:8083', 'connect', 'connect.localhost'])
    assert.equal(await post({ host }), 201, host)
})

test('a proxy can pass on the advertised name, a listed origin, or any name with a login', async (t) => {
  const post = await listen(t, {
    'rest.advertised.host.name': 'Connect.example',
    'access.control.allow.origin': 'https://ui.example'
  })
  assert.equal(await post({ host: 'connect.example', origin: 'https://ui.example' }), 201)
  assert.equal(await post({ host: 'rebound.example' }), 421)

  const postWithLogin = await listen(t, {}, () => true)
  assert.equal(await postWithLogin({ host: 'proxy.example' }), 201)
})
