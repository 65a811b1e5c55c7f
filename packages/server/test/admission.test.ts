// The rule for the callers of the services, on every layout of up to three listeners. The model follows a caller from
// where it is to the listeners that it can reach.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planConsole } from '../src/console/node-console.ts'
import type { ListenerFacts } from '../src/services/admission.ts'
import { chooseListeners, reviewServices } from '../src/services/followed-listeners.ts'
import { findExtraLogins } from '../src/services/status.ts'
import { nodeConfig } from './fakes.ts'

const LOOPBACK = '127.0.0.1'
/** The callers that can connect to each address. */
const ORIGINS: Record<string, string[]> = {
  [LOOPBACK]: ['machine'],
  '10.0.0.1': ['machine', 'subnet'],
  '0.0.0.0': ['machine', 'subnet', 'elsewhere']
}
/** The protocol, the mechanism, ssl.client.auth, and the callers that the listener admits. */
const KINDS = {
  plaintext: ['PLAINTEXT', '', 'none', ['anonymous']],
  tls: ['SSL', '', 'none', ['anonymous']],
  optional: ['SSL', '', 'requested', ['anonymous', 'certificate']],
  mutual: ['SSL', '', 'required', ['certificate']],
  scram: ['SASL_SSL', 'SCRAM-SHA-512', 'none', ['password']],
  oauth: ['SASL_SSL', 'OAUTHBEARER', 'none', ['token']],
  unsigned: ['SASL_PLAINTEXT', 'OAUTHBEARER', 'none', ['forger']],
  kerberos: ['SASL_SSL', 'GSSAPI', 'none', ['ticket']]
} as const
type Listener = ListenerFacts & { readonly callers: readonly string[] }

/** Every kind at every address. B is the inter-broker listener. */
const variants = (name: string): Listener[] =>
  Object.values(KINDS).flatMap(([protocol, mechanism, clientAuth, callers]) => {
    const among = (...wanted: string[]) => callers.filter((caller) => wanted.includes(caller))
    return Object.keys(ORIGINS).map((host) => ({
      ...{ name, host, protocol, clientAuth, callers, mechanisms: [mechanism], keyStore: '' },
      isInterBroker: name === 'B',
      takesUnsignedTokens: among('forger').length > 0,
      users: {
        passwords: among('password'),
        tokens: among('token', 'forger'),
        'client certificates': among('certificate')
      }
    }))
  })

function* layouts(): Generator<[Listener[], string]> {
  const extend = (all: Listener[][], name: string) => {
    const next = variants(name)
    return all.flatMap((one) => next.map((listener) => [...one, listener]))
  }
  for (const names of ['B', 'BC', 'CB', 'CBD'])
    for (const layout of [...names].reduce(extend, [[]])) for (const host of Object.keys(ORIGINS)) yield [layout, host]
}

const clientsIn = (layout: Listener[]) => layout.filter(({ name }) => name !== 'B' || layout.length === 1)
const admitting = (caller: string) => (listener: Listener) => listener.callers.includes(caller)
const isAnonymous = admitting('anonymous')
const isForgeable = admitting('forger')
const at = (host: string) => ({ CONSOLE: host, SCHEMA_REGISTRY: host, HTTP: host })
const describe = (layout: Listener[], host: string) =>
  `services at ${host}: ${layout.map((one) => `${one.name} ${one.protocol} ${one.callers} at ${one.host}`).join('; ')}`

/** A service at `host` would take the caller past a listener that refuses it. */
function isBypass(layout: Listener[], host: string, admits: (listener: Listener) => boolean): boolean {
  const clients = clientsIn(layout)
  const isOnlyLocal = clients.filter(admits).every((one) => one.host === LOOPBACK)
  return ORIGINS[host].some((origin) => {
    const reached = clients.filter((one) => ORIGINS[one.host].includes(origin))
    return !reached.some(admits) && (reached.length > 0 || (isOnlyLocal && !layout.every(admits)))
  })
}

function isAnonymousBypass(layout: Listener[], host: string): boolean {
  const isProxied = clientsIn(layout).some((one) => one.host === LOOPBACK && !isAnonymous(one))
  const isForTools = (one: Listener) => isProxied && one.host === LOOPBACK && one.protocol === 'PLAINTEXT'
  return isBypass(layout, host, (one) => isAnonymous(one) && !isForTools(one))
}

