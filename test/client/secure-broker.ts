// A broker with listeners of every kind of security, its certificates, and its users: alice in PLAIN and SCRAM. With
// OAUTHBEARER Apache Kafka accepts any unsigned token, which Odradek never does.
import { readFileSync, rmSync } from 'node:fs'
import { Kafka } from '@odradek/client'
import { type BrokerKind, type BrokerProcess, freePort, startBroker, temporaryDir } from '../support/brokers.ts'
import { type Certificates, makeCertificates, storePassword } from '../support/certificates.ts'
import { kafkaClassPath } from '../support/toolchains.ts'
import { eventually } from './eventually.ts'

export const listenerNames = ['SSL', 'MTLS', 'ELSEWHERE', 'SASL_SSL', 'SASL_PLAINTEXT', 'REAUTH'] as const
export type ListenerName = (typeof listenerNames)[number]

const protocols: Record<ListenerName, string> = {
  SSL: 'SSL',
  MTLS: 'SSL',
  ELSEWHERE: 'SSL',
  SASL_SSL: 'SASL_SSL',
  SASL_PLAINTEXT: 'SASL_PLAINTEXT',
  REAUTH: 'SASL_SSL'
}
const modules = 'org.apache.kafka.common.security'
export const users = { alice: 'alice-secret' }
/** The lifetime of a session at the listener REAUTH. */
export const SESSION_MS = 2_000

export interface SecureBroker extends AsyncDisposable {
  readonly broker: BrokerProcess
  readonly certificates: Certificates
  readonly ca: string
  address(name: ListenerName | 'PLAINTEXT'): string
}

function saslOf(name: string, kind: BrokerKind): Record<string, string> {
  const prefix = `listener.name.${name.toLowerCase()}`
  return {
    [`${prefix}.sasl.enabled.mechanisms`]: `PLAIN,SCRAM-SHA-256,SCRAM-SHA-512${kind === 'apache' ? ',OAUTHBEARER' : ''}`,
    [`${prefix}.plain.sasl.jaas.config`]: `${modules}.plain.PlainLoginModule required user_alice="${users.alice}";`,
    [`${prefix}.scram-sha-256.sasl.jaas.config`]: `${modules}.scram.ScramLoginModule required;`,
    [`${prefix}.scram-sha-512.sasl.jaas.config`]: `${modules}.scram.ScramLoginModule required;`,
    [`${prefix}.oauthbearer.sasl.jaas.config`]: `${modules}.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker";`
  }
}

function storesOf(certificates: Certificates, prefix: string, store: string): Record<string, string> {
  return {
    [`${prefix}ssl.keystore.type`]: 'PKCS12',
    [`${prefix}ssl.keystore.location`]: certificates.file(store),
    [`${prefix}ssl.keystore.password`]: storePassword,
    [`${prefix}ssl.truststore.type`]: 'PEM',
    [`${prefix}ssl.truststore.location`]: certificates.file('ca.pem')
  }
}

/** Throws ToolchainMissing without Java, Maven or openssl. */
export function prepareCertificates(): Certificates {
  kafkaClassPath()
  return makeCertificates(temporaryDir('certificates'))
}

export async function startSecureBroker(
  certificates: Certificates,
  kind: BrokerKind = 'apache'
): Promise<SecureBroker> {
  const listeners: Record<string, { port: number; protocol: string }> = {}
  for (const name of listenerNames) listeners[name] = { port: await freePort(), protocol: protocols[name] }
  const sasl = ['SASL_SSL', 'SASL_PLAINTEXT', 'REAUTH'].map((name) => saslOf(name, kind))
  const broker = await startBroker({
    kind,
    listeners,
    overrides: {
      ...storesOf(certificates, '', 'broker.p12'),
      ...storesOf(certificates, 'listener.name.elsewhere.', 'elsewhere.p12'),
      'listener.name.mtls.ssl.client.auth': 'required',
      'delegation.token.secret.key': 'master-key',
      'listener.name.reauth.connections.max.reauth.ms': String(SESSION_MS),
      ...Object.assign({}, ...sasl)
    }
  })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const admin = kafka.admin()
  // Not in one request: a broker takes one credential of a user at a time.
  for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const)
    await admin.alterUserScramCredentials([{ user: 'alice', mechanism, upsert: { password: users.alice } }])
  // Apache Kafka responds before its broker has read the credentials, which it does in their order.
  await eventually(async () => {
    await using probe = new Kafka({
      brokers: `localhost:${listeners.SASL_PLAINTEXT.port}`,
      sasl: { mechanism: 'SCRAM-SHA-512', username: 'alice', password: users.alice },
      logger: {}
    })
    await probe.admin().describeCluster()
  })
  return {
    broker,
    certificates,
    ca: readFileSync(certificates.file('ca.pem'), 'utf8'),
    address: (name) => (name === 'PLAINTEXT' ? broker.bootstrapServers : `localhost:${listeners[name].port}`),
    async [Symbol.asyncDispose]() {
      await broker[Symbol.asyncDispose]()
      rmSync(certificates.dir, { recursive: true, force: true })
    }
  }
}
