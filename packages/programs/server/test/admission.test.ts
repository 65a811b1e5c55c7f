// Generates nodes with random listeners and services, and compares whom the services' plan admits with a model that
// follows each caller to the listeners that it can reach. The model shares no code with the rule.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { type ConsolePlan, planConsole } from '../src/console/node-console.ts'
import { nodeConfig } from './fakes.ts'

/** Where the callers are that can connect to each address. */
const ORIGINS: Record<string, string[]> = {
  '127.0.0.1': ['machine'],
  '10.0.0.1': ['machine', 'subnet'],
  '10.9.0.1': ['machine', 'nodes'],
  '0.0.0.0': ['machine', 'subnet', 'nodes', 'elsewhere']
}
/** The protocol, the mechanism, ssl.client.auth, and what a caller needs. Each listener has its own `@` credentials. */
const KINDS = {
  plaintext: ['PLAINTEXT', 'GSSAPI', 'none', []],
  tls: ['SSL', 'GSSAPI', 'none', []],
  optional: ['SSL', 'GSSAPI', 'requested', []],
  mutual: ['SSL', 'GSSAPI', 'required', ['certificate@']],
  scram: ['SASL_SSL', 'SCRAM-SHA-512', 'none', ['password']],
  bareScram: ['SASL_PLAINTEXT', 'SCRAM-SHA-512', 'none', ['password']],
  plain: ['SASL_SSL', 'PLAIN', 'none', ['password@']],
  twoFactors: ['SASL_SSL', 'SCRAM-SHA-512', 'required', ['password', 'certificate@']],
  oauth: ['SASL_SSL', 'OAUTHBEARER', 'none', ['token@']],
  kerberos: ['SASL_SSL', 'GSSAPI', 'none', ['ticket']]
} satisfies Record<string, [string, string, string, string[]]>
type Kind = keyof typeof KINDS
const SERVICES = ['console', 'schema.registry', 'http'] as const
type Service = (typeof SERVICES)[number]

interface Listener {
  readonly name: string
  readonly kind: Kind
  readonly host: string
  readonly port: number
}
/** B is the inter-broker listener. */
interface Layout {
  readonly listeners: readonly Listener[]
  readonly services: Partial<Record<Service, string>>
  readonly names?: readonly string[]
}

function generate(seed: number): Layout {
  const bytes = [...createHash('sha256').update(String(seed)).digest()]
  const pick = <T>(values: readonly T[]): T => values[(bytes.pop() ?? 0) % values.length]
  const hosts = [...Object.keys(ORIGINS), '0.0.0.0', '0.0.0.0']
  const listeners = [...pick(['B', 'BC', 'CB', 'BCD', 'CDB', 'CBDE'])].map((name, index) => ({
    name,
    kind: pick(Object.keys(KINDS) as Kind[]),
    host: pick(hosts),
    port: index + 1
  }))
  const services = Object.fromEntries(SERVICES.filter(() => pick([true, false])).map((name) => [name, pick(hosts)]))
  const names = pick([true, false, false]) ? listeners.filter(() => pick([true, false])).map(({ name }) => name) : []
  return { listeners, services, names }
}

function plan({ listeners, services, names = [] }: Layout, settings: Record<string, string> = {}): ConsolePlan {
  const own = listeners.flatMap(({ name, kind }) => [
    [`listener.name.${name.toLowerCase()}.sasl.enabled.mechanisms`, KINDS[kind][1]],
    [`listener.name.${name.toLowerCase()}.ssl.client.auth`, KINDS[kind][2]],
    [`listener.name.${name.toLowerCase()}.ssl.truststore.location`, name],
    ...(name === 'B' ? [['sasl.mechanism.inter.broker.protocol', KINDS[kind][1]]] : [])
  ])
  const protocols = listeners.map(({ name, kind }) => `${name}:${KINDS[kind][0]}`)
  const config = nodeConfig({
    listeners: `${listeners.map(({ name, host, port }) => `${name}://${host}:${port}`)},CONTROLLER://127.0.0.1:9`,
    'advertised.listeners': listeners.map(({ name, port }) => `${name}://kafka:${port}`).join(),
    'listener.security.protocol.map': `${protocols},CONTROLLER:PLAINTEXT`,
    'inter.broker.listener.name': 'B',
    'odradek.services.listener.names': names.join(),
    ...Object.fromEntries(own),
    ...Object.fromEntries(
      Object.entries(services).map(([name, host], index) => [`odradek.${name}.listener`, `${host}:${11 + index}`])
    ),
    ...settings
  })
  return planConsole({ config, listeners: listeners.map((one) => ({ ...one, isController: false })) })
}

const needs = ({ name, kind }: Listener): string[] => KINDS[kind][3].map((one: string) => one.replace('@', `@${name}`))
const accepts = (listener: Listener, credentials: string[]) => needs(listener).every((one) => credentials.includes(one))

