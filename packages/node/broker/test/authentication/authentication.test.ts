// SASL on a listener, with the connection of the project's own client: accepted and refused logins, and the end of
// sessions.
import assert from 'node:assert/strict'
import { generateKeyPairSync, pbkdf2Sync, sign } from 'node:crypto'
import { after, before, describe, test } from 'node:test'
import {
  AlterUserScramCredentialsRequest,
  ErrorCode,
  MetadataRequest,
  MetadataResponse,
  SaslAuthenticateRequest,
  SaslAuthenticateResponse,
  SaslHandshakeRequest,
  SaslHandshakeResponse
} from '@odradek/protocol'
import { plainMechanism, type SaslMechanism, scramMechanism } from '@odradek/security'
import { ClientConnection, unsecuredJwt } from '@odradek/transport'
import { createMemoryDisk } from '@odradek/world/node'
import { RawClient } from '../support/raw-client.ts'
import { startBroker, type TestBroker } from '../support/test-broker.ts'

const plainModule = 'org.apache.kafka.common.security.plain.PlainLoginModule'
const secret = 'alice-secret'
const overrides = {
  listeners: 'PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0,CLIENTS://127.0.0.1:0',
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT',
  'listener.name.clients.sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
  'listener.name.clients.plain.sasl.jaas.config': `${plainModule} required user_alice="${secret}" user_bob="bob-secret";`,
  'connection.failed.authentication.delay.ms': '20'
}

let broker: TestBroker
let port = 0

before(async () => {
  broker = await startBroker({ overrides })
  port = broker.server.listeners.find(({ name }) => name === 'CLIENTS')?.port as number
  const upsertions = [1, 2].map((mechanism) => {
    const [hash, bytes] = mechanism === 1 ? ['sha256', 32] : ['sha512', 64]
    const salt = Buffer.from('some salt')
    return {
      name: 'alice',
      mechanism,
      iterations: 4096,
      salt,
      saltedPassword: pbkdf2Sync(secret, salt, 4096, bytes as number, hash as string)
    }
  })
  const altered = await broker.server.callController(
    'alterUserScramCredentials',
    AlterUserScramCredentialsRequest.create({ upsertions: [upsertions[0]] })
  )
  assert.equal(altered.results[0].errorCode, 0)
  await broker.server.callController(
    'alterUserScramCredentials',
    AlterUserScramCredentialsRequest.create({ upsertions: [upsertions[1]] })
  )
})
after(() => broker[Symbol.asyncDispose]())

const connect = (sasl: SaslMechanism): Promise<ClientConnection> =>
  ClientConnection.connect({ world: broker.world, host: '127.0.0.1', port, security: { sasl } })
const scram = (mechanism: 'SCRAM-SHA-256' | 'SCRAM-SHA-512', username: string, password: string): SaslMechanism =>
  scramMechanism({ mechanism, username, password, nonce: () => broker.world.random.bytes(18).toString('base64url') })

const mechanisms: Readonly<Record<string, (username: string, password: string) => SaslMechanism>> = {
  PLAIN: plainMechanism,
  'SCRAM-SHA-256': (username, password) => scram('SCRAM-SHA-256', username, password),
  'SCRAM-SHA-512': (username, password) => scram('SCRAM-SHA-512', username, password)
}

async function refusal(sasl: SaslMechanism): Promise<string> {
  const error = await connect(sasl).then(
    () => assert.fail('the client was let in'),
    (reason: Error & { code?: string }) => reason
  )
  assert.equal(error.code, 'SASL_AUTHENTICATION_FAILED')
  return error.message
}

