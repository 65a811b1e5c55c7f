import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AwsCredentialsSource } from '@odradek/aws'
import type { SaslConversation } from '@odradek/transport'
import { iamMechanism, iamOAuthMechanism } from '../../src/aws/msk.ts'
import { Kafka } from '../../src/kafka.ts'
import { customMechanism } from '../../src/security/custom-sasl.ts'
import { LOST, ScriptedBrokers, watch } from '../support/scripted-brokers.ts'

const MESSAGE = Buffer.of(1)

for (const [what, work, expected] of [
  ['returns', async () => {}, 'done'],
  ['throws', () => assert.fail(), 'SASL_AUTHENTICATION_FAILED'],
  ['hangs', () => new Promise(() => {}), 'SASL_AUTHENTICATION_FAILED'],
  ['swallows a lost message', (send) => send(MESSAGE).catch(() => {}), LOST.code],
  ['wraps a lost message', (send) => send(MESSAGE).catch(() => assert.fail()), LOST.code],
  ['would go on after a lost message', (send) => send(MESSAGE).then(() => new Promise(() => {})), LOST.code]
] satisfies [string, (send: SaslConversation['send']) => Promise<unknown>, string][])
  test(`a login whose function ${what} ends as ${expected}, and sends nothing afterwards`, async (t) => {
    const brokers = new ScriptedBrokers(t)
    const authenticate = t.mock.fn(async ({ send }: SaslConversation) => void (await work(send)))
    const login = watch(
      customMechanism(brokers.world, 'OWN', authenticate).authenticate({
        host: 'b1',
        port: 1,
        send: () => Promise.reject(LOST)
      })
    )
    await brokers.advance(what === 'hangs' ? 30_000 : 0)
    assert.deepEqual(login.state, expected)
    assert.equal(brokers.pendingTimers, 0)
    await assert.rejects(authenticate.mock.calls[0].arguments[0].send(MESSAGE), /is over/)
  })

for (const create of [iamMechanism, iamOAuthMechanism])
  test(`${create.name} tries each source of credentials in each retry, and forgets refused ones`, async (t) => {
    const brokers = new ScriptedBrokers(t)
    let calls = 0
    t.mock.method(AwsCredentialsSource.prototype, 'get', async () =>
      ++calls < 6 ? assert.fail() : { accessKeyId: 'k', secretAccessKey: 's' }
    )
    const forget = t.mock.method(AwsCredentialsSource.prototype, 'forget')
    const mechanism = create(brokers.world, {
      awsProfileName: 'p',
      awsRoleArn: 'r',
      awsAddDefaultProviders: 'false',
      awsMaxRetries: '1'
    })
    const begin = async () => mechanism.begin('b.eu-west-1.invalid')
    const login = watch(begin())
    for (const [waitMs, ...expected] of [
      [0, 2, 'pending'],
      [400, 4, 'SASL_LOGIN_FAILED']
    ] as const) {
      await brokers.advance(waitMs)
      assert.deepEqual([calls, login.state], expected)
    }
    const exchange = await begin()
    mechanism.onRefused?.()
    assert.equal(forget.mock.callCount(), 2)
    if (create !== iamMechanism) return
    for (const text of ['{', '{}'])
      assert.throws(() => exchange.step(Buffer.from(text)), { code: 'SASL_AUTHENTICATION_FAILED' })
    await exchange.step(Buffer.from('{"version":"2020_10_22"}'))
    assert.ok(exchange.isComplete)
  })

test('settings that would log in differently than they specify are refused', (t) => {
  const { world } = new ScriptedBrokers(t)
  const INVALID = { code: 'INVALID_CONFIG' }
  for (const [name, value] of Object.entries({ awsAddDefaultProviders: 'false', awsMaxRetries: '-1', awsProfile: 'p' }))
    assert.throws(() => iamMechanism(world, { [name]: value }), INVALID)
  assert.throws(() => iamMechanism(world, { awsRoleArn: 'r', awsRoleAccessKeyId: 'k' }), INVALID)
  const open = (options: object) => new Kafka({ world, brokers: 'b1:9092', ...options }).admin()
  const oauth = {
    securityProtocol: 'SASL_SSL',
    saslMechanism: 'OAUTHBEARER',
    saslOauthbearerTokenEndpointUrl: 'file:///token'
  }
  open(oauth)
  for (const options of [
    { ...oauth, saslOauthbearerJwtRetrieverClass: 'Own' },
    { ...oauth, saslOauthbearerTokenEndpointUrl: undefined },
    {
      ...oauth,
      saslMechanism: 'PLAIN',
      saslJaasConfig: 'org.apache.kafka.common.security.plain.PlainLoginModule required password="p";'
    },
    { sasl: { mechanism: 'plain', token: () => 't' } },
    { sasl: { mechanism: 'aws_msk_iam', username: 'u', password: 'p' } },
    { tls: true, socketFactory: () => assert.fail() }
  ])
    assert.throws(() => open(options), INVALID, JSON.stringify(options))
})