function isForgeryBypass(layout: Listener[], host: string, source: Listener): boolean {
  const clients = clientsIn(layout)
  if (clients.includes(source))
    return isBypass(layout, host, isForgeable) && layout.some((one) => !isAnonymous(one) && !isForgeable(one))
  return !clients.every(isAnonymous) && (host !== LOOPBACK || isAnonymousBypass(layout, host))
}

/** Whom the services of release 0.10 admit, at any address. */
function released(layout: Listener[]) {
  const clients = clientsIn(layout)
  const first = layout.find(admitting('password'))
  const passwords = layout.filter((one) => one === first || (clients.includes(one) && admitting('password')(one)))
  const hasOpenClient = clients.some(isAnonymous)
  const tokens = layout.filter(
    (one) => admitting('token')(one) || (isForgeable(one) && (clients.includes(one) || hasOpenClient))
  )
  return {
    isOpen: layout.every((one) => one.protocol === 'PLAINTEXT'),
    hasAnonymousTls: !first && hasOpenClient && layout.some((one) => one.protocol === 'SSL' && isAnonymous(one)),
    passwords,
    tokens,
    httpTokens: tokens.filter((one) => clients.includes(one) || one === (first ?? tokens[0])),
    certificates: [...clients, ...layout].find(admitting('certificate'))
  }
}

const names = (listeners: readonly (ListenerFacts | undefined)[]) => listeners.map((one) => one?.name).join()

test('on every layout, only callers without valid credentials who bypass a listener lose the access of 0.10', () => {
  for (const [layout, host] of layouts()) {
    const now = chooseListeners(layout, [], at(host))
    const before = released(layout)
    const kept = (tokens: Listener[]) =>
      tokens.filter((one) => !isForgeable(one) || !isForgeryBypass(layout, host, one))
    const isRight =
      (now.open !== undefined) === before.isOpen &&
      now.hasAnonymousTls === (before.hasAnonymousTls && !isAnonymousBypass(layout, host)) &&
      names(now.passwords) === names(before.passwords) &&
      names(now.tokens) === names(kept(before.tokens)) &&
      names(now.httpTokens) === names(kept(before.httpTokens)) &&
      now.certificates === before.certificates
    if (!isRight) assert.fail(describe(layout, host))
  }
})

test('on every layout, the registry is reported if valid credentials take a remote caller past a listener', () => {
  for (const [layout, host] of layouts()) {
    if (layout.some(isForgeable)) continue
    const followed = chooseListeners(layout, [], at(host))
    const accepted = {
      password: followed.passwords,
      token: followed.tokens,
      certificate: followed.registryKey && followed.certificates ? [followed.certificates] : []
    }
    const hasLogin = !clientsIn(layout).every(isAnonymous)
    const isExposed = ({ host: own }: ListenerFacts) => ORIGINS[host].some((origin) => !ORIGINS[own].includes(origin))
    const isExpected =
      hasLogin &&
      Object.entries(accepted).some(
        ([caller, sources]) =>
          sources.some(isExposed) &&
          !clientsIn(layout).every(admitting(caller)) &&
          isBypass(layout, host, admitting(caller))
      )
    const { extraLogins, requiresCredentials } = reviewServices(layout, followed, {
      hosts: at(host),
      isNamed: false
    }).SCHEMA_REGISTRY
    const isRight = extraLogins.length > 0 === isExpected && requiresCredentials === isBypass(layout, host, isAnonymous)
    if (!isRight) assert.fail(describe(layout, host))
  }
})

/** `listeners` has entries such as `SSL@127.0.0.1`, for the listeners B, C and D. The services are on all addresses. */
function plan(listeners: string, settings: Record<string, string> = {}) {
  const all = listeners.split(' ').map((text, index) => {
    const [protocol, host = ''] = text.split('@')
    return { name: 'BCD'[index], protocol, host, port: index + 1, isController: false }
  })
  const config = nodeConfig({
    listeners: `${all.map(({ name, host, port }) => `${name}://${host}:${port}`)},CONTROLLER://127.0.0.1:9`,
    'advertised.listeners': all.map(({ name, port }) => `${name}://kafka:${port}`).join(),
    'listener.security.protocol.map': `${all.map(({ name, protocol }) => `${name}:${protocol}`)},CONTROLLER:PLAINTEXT`,
    'inter.broker.listener.name': 'B',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
    'sasl.mechanism.inter.broker.protocol': settings['sasl.enabled.mechanisms'] ?? 'SCRAM-SHA-512',
    'odradek.console.listener': '0.0.0.0:11',
    'odradek.schema.registry.listener': '0.0.0.0:12',
    'odradek.http.listener': '0.0.0.0:13',
    ...settings
  })
  return planConsole({ config, listeners: all })
}

