// Nodes that authenticate to each other: brokers with a password over plain TCP, controllers with a password over TLS,
// with an authorizer.
import assert from 'node:assert/strict'
import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import {
  AclOperation,
  AclPermissionType,
  CreateAclsRequest,
  CreateTopicsRequest,
  CreateTopicsResponse,
  DescribeAclsRequest,
  DescribeAclsResponse,
  ErrorCode,
  type MessageCodec,
  PatternType,
  ProduceRequest,
  ProduceResponse,
  ResourceType
} from '@odradek/protocol'
import { makeCertificate, plainMechanism } from '@odradek/security'
import { ClientConnection } from '@odradek/transport'
import { createNodeWorld } from '@odradek/world/node'
import { identityProvider } from '../support/identity-provider.ts'
import { batchOf } from '../support/test-broker.ts'
import { TestCluster } from '../support/test-cluster.ts'

const plainModule = 'org.apache.kafka.common.security.plain.PlainLoginModule'
const now = Date.now()
const certificate = makeCertificate({
  commonName: 'node',
  hosts: ['127.0.0.1'],
  keyPair: generateKeyPairSync('ec', { namedCurve: 'P-256' }),
  serial: randomBytes(16),
  notBeforeMs: now - 86_400_000,
  notAfterMs: now + 86_400_000
})
const users = `${plainModule} required username="node" password="node-secret" user_node="node-secret" user_alice="alice-secret";`
const overrides = {
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_SSL',
  'inter.broker.listener.name': 'PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config': users,
  'listener.name.controller.plain.sasl.jaas.config': users,
  'ssl.keystore.type': 'PEM',
  'ssl.keystore.key': certificate.key,
  'ssl.keystore.certificate.chain': certificate.certificate,
  'ssl.truststore.type': 'PEM',
  'ssl.truststore.certificates': certificate.certificate,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:node'
}
const quickElections = { 'controller.quorum.election.timeout.ms': '300', 'controller.quorum.fetch.timeout.ms': '1000' }

test('nodes that authenticate each other by password and certificate copy records, and serve clients by their permissions', async () => {
  await using cluster = await TestCluster.start(['controller', 'broker', 'broker'], overrides)
  const world = createNodeWorld({ logLevel: 'OFF', onHalt: (reason) => assert.fail(reason) })
  const connect = (id: number, user: string) => {
    const port = cluster.nodes.get(id)?.server.listeners[0].port as number
    return ClientConnection.connect({
      world,
      host: '127.0.0.1',
      port,
      security: { sasl: plainMechanism(user, `${user}-secret`) }
    })
  }
  const node = await connect(2, 'node')
  const alice = await connect(2, 'alice')
  const topics = [{ name: 'copied', numPartitions: 1, replicationFactor: 2, assignments: [] }]
  const create = async (connection: ClientConnection) =>
    (
      await connection.send(CreateTopicsRequest as MessageCodec<CreateTopicsRequest>, CreateTopicsResponse, {
        topics,
        timeoutMs: 10_000
      })
    ).topics[0]
  assert.equal((await create(alice)).errorCode, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  const created = await create(node)
  assert.equal(created.errorCode, ErrorCode.NONE, created.errorMessage ?? '')
  const leader = cluster.nodes.get(2)?.server.image.partition('copied', 0)?.leader as number
  const toLeader = await connect(leader, 'node')
  const topicData = [{ name: 'copied', topicId: created.topicId, partitionData: [{ index: 0, records: batchOf('a') }] }]
  const produced = await toLeader.send(ProduceRequest, ProduceResponse, {
    acks: -1,
    timeoutMs: 10_000,
    transactionalId: null,
    topicData
  })
  assert.equal(produced.responses[0].partitionResponses[0].errorCode, ErrorCode.NONE)
  const copies = [2, 3].map((id) => cluster.nodes.get(id)?.server.replicas.get('copied', 0)?.log.logEndOffset)
  assert.deepEqual(copies, [1, 1])
  for (const connection of [node, alice, toLeader]) connection.close()
  const lines = [...cluster.nodes.values()].flatMap((each) => each.lines).join('\n')
  assert.doesNotMatch(lines, /-secret|PRIVATE KEY/)
})

test('controllers that authenticate by SCRAM elect a leader when they are new and after a restart', {
  timeout: 120_000
}, async () => {
  const scram = {
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
    'sasl.mechanism.controller.protocol': 'SCRAM-SHA-256',
    'listener.name.controller.scram-sha-256.sasl.jaas.config':
      'org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="node-secret";',
    ...quickElections
  }
  await using cluster = await TestCluster.start(['controller', 'controller'], scram, [
    'SCRAM-SHA-256=[name=node,password=node-secret]'
  ])
  assert.equal(await allowClusterAction(cluster, 'User:first'), ErrorCode.NONE)
  await Promise.all([1, 2].map((id) => cluster.stopNode(id)))
  await Promise.all([1, 2].map((id) => cluster.startNode(id)))
  assert.equal(await allowClusterAction(cluster, 'User:second'), ErrorCode.NONE)
})

test('a restarted controller without a quorum applies the ACLs of its log', { timeout: 120_000 }, async () => {
  const open = {
    'authorizer.class.name': overrides['authorizer.class.name'],
    'allow.everyone.if.no.acl.found': 'true',
    ...quickElections
  }
  await using cluster = await TestCluster.start(['controller', 'controller'], open)
  assert.equal(await allowClusterAction(cluster, 'User:ANONYMOUS'), ErrorCode.NONE)
  await Promise.all([1, 2].map((id) => cluster.stopNode(id)))
  await cluster.startNode(1)
  const client = await cluster.connect(1, 'CONTROLLER')
  const all = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 }
  assert.equal(
    (await client.call(DescribeAclsRequest, DescribeAclsResponse, 3, all)).errorCode,
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED
  )
})