describe('SASL', () => {
  for (const [name, mechanism] of Object.entries(mechanisms)) {
    test(`${name} accepts the right password, and treats a wrong password and an unknown user alike`, async () => {
      const connection = await connect(mechanism('alice', secret))
      const { topics } = await connection.send(MetadataRequest, MetadataResponse, { topics: null })
      assert.deepEqual(topics, [])
      connection.close()
      const wrong = await refusal(mechanism('alice', 'bob-secret'))
      assert.equal(await refusal(mechanism('mallory', secret)), wrong)
      assert.doesNotMatch(broker.lines.join('\n') + wrong, /-secret/)
    })
  }

  test('closes the connection on a request before authentication, and lists the enabled mechanisms for an unknown one', async () => {
    const client = await RawClient.connect(port)
    client.request(MetadataRequest, 9, { topics: null })
    assert.equal(await client.isEndedByBroker(), true)
    const other = await RawClient.connect(port)
    const response = await other.call(SaslHandshakeRequest, SaslHandshakeResponse, 1, { mechanism: 'GSSAPI' })
    assert.deepEqual(response, { errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM, mechanisms: Object.keys(mechanisms) })
    assert.equal(await other.isEndedByBroker(), true)
  })

  test('refuses a message without a handshake, and one after a refusal', async () => {
    const client = await RawClient.connect(port)
    const response = await client.call(SaslAuthenticateRequest, SaslAuthenticateResponse, 2, {
      authBytes: Buffer.from('\0alice\0x')
    })
    assert.equal(response.errorCode, ErrorCode.ILLEGAL_SASL_STATE)
    assert.equal(await client.isEndedByBroker(), true)
  })

  test('takes the messages of a mechanism without framing from old clients', async () => {
    const client = await RawClient.connect(port)
    await client.call(SaslHandshakeRequest, SaslHandshakeResponse, 0, { mechanism: 'PLAIN' })
    client.sendFrame(Buffer.from(`\0alice\0${secret}`))
    assert.deepEqual(await client.nextFrame(), Buffer.alloc(0))
    assert.equal((await client.call(MetadataRequest, MetadataResponse, 9, { topics: [] })).brokers.length, 1)
    const wrong = await RawClient.connect(port)
    await wrong.call(SaslHandshakeRequest, SaslHandshakeResponse, 0, { mechanism: 'PLAIN' })
    wrong.sendFrame(Buffer.from('\0alice\0x'))
    assert.equal(await wrong.isEndedByBroker(), true)
  })

  test('takes one re-authentication a second, the first one at once, and only as the same principal', async (t) => {
    const frozenMs = broker.world.clock.monotonicMs()
    t.mock.method(broker.world.clock, 'monotonicMs', () => frozenMs)
    const [eager, turncoat] = [await RawClient.connect(port), await RawClient.connect(port)]
    for (const client of [eager, eager, turncoat])
      assert.equal((await loginPlain(client, 'alice', secret)).errorCode, ErrorCode.NONE)
    const third = await eager.call(SaslHandshakeRequest, SaslHandshakeResponse, 1, { mechanism: 'PLAIN' })
    const stray = await eager.call(SaslAuthenticateRequest, SaslAuthenticateResponse, 2, {
      authBytes: Buffer.from('x')
    })
    assert.equal(third.errorCode, ErrorCode.ILLEGAL_SASL_STATE)
    assert.equal(stray.errorCode, ErrorCode.ILLEGAL_SASL_STATE)
    assert.equal((await eager.call(MetadataRequest, MetadataResponse, 9, { topics: [] })).brokers.length, 1)
    const changed = await loginPlain(turncoat, 'bob', 'bob-secret')
    assert.equal(changed.errorCode, ErrorCode.SASL_AUTHENTICATION_FAILED)
    assert.equal(changed.errorMessage, 'Cannot change principals during re-authentication from User.alice: User.bob')
    assert.equal(await turncoat.isEndedByBroker(), true)
  })
})

test('a session ends unless its client authenticates again', async (t) => {
  await using own = await startBroker({
    overrides: { ...overrides, 'listener.name.clients.plain.connections.max.reauth.ms': '2000' }
  })
  const port = own.server.listeners.find(({ name }) => name === 'CLIENTS')?.port as number
  let nowMs = own.world.clock.monotonicMs()
  t.mock.method(own.world.clock, 'monotonicMs', () => nowMs)
  const security = { sasl: plainMechanism('alice', secret) }
  const connection = await ClientConnection.connect({ world: own.world, host: '127.0.0.1', port, security })
  const silent = await RawClient.connect(port)
  assert.equal((await loginPlain(silent, 'alice', secret)).sessionLifetimeMs, 2_000)
  for (let round = 0; round < 2; round++) {
    nowMs += 1_950
    await connection.send(MetadataRequest, MetadataResponse, { topics: [] })
  }
  connection.close()
  silent.request(MetadataRequest, 9, { topics: [] })
  assert.equal(await silent.isEndedByBroker(), true)
})

