// Which listeners the services of a node follow, and what a change of those listeners' settings does to them.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'
import type { ServicesStatus } from '@odradek/broker'
import type { SecurityProtocol } from '@odradek/config'
import { assertFields } from '@odradek/testkit/assert-fields'
import { CertificateFolder } from '../src/certificates.ts'
import { planConsole, watchPlan } from '../src/console/node-console.ts'
import { serveNodeServices } from '../src/node-services.ts'
import { type ListenerFacts, mayAdmit, takesAnonymous } from '../src/services/admission.ts'
import { chooseListeners as chooseAt, describeListeners } from '../src/services/followed-listeners.ts'
import { PlanFeed } from '../src/services/plan-feed.ts'
import { StatusReporter } from '../src/services/status.ts'
import { fakeProcesses, nodeConfig, temporaryFolder } from './fakes.ts'

const KINDS = {
  plaintext: ['PLAINTEXT', '', 'none'],
  tls: ['SSL', '', 'none'],
  optional: ['SSL', '', 'requested'],
  mutual: ['SSL', '', 'required'],
  plain: ['SASL_PLAINTEXT', 'PLAIN', 'none'],
  scram: ['SASL_SSL', 'SCRAM-SHA-512', 'none'],
  oauth: ['SASL_SSL', 'OAUTHBEARER', 'none'],
  bareOauth: ['SASL_PLAINTEXT', 'OAUTHBEARER', 'none'],
  kerberos: ['SASL_SSL', 'GSSAPI', 'none']
} satisfies Record<string, [SecurityProtocol, string, string]>
type Kind = keyof typeof KINDS

const chooseListeners = (listeners: readonly ListenerFacts[], names: readonly string[]) =>
  chooseAt(listeners, names, { CONSOLE: '', SCHEMA_REGISTRY: '', HTTP: '' })

/** All listeners are on all addresses. The listener B is the inter-broker listener. */
function layout(kinds: Readonly<Record<string, Kind>>, keyStore = (_name: string) => 'shared'): ListenerFacts[] {
  return Object.entries(kinds).map(([name, kind]) => {
    const [protocol, mechanism, clientAuth] = KINDS[kind]
    return {
      name,
      host: '',
      users: { passwords: [], tokens: [], 'client certificates': [] },
      protocol,
      mechanisms: [mechanism],
      clientAuth,
      isInterBroker: name === 'B',
      keyStore: keyStore(name)
    }
  })
}

function summarize(listeners: readonly ListenerFacts[], names: readonly string[]): string {
  const { hasAnonymousTls, httpKey: _, httpTokens: __, registryKey: key, ...rest } = chooseListeners(listeners, names)
  const parts = Object.entries({ ...rest, key }).flatMap(([what, chosen]) => {
    const text = [chosen ?? []].flat().map(({ name }) => name)
    return text.length === 0 ? [] : `${what}=${text}`
  })
  return [...parts, ...(hasAnonymousTls ? ['anonymous'] : [])].join(' ')
}

test('the services follow a client listener, and the setting replaces the choice', () => {
  const rows: [Record<string, Kind>, string, string[]?][] = [
    [{}, ''],
    [{ B: 'plaintext' }, 'main=B open=B'],
    [{ C: 'plaintext', B: 'plaintext' }, 'main=C open=B'],
    [{ B: 'scram' }, 'main=B passwords=B key=B'],
    [{ B: 'tls' }, 'main=B key=B anonymous'],
    [{ C: 'scram', B: 'mutual' }, 'main=C passwords=C certificates=B key=C'],
    [{ C: 'scram', B: 'mutual' }, 'main=C passwords=C key=C', ['c']],
    [{ B: 'tls', C: 'oauth' }, 'main=C tokens=C key=C'],
    [{ B: 'tls', C: 'oauth' }, 'main=C tokens=C key=C anonymous', ['C', 'B']],
    [{ B: 'tls', C: 'mutual' }, 'main=C certificates=C key=C'],
    [{ B: 'optional', C: 'kerberos' }, 'main=C certificates=B key=C'],
    [{ B: 'tls', C: 'plaintext' }, 'main=C key=B anonymous'],
    [{ B: 'plaintext', C: 'scram' }, 'main=C passwords=C key=C'],
    [{ B: 'plaintext', C: 'scram' }, 'main=B open=B', ['B']],
    [{ C: 'scram', B: 'plain' }, 'main=C passwords=B,C key=C'],
    [{ C: 'scram', B: 'plain' }, 'main=C passwords=C key=C', ['C']],
    [{ C: 'plain', B: 'scram' }, 'main=C passwords=C key=B'],
    [{ B: 'scram', C: 'scram' }, 'main=C passwords=B,C key=C'],
    [{ B: 'plain', C: 'mutual' }, 'main=C passwords=B certificates=C'],
    [{ B: 'plain', C: 'mutual' }, 'main=C certificates=C key=C', ['C']],
    [{ B: 'mutual', C: 'kerberos', D: 'scram', E: 'plain' }, 'main=E passwords=E,D certificates=B key=C']
  ]
  for (const [kinds, expected, names = []] of rows)
    assert.equal(summarize(layout(kinds), names), expected, JSON.stringify([kinds, names]))

  const separate = layout({ B: 'scram', C: 'scram' }, (name) => name)
  assert.equal(
    describeListeners(chooseListeners(separate, [])),
    'C, and also use the passwords of B and the server certificate of B'
  )
  assert.equal(describeListeners(chooseListeners(separate, ['C'])), 'C')
})

