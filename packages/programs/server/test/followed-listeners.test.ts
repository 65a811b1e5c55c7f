// Which listeners the services of a node follow, and what a change of those listeners' settings does to them.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'
import type { ServicesStatus } from '@odradek/broker'
import { assertFields } from '@odradek/testkit/assert-fields'
import { CertificateFolder } from '../src/certificates.ts'
import { planConsole, watchPlan } from '../src/console/node-console.ts'
import { serveNodeServices } from '../src/node-services.ts'
import { checkServices, followedListeners } from '../src/services/followed-listeners.ts'
import { PlanFeed } from '../src/services/plan-feed.ts'
import { StatusReporter } from '../src/services/status.ts'
import { fakeProcesses, nodeConfig, temporaryFolder } from './fakes.ts'

test('the services take their logins and their certificate from the listeners that they follow', () => {
  const rows = [
    ['B:PLAINTEXT,C:PLAINTEXT', '', 'open=B'],
    ['B:SASL_SSL,C:SASL_SSL', '', 'passwords=C httpKey=C registryKey=C'],
    ['B:SSL,C:SASL_SSL', '', 'passwords=C httpKey=C registryKey=C'],
    ['B:SASL_PLAINTEXT,C:SSL', '', 'certificates=C registryKey=C'],
    ['B:SASL_PLAINTEXT,C:SASL_SSL', 'c,b', 'passwords=C,B httpKey=C registryKey=C'],
    ['B:PLAINTEXT,C:SASL_SSL', 'B', 'open=B']
  ]
  for (const [protocols, names, expected] of rows) {
    const { config } = twoListeners(protocols, {
      'ssl.client.auth': 'required',
      'sasl.enabled.mechanisms': 'PLAIN',
      'sasl.mechanism.inter.broker.protocol': 'PLAIN',
      'odradek.services.listener.names': names
    })
    const { all: _, hasAnonymousTls: __, ...chosen } = followedListeners(config)
    const parts = Object.entries(chosen).flatMap(([what, listeners]) => {
      const text = [listeners ?? []].flat().map(({ name }) => name)
      return text.length === 0 ? [] : `${what}=${text}`
    })
    assert.equal(parts.join(' '), expected, protocols)
  }
})

test('a console whose only login would be the inter-broker listener is off, with an error for the log', () => {
  const server = twoListeners('B:SASL_PLAINTEXT,C:SASL_SSL', {
    'listener.name.c.ssl.client.auth': 'required',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
    'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-512',
    'odradek.console.listener': '127.0.0.1:0'
  })
  assert.match(checkServices(server.config) ?? '', /console .* listener B .*odradek\.services\.listener\.names/)
  assert.match(String(planConsole(server).access), /no listener for clients that accepts a password alone/)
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
