import assert from 'node:assert/strict'
import { once } from 'node:events'
import * as http from 'node:http'
import * as https from 'node:https'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import type { TLSSocket } from 'node:tls'
import { isTlsError } from '@odradek/world'
import { HttpClient } from '../../src/node/http.ts'
import { findProxy } from '../../src/node/http-proxy.ts'
import { certificates } from './certificates.ts'

const GET = { method: 'GET', headers: {}, timeoutMs: 20_000, bodyBytesMax: 1_000 } as const

async function listen(t: TestContext, server: http.Server | https.Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  return (server.address() as AddressInfo).port
}

test("the proxy is that of Java's properties, or that of the variables when Node's switch is on", () => {
  const host = (url: string, env: Record<string, string>) => findProxy(new URL(url), env)?.host
  const java = { KAFKA_OPTS: '-Xmx1g -Dhttps.proxyHost=p -Dhttps.proxyPort=3128 -Dhttp.nonProxyHosts="*.corp|10.*"' }
  const urls = ['https://idp.example', 'http://idp.example', 'https://a.corp', 'https://10.1.2.3', 'https://localhost']
  assert.deepEqual(
    urls.map((url) => host(url, java)),
    ['p:3128', undefined, undefined, undefined, undefined]
  )
  assert.equal(host('http://localhost', { KAFKA_OPTS: '-Dhttp.proxyHost=p -Dhttp.nonProxyHosts=' }), 'p')
  const variables = { HTTPS_PROXY: 'p:8080', no_proxy: '.corp, 10.0.0.0/8,localhost:444' }
  assert.equal(host(urls[0], variables), undefined)
  const on = { ...variables, NODE_USE_ENV_PROXY: '1' }
  assert.deepEqual(
    urls.map((url) => host(url, on)),
    ['p:8080', undefined, undefined, undefined, 'p:8080']
  )
  assert.throws(() => host(urls[0], { ...on, HTTPS_PROXY: 'socks5://p' }), /HTTPS_PROXY must be/)
})

test('a proxy gets plain requests whole, and HTTPS as a tunnel that is verified and kept', async (t) => {
  const { authority, server: own } = certificates
  const server = https.createServer(own, (request, response) =>
    response.end(request.headers['proxy-authorization'] ?? 'secret')
  )
  const seen: string[] = []
  const note = ({ method, url, headers }: http.IncomingMessage) =>
    seen.push(`${method} ${url} ${atob(headers['proxy-authorization']?.slice(6) ?? '')}`)
  // The proxy connects to nothing: it hands each tunnel to the server of this test.
  const proxy = http.createServer((request, response) => response.end(String(note(request))))
  proxy.on('connect', (request, socket) => {
    note(request)
    t.after(() => socket.destroy())
    if (request.url === 'localhost:2') return void socket.end('HTTP/1.1 403 Forbidden\r\n\r\n')
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    server.emit('connection', socket)
  })
  const url = `http://me:p%40ss@127.0.0.1:${await listen(t, proxy)}`
  const client = new HttpClient({ NODE_USE_ENV_PROXY: '1', HTTP_PROXY: url, HTTPS_PROXY: url })
  await client.request({ ...GET, url: 'http://localhost:1/keys?a' })
  const secure = { ...GET, url: 'https://localhost:1/', tls: { ca: [authority.cert] }, keepsConnection: true }
  for (let round = 0; round < 2; round++) assert.equal(String((await client.request(secure)).body), 'secret')
  assert.deepEqual(seen, ['GET http://localhost:1/keys?a me:p@ss', 'CONNECT localhost:1 me:p@ss'])
  await new HttpClient({}).request({ ...GET, url: 'http://localhost:1/own', proxy: url })
  assert.equal(seen.at(-1), 'GET http://localhost:1/own me:p@ss')
  await assert.rejects(client.request({ ...secure, tls: {} }), isTlsError)
  await assert.rejects(client.request({ ...secure, url: 'https://127.0.0.1:1/' }), isTlsError)
  await assert.rejects(client.request({ ...secure, url: 'https://localhost:2/' }), /status 403 for localhost:2/)
})

