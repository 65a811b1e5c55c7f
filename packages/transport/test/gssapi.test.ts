import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OdradekError } from '@odradek/base'
import type { Kerberos } from '@odradek/world'
import { createSimulation } from '@odradek/world/sim'
import type { SaslConversation } from '../src/client-security.ts'
import { gssapiMechanism, type KerberosSettings } from '../src/sasl/gssapi.ts'

test('a failed exchange releases its context, and only a refusal asks for a new ticket', async () => {
  const { world } = createSimulation({ seed: 1 }).node('client')
  const options = { serviceName: 'kafka', useTicketCache: 'true' }
  for (const [code, expected] of [
    ['SASL_AUTHENTICATION_FAILED', ['initiate', 'release', 'onRefused']],
    ['CONNECTION_FAILED', ['initiate', 'release']]
  ] as const) {
    const calls: string[] = []
    const kerberos = (async (name: string): Promise<unknown> => {
      calls.push(name)
      return { contextId: 'a', token: Buffer.of(1) }
    }) as Kerberos
    const mechanism = gssapiMechanism({ ...world, kerberos }, {} as KerberosSettings, options)
    const broker: Partial<SaslConversation> = { host: 'b', send: () => Promise.reject(new OdradekError(code, 'no')) }
    await assert.rejects(mechanism.authenticate(broker as SaslConversation), { code })
    assert.deepEqual(calls, expected)
  }
})

test('a KDC that is away is a failed connection, and a security layer or a wrong key is a final failure', async () => {
  const { world } = createSimulation({ seed: 1 }).node('client')
  const failure = (retriable: boolean) => new OdradekError('KERBEROS_FAILED', 'no', { retriable })
  for (const [offer, code] of [
    [failure(true), 'CONNECTION_FAILED'],
    [failure(false), 'SASL_LOGIN_FAILED'],
    [Buffer.of(6, 0, 0, 0), 'SASL_AUTHENTICATION_FAILED'],
    [Buffer.of(1), 'SASL_AUTHENTICATION_FAILED']
  ] as const) {
    const kerberos = (async (name: string): Promise<unknown> => {
      if (name === 'release' || name === 'onRefused') throw new Error('nobody awaits this')
      if (offer instanceof Error) throw offer
      return name === 'initiate' ? { contextId: 'a', token: Buffer.of(1) } : offer
    }) as Kerberos
    const { authenticate } = gssapiMechanism({ ...world, kerberos }, {} as KerberosSettings, {
      serviceName: 'kafka',
      useTicketCache: 'true'
    })
    await assert.rejects(authenticate({ send: async (bytes) => bytes } as SaslConversation), {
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
    assert.throws(() => gssapiMechanism(world, { 'sasl.kerberos.service.name': name } as KerberosSettings, options), {
      code: 'CONFIG_INVALID',
      message
    })
})

test('a broker may still refuse the last message of an exchange', async () => {
  const kerberos = async (name: string) =>
    name === 'initiate' ? { contextId: 'a', token: Buffer.of(1) } : Buffer.of(name === 'wrap' ? 9 : 1, 0, 0, 0)
  const { authenticate } = gssapiMechanism({ kerberos } as never, {} as KerberosSettings, {
    serviceName: 'kafka',
    useKeyTab: 'true',
    principal: 'ann'
  })
  const send = async (bytes: Buffer) => (bytes?.[0] === 9 ? assert.fail('refused') : bytes)
  await assert.rejects(authenticate({ host: 'b', port: 1, send }), /refused/)
})

test('an empty response to the ticket gets one empty message, as Redpanda needs', async () => {
  const kerberos = async (name: string, _: unknown, bytes: Buffer) =>
    name === 'initiate' ? { contextId: 'a', token: Buffer.of(7) } : bytes
  const options = { serviceName: 'kafka', useTicketCache: 'true' }
  const { authenticate } = gssapiMechanism({ kerberos } as never, {} as KerberosSettings, options)
  const responses = [Buffer.of(), Buffer.of(1, 0, 0, 0), Buffer.of()]
  const sent: number[][] = []
  await authenticate({ host: 'b', port: 1, send: async (bytes) => responses[sent.push([...bytes]) - 1] })
  assert.deepEqual(sent, [[7], [], [1, 0, 0, 0]])
  const endless = authenticate({ host: 'b', port: 1, send: async () => Buffer.of() })
  await assert.rejects(endless, { code: 'SASL_AUTHENTICATION_FAILED' })
})
