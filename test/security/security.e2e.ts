// Common clients with TLS, SCRAM and ACLs: each logs in with its password, has its permissions, and gets clear errors.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { Kafka as KafkaJs, logLevel } from 'kafkajs'
import { identityProvider } from '../../packages/node/broker/test/support/identity-provider.ts'
import { type BrokerProcess, freePort, startBroker, temporaryDir } from '../support/brokers.ts'
import { type Certificates, makeCertificates, storePassword } from '../support/certificates.ts'
import { javaTools, runProcess } from '../support/java-tools.ts'
import { ToolRunner } from '../support/tool-runner.ts'
import { kafkaClassPath, pythonWithClients, repositoryRoot, toolchain } from '../support/toolchains.ts'

const password = 'alice-secret'
const dir = temporaryDir('security')
let broker: BrokerProcess
let certificates: Certificates
let port = 0
let mutualPort = 0
const provider = identityProvider()
const SECURITY = 'org.apache.kafka.common.security'

before(async () => {
  certificates = makeCertificates(dir)
  port = await freePort()
  mutualPort = await freePort()
  writeFileSync(join(dir, 'keys.json'), provider.keySet)
  broker = await startBroker({
    kind: 'odradek',
    listeners: { CLIENTS: { port, protocol: 'SASL_SSL' }, MUTUAL: { port: mutualPort, protocol: 'SSL' } },
    overrides: {
      'listener.name.clients.sasl.enabled.mechanisms': 'SCRAM-SHA-256,SCRAM-SHA-512,PLAIN,OAUTHBEARER',
      'listener.name.clients.plain.sasl.jaas.config': `${SECURITY}.plain.PlainLoginModule required user_alice="${password}";`,
      'sasl.oauthbearer.jwks.endpoint.url': `file:${join(dir, 'keys.json')}`,
      'connection.failed.authentication.delay.ms': '0',
      'ssl.client.auth': 'required',
      'ssl.principal.mapping.rules': 'RULE:CN=client/alice/',
      'ssl.truststore.location': certificates.file('trust.jks'),
      'ssl.keystore.type': 'PKCS12',
      'ssl.keystore.location': certificates.file('broker.p12'),
      'ssl.keystore.password': storePassword,
      'delegation.token.secret.key': 'token-secret',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS'
    }
  })
  const run = async (name: string, ...args: string[]): Promise<void> => {
    const command = join(repositoryRoot, 'node_modules/.bin', name)
    const result = await runProcess(command, ['--bootstrap-server', broker.bootstrapServers, ...args])
    assert.equal(result.exitCode, 0, result.stdout + result.stderr)
  }
  for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512'])
    await run(
      'kafka-configs',
      '--alter',
      '--entity-type',
      'users',
      '--entity-name',
      'alice',
      '--add-config',
      `${mechanism}=[password=${password}]`
    )
  for (const topic of ['orders', 'secret']) await run('kafka-topics', '--create', '--topic', topic)
  for (const role of ['--producer', '--consumer'])
    await run(
      'kafka-acls',
      '--add',
      '--allow-principal',
      'User:alice',
      role,
      '--topic',
      'orders',
      ...(role === '--consumer' ? ['--group', '*'] : [])
    )
})
after(async () => {
  await broker?.[Symbol.asyncDispose]()
})

/** No line of the broker has secrets of the client. */
function assertNoSecrets(): void {
  assert.doesNotMatch(broker.output(), new RegExp(`${password}|${storePassword}|wrong-secret|token-secret|PRIVATE KEY`))
}

