// Rules of SASL sessions and delegation tokens, without a broker.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '@odradek/protocol'
import { anonymous } from '@odradek/security'
import { partial } from '@odradek/testkit/partial'
import { TokenLogins, tokensCode } from '../../src/authentication/delegation-tokens.ts'
import type { RequestContext } from '../../src/request/request-context.ts'
import { SaslSession } from '../../src/request/sasl-session.ts'

test('an anonymous client may not use the requests for delegation tokens', () => {
  const context = partial<RequestContext>({ identity: anonymous('10.0.0.9') })
  assert.equal(tokensCode(context), ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED)
})

test('a delegation token that has expired but is still stored has no login', () => {
  type Token = NonNullable<Parameters<TokenLogins['find']>[0]>
  const token = partial<Token>({ tokenId: 'one', owner: 'User:ann', expirationTimestamp: 1000, maxTimestamp: 5000 })
  const logins = new TokenLogins((size) => Buffer.alloc(size))
  const users = [999, 1001].map((nowMs) => logins.find(token, 'secret', 'SCRAM-SHA-256', nowMs)?.proof.user)
  assert.deepEqual(users, ['ann', undefined])
})

test('a client reauthenticates only with its first mechanism', async () => {
  const begin = () => ({ proof: { user: 'ann' }, step: () => Buffer.alloc(0) })
  const listener = { mechanisms: ['SCRAM-SHA-512', 'PLAIN'], begin, sessionMs: () => 0 }
  const session = new SaslSession(
    listener,
    { identity: undefined, host: '10.0.0.9' },
    { now: () => 0, monotonicMs: () => 0 }
  )
  const codes: number[] = []
  for (const mechanism of listener.mechanisms) {
    session.handshake(mechanism, 1)
    codes.push((await session.authenticate(Buffer.alloc(0))).errorCode)
  }
  assert.deepEqual(codes, [ErrorCode.NONE, ErrorCode.SASL_AUTHENTICATION_FAILED])
})
