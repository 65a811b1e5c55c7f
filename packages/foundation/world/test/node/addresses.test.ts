import assert from 'node:assert/strict'
import dns from 'node:dns/promises'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { syncBuiltinESMExports } from 'node:module'
import { connect } from 'node:net'
import { networkInterfaces } from 'node:os'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { Resolver } from '../../src/node/dns.ts'
import { HttpClient } from '../../src/node/http.ts'
import { createNodeWorld } from '../../src/node/index.ts'

const { network } = createNodeWorld({ logLevel: 'OFF' })
const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === '::1'))
const withIpv6 = { skip: !hasIpv6 && 'this machine has no IPv6' }

test('look-ups of one name are shared, and silent connections move on by one address', async (t) => {
  const found = ['127.0.0.1', '127.0.0.2', '127.0.0.3'].map((address) => ({ address, family: 4 }))
  const { mock } = t.mock.method(dns, 'lookup', async () => found)
  syncBuiltinESMExports()
  t.after(() => {
    mock.restore()
    syncBuiltinESMExports()
  })
  const resolver = new Resolver()
  const look = () => new Promise((resolve) => resolver.lookup('a.invalid', { all: true }, (_, all) => resolve(all)))
  assert.deepEqual(await Promise.all([look(), look()]), [found, found])
  assert.equal(mock.callCount(), 1)
  for (const onSilent of [resolver.watch('a.invalid'), resolver.watch('a.invalid')]) onSilent()
  assert.deepEqual(await look(), [found[1], found[2], found[0]])
  assert.equal(mock.callCount(), 2)
})

test('an HTTP request after a timeout goes to the next address of its name', withIpv6, async (t) => {
  const found = [
    { address: '::1', family: 6 },
    { address: '127.0.0.1', family: 4 }
  ]
  const { mock } = t.mock.method(dns, 'lookup', async () => found)
  syncBuiltinESMExports()
  const live = createServer((_, response) => response.end()).listen(0, '127.0.0.1')
  await once(live, 'listening')
  const { port } = live.address() as { port: number }
  const frozen = createServer(() => {}).listen(port, '::1')
  await once(frozen, 'listening')
  t.after(() => {
    mock.restore()
    syncBuiltinESMExports()
    for (const server of [live, frozen]) server.close()
  })
  const client = new HttpClient({})
  const get = (timeoutMs: number) =>
    client.request({ url: `http://a.invalid:${port}`, method: 'GET', headers: {}, timeoutMs, bodyBytesMax: 1 })
  await assert.rejects(get(50), /50 ms/)
  assert.equal((await get(20_000)).status, 200)
})

test('a listener on 0.0.0.0 accepts IPv6', withIpv6, async (t) => {
  const listener = await network.listen({ host: '0.0.0.0', port: 0 }, (socket) => socket.destroy())
  t.after(() => listener.close())
  await assert.doesNotReject(once(connect(listener.port, '::1').resume(), 'close'))
})

test('a listener for IPv4 alone shares its port with one for IPv6', withIpv6, async (t) => {
  const first = await network.listen({ host: '0.0.0.0', port: 0, isIpv4Only: true }, (socket) => socket.destroy())
  t.after(() => first.close())
  const second = await network.listen({ host: '::1', port: first.port }, (socket) => socket.destroy())
  t.after(() => second.close())
  assert.equal(second.port, first.port)
})

test('an HTTP server on every interface sees the plain address of an IPv4 client', async (t) => {
  const options = { host: '0.0.0.0', port: 0, connectionsMax: 10, headersMs: 600_000, requestMs: 600_000 }
  const listener = await network.serveHttp(options, async ({ address }) => ({ status: 200, body: `<${address}>` }))
  t.after(() => listener.close())
  const socket = connect(listener.port, '127.0.0.1')
  socket.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n')
  assert.match(await text(socket), /<127\.0\.0\.1>/)
})

test('the system probes an idle connection within a minute', {
  skip: !existsSync('/proc/net/tcp') && 'only Linux shows the timers of sockets'
}, async (t) => {
  const accepted = Promise.withResolvers<{ destroy(): void }>()
  const listener = await network.listen({ host: '127.0.0.1', port: 0 }, accepted.resolve)
  t.after(() => listener.close())
  for (const end of await Promise.all([network.connect({ host: '127.0.0.1', port: listener.port }), accepted.promise]))
    t.after(() => end.destroy())
  const address = `0100007F:${listener.port.toString(16).padStart(4, '0')}`
  // State 01 is ESTABLISHED. Timer 02 is that of keep-alive, in hundredths of a second.
  const [, left] = new RegExp(`${address} 01 \\S+ 02:(\\w+)`, 'i').exec(readFileSync('/proc/net/tcp', 'utf8')) ?? []
  assert.ok(Number.parseInt(left, 16) <= 6000, `the timer is ${left}`)
})