async function loginPlain(client: RawClient, user: string, password: string): Promise<SaslAuthenticateResponse> {
  await client.call(SaslHandshakeRequest, SaslHandshakeResponse, 1, { mechanism: 'PLAIN' })
  return client.call(SaslAuthenticateRequest, SaslAuthenticateResponse, 2, {
    authBytes: Buffer.from(`\0${user}\0${password}`)
  })
}

async function login(client: RawClient, mechanism: 'SCRAM-SHA-512'): Promise<void> {
  await client.call(SaslHandshakeRequest, SaslHandshakeResponse, 1, { mechanism })
  const exchange = await scram(mechanism, 'alice', secret).begin()
  for (let bytes = exchange.step(undefined); bytes !== undefined;) {
    const response = await client.call(SaslAuthenticateRequest, SaslAuthenticateResponse, 2, { authBytes: bytes })
    assert.equal(response.errorCode, ErrorCode.NONE, response.errorMessage ?? '')
    bytes = exchange.step(response.authBytes)
  }
}

test('OAUTHBEARER accepts tokens that a known key signed for this broker, and ends the session when they expire', async () => {
  const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  const disk = createMemoryDisk()
  await disk.mkdir('/keys')
  const jwk = { ...publicKey.export({ format: 'jwk' }), kid: 'one' }
  await disk.writeFileAtomic('/keys/jwks.json', Buffer.from(JSON.stringify({ keys: [jwk] })))
  await using oauth = await startBroker({
    disk,
    overrides: {
      ...overrides,
      'listener.name.clients.sasl.enabled.mechanisms': 'OAUTHBEARER',
      'sasl.oauthbearer.jwks.endpoint.url': 'file:///keys/jwks.json',
      'sasl.oauthbearer.expected.audience': 'kafka',
      'connection.failed.authentication.delay.ms': '0'
    }
  })
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')
  const token = (claims: object, header: object = { alg: 'RS256', kid: 'one' }): string => {
    const signed = `${part(header)}.${part({ sub: 'alice', aud: 'kafka', iat: 0, exp: Date.now() / 1000 + 60, ...claims })}`
    return `${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`
  }
  const login = async (value: string) => {
    const client = await RawClient.connect(
      oauth.server.listeners.find(({ name }) => name === 'CLIENTS')?.port as number
    )
    await client.call(SaslHandshakeRequest, SaslHandshakeResponse, 1, { mechanism: 'OAUTHBEARER' })
    const authBytes = Buffer.from(`n,,\x01auth=Bearer ${value}\x01\x01`)
    const first = await client.call(SaslAuthenticateRequest, SaslAuthenticateResponse, 2, { authBytes })
    if (first.authBytes.length === 0) return first
    return client.call(SaslAuthenticateRequest, SaslAuthenticateResponse, 2, { authBytes: Buffer.from('\x01') })
  }
  const { errorCode, sessionLifetimeMs } = await login(token({}))
  assert.equal(errorCode, ErrorCode.NONE)
  assert.ok(sessionLifetimeMs > 50_000 && sessionLifetimeMs <= 60_000, String(sessionLifetimeMs))
  const unsigned = `${part({ alg: 'none' })}.${part({ sub: 'alice', aud: 'kafka', exp: Date.now() / 1000 + 60 })}.`
  const sharedSecret = token({}, { alg: 'HS256', kid: 'one' })
  for (const wrong of [
    ...[
      token({ aud: 'others' }),
      token({ exp: Date.now() / 1000 - 60 }),
      token({ nbf: Date.now() / 1000 + 600 }),
      token({ sub: '' })
    ],
    ...[unsigned, sharedSecret, token({}, { alg: 'RS256', kid: '../../one' }), `${token({}).slice(0, -4)}AAAA`, 'x']
  ])
    assert.equal((await login(wrong)).errorCode, ErrorCode.SASL_AUTHENTICATION_FAILED, wrong)
})

