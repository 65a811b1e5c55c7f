// Vulnerabilities of Apache Kafka and its libraries that must not exist here. Tests for others are beside their
// subject: CVE-2017-12610, CVE-2021-38153 and CVE-2024-56128 in packages/foundation/security/test/sasl, CVE-2024-27309 in
// packages/foundation/security/test, CVE-2026-35554 in packages/libraries/client/test/producer, those of the REST interface of Connect in
// packages/services/connect/test/rest and packages/programs/cli/test/connect.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import {
  AclOperation,
  AclPermissionType,
  CreateAclsRequest,
  ErrorCode,
  FetchRequest,
  FetchResponse,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  InitProducerIdRequest,
  InitProducerIdResponse,
  PatternType,
  ProduceRequest,
  ProduceResponse,
  ResourceType,
  SaslAuthenticateRequest,
  SaslAuthenticateResponse,
  SaslHandshakeRequest,
  SaslHandshakeResponse
} from '@odradek/protocol'
import { RawClient } from '../support/raw-client.ts'
import { batchOf, createTopic, produce, startBroker, type TestBroker } from '../support/test-broker.ts'

const MIB = 1024 * 1024
const plainModule = 'org.apache.kafka.common.security.plain.PlainLoginModule'
let broker: TestBroker
let port = 0

before(async () => {
  broker = await startBroker({
    overrides: {
      listeners: 'PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0,CLIENTS://127.0.0.1:0',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT',
      'listener.name.clients.sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.clients.plain.sasl.jaas.config': `${plainModule} required username="broker" password="x" user_alice="alice-secret";`,
      'inter.broker.listener.name': 'CLIENTS',
      'sasl.mechanism.inter.broker.protocol': 'PLAIN',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS'
    }
  })
  port = broker.server.listeners.find(({ name }) => name === 'CLIENTS')?.port as number
  const client = await broker.connect()
  await createTopic(client, 'orders')
  await produce(client, 'orders', batchOf('a'))
  const creations = [AclOperation.READ, AclOperation.WRITE].map((operation) => ({
    resourceType: ResourceType.TOPIC,
    resourceName: 'orders',
    resourcePatternType: PatternType.LITERAL,
    principal: 'User:alice',
    host: '*',
    operation,
    permissionType: AclPermissionType.ALLOW
  }))
  const { results } = await broker.server.callController('createAcls', CreateAclsRequest.create({ creations }))
  for (const { errorCode } of results) assert.equal(errorCode, ErrorCode.NONE)
})
after(() => broker[Symbol.asyncDispose]())

/** Alice may read and write the topic `orders`, and nothing else. */
async function alice(): Promise<RawClient> {
  const client = await RawClient.connect(port)
  await client.call(SaslHandshakeRequest, SaslHandshakeResponse, 1, { mechanism: 'PLAIN' })
  const authBytes = Buffer.from('\0alice\0alice-secret')
  const { errorCode } = await client.call(SaslAuthenticateRequest, SaslAuthenticateResponse, 2, { authBytes })
  assert.equal(errorCode, ErrorCode.NONE)
  return client
}

describe('request fields that would give more permissions than the principal has', () => {
  test('CVE-2018-1288: a client that may only read a topic cannot fetch it as a broker', async () => {
    const fetch = async (client: RawClient, replicaId: number): Promise<number> => {
      const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: MIB }]
      const request = { replicaId, maxBytes: MIB, topics: [{ topic: 'orders', partitions }] }
      const { errorCode, responses } = await client.call(FetchRequest, FetchResponse, 11, request)
      return errorCode === ErrorCode.NONE ? responses[0].partitions[0].errorCode : errorCode
    }
    const client = await alice()
    assert.equal(await fetch(client, -1), ErrorCode.NONE)
    for (const replicaId of [0, 1, 2])
      assert.equal(await fetch(client, replicaId), ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    // the same on a listener that brokers do not use
    assert.equal(await fetch(await broker.connect(), 2), ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  })

  test('CVE-2018-17196: a transactional id needs its own permission, even when the topic is writable', async () => {
    const client = await alice()
    const records = batchOf('b')
    const write = (transactionalId: string | null) =>
      client.call(ProduceRequest, ProduceResponse, 9, {
        transactionalId,
        acks: -1,
        timeoutMs: 5000,
        topicData: [{ name: 'orders', partitionData: [{ index: 0, records }] }]
      })
    assert.equal((await write(null)).responses[0].partitionResponses[0].errorCode, ErrorCode.NONE)
    const begun = await client.call(InitProducerIdRequest, InitProducerIdResponse, 4, { transactionalId: 'of others' })
    assert.equal(begun.errorCode, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    // A batch that is marked as transactional, whatever the request contains
    const transactional = Buffer.from(records)
    transactional.writeInt16BE(0x10, 21)
    records.set(transactional)
    for (const id of [null, 'of others']) {
      const [response] = (await write(id)).responses[0].partitionResponses
      assert.equal(response.errorCode, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, String(id))
    }
  })
})

describe('settings are not code', () => {
  const alter = async (name: string, value: string): Promise<{ errorCode: number; errorMessage: string | null }> => {
    const client = await broker.connect()
    const resources = [{ resourceType: 4, resourceName: '1', configs: [{ name, configOperation: 0, value }] }]
    const request = { validateOnly: false, resources }
    return (await client.call(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, 1, request)).responses[0]
  }
  const jaas = 'listener.name.clients.plain.sasl.jaas.config'

  test('CVE-2019-12399, CVE-2024-31141: no client can make a node read its files or environment', async () => {
    for (const wanted of ['env:HOME', 'file:/etc/passwd:root', 'directory:/etc:hostname']) {
      const reference = `\${${wanted}}`
      for (const name of ['log.cleaner.threads', 'ssl.keystore.password', jaas]) {
        const { errorCode, errorMessage } = await alter(name, reference)
        assert.equal(errorCode, ErrorCode.INVALID_REQUEST, `${name} ${errorMessage}`)
        assert.doesNotMatch(errorMessage ?? '', /root:|\/root/)
      }
    }
  })

  test("CVE-2023-25194, CVE-2025-27818, CVE-2025-27819: only Kafka's own login modules are accepted", async () => {
    for (const module of [
      'com.sun.security.auth.module.JndiLoginModule',
      'com.sun.security.auth.module.LdapLoginModule'
    ])
      assert.equal(
        (await alter(jaas, `${module} required user.provider.url="ldap://localhost/x";`)).errorCode,
        ErrorCode.INVALID_REQUEST
      )
  })

  test('CVE-2025-27817: tokens and keys are fetched from encrypted addresses only', async () => {
    for (const url of ['file:///etc/passwd', 'http://service.invalid/'])
      assert.equal((await alter('sasl.oauthbearer.jwks.endpoint.url', url)).errorCode, ErrorCode.INVALID_REQUEST)
  })
})

test('CVE-2022-34917, CVE-2023-34455: a length field cannot reserve memory before authentication', async () => {
  const before = process.memoryUsage().arrayBuffers
  const clients = await Promise.all(Array.from({ length: 20 }, () => RawClient.connect(port)))
  const size = Buffer.alloc(4)
  size.writeInt32BE(90 * MIB)
  for (const client of clients) client.send(size, Buffer.alloc(100))
  for (const client of clients) assert.equal(await client.isEndedByBroker(), true)
  assert.ok(process.memoryUsage().arrayBuffers - before < 20 * MIB)
})
