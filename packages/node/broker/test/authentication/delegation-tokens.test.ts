// Delegation tokens (KIP-48), with the controller in the same process and in another one, which needs the identity of
// the client.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  CreateDelegationTokenRequest,
  CreateDelegationTokenResponse,
  DescribeDelegationTokenRequest,
  DescribeDelegationTokenResponse,
  ErrorCode,
  ExpireDelegationTokenRequest,
  ExpireDelegationTokenResponse,
  type Input,
  type MessageCodec,
  RenewDelegationTokenRequest,
  RenewDelegationTokenResponse
} from '@odradek/protocol'
import { plainMechanism, type SaslMechanism, scramMechanism } from '@odradek/security'
import { ClientConnection } from '@odradek/transport'
import { createNodeWorld } from '@odradek/world/node'
import type { BrokerServer } from '../../src/node/broker-server.ts'
import { startBroker } from '../support/test-broker.ts'
import { TestCluster } from '../support/test-cluster.ts'

const plainModule = 'org.apache.kafka.common.security.plain.PlainLoginModule'
const users = `${plainModule} required username="node" password="node-secret" user_node="node-secret" user_alice="alice-secret" user_bob="bob-secret";`
const overrides = {
  'inter.broker.listener.name': 'PLAINTEXT',
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config': users,
  'delegation.token.secret.key': 'token-secret',
  'delegation.token.expiry.time.ms': '600000',
  'connection.failed.authentication.delay.ms': '0'
}
const world = createNodeWorld({ logLevel: 'OFF', onHalt: (reason) => assert.fail(reason) })

for (const [where, start] of [
  ['in the same process', startHere],
  ['separate', startApart]
] as const)
  test(`with a controller ${where}, a token logs its owner in until it expires`, async () => {
    await using node = await start()
    const port = node.server.listeners.find(({ name }) => name === 'PLAINTEXT')?.port as number
    const connect = (sasl: SaslMechanism) =>
      ClientConnection.connect({ world, host: '127.0.0.1', port, security: { sasl } })
    const alice = await connect(plainMechanism('alice', 'alice-secret'))
    const bob = await connect(plainMechanism('bob', 'bob-secret'))
    const code = async <Q, R extends { errorCode: number }>(
      client: ClientConnection,
      [request, response]: readonly [MessageCodec<Q>, MessageCodec<R>],
      body: Input<Q>
    ): Promise<number> => (await client.send(request, response, body)).errorCode
    const creation = [CreateDelegationTokenRequest, CreateDelegationTokenResponse] as const
    const renewal = [RenewDelegationTokenRequest, RenewDelegationTokenResponse] as const
    const expiry = [ExpireDelegationTokenRequest, ExpireDelegationTokenResponse] as const

    const token = await alice.send(...creation, { renewers: [], maxLifetimeMs: 300_000 })
    assert.equal(token.errorCode, ErrorCode.NONE)
    assert.equal(token.principalName, 'alice')
    assert.equal(token.tokenRequesterPrincipalName, 'alice')
    assert.equal(token.expiryTimestampMs - token.issueTimestampMs, 300_000)
    const { tokenId, hmac } = token
    const login = (password: string, isToken = true) =>
      connect(
        scramMechanism({
          mechanism: 'SCRAM-SHA-256',
          username: tokenId,
          password,
          isToken,
          nonce: () => world.random.bytes(9).toString('hex')
        })
      )
    const byToken = await login(hmac.toString('base64'))
    assert.equal(await code(byToken, creation, {}), ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED)
    for (const [password, isToken] of [
      ['wrong', true],
      [hmac.toString('base64'), false]
    ] as const)
      await assert.rejects(login(password, isToken), { code: 'SASL_AUTHENTICATION_FAILED' })

    assert.equal(await code(bob, renewal, { hmac }), ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH)
    assert.equal(await code(bob, expiry, { hmac, expiryTimePeriodMs: -1 }), ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH)
    assert.equal(await code(alice, renewal, { hmac: Buffer.alloc(64) }), ErrorCode.DELEGATION_TOKEN_NOT_FOUND)
    assert.equal(await code(alice, renewal, { hmac, renewPeriodMs: 100_000 }), ErrorCode.NONE)
    const owners = [{ principalType: 'User', principalName: 'alice' }]
    const { tokens } = await alice.send(DescribeDelegationTokenRequest, DescribeDelegationTokenResponse, { owners })
    assert.deepEqual(
      tokens.map((each) => [each.principalName, each.tokenId, each.hmac]),
      [['alice', tokenId, hmac]]
    )
    assert.ok(tokens[0].expiryTimestamp < token.expiryTimestampMs)

    assert.equal(await code(alice, expiry, { hmac, expiryTimePeriodMs: -1 }), ErrorCode.NONE)
    await assert.rejects(login(hmac.toString('base64')), { code: 'SASL_AUTHENTICATION_FAILED' })
    for (const connection of [alice, bob, byToken]) connection.close()
    assert.doesNotMatch(node.lines.join('\n'), new RegExp(`-secret|${hmac.toString('hex').slice(0, 20)}`))
  })

interface Started extends AsyncDisposable {
  readonly server: BrokerServer
  readonly lines: readonly string[]
}

function startHere(): Promise<Started> {
  return startBroker({ overrides })
}

async function startApart(): Promise<Started> {
  const cluster = await TestCluster.start(['controller', 'broker'], overrides)
  const { server, lines } = cluster.nodes.get(2) ?? assert.fail('no broker')
  return { server, lines, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() }
}
