import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import * as protocol from '@odradek/protocol'
import { startBroker } from '../support/test-broker.ts'

const MODULE = 'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule'

test('a client that hangs up after a refused token, or sends a request without a login, is logged and counted', {
  timeout: 60_000
}, async () => {
  await using broker = await startBroker({
    overrides: {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'OAUTHBEARER',
      'sasl.mechanism.inter.broker.protocol': 'OAUTHBEARER',
      'listener.name.plaintext.oauthbearer.sasl.jaas.config': `${MODULE} required unsecuredLoginStringClaim_sub="node";`
    }
  })
  const counts = broker.server.authentication.loginCounts('PLAINTEXT')
  const client = await broker.connect()
  await client.call(protocol.SaslHandshakeRequest, protocol.SaslHandshakeResponse, 1, { mechanism: 'OAUTHBEARER' })
  const authBytes = Buffer.from('n,,\x01auth=Bearer wrong\x01\x01')
  await client.call(protocol.SaslAuthenticateRequest, protocol.SaslAuthenticateResponse, 2, { authBytes })
  client.close()
  while (counts.failed === 0) await setImmediate()
  const stranger = await broker.connect()
  stranger.request(protocol.MetadataRequest, 9, {})
  assert.equal(await stranger.isEndedByBroker(), true)
  assert.equal(counts.failed, 2)
  const lines = broker.lines.filter((line) => line.includes('Failed authentication with /127.0.0.1'))
  assert.match(lines.join(''), /The token is refused.*Unexpected request with API key 3/s)

  const late = await broker.connect()
  await late.call(protocol.SaslHandshakeRequest, protocol.SaslHandshakeResponse, 1, { mechanism: 'OAUTHBEARER' })
  const { errorCode } = await late.call(protocol.ApiVersionsRequest, protocol.ApiVersionsResponse, 3, {})
  assert.deepEqual([errorCode, await late.isEndedByBroker()], [protocol.ErrorCode.ILLEGAL_SASL_STATE, true])
})