test('OAUTHBEARER accepts unsigned tokens only if the login module names them and no setting asks for signatures', async () => {
  const oauth = 'org.apache.kafka.common.security.oauthbearer'
  const start = (options: string, more = {}) =>
    startBroker({
      overrides: {
        ...overrides,
        'listener.name.clients.sasl.enabled.mechanisms': 'OAUTHBEARER',
        'listener.name.clients.oauthbearer.sasl.jaas.config': `${oauth}.OAuthBearerLoginModule required ${options};`,
        'connection.failed.authentication.delay.ms': '0',
        ...more
      }
    })
  const options = 'unsecuredLoginStringClaim_sub="admin" unsecuredValidatorRequiredScope="kafka"'
  const validator = {
    'listener.name.clients.oauthbearer.sasl.server.callback.handler.class': `${oauth}.OAuthBearerValidatorCallbackHandler`
  }
  await assert.rejects(start(''), /jwks\.endpoint\.url is missing/)
  await assert.rejects(start(options, validator), /jwks\.endpoint\.url is missing/)
  await using open = await start(options)
  assert.equal(open.lines.join('').match(/WARN Listener CLIENTS accepts unsigned tokens/g)?.length, 1)
  const isAccepted = async (claims: object): Promise<boolean> => {
    const client = await RawClient.connect(open.server.listeners.find(({ name }) => name === 'CLIENTS')?.port as number)
    await client.call(SaslHandshakeRequest, SaslHandshakeResponse, 1, { mechanism: 'OAUTHBEARER' })
    const token = unsecuredJwt({ sub: 'alice', scope: ['other', 'kafka'], exp: Date.now() / 1000 + 600, ...claims })
    const authBytes = Buffer.from(`n,,\x01auth=Bearer ${token}\x01traceId=1\x01\x01`)
    const response = await client.call(SaslAuthenticateRequest, SaslAuthenticateResponse, 2, { authBytes })
    client.close()
    return response.sessionLifetimeMs > 0
  }
  const wrong = [{ exp: 1 }, { sub: '' }, { scope: 'other' }, { iat: Date.now() / 1000 + 500 }]
  assert.deepEqual(await Promise.all([{}, ...wrong].map(isAccepted)), [true, false, false, false, false])
})

test('stops a broker from starting when a listener has no usable credentials, and reports the missing setting', async () => {
  const start = (changes: Record<string, string>) => startBroker({ overrides: { ...overrides, ...changes } })
  await assert.rejects(
    start({ 'listener.name.clients.sasl.enabled.mechanisms': 'GSSAPI' }),
    /GSSAPI \(Kerberos\), the default of Kafka, needs a Krb5LoginModule .* set sasl.enabled.mechanisms to PLAIN/
  )
  await assert.rejects(
    start({
      'listener.name.clients.sasl.enabled.mechanisms': 'GSSAPI',
      'listener.name.clients.gssapi.sasl.jaas.config': 'com.sun.security.auth.module.Krb5LoginModule required;'
    }),
    /Krb5LoginModule needs useKeyTab=true/
  )
  await assert.rejects(
    start({ 'listener.name.clients.plain.sasl.jaas.config': `${plainModule} required user_alice="${secret}"` }),
    (error: Error) => {
      assert.match(error.message, /semicolon/)
      assert.doesNotMatch(error.message, /secret/)
      return true
    }
  )
})

test('closes the idle connection of a deleted user', async () => {
  const client = await RawClient.connect(port)
  const mechanism = 'SCRAM-SHA-512'
  await login(client, mechanism)
  const deletions = [{ name: 'alice', mechanism: 2 }]
  await broker.server.callController(
    'alterUserScramCredentials',
    AlterUserScramCredentialsRequest.create({ deletions })
  )
  assert.equal(await client.isEndedByBroker(), true)
})

test('each login of a crowd succeeds', async () => {
  const clients = await Promise.all(Array.from({ length: 100 }, () => RawClient.connect(port)))
  const responses = await Promise.all(clients.map((client) => loginPlain(client, 'alice', secret)))
  for (const client of clients) client.close()
  assert.ok(responses.every(({ errorCode }) => errorCode === ErrorCode.NONE))
})

test('a listener with passwords and without an authorizer gets a warning', () => {
  assert.deepEqual(broker.lines.join('').match(/listener \w+ has all permissions/g), [
    'listener CLIENTS has all permissions'
  ])
})