describe('a listener with SASL_SSL', () => {
  test("serves Apache's tools, and explains their errors", { timeout: 300_000 }, async (t) => {
    if (toolchain(t, 'Java and Apache Kafka', kafkaClassPath) === undefined) return
    await using tools = new ToolRunner(dir)
    const properties = (name: string, secret: string, user = 'username="alice"'): string => {
      const lines = [
        'security.protocol=SASL_SSL',
        'sasl.mechanism=SCRAM-SHA-512',
        `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required ${user} password="${secret}";`,
        `ssl.truststore.location=${certificates.file('trust.jks')}`,
        `ssl.truststore.password=${storePassword}`
      ]
      writeFileSync(join(dir, name), lines.join('\n'))
      return join(dir, name)
    }
    const server = ['--bootstrap-server', `localhost:${port}`]
    const right = properties('right.properties', password)
    const produced = await tools.run(
      javaTools.consoleProducer,
      [...server, '--topic', 'orders', '--producer.config', right],
      'from java\n'
    )
    assert.equal(produced.exitCode, 0, produced.stdout + produced.stderr)
    const consumed = await tools.run(javaTools.consoleConsumer, [
      ...[
        ...server,
        '--topic',
        'orders',
        '--consumer.config',
        right,
        '--from-beginning',
        '--max-messages',
        '1',
        '--timeout-ms',
        '30000'
      ]
    ])
    assert.match(consumed.stdout, /from java/)
    const listed = await tools.run(javaTools.topics, [...server, '--list', '--command-config', right])
    assert.equal(listed.stdout.trim(), 'orders')
    const made = await tools.run(javaTools.delegationTokens, [
      ...[...server, '--create', '--max-life-time-period', '-1', '--command-config', right]
    ])
    const [, tokenId, hmac] = /^(\S+)\s+(\S+)\s+User:alice/m.exec(made.stdout) ?? assert.fail(made.stdout + made.stderr)
    const byToken = properties('token.properties', hmac, `username="${tokenId}" tokenauth="true"`)
    const seen = await tools.run(javaTools.topics, [...server, '--list', '--command-config', byToken])
    assert.equal(seen.stdout.trim(), 'orders', seen.stderr)
    const wrong = await tools.run(javaTools.topics, [
      ...server,
      '--list',
      '--command-config',
      properties('wrong.properties', 'wrong-secret')
    ])
    assert.match(
      wrong.stdout + wrong.stderr,
      /Authentication failed .* invalid credentials with SASL mechanism SCRAM-SHA-512/
    )
    assertNoSecrets()
  })

  test('serves librdkafka (confluent-kafka)', { timeout: 300_000 }, async (t) => {
    const python = toolchain(t, 'Python with venv', () => pythonWithClients())
    if (python === undefined) return
    const script = join(repositoryRoot, 'test/support/python/confluent_secured.py')
    const result = await runProcess(
      python,
      [script, `localhost:${port}`, certificates.file('ca.pem'), 'alice', password],
      {
        timeoutMs: 120_000
      }
    )
    assert.equal(result.exitCode, 0, result.stdout + result.stderr)
    assertNoSecrets()
  })

  test('serves kafkajs', { timeout: 120_000 }, async () => {
    const client = (secret: string) =>
      new KafkaJs({
        brokers: [`localhost:${port}`],
        ssl: { ca: [readFileSync(certificates.file('ca.pem'), 'utf8')] },
        sasl: { mechanism: 'scram-sha-256', username: 'alice', password: secret },
        logLevel: logLevel.NOTHING,
        connectionTimeout: 30_000,
        retry: { retries: 0 }
      })
    const producer = client(password).producer()
    await producer.connect()
    await producer.send({ topic: 'orders', messages: [{ value: 'from kafkajs' }] })
    await assert.rejects(producer.send({ topic: 'secret', messages: [{ value: 'x' }] }), /[Nn]ot authorized/)
    await producer.disconnect()
    const wrong = client('wrong-secret').producer()
    await assert.rejects(wrong.connect(), /SASL|credentials/)
    await wrong.disconnect()
    assertNoSecrets()
  })

  test("serves this project's client", { timeout: 120_000 }, async () => {
    const client = (secret: string) =>
      new Kafka({
        brokers: `localhost:${port}`,
        tls: { ca: readFileSync(certificates.file('ca.pem'), 'utf8') },
        sasl: { mechanism: 'scram-sha-512', username: 'alice', password: secret }
      })
    await using kafka = client(password)
    const producer = kafka.producer()
    await producer.send('orders', { value: 'from us' })
    await assert.rejects(producer.send('secret', { value: 'x' }), { code: 'TOPIC_AUTHORIZATION_FAILED' })
    await using wrong = client('wrong-secret')
    await assert.rejects(wrong.admin().listTopics(), { code: 'SASL_AUTHENTICATION_FAILED' })
    assertNoSecrets()
  })
})

