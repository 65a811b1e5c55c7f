// The console that a node serves: its address, its protection, and its cost without visitors.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { listenForConsole, Visits } from '@odradek/server/console'
import { planConsole, serveNodeConsole } from '@odradek/server/node-console'
import { assertFields } from '@odradek/testkit/assert-fields'
import { freePort } from '@odradek/testkit/ports'
import { startKafka } from 'odradek'

const host = '127.0.0.1'
const ACLS = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }

/** The plan of a node that has one listener for each protocol, with the ports 1, 2 and so on. */
function planFor(protocols: readonly string[], settings: Record<string, string> = {}) {
  const properties = {
    ...developmentProperties({ port: 0, dataDir: '/data' }),
    listeners: [...protocols.map((name, index) => `${name}://${host}:${index + 1}`), `CONTROLLER://${host}:99`].join(),
    'inter.broker.listener.name': protocols[0],
    'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
    'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-512',
    'listener.security.protocol.map': [...protocols.map((name) => `${name}:${name}`), 'CONTROLLER:PLAINTEXT'].join(),
    ...settings
  }
  const { config } = loadBrokerConfig({ properties })
  const listeners = config.listeners.map((one) => ({
    ...one,
    name: one.listenerName,
    isController: one.listenerName === 'CONTROLLER'
  }))
  return planConsole({ config, listeners })
}

test('a node that authenticates clients gets a console with a login, or none', () => {
  const way = (...args: Parameters<typeof planFor>): string => {
    const { access } = planFor(...args)
    return typeof access === 'string' ? 'none' : `${access.brokers}${access.hasLogin ? ' with a login' : ''}`
  }
  assert.equal(way(['PLAINTEXT']), 'localhost:1')
  assert.equal(way(['PLAINTEXT', 'SASL_SSL']), 'localhost:2 with a login')
  assert.equal(way(['SASL_SSL'], { 'ssl.client.auth': 'required' }), 'localhost:1 with a login')
  assert.equal(way(['PLAINTEXT', 'SSL']), 'none')
  assert.equal(way(['PLAINTEXT', 'SASL_SSL'], { 'listener.name.sasl_ssl.ssl.client.auth': 'required' }), 'none')
  assert.equal(
    way(['PLAINTEXT', 'SASL_SSL'], { 'listener.name.sasl_ssl.sasl.enabled.mechanisms': 'OAUTHBEARER' }),
    'none'
  )
})

test('a console without a login is not opened to other machines when there are ACLs', async () => {
  await assert.rejects(
    serveNodeConsole(planFor(['PLAINTEXT'], { ...ACLS, 'odradek.console.listener': ':0' })),
    /would bypass the ACLs/
  )
  const local = await serveNodeConsole(planFor(['PLAINTEXT'], ACLS), { host, port: 0 })
  await local?.close?.()
  assert.match(String(local?.text), /^http:/)
})

test('a taken default port gives way to a free one, a taken configured port is an error, and off is off', async () => {
  await using other = createServer().listen(0, host)
  await once(other, 'listening')
  const { port } = other.address() as AddressInfo
  const fallback = { host, port, isDefault: true }
  const shown = await serveNodeConsole(planFor(['PLAINTEXT']), fallback)
  await shown?.close?.()
  assert.match(String(shown?.text), /^http:\/\/127\.0\.0\.1:\d+$/)
  assert.notEqual(shown?.port, port)
  const config = { 'odradek.console.listener': `${host}:${port}` }
  await assert.rejects(startKafka({ config }), { code: 'CONSOLE_ADDRESS', message: /something else listens there/ })
  assert.equal(await serveNodeConsole(planFor(['PLAINTEXT'])), undefined)
  for (const off of ['off', 'OFF ', ''])
    assert.equal(
      await serveNodeConsole(planFor(['PLAINTEXT'], { 'odradek.console.listener': off }), fallback),
      undefined
    )
})

