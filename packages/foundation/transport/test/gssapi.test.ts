import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OdradekError } from '@odradek/base'
import type { Kerberos, KerberosCalls, World } from '@odradek/world'
import { createSimulation } from '@odradek/world/sim'
import { gssapiMechanism, type KerberosSettings } from '../src/sasl/gssapi.ts'

const SETTINGS: KerberosSettings = {
  'sasl.kerberos.service.name': null,
  'sasl.kerberos.min.time.before.relogin': 60_000,
  'sasl.kerberos.ticket.renew.jitter': 0.05,
  'sasl.kerberos.ticket.renew.window.factor': 0.8
}
const BROKER = { host: 'b', port: 1 }

/** A simulated machine with a library of Kerberos whose other calls change nothing. */
function worldWith(given: Partial<KerberosCalls>): World {
  const calls: KerberosCalls = {
    checkKey: () => assert.fail('a client has no keys to check'),
    accept: () => assert.fail('a client accepts no tickets'),
    initiate: async () => ({ contextId: 'a', token: Buffer.of(7) }),
    wrap: (_, message) => message,
    unwrap: (_, token) => token,
    release() {},
    onRefused() {},
    ...given
  }
  const kerberos: Kerberos = async (name, ...values) => Reflect.apply(calls[name], calls, values)
  return { ...createSimulation({ seed: 1 }).node('client').world, kerberos }
}

test('a failed exchange releases its context, and only a refusal asks for a new ticket', async () => {
  const options = { serviceName: 'kafka', useTicketCache: 'true' }
  for (const [code, expected] of [
    ['SASL_AUTHENTICATION_FAILED', ['release', 'onRefused']],
    ['CONNECTION_FAILED', ['release']]
  ] as const) {
    const calls: string[] = []
    const world = worldWith({ release: () => calls.push('release'), onRefused: () => calls.push('onRefused') })
    const send = () => Promise.reject(new OdradekError(code, 'no'))
    await assert.rejects(gssapiMechanism(world, SETTINGS, options).authenticate({ ...BROKER, send }), { code })
    assert.deepEqual(calls, expected)
  }
})

test('a KDC that is away is a failed connection, and a security layer or a wrong key is a final failure', async () => {
  const failure = (retriable: boolean) => new OdradekError('KERBEROS_FAILED', 'no', { retriable })
  for (const [offer, code] of [
    [failure(true), 'CONNECTION_FAILED'],
    [failure(false), 'SASL_LOGIN_FAILED'],
    [Buffer.of(6, 0, 0, 0), 'SASL_AUTHENTICATION_FAILED'],
    [Buffer.of(1), 'SASL_AUTHENTICATION_FAILED']
  ] as const) {
    const unawaited = () => assert.fail('nobody awaits this')
    const answer = offer instanceof Error ? { initiate: () => Promise.reject(offer) } : { unwrap: () => offer }
    const { authenticate } = gssapiMechanism(
      worldWith({ release: unawaited, onRefused: unawaited, ...answer }),
      SETTINGS,
      {
        serviceName: 'kafka',
        useTicketCache: 'true'
      }
    )
    await assert.rejects(authenticate({ ...BROKER, send: async (bytes) => bytes }), {
      code,
      retriable: code === 'CONNECTION_FAILED'
    })
  }
})

test('options with which no login can succeed are refused', () => {
  const { world } = createSimulation({ seed: 1 }).node('client')
  const rows: [string | null, Record<string, string>, RegExp][] = [
    [null, {}, /name is missing/],
    ['a', { serviceName: 'b' }, /is a, but/],
    ['a', { useKeyTab: 'true' }, /needs a principal/],
    ['a', {}, /needs useKeyTab/],
    ['a', { useTicketCache: 'true' }, /real machine/]
  ]
  for (const [name, options, message] of rows)
    assert.throws(() => gssapiMechanism(world, { ...SETTINGS, 'sasl.kerberos.service.name': name }, options), {
      code: 'CONFIG_INVALID',
      message
    })
})

test('a broker may still refuse the last message of an exchange', async () => {
  const world = worldWith({ wrap: () => Buffer.of(9, 0, 0, 0), unwrap: () => Buffer.of(1, 0, 0, 0) })
  const { authenticate } = gssapiMechanism(world, SETTINGS, {
    serviceName: 'kafka',
    useKeyTab: 'true',
    principal: 'ann'
  })
  const send = async (bytes: Buffer) => (bytes?.[0] === 9 ? assert.fail('refused') : bytes)
  await assert.rejects(authenticate({ host: 'b', port: 1, send }), /refused/)
})

test('an empty response to the ticket gets one empty message, as Redpanda needs', async () => {
  const options = { serviceName: 'kafka', useTicketCache: 'true' }
  const { authenticate } = gssapiMechanism(worldWith({}), SETTINGS, options)
  const responses = [Buffer.of(), Buffer.of(1, 0, 0, 0), Buffer.of()]
  const sent: number[][] = []
  await authenticate({ host: 'b', port: 1, send: async (bytes) => responses[sent.push([...bytes]) - 1] })
  assert.deepEqual(sent, [[7], [], [1, 0, 0, 0]])
  const endless = authenticate({ host: 'b', port: 1, send: async () => Buffer.of() })
  await assert.rejects(endless, { code: 'SASL_AUTHENTICATION_FAILED' })
})