test('redirects are followed on request, without credentials to another origin and never out of TLS', async (t) => {
  const serve: http.RequestListener = ({ url = '', headers }, response) => {
    const to = url === '/loop' ? url : new URLSearchParams(url.slice(1)).get('to')
    response
      .writeHead(to === null ? 200 : 302, to === null ? {} : { location: to })
      .end(headers.authorization ?? headers['x-key'])
  }
  const [a, b] = [
    `http://127.0.0.1:${await listen(t, http.createServer(serve))}`,
    `http://127.0.0.1:${await listen(t, http.createServer(serve))}`
  ]
  const secure = `https://localhost:${await listen(t, https.createServer(certificates.server, serve))}`
  const client = new HttpClient({})
  const get = async (url: string, more = {}) => {
    const tls = { ca: [certificates.authority.cert] }
    const { status, body } = await client.request({
      ...GET,
      url,
      tls,
      headers: { authorization: 'x', 'x-key': 'y' },
      followsRedirects: true,
      ...more
    })
    return `${status} ${body}`
  }
  assert.deepEqual(
    [await get(`${a}/?to=/keys`), await get(`${a}/?to=${b}`), await get(`${a}/?to=${secure}`)],
    ['200 x', '200 ', '200 ']
  )
  assert.equal(await get(`${secure}/?to=${a}`), '302 x')
  assert.equal(await get(`${a}/?to=/keys`, { followsRedirects: false }), '302 x')
  assert.equal(await get(`${a}/?to=/keys`, { method: 'POST' }), '302 x')
  for (const [to, expected] of [
    ['/keys', `200 Basic ${btoa('u:p')}`],
    [b, '200 ']
  ])
    assert.equal(await get(`${a.replace('//', '//u:p@')}/?to=${to}`, { headers: {} }), expected)
  await assert.rejects(get(`${a}/loop`), /redirects more than 10 times/)
})

test('a request is sent again only when a kept connection ends before any response, and a signal ends it', async (t) => {
  const seen: string[] = []
  const cancel = new AbortController()
  const server = http.createServer(({ url = '', socket }, response) => {
    seen.push(url)
    if (url === '/reset') socket.destroy()
    else if (url === '/garbage') socket.end('garbage')
    else if (url === '/part') response.write('part', () => socket.end())
    else if (url === '/hang') cancel.abort(new Error('enough'))
    else response.end()
  })
  const [origin, client] = [`http://127.0.0.1:${await listen(t, server)}`, new HttpClient({})]
  const post = (path: string) =>
    client.request({ ...GET, method: 'POST', url: origin + path, keepsConnection: true, signal: cancel.signal })
  for (const [path, times, reason] of [
    ['/reset', 2, /hang up/],
    ['/garbage', 1, /Parse/],
    ['/part', 1, /aborted/],
    ['/hang', 1, /enough/]
  ] as const) {
    await Promise.all([post('/'), post('/')])
    await assert.rejects(post(path), reason)
    assert.equal(seen.filter((each) => each === path).length, times)
  }
})

test("a client's certificate does not follow a redirect to another origin, and an unchecked connection is not kept", async (t) => {
  const options = { ...certificates.server, requestCert: true, rejectUnauthorized: false }
  const shown: boolean[] = []
  const server = https.createServer(options, ({ url, socket }, response) => {
    shown.push((socket as TLSSocket).getPeerX509Certificate() !== undefined)
    response.writeHead(url === '/' ? 307 : 200, { location: other }).end()
  })
  const port = await listen(t, server)
  const other = `https://127.0.0.1:${port}/other`
  const [client, ca] = [new HttpClient({}), [certificates.authority.cert]]
  const request = { ...GET, followsRedirects: true, keepsConnection: true }
  await client.request({
    ...request,
    url: `https://localhost:${port}/`,
    tls: { ca, ...certificates.client, checksHostName: false }
  })
  assert.deepEqual(shown, [true, false])
  for (const keepsConnection of [true, false])
    await assert.rejects(client.request({ ...request, keepsConnection, url: other, tls: { ca } }), isTlsError)
})

test('only 307 and 308 repeat a body, and each redirect is relative to the one before it', async (t) => {
  const server = http.createServer(async (request, response) => {
    const { method, url = '', headers } = request
    const location = url.endsWith('/next') ? 'end' : '/307/next'
    const seen = `${method} ${url} ${await text(request)} ${headers['x-key']}`
    response.writeHead(url.endsWith('/end') ? 200 : Number(url.slice(1, 4)), { location }).end(seen)
  })
  const [origin, client] = [`http://127.0.0.1:${await listen(t, server)}`, new HttpClient({})]
  for (const [method, body, followed] of [
    ['GET', '', [301, 303, 307, 308]],
    ['PUT', 'b', [307, 308]]
  ] as const)
    for (const status of [201, 301, 303, 305, 307, 308]) {
      const response = await client.request({
        ...GET,
        method,
        body,
        headers: { 'x-key': 'k' },
        url: `${origin}/${status}`,
        followsRedirects: true
      })
      assert.equal(
        String(response.body),
        `${method} /${followed.some((each) => each === status) ? '307/end' : status} ${body} k`
      )
    }
})