test("a private listener's unsigned tokens count only if it is named, or if clients need no login", () => {
  const rows: [Record<string, Kind>, string[], string][] = [
    [{ B: 'oauth' }, [], 'B B'],
    [{ B: 'oauth', C: 'oauth' }, [], 'C C'],
    [{ B: 'oauth', C: 'scram' }, [], ' '],
    [{ B: 'oauth', C: 'scram' }, ['C', 'B'], 'B B'],
    [{ B: 'oauth', C: 'plaintext' }, [], 'B B']
  ]
  for (const [kinds, names, expected] of rows) {
    const listeners = layout(kinds).map((one) => ({ ...one, takesUnsignedTokens: one.mechanisms[0] === 'OAUTHBEARER' }))
    const { tokens, httpTokens } = chooseListeners(listeners, names)
    assert.equal([tokens, httpTokens].map((list) => list.map(({ name }) => name)).join(' '), expected)
  }

  const signed = chooseListeners(layout({ B: 'oauth', C: 'scram' }), [])
  assert.deepEqual([signed.tokens.length, signed.httpTokens.length], [1, 0])
})

/** The four separate choices of release 0.9. */
function releasedChoice(all: readonly ListenerFacts[]) {
  const usable = all.filter(({ mechanisms }) => /PLAIN|SCRAM/.test(mechanisms[0]))
  const password = usable.find(({ protocol }) => protocol === 'SASL_PLAINTEXT') ?? usable.at(0)
  const anonymous = all.find(({ protocol, clientAuth }) => protocol === 'SSL' && clientAuth !== 'required')
  const mutual = all.filter(({ protocol, clientAuth }) => protocol === 'SSL' && clientAuth !== 'none')
  const certificates = mutual.find(({ isInterBroker }) => !isInterBroker) ?? mutual.at(0)
  const httpKey = all.find(({ protocol }) => protocol === 'SASL_SSL') ?? anonymous
  return {
    password,
    certificates,
    tokens: all.filter(({ mechanisms }) => mechanisms[0] === 'OAUTHBEARER'),
    keys: [httpKey?.keyStore, (httpKey ?? (password ? undefined : certificates))?.keyStore],
    isAnonymous: all.every(({ protocol }) => protocol === 'PLAINTEXT') || (!password && anonymous !== undefined)
  }
}

test('on every layout, credentials of 0.9 still work, and anonymous access needs a client listener that allows it', () => {
  const kinds = Object.keys(KINDS).filter((kind): kind is Kind => kind in KINDS)
  const extend = (layouts: Record<string, Kind>[], name: string) =>
    layouts.flatMap((one) => kinds.map((kind) => ({ ...one, [name]: kind })))
  const layouts = ['B', 'BC', 'CB', 'BCD', 'CBD', 'CDB'].flatMap((names) => [...names].reduce(extend, [{}]))

  for (const listeners of layouts.flatMap((one) => [layout(one), layout(one, (name) => name)])) {
    const now = chooseListeners(listeners, [])
    const before = releasedChoice(listeners)
    const clients = listeners.filter(({ name }) => name !== 'B' || listeners.length === 1)
    const isClosed = clients.every(({ protocol, clientAuth }) => /SASL/.test(protocol) || clientAuth === 'required')
    const actual = {
      password: now.passwords.at(0),
      certificates: now.certificates,
      tokens: now.tokens,
      keys: [now.httpKey?.keyStore, now.registryKey?.keyStore],
      isAnonymous: now.open !== undefined || now.hasAnonymousTls
    }
    assert.deepEqual(actual, { ...before, isAnonymous: before.isAnonymous && !isClosed })
    assert.equal(mayAdmit(listeners, '', takesAnonymous), !isClosed)
    assert.ok(clients.some((one) => one === now.main))
  }
})

test('the setting must name a broker listener', () => {
  for (const name of ['CLIENT', 'CONTROLLER', 'localhost:9092'])
    assert.throws(() => nodeConfig({ 'odradek.services.listener.names': name }), /not the name of a broker.*PLAINTEXT/)
})