describe('each mechanism admits alice and refuses wrong credentials', () => {
  const tokens = [provider, identityProvider()].map((issuer) => issuer.token({ sub: 'alice' }))
  const logins = [
    ...['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'].flatMap((mechanism) =>
      [password, 'wrong-secret'].map((secret) => ({ mechanism, secret }))
    ),
    ...tokens.map((secret) => ({ mechanism: 'OAUTHBEARER', secret }))
  ]
  /** The last login is by certificate. */
  const expected = [...logins.map((_, index) => (index % 2 === 0 ? 'orders' : 'refused')), 'orders']
  const pem = (name: string): string => readFileSync(certificates.file(name), 'utf8')

  test('from Java', { timeout: 300_000 }, async (t) => {
    if (toolchain(t, 'Java and Apache Kafka', kafkaClassPath) === undefined) return
    const tokenFile = join(dir, 'token')
    await using tools = new ToolRunner(dir, [], [`-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:${tokenFile}`])
    const list = async (at: number, lines: string[]): Promise<string> => {
      writeFileSync(
        join(dir, 'login.properties'),
        [`ssl.truststore.location=${certificates.file('trust.jks')}`, ...lines].join('\n')
      )
      const { stdout, stderr } = await tools.run(javaTools.topics, [
        '--bootstrap-server',
        `localhost:${at}`,
        '--list',
        '--command-config',
        join(dir, 'login.properties')
      ])
      return /Authentication failed|token is refused/.test(stdout + stderr) ? 'refused' : stdout.trim()
    }
    const outcomes: string[] = []
    for (const { mechanism, secret } of logins) {
      writeFileSync(tokenFile, secret)
      const module = mechanism === 'PLAIN' ? 'plain.Plain' : 'scram.Scram'
      const byToken = [
        `sasl.jaas.config=${SECURITY}.oauthbearer.OAuthBearerLoginModule required;`,
        `sasl.login.callback.handler.class=${SECURITY}.oauthbearer.OAuthBearerLoginCallbackHandler`,
        `sasl.oauthbearer.token.endpoint.url=file:${tokenFile}`
      ]
      const byPassword = [
        `sasl.jaas.config=${SECURITY}.${module}LoginModule required username="alice" password="${secret}";`
      ]
      outcomes.push(
        await list(port, [
          'security.protocol=SASL_SSL',
          `sasl.mechanism=${mechanism}`,
          ...(mechanism === 'OAUTHBEARER' ? byToken : byPassword)
        ])
      )
    }
    outcomes.push(
      await list(mutualPort, [
        'security.protocol=SSL',
        `ssl.keystore.location=${certificates.file('client.jks')}`,
        `ssl.keystore.password=${storePassword}`
      ])
    )
    assert.deepEqual(outcomes, expected)
  })

  test('from librdkafka', { timeout: 300_000 }, async (t) => {
    const python = toolchain(t, 'Python with venv', () => pythonWithClients())
    if (python === undefined) return
    const to = (at: number, protocol: string) => ({
      'bootstrap.servers': `127.0.0.1:${at}`,
      'security.protocol': protocol,
      'ssl.ca.pem': pem('ca.pem')
    })
    const settings = [
      ...logins.map(({ mechanism, secret }) => ({
        ...to(port, 'SASL_SSL'),
        'sasl.mechanism': mechanism,
        ...(mechanism === 'OAUTHBEARER' ? { token: secret } : { 'sasl.username': 'alice', 'sasl.password': secret })
      })),
      { ...to(mutualPort, 'SSL'), 'ssl.certificate.pem': pem('client.pem'), 'ssl.key.pem': pem('client.key') }
    ]
    const result = await runProcess(
      python,
      [join(repositoryRoot, 'test/support/python/confluent_logins.py'), JSON.stringify(settings)],
      {
        timeoutMs: 200_000
      }
    )
    assert.equal(result.exitCode, 0, result.stderr)
    assert.deepEqual(JSON.parse(result.stdout), expected)
  })

  test('from kafkajs', { timeout: 120_000 }, async () => {
    const list = async (at: number, sasl?: object): Promise<string> => {
      const ssl = { ca: [pem('ca.pem')], cert: pem('client.pem'), key: pem('client.key') }
      const patient = { logLevel: logLevel.NOTHING, retry: { retries: 0 }, connectionTimeout: 30_000 }
      const admin = new KafkaJs({ brokers: [`localhost:${at}`], ssl, sasl: sasl as never, ...patient }).admin()
      return await admin
        .connect()
        .then(() => admin.listTopics())
        .then(String, () => 'refused')
        .finally(() => admin.disconnect())
    }
    const outcomes = logins.map(({ mechanism, secret }) =>
      list(port, {
        mechanism,
        username: 'alice',
        password: secret,
        oauthBearerProvider: async () => ({ value: secret })
      })
    )
    assert.deepEqual(await Promise.all([...outcomes, list(mutualPort)]), expected)
    assertNoSecrets()
    assert.equal(
      tokens.some((token) => broker.output().includes(token)),
      false
    )
  })
})
