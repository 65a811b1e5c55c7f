// A real broker that checks passwords and tokens, for the tests of logins.
import { after, type TestContext } from 'node:test'
import { startKafka } from 'odradek'

const USERS = ['alice', 'ann', 'bob', 'root', 'ab', 'a', 'b', 'c']

/** Each user has the password `right`. Tokens need no signature. The broker ends with the test file. */
export async function startSecuredCluster() {
  const users = USERS.map((name) => `user_${name}="right"`).join(' ')
  const config = {
    listeners: 'SASL_PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
    'inter.broker.listener.name': 'SASL_PLAINTEXT',
    'listener.security.protocol.map': 'SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'connection.failed.authentication.delay.ms': 0,
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required username="root" password="right" ${users};`,
    'listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config':
      'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="root";'
  }
  const kafka = await startKafka({ config, logLevel: 'OFF' })
  after(() => kafka.close())

  return {
    kafka,
    /** How a client reaches it, without credentials. */
    listener: { brokers: kafka.bootstrapServers, settings: { 'security.protocol': 'SASL_PLAINTEXT' } },
    /** Counts the logins that the broker has accepted. */
    countChecks: () => kafka.inject('DescribeCluster', {}),
    /** The next logins are refused, as after a change of the password. */
    refuse: (times?: number) => kafka.inject('DescribeCluster', { error: 'SASL_AUTHENTICATION_FAILED', times })
  }
}

/** Returns the function that moves `Date`. Timers stay real. */
export function mockDate(t: TestContext): (ms: number) => void {
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() })
  return (ms) => t.mock.timers.setTime(Date.now() + ms)
}

export const basic = (login: string) => ({ authorization: `Basic ${btoa(login)}` })