test('startKafka serves the console that its settings ask for, even after a restart', async () => {
  const address = `${host}:${await freePort()}`
  await using kafka = await startKafka({ topics: ['seen'], config: { 'odradek.console.listener': address } })
  await kafka.stop()
  await assert.rejects(fetch(`http://${address}`))
  await kafka.start()
  assert.match(await (await fetch(`http://${address}/topics`)).text(), /href="\/topics\/seen\/records"/)
})

test('the code of a console is loaded once, at its first connection', async () => {
  let loads = 0
  const listener = await listenForConsole({ host, port: 0 }, async () => {
    loads++
    return {
      take: (socket) => void socket.end('HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n').resume(),
      close: async () => {}
    }
  })
  const before = loads
  await Promise.all([fetch(listener.url), fetch(listener.url)])
  await listener.close()
  assert.deepEqual([before, loads], [0, 1])
})

test('the connections to the cluster end ten minutes after the last request, and the next one opens them again', async (t) => {
  await using kafka = await startKafka()
  const sockets = (): number => process.getActiveResourcesInfo().filter((kind) => kind === 'TCPSocketWrap').length
  const visits = new Visits({ brokers: kafka.bootstrapServers, settings: {}, hasLogin: false })
  t.after(() => visits.close())
  const closes = t.mock.method(visits, 'close')
  const visit = async (): Promise<AbortController> => {
    const gone = new AbortController()
    const { status } = await visits.answer({
      method: 'GET',
      url: '/',
      headers: { host },
      body: '',
      signal: gone.signal
    })
    assert.equal(status, 200)
    return gone
  }
  const leave = (gone: AbortController): void => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    gone.abort()
    t.mock.timers.tick(10 * 60_000)
    t.mock.timers.reset()
  }
  const idle = sockets()
  const [first, second] = [await visit(), await visit()]
  leave(first)
  assert.deepEqual([closes.mock.callCount(), sockets() > idle], [0, true])
  leave(second)
  while (sockets() > idle) await setImmediate()
  await visit()
})

test('the console and the registry take their trust, tokens and certificates from the listeners that have them', () => {
  const { access, registry } = planFor(['INNER', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'], {
    ...ACLS,
    'super.users': 'User:a;User:b',
    'allow.everyone.if.no.acl.found': 'true',
    'listener.security.protocol.map':
      'INNER:SSL,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT',
    'ssl.client.auth': 'required',
    'ssl.truststore.location': 'brokers',
    'listener.name.ssl.ssl.truststore.location': 'clients',
    'listener.name.ssl.ssl.principal.mapping.rules': 'RULE:(.*)/$1/',
    'listener.name.sasl_plaintext.sasl.enabled.mechanisms': 'OAUTHBEARER',
    'listener.name.sasl_ssl.sasl.enabled.mechanisms': 'OAUTHBEARER,SCRAM-SHA-256',
    'listener.name.sasl_ssl.sasl.oauthbearer.sub.claim.name': 'user',
    'listener.name.sasl_ssl.ssl.truststore.location': 'logins'
  })
  const trusting = (name: string) => ({ 'ssl.truststore.location': name })
  assertFields(access, { brokers: 'localhost:4', settings: trusting('logins'), hasLogin: true })
  assertFields(registry, {
    client: { brokers: 'localhost:1', settings: trusting('brokers') },
    authorizer: { superUsers: ['User:a', 'User:b'], allowsWithoutAcl: true },
    listenerTls: trusting('logins'),
    hasAnonymousTls: false,
    certificates: { tls: trusting('clients'), rules: 'RULE:(.*)/$1/' },
    tokens: [
      { brokers: 'localhost:3', subjectClaim: 'sub' },
      { brokers: 'localhost:4', subjectClaim: 'user' }
    ]
  })
  for (const [clientAuth, ...expected] of [
    ['none', true, false],
    ['requested', true, true],
    ['required', false, true]
  ] as const) {
    const { hasAnonymousTls, certificates } = planFor(['SSL'], {
      'listener.name.ssl.ssl.client.auth': clientAuth
    }).registry
    assert.deepEqual([hasAnonymousTls, certificates !== undefined], expected)
  }
})
