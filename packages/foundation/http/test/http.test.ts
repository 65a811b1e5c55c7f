import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OriginGuard, parseBasicCredentials, Router } from '../src/index.ts'

const routes = [
  { method: 'GET', path: '/' },
  { method: 'GET', path: '/topics/new' },
  { method: 'GET', path: '/topics/{topic}' },
  { method: 'DELETE', path: '/topics/{topic}' },
  { method: 'PUT', path: 'subjects/*/versions/*' }
]
const router = new Router(routes)

test('the first route with the method and the path is found, with the values of its segments', () => {
  for (const root of [[], ['']]) assert.equal(router.require('HEAD', root).route, routes[0])
  assert.equal(router.require('GET', ['topics', 'new']).route, routes[1])
  assert.deepEqual(router.require('DELETE', ['topics', 'new']), {
    route: routes[3],
    params: { topic: 'new' },
    wildcards: []
  })
  assert.deepEqual(router.require('PUT', ['subjects', 'a/b', 'versions', '*']).wildcards, ['a/b', '*'])
})

test('an unknown path is 404, and a known path with another method 405', () => {
  for (const path of [['topics'], ['topics', 'a', 'b'], ['subjects', '', 'versions', '1']])
    assert.throws(() => router.require('PUT', path), { status: 404, code: 'NOT_FOUND' })
  assert.throws(() => router.require('POST', ['topics', 'a']), { status: 405 })
  assert.deepEqual(router.methods(['topics', 'a']), ['GET', 'DELETE'])
})

test('Basic credentials end their name at the first colon', () => {
  const encoded = (text: string) => Buffer.from(text).toString('base64')
  assert.deepEqual(parseBasicCredentials(`basic ${encoded('zoë:a:b')}`), { username: 'zoë', password: 'a:b' })
  for (const header of [undefined, 'Basic', `Basic ${encoded('name')}`, `Bearer ${encoded('a:b')}`])
    assert.equal(parseBasicCredentials(header), undefined)
})

test('the origin guard classifies a request by its Host, Origin and fetch metadata', () => {
  const guard = new OriginGuard({ origins: ['https://*.shop.example'], servesHost: (name) => name === 'localhost' })
  const navigation = { 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' }
  const cases: [kind: string, headers: Record<string, string>, method?: string][] = [
    ['own', {}],
    ['own', { origin: 'http://localhost:81' }],
    ['own', { origin: 'https://proxy.example', 'sec-fetch-site': 'same-origin' }],
    ['unknown-host', { host: 'rebound.example', 'sec-fetch-site': 'same-origin' }],
    ['listed', { origin: 'https://eu.shop.example' }],
    ['foreign', { origin: 'https://eu.shop-example' }],
    ['foreign', { origin: 'http://localhost:82' }],
    ['foreign', { origin: 'null' }],
    ['extension', { origin: 'chrome-extension://abc', 'sec-fetch-site': 'none' }],
    ['link', navigation],
    ['foreign', navigation, 'POST']
  ]
  for (const [kind, headers, method = 'GET'] of cases)
    assert.equal(
      guard.classify({ method, headers: { host: 'localhost:81', ...headers } }).kind,
      kind,
      JSON.stringify(headers)
    )
})