test('a service without a login is reported only if the client listeners require one', () => {
  const secured = {
    'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name': 'PLAINTEXT',
    'ssl.client.auth': 'required'
  }
  const acls = { ...secured, 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }
  const rows: [Record<string, string>, object[]][] = [
    [{}, []],
    [secured, [{ name: 'HTTP' }]],
    [acls, [{ name: 'HTTP', principal: 'User:web' }]],
    [{ ...acls, 'super.users': 'User:web' }, [{ name: 'HTTP' }]],
    [{ ...acls, 'allow.everyone.if.no.acl.found': 'true' }, [{ name: 'HTTP' }]]
  ]
  for (const [settings, expected] of rows) {
    const plan = planConsole({ config: nodeConfig(settings), listeners: [] })
    const services = { CONSOLE: { text: '' }, SCHEMA_REGISTRY: undefined, HTTP: { text: '', anonymousUser: 'web' } }
    const open: object[] = []
    new StatusReporter(plan, services, (status) => open.push(...status.open)).report(plan)
    assert.deepEqual(open, expected)
  }
})

test('a running service gets a new key, restarts for a new truststore, and reports its own certificate', async (t) => {
  const children = fakeProcesses(t)
  const folder = new CertificateFolder(temporaryFolder(t))
  const config = nodeConfig({
    'listener.security.protocol.map': 'PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name': 'PLAINTEXT',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
    'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-512',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': folder.issue('old', ['localhost']),
    'odradek.http.listener': '127.0.0.1:0',
    'odradek.schema.registry.listener': '127.0.0.1:0',
    'odradek.schema.registry.ssl.keystore.location': folder.issue('own', ['localhost'])
  })
  const server = { config, listeners: [{ name: 'PLAINTEXT', host: '127.0.0.1', port: 1, isController: false }] }
  const plans = new PlanFeed()
  const reports: ServicesStatus[] = []
  watchPlan(server, (plan) => plans.publish(plan))
  const report = (status: ServicesStatus) => reports.push(status)
  const services = await serveNodeServices([planConsole(server)], {}, undefined, { plans, report })
  t.after(() => Promise.all([services.close(), ...children.map((child) => child.exit(0))]))
  const visit = () => once(connect(services.http?.port ?? 0, '127.0.0.1').resume(), 'close')
  const changes = new Map<string, string>()
  const change = (name: string, value: string) => {
    changes.set(`listener.name.plaintext.${name}`, value)
    config.reconfigure({ perBroker: new Map(changes), clusterWide: new Map() })
  }

  await visit()
  change('ssl.keystore.location', 'new-key')
  assertFields(children[0].sent.at(-1), { keySource: { listenerTls: { 'ssl.keystore.location': 'new-key' } } })

  change('ssl.truststore.location', 'new-trust')
  assert.equal(children[0].sent.at(-1), 'stop')
  await visit()
  assertFields(children[1].sent[0], {
    properties: { 'client.ssl.truststore.location': 'new-trust' },
    keySource: { listenerTls: { 'ssl.keystore.location': 'new-key' } }
  })

  assert.deepEqual(reports[0].open, [])
  assert.deepEqual(Object.keys(reports[0].certificates), ['SCHEMA_REGISTRY'])
})

/** A node with the inter-broker listener B on port 1, and the client listener C on port 2. */
function twoListeners(protocols: string, settings: Record<string, string>) {
  const config = nodeConfig({
    listeners: 'B://127.0.0.1:1,C://127.0.0.1:2,CONTROLLER://127.0.0.1:3',
    'advertised.listeners': 'B://127.0.0.1:1,C://127.0.0.1:2',
    'listener.security.protocol.map': `${protocols},CONTROLLER:PLAINTEXT`,
    'inter.broker.listener.name': 'B',
    ...settings
  })
  const listeners = ['B', 'C'].map((name, index) => ({ name, host: '127.0.0.1', port: index + 1, isController: false }))
  return { config, listeners }
}

test('a change of settings can close the registry to anonymous callers, but cannot open it', () => {
  for (const [first, next] of [
    ['requested', 'required'],
    ['required', 'requested']
  ]) {
    const server = twoListeners('B:PLAINTEXT,C:SSL', { 'ssl.client.auth': first })
    const seen = [planConsole(server).registry.hasAnonymousTls]
    watchPlan(server, (plan) => seen.push(plan.registry.hasAnonymousTls))
    const perBroker = new Map([['listener.name.c.ssl.client.auth', next]])
    server.config.reconfigure({ perBroker, clusterWide: new Map() })
    assert.deepEqual(seen, [first === 'requested', false])
  }
})