const UNSIGNED = {
  'listener.name.b.sasl.enabled.mechanisms': 'OAUTHBEARER',
  'sasl.mechanism.inter.broker.protocol': 'OAUTHBEARER',
  'listener.name.b.oauthbearer.sasl.jaas.config':
    'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=a;'
}

test('a loopback listener opens only a service on loopback, unless it is named', () => {
  const mutual = { 'listener.name.c.ssl.client.auth': 'required' }
  const local = { 'odradek.schema.registry.listener': 'localhost:12' }
  const isOpen = (settings: object) =>
    plan('SSL SSL PLAINTEXT@127.0.0.1', { ...mutual, ...settings }).registry.hasAnonymousTls
  assert.deepEqual([{}, local, { 'odradek.services.listener.names': 'C,B' }].map(isOpen), [false, true, true])

  const { registry, http } = plan('SASL_SSL SSL PLAINTEXT@127.0.0.1', { ...mutual, ...UNSIGNED, ...local })
  assert.deepEqual([registry.tokens?.length, http.tokens?.length], [1, 0])
})

test('only a running service that admits extra users is reported', () => {
  const plain = (b: string, c: string) => ({
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.b.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required ${b};`,
    'listener.name.c.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required ${c};`
  })
  const mutual = { 'listener.name.b.ssl.client.auth': 'required' }
  const rows: [string, Record<string, string>, string][] = [
    ['PLAINTEXT@127.0.0.1', {}, ''],
    ['PLAINTEXT PLAINTEXT', {}, ''],
    ['SASL_SSL', {}, ''],
    ['PLAINTEXT SASL_SSL@127.0.0.1', {}, ''],
    ['SASL_PLAINTEXT SASL_SSL', {}, ''],
    ['SASL_SSL PLAINTEXT@127.0.0.1', {}, ''],
    ['SSL SSL', { 'ssl.client.auth': 'required' }, ''],
    ['SSL SSL', { 'ssl.client.auth': 'required', 'listener.name.b.ssl.truststore.location': 'nodes' }, ''],
    // The security guide's layout in 0.10.
    ['SSL SASL_SSL', mutual, ''],
    ['SSL@10.0.0.1 SASL_SSL', mutual, 'SCHEMA_REGISTRY'],
    ['SSL@10.0.0.1 SASL_SSL', { ...mutual, 'odradek.services.listener.names': 'C,B' }, ''],
    ['SSL@10.0.0.1 SASL_SSL', { ...mutual, 'odradek.schema.registry.listener': '127.0.0.1:12' }, ''],
    ['SASL_SSL@10.0.0.1 SASL_SSL', { 'listener.name.c.ssl.client.auth': 'required' }, 'SCHEMA_REGISTRY HTTP'],
    ['SASL_SSL@10.0.0.1 SASL_SSL', plain('user_node="a"', 'user_ann="b" user_node="a"'), ''],
    ['SASL_SSL@10.0.0.1 SASL_SSL', plain('user_node="a"', 'user_ann="b"'), 'SCHEMA_REGISTRY HTTP'],
    [
      'SASL_SSL@10.0.0.1 SASL_SSL',
      { ...plain('user_node="a"', 'user_ann="b"'), 'odradek.http.authentication.method': 'NONE' },
      'SCHEMA_REGISTRY'
    ],
    ['SASL_SSL PLAINTEXT', UNSIGNED, ''],
    ['SASL_SSL@127.0.0.1 PLAINTEXT', UNSIGNED, 'SCHEMA_REGISTRY HTTP']
  ]
  const running = { text: '', url: 'https://kafka' }
  const services = { CONSOLE: { text: 'none' }, SCHEMA_REGISTRY: running, HTTP: running }
  for (const [listeners, settings, expected] of rows) {
    const reported = findExtraLogins(plan(listeners, settings), services).map(({ name }) => name)
    assert.equal(reported.join(' '), expected, JSON.stringify([listeners, settings]))
  }
})
