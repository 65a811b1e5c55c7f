// The login form, its cookie, and the logins of scripts.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import type { Clients } from '@odradek/operations'
import { partial } from '@odradek/testkit/partial'
import { Console, type ConsoleOptions, type Proof } from '../../src/index.ts'
import { Jar } from './jar.ts'

/** No route has this path, so an admitted request gets status 404. */
const UNKNOWN = '/api/unknown'
const ANN = { username: 'ann', password: 'right: ä' }
const clients = async ({ password }: Proof) => (/^right|\.right$/.test(password) ? partial<Clients>({}) : undefined)
const open = (login: ConsoleOptions['login'] = {}, basePath = '') =>
  new Console({ clients, basePath, login: { cluster: 'shop', secret: () => 'secret', ...login } })
const shown = open()

test('scripts log in with a header, and only they are offered Basic', async () => {
  const token = (exp: number) => `Bearer e30.${Buffer.from(JSON.stringify({ exp })).toString('base64url')}.right`
  const ask = async (headers: Record<string, string>, url = UNKNOWN) => {
    const request = { method: 'GET', url, body: '', signal: new AbortController().signal }
    const response = await shown.answer({ ...request, headers: { host: 'localhost', ...headers } })
    return `${response.status} ${response.headers['www-authenticate']?.split(' ')[0] ?? ''}`
  }

  assert.equal(await ask({ authorization: `Basic ${btoa('ann:right')}` }), '404 ')
  assert.equal(await ask({ authorization: token(Date.now() / 1000 + 60) }), '404 ')
  assert.equal(await ask({ authorization: token(Date.now() / 1000 - 1) }), '401 Basic')
  for (const url of [UNKNOWN, '/topics']) {
    assert.equal(await ask({ accept: 'text/html' }, url), '401 Basic')
    for (const name of ['sec-fetch-dest', 'upgrade-insecure-requests', 'referer', 'origin'])
      assert.equal(await ask({ [name]: 'http://localhost' }, url), '401 Bearer', name)
  }
})

test('a login leads only to pages of this console', async () => {
  const below = open({}, '/kafka')
  const follow = async (next: string) =>
    (await new Jar().send(below, '/kafka/login', { form: { ...ANN, next } })).headers.location

  assert.equal(await follow('/topics/a..b?search=../x'), '/kafka/topics/a..b?search=../x')
  const foreign = ['//a.example', '/\\a.example', '/\t/a.example', 'https://a.example', '@a.example', '/a\r\nb: c']
  for (const next of [...foreign, '/../other', '/%2E%2e/other', '']) assert.equal(await follow(next), '/kafka/', next)
})

test('the cookie is hidden from scripts, and is Secure if the browser uses HTTPS', async () => {
  const attributes = async (origin: string) => {
    const { cookies = [] } = await new Jar().send(shown, '/login', { form: ANN, headers: { origin } })
    return cookies[0].replace(/^.*?; /, '')
  }
  assert.equal(await attributes('http://localhost'), 'Path=/; HttpOnly; SameSite=Lax')
  assert.equal(await attributes('https://proxy.example'), 'Path=/; HttpOnly; SameSite=Lax; Secure')
})

test('only a console with the same secret and cluster opens an unchanged cookie', async () => {
  const jar = new Jar()
  await jar.send(shown, '/login', { form: ANN })
  const [[name, value]] = jar.cookies
  const consoles = [open(), open({ secret: () => 'other' }), open({ cluster: 'other' })]
  const responses = await Promise.all(consoles.map((one) => jar.send(one, UNKNOWN)))
  assert.deepEqual(
    responses.map(({ status }) => status),
    [404, 401, 401]
  )
  assert.match(String(responses[1].body), /same session secret/)

  // Another console on this host neither replaces nor removes the cookie.
  await jar.send(consoles[2], '/login', { form: ANN })
  await jar.send(consoles[2], '/logout', { form: {} })
  assert.deepEqual([...jar.cookies], [[name, value]])

  for (const changed of [value.slice(0, -4), value.replace('~e', '~f'), value.replace('1~', '99~'), '1~', '']) {
    jar.cookies.set(name, changed)
    assert.equal((await jar.send(shown, UNKNOWN)).status, 401)
  }
})

test('a large login is split, its parts are removed again, and one beyond the limit is refused', async () => {
  const jar = new Jar()
  const logIn = (bytes: number) =>
    jar.send(shown, '/login', { form: { ...ANN, password: `right${randomBytes(bytes).toString('hex')}` } })

  await logIn(10_000)
  assert.ok(jar.cookies.size > 3)
  assert.equal((await jar.send(shown, UNKNOWN)).status, 404)
  await logIn(1)
  assert.equal(jar.cookies.size, 1)
  assert.equal((await logIn(50_000)).status, 413)
})

test('another site can neither log a browser in nor out, and a name stays text', async () => {
  const jar = new Jar()
  const headers = { origin: 'https://other.example', 'sec-fetch-site': 'cross-site' }
  for (const url of ['/login', '/login/sign-on', '/logout'])
    assert.equal((await jar.send(shown, url, { form: ANN, headers })).status, 403)

  const { status, body } = await jar.send(shown, '/login', { form: { username: '"><b>', password: 'wrong' } })
  assert.deepEqual([status, jar.cookies.size], [401, 0])
  assert.doesNotMatch(String(body), /<b>/)
})

test('a console without passwords accepts only tokens, even one that is not a JWT', async () => {
  const [tokensOnly, jar] = [open({ takesPasswords: false }), new Jar()]
  const ask = (authorization: string) => new Jar().send(tokensOnly, UNKNOWN, { headers: { authorization } })
  const responses = await Promise.all(['Bearer right', 'Bearer wrong', `Basic ${btoa('ann:right')}`].map(ask))
  assert.deepEqual(
    responses.map(({ status }) => status),
    [404, 401, 401]
  )
  assert.equal((await jar.send(tokensOnly, '/login', { form: ANN })).status, 401)

  await jar.send(shown, '/login', { form: ANN })
  assert.equal((await jar.send(tokensOnly, UNKNOWN)).status, 401)
})