test('a broker joins by OAUTHBEARER, with a provider that has a private authority and is not ready at first', {
  timeout: 120_000
}, async () => {
  const provider = identityProvider()
  const logins = new Set<string | undefined>()
  let requests = 0
  await using server = createServer(
    { cert: certificate.certificate, key: certificate.key },
    ({ url, headers }, response) => {
      if (url === '/token') logins.add(headers.authorization)
      response.writeHead(requests++ === 0 ? 503 : 200, { connection: 'close' })
      response.end(
        url === '/token' ? JSON.stringify({ access_token: provider.token({ sub: 'node' }) }) : provider.keySet
      )
    }
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const origin = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
  const trust = `ssl.truststore.type=PEM ssl.truststore.certificates=${JSON.stringify(certificate.certificate)}`
  await using cluster = await TestCluster.start(['controller', 'broker'], {
    ...overrides,
    'listener.name.controller.sasl.enabled.mechanisms': 'OAUTHBEARER',
    'sasl.mechanism.controller.protocol': 'OAUTHBEARER',
    'listener.name.controller.oauthbearer.sasl.jaas.config': `org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required clientId=node clientSecret=secret ${trust};`,
    'sasl.oauthbearer.jwks.endpoint.url': `${origin}/keys`,
    'sasl.oauthbearer.token.endpoint.url': `${origin}/token`
  })
  assert.equal(cluster.nodes.get(1)?.server.image.brokers.has(2), true)
  assert.deepEqual([...logins], [`Basic ${btoa('node:secret')}`])
})

/** Asks the controllers in turn until one of them leads. */
async function allowClusterAction(cluster: TestCluster, principal: string): Promise<number> {
  const resource = {
    resourceType: ResourceType.CLUSTER,
    resourceName: 'kafka-cluster',
    resourcePatternType: PatternType.LITERAL
  }
  const creations = [
    {
      ...resource,
      principal,
      host: '*',
      operation: AclOperation.CLUSTER_ACTION,
      permissionType: AclPermissionType.ALLOW
    }
  ]
  for (let attempt = 0; attempt < 1000; attempt++) {
    for (const { server } of cluster.nodes.values()) {
      const [{ errorCode }] = (await server.metadata.callHere('createAcls', CreateAclsRequest.create({ creations })))
        .results
      if (errorCode !== ErrorCode.NOT_CONTROLLER) return errorCode
    }
    await setTimeout(30)
  }
  return ErrorCode.NOT_CONTROLLER
}