/** A service passes one credential to a listener of its plan, or verifies a certificate with a listener's truststore. */
function serviceAdmits({ listeners }: Layout, planned: ConsolePlan, service: Service, credentials: string[]): boolean {
  const { access, registry, http } = planned
  const logsIn = (kind: string, clients: readonly { brokers: string }[] = []) => {
    const passed = credentials.filter((one) => one.startsWith(kind))
    return listeners.some(
      (one) => clients.some(({ brokers }) => brokers.endsWith(`:${one.port}`)) && accepts(one, passed)
    )
  }
  if (typeof access !== 'string' && !access.hasLogin) return true
  if (typeof access !== 'string' && logsIn('password', [access, ...(access.otherListeners ?? [])])) return true
  if (service === 'console') return false
  if (service === 'http') return logsIn('token', http.tokens)

  const hasCertificate = credentials.includes(`certificate@${registry.certificates?.tls['ssl.truststore.location']}`)
  return registry.hasAnonymousTls === true || hasCertificate || logsIn('token', registry.tokens)
}

/** The listeners that a caller at `origin` may use as a client. */
function usableFrom({ listeners, names = [] }: Layout, origin: string): readonly Listener[] {
  if (names.length > 0) return listeners.filter(({ name }) => names.includes(name))
  // Whoever publishes a service of a node with one listener, or without security, publishes the node.
  if (listeners.length === 1 || listeners.every(({ kind }) => kind === 'plaintext')) return listeners
  return listeners.filter(({ name, host }) => name !== 'B' && ORIGINS[host].includes(origin))
}

test('no service admits a caller whom the client listeners refuse, and none refuses their password users', () => {
  const seen = { admitted: 0, refused: 0, stopped: 0 }
  for (let seed = 1; seed <= 1000; seed++) {
    let layout = generate(seed)
    let planned: ConsolePlan
    try {
      planned = plan(layout)
    } catch (error) {
      // The example in the message must let the node start.
      const example = /For example, ([A-E,]+) /.exec(String(error)) ?? assert.fail(`seed ${seed}: ${error}`)
      layout = { ...layout, names: example[1].split(',') }
      planned = plan(layout)
      seen.stopped++
    }

    const { listeners, services } = layout
    const singles = ['password', ...listeners.flatMap(({ name }) => [`certificate@${name}`, `password@${name}`])]
    const callers = [[], ...singles.map((one) => [one]), ...listeners.map(needs)]
    for (const service of SERVICES) {
      const origins = ORIGINS[services[service] ?? '127.0.0.1']
      for (const credentials of callers) {
        const label = `seed ${seed}: ${service} and [${credentials}] in ${JSON.stringify(layout)}`
        const isAdmitted = serviceAdmits(layout, planned, service, credentials)
        const isClientAt = (origin: string) => usableFrom(layout, origin).some((one) => accepts(one, credentials))
        const hasPassword = (one: Listener) => /scram|plain$/i.test(one.kind) && accepts(one, credentials)
        if (isAdmitted) assert.ok(origins.every(isClientAt), `admitted, ${label}`)
        else assert.ok(!usableFrom(layout, 'elsewhere').some(hasPassword), `refused, ${label}`)
        seen[isAdmitted ? 'admitted' : 'refused']++
      }
    }
  }
  assert.ok(Math.min(...Object.values(seen)) > 50, JSON.stringify(seen))
})

/** `text` has entries such as `scram@10.0.0.1`, for the listeners B, C and D. */
const parseListeners = (text: string): Listener[] =>
  text.split(' ').map((entry, index) => {
    const [kind, host = '0.0.0.0'] = entry.split('@')
    return { name: 'BCD'[index], kind: kind as Kind, host, port: index + 1 }
  })

test('startup fails only if a configured service depends on a listener that it does not follow', () => {
  const rows: [string, Service, RegExp?, Record<string, string>?][] = [
    ['scram@127.0.0.1', 'http'],
    ['plaintext@127.0.0.1 plaintext@127.0.0.1', 'console'],
    ['mutual scram', 'schema.registry'],
    ['plain scram', 'console'],
    ['mutual mutual', 'console'],
    ['tls kerberos', 'schema.registry'],
    ['mutual scram bareScram@127.0.0.1', 'http'],
    ['bareScram twoFactors', 'console'],
    ['bareScram twoFactors', 'schema.registry', /users of listener B .* inter-broker/],
    ['scram plaintext', 'http', /HTTP service .* users of listener B/],
    ['scram tls', 'schema.registry', /schema registry .* users of listener B/],
    ['tls plaintext', 'schema.registry', /users of listener B/],
    ['mutual scram@10.0.0.1', 'http', /users of listener C .* not bound/],
    ['mutual scram plain@10.0.0.1', 'console', /users of listener D .* C,D /],
    ['scram bareScram', 'http', /certificate of listener B/],
    ['scram bareScram', 'http', undefined, { 'odradek.http.ssl.keystore.location': 'own' }],
    ['scram bareScram', 'schema.registry', undefined, { 'odradek.schema.registry.ssl.keystore.location': 'own' }],
    ['scram twoFactors', 'http', undefined, { 'odradek.http.bootstrap.servers': 'kafka:1' }]
  ]
  for (const [text, service, message, settings] of rows) {
    const start = () => plan({ listeners: parseListeners(text), services: { [service]: '0.0.0.0' } }, settings)
    if (message === undefined) assert.doesNotThrow(start, text)
    else assert.throws(start, { code: 'CONFIG_INVALID', message }, text)
  }
})

test('a listener without a login does not open the services of a node that has passwords', () => {
  for (const text of ['scram plaintext@127.0.0.1', 'scram tls@127.0.0.1']) {
    const layout = { listeners: parseListeners(text), services: {} }
    for (const service of SERVICES) assert.equal(serviceAdmits(layout, plan(layout), service, []), false, text)
  }
})