test('each proxy and each of its users has its own tunnels, and a signal closes one that gets no response', async (t) => {
  const [client, cancel, abandoned] = [new HttpClient({}), new AbortController(), Promise.withResolvers<void>()]
  const server = https.createServer(certificates.server, (_, response) => response.end())
  const url = `https://localhost:${await listen(t, server)}`
  const seen: string[] = []
  const openProxy = (name: string) =>
    http.createServer().on('connect', ({ headers }, socket) => {
      t.after(() => socket.destroy())
      seen.push(`${name} ${atob(headers['proxy-authorization']?.slice(6) ?? '')}`)
      if (seen.length > 3) {
        socket.on('end', abandoned.resolve).resume()
        return cancel.abort(new Error('enough'))
      }
      socket.write('HTTP/1.1 200 OK\r\n\r\n')
      server.emit('connection', socket)
    })
  const [a, b] = await Promise.all([...'ab'].map(async (name) => `127.0.0.1:${await listen(t, openProxy(name))}`))
  const get = (proxy: string) =>
    client.request({
      ...GET,
      url,
      proxy: `http://${proxy}`,
      tls: { ca: [certificates.authority.cert] },
      keepsConnection: true,
      signal: cancel.signal
    })
  for (const proxy of [a, b, `u:1@${a}`, a]) await get(proxy)
  assert.deepEqual(seen, ['a ', 'b ', 'a u:1'])
  await Promise.all([assert.rejects(get(`u:2@${a}`), /enough/), abandoned.promise])
})

test('the limit of a response counts all of its chunks', async (t) => {
  const server = http.createServer((_, response) => response.write('abc', () => response.end('def')))
  const url = `http://127.0.0.1:${await listen(t, server)}`
  assert.equal(String((await new HttpClient({}).request({ ...GET, url, bodyBytesMax: 6 })).body), 'abcdef')
  await assert.rejects(new HttpClient({}).request({ ...GET, url, bodyBytesMax: 5 }), /longer than 5/)
})

test('the time of a request does not begin again with a redirect or a second attempt', async (t) => {
  const late = new AbortController()
  t.mock.method(AbortSignal, 'timeout', () => late.signal, { times: 1 })
  let requests = 0
  const server = http.createServer(({ socket }, response) => {
    if (++requests === 2) return socket.destroy()
    if (requests === 3) late.abort()
    return response.writeHead(requests === 1 ? 302 : 200, { location: '/next' }).end()
  })
  const url = `http://127.0.0.1:${await listen(t, server)}`
  await assert.rejects(new HttpClient({}).request({ ...GET, url, followsRedirects: true, keepsConnection: true }), {
    code: 'ETIMEDOUT'
  })
})

test('an exception from the proxy matches whole names, ports and ranges, and each scheme has its own login', () => {
  for (const [NO_PROXY, direct, proxied] of [
    ['a.test', 'b.a.test', 'ba.test'],
    ['*.A.test:443', 'a.test', 'a.test:80'],
    ['127.0.0.2-127.0.0.4', '127.0.0.4', '127.0.0.5'],
    ['::1', '[::1]', 'a.test']
  ]) {
    const env = { NODE_OPTIONS: '--use-env-proxy', https_proxy: 'p', HTTPS_PROXY: 'other', NO_PROXY }
    assert.deepEqual(
      [direct, proxied].map((host) => findProxy(new URL(`https://${host}`), env)?.host),
      [undefined, 'p']
    )
  }
  const env = {
    JAVA_TOOL_OPTIONS: '-Dhttps.proxyHost=old -Dhttp.proxyHost=::1',
    KAFKA_OPTS: '-Dhttps.proxyHost=p -Dhttps.proxyUser=u -Dhttps.proxyPassword=%'
  }
  assert.deepEqual(
    ['http', 'https'].map((scheme) => findProxy(new URL(`${scheme}://a.test`), env)?.href),
    ['http://[::1]/', 'http://u:%25@p:443/']
  )
})
