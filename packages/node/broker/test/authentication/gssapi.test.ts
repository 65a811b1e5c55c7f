import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OdradekError } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import type { Kerberos } from '@odradek/world'
import { createSimulation } from '@odradek/world/sim'
import { GssapiServer } from '../../src/authentication/gssapi-server.ts'
import { type Authenticated, SaslSession } from '../../src/request/sasl-session.ts'

test('a failure of the Kerberos library stays retriable or final, and only the operator gets its cause', async () => {
  const { world } = createSimulation({ seed: 1 }).node('broker')
  const listener = { key: { principal: 'kafka', keytab: '/keytab' }, namer: () => 'ann' }
  for (const retriable of [true, false]) {
    const kerberos = () => Promise.reject(new OdradekError('KERBEROS_FAILED', '/keytab', { retriable }))
    const server = new GssapiServer({ ...world, kerberos }, () => listener)
    await assert.rejects(server.step(Buffer.of(1)), { retriable, message: /^[^/]*$/, cause: 'GSSAPI: /keytab' })
    assert.equal(server.proof, undefined)
  }
})

test('a login that fails at any step gives no identity, and releases its context', async () => {
  const { world } = createSimulation({ seed: 1 }).node('broker')
  for (const failing of ['empty', 'large', 'accept', 'name', 'wrap', 'unwrap', 'layer', 'short', 'none']) {
    let contexts = 0
    const kerberos = (async (name: string): Promise<unknown> => {
      if (name === failing) throw new OdradekError('KERBEROS_FAILED', 'away', { retriable: true })
      if (name === 'release') throw new Error(`${--contexts} are left`)
      if (name === 'accept') return { contextId: `${++contexts}`, token: Buffer.alloc(0) }
      return Buffer.alloc(failing === 'short' ? 3 : 4, failing === 'layer' ? 2 : 1)
    }) as Kerberos
    const listener = {
      key: { principal: 'kafka', keytab: '' },
      namer: () => (failing === 'name' ? assert.fail() : 'ann')
    }
    const client: Authenticated = { identity: undefined, host: '' }
    const begin = () => new GssapiServer({ ...world, kerberos }, () => listener)
    const session = new SaslSession({ mechanisms: [], begin, sessionMs: () => 0 }, client, world.clock)
    session.handshake('GSSAPI', 1)
    const first = await session.authenticate(Buffer.alloc({ empty: 0, large: 128 * 1024 + 1 }[failing] ?? 1))
    const { errorCode, isUndecided = false } = first.errorCode === 0 ? await session.authenticate(Buffer.of(1)) : first
    const expected = failing === 'none' ? [0, 'User:ann'] : [ErrorCode.SASL_AUTHENTICATION_FAILED, undefined]
    assert.deepEqual(
      [errorCode, client.identity?.name, contexts, isUndecided],
      [...expected, 0, /accept|wrap/.test(failing)],
      failing
    )
    assert.equal((await session.authenticate(Buffer.of(1))).errorCode, ErrorCode.ILLEGAL_SASL_STATE)
    if (failing !== 'none') continue
    session.handshake('PLAIN', 1)
    assert.match(`${(await session.authenticate(Buffer.of(1))).errorMessage}`, /not supported for re-authentication/)
  }
})
