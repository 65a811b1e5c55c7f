// The cost of security: a produce request among 10,000 ACLs and a crowd of SCRAM logins.
import assert from 'node:assert/strict'
import { pbkdf2Sync, randomUUID } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import * as protocol from '@odradek/protocol'
import { scramMechanism } from '@odradek/security'
import { RawClient } from '../../packages/broker/test/support/raw-client.ts'
import { type BrokerProcess, freePort } from '../../test/interop/support/brokers.ts'
import { ask } from '../../test/interop/support/secured.ts'
import { Bystander } from '../clients/bystander.ts'
import { cpuSeconds, type Figures, type Scenario, withBroker } from '../support.ts'

const { AclOperation, AclPermissionType, PatternType, ResourceType } = protocol
const RECORD_BYTES = 1000
const ACLS = 10_000
const LOGINS = 1_000
/** Apache Kafka answers a change before its broker has applied it. */
const SETTLE_MS = 500

async function createLoadTopic({ port }: BrokerProcess): Promise<void> {
  const topics = [{ name: 'load', numPartitions: 1, replicationFactor: 1 }]
  const response = await ask({ port }, protocol.CreateTopicsRequest, protocol.CreateTopicsResponse, {
    topics,
    timeoutMs: 60_000
  })
  assert.equal(response.topics[0].errorCode, 0)
  await setTimeout(SETTLE_MS)
}

/**
 * Literal and prefixed entries of other users, a tenth of them on the topic of the load, and one that allows the load.
 */
async function createAcls({ port }: BrokerProcess): Promise<void> {
  const all = Array.from({ length: ACLS }, (_, index) => ({
    resourceType: ResourceType.TOPIC,
    resourceName: index % 10 === 0 ? 'load' : `load-${index}`,
    resourcePatternType: index % 2 === 0 ? PatternType.LITERAL : PatternType.PREFIXED,
    principal: `User:user-${index}`,
    host: '*',
    operation: AclOperation.WRITE,
    permissionType: AclPermissionType.ALLOW
  }))
  for (let at = 0; at < ACLS; at += 1000) {
    const { results } = await ask({ port }, protocol.CreateAclsRequest, protocol.CreateAclsResponse, {
      creations: all.slice(at, at + 1000)
    })
    assert.ok(results.every(({ errorCode }) => errorCode === 0))
  }
}

/** Requests have one batch of 16 KB and five are in flight, as with the defaults of Java's producer. */
async function produce(client: RawClient, requests: number): Promise<void> {
  const records = protocol.encodeBatch({
    records: Array.from({ length: 16 }, () => ({ timestamp: Date.now(), value: Buffer.alloc(RECORD_BYTES) }))
  })
  const request = { acks: -1, timeoutMs: 30_000, topicData: [{ name: 'load', partitionData: [{ index: 0, records }] }] }
  for (let answered = 0, sent = 0; answered < requests; answered++) {
    for (; sent < Math.min(requests, answered + 5); sent++) client.request(protocol.ProduceRequest, 9, request)
    const { body } = await client.response(protocol.ProduceResponse, 9)
    assert.equal(body.responses[0].partitionResponses[0].errorCode, 0)
  }
}

/** The two brokers take short turns, because the speed of a machine drifts by more than the difference between them. */
async function compareProduce(
  brokers: readonly [open: BrokerProcess, guarded: BrokerProcess],
  ports: readonly number[],
  turns: number
): Promise<Figures> {
  const requests = 500
  await Promise.all(brokers.map(createLoadTopic))
  await createAcls(brokers[1])
  const clients = await Promise.all(ports.map((port) => RawClient.connect(port, { answerTimeoutMs: 60_000 })))
  for (const client of clients) {
    await client.call(protocol.SaslHandshakeRequest, protocol.SaslHandshakeResponse, 1, { mechanism: 'PLAIN' })
    await client.call(protocol.SaslAuthenticateRequest, protocol.SaslAuthenticateResponse, 2, {
      authBytes: Buffer.from('\0user-0\0secret')
    })
  }
  for (const client of clients) await produce(client, (turns / 2) * requests)
  const before = brokers.map(({ pid }) => cpuSeconds(pid))
  for (let turn = 0; turn < turns; turn++)
    for (const client of turn % 2 === 0 ? clients : clients.toReversed()) await produce(client, requests)
  const seconds = brokers.map(({ pid }, index) => cpuSeconds(pid) - before[index])
  for (const client of clients) client.close()
  const [withoutAuthorizerCpuUs, withAclsCpuUs] = seconds.map((sum) => (sum * 1e6) / (turns * requests))
  return { withoutAuthorizerCpuUs, withAclsCpuUs, percentMoreCpu: (withAclsCpuUs / withoutAuthorizerCpuUs - 1) * 100 }
}

const amongAcls: Scenario = {
  name: 'security: a produce request of 16 KB with 10,000 ACLs',
  targets: { percentMoreCpu: { absoluteAtMost: 3 } },
  async run(kind, quick) {
    const ports = [await freePort(), await freePort()]
    const authorizer = {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS'
    }
    const [withoutAcls, withAcls] = [{}, authorizer].map((more, index) => ({
      listeners: { CLIENTS: { port: ports[index], protocol: 'SASL_PLAINTEXT' } },
      overrides: {
        'sasl.enabled.mechanisms': 'PLAIN',
        'listener.name.clients.plain.sasl.jaas.config':
          'org.apache.kafka.common.security.plain.PlainLoginModule required user_user-0="secret";',
        ...more
      }
    }))
    return await withBroker(kind, withoutAcls, (open) =>
      withBroker(kind, withAcls, (guarded) => compareProduce([open, guarded], ports, quick ? 8 : 60))
    )
  }
}

/** All clients connect before any sends its credentials, because the accepting of connections would space them out. */
async function logIn(port: number, count: number): Promise<RawClient[]> {
  const mechanism = scramMechanism({
    mechanism: 'SCRAM-SHA-512',
    username: 'alice',
    password: 'secret',
    nonce: randomUUID
  })
  const connect = async (): Promise<RawClient> => {
    const client = await RawClient.connect(port, { answerTimeoutMs: 60_000 })
    await client.call(protocol.SaslHandshakeRequest, protocol.SaslHandshakeResponse, 1, { mechanism: mechanism.name })
    return client
  }
  const authenticate = async (client: RawClient): Promise<RawClient> => {
    const exchange = await mechanism.begin()
    for (let authBytes = exchange.step(undefined); authBytes !== undefined; ) {
      const response = await client.call(protocol.SaslAuthenticateRequest, protocol.SaslAuthenticateResponse, 2, {
        authBytes
      })
      assert.equal(response.errorCode, 0)
      authBytes = exchange.step(response.authBytes)
    }
    return client
  }
  const clients = await Promise.all(Array.from({ length: count }, connect))
  return await Promise.all(clients.map(authenticate))
}

const crowdOfLogins: Scenario = {
  name: 'security: 1,000 SCRAM logins at once',
  targets: { longestWaitOfOthersMs: { absoluteAtMost: 20 } },
  async run(kind) {
    const port = await freePort()
    const overrides = {
      'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
      'listener.name.clients.scram-sha-512.sasl.jaas.config':
        'org.apache.kafka.common.security.scram.ScramLoginModule required;',
      'socket.listen.backlog.size': String(LOGINS)
    }
    return await withBroker(
      kind,
      { listeners: { CLIENTS: { port, protocol: 'SASL_PLAINTEXT' } }, overrides },
      async (broker) => {
        const salt = Buffer.from('salt')
        const upsertions = [
          {
            name: 'alice',
            mechanism: 2,
            iterations: 4096,
            salt,
            saltedPassword: pbkdf2Sync('secret', salt, 4096, 64, 'sha512')
          }
        ]
        await ask(
          { port: broker.port },
          protocol.AlterUserScramCredentialsRequest,
          protocol.AlterUserScramCredentialsResponse,
          {
            upsertions
          }
        )
        await setTimeout(SETTLE_MS)
        const clients = await logIn(port, 10)
        await using bystander = await Bystander.start({ port: broker.port })
        const beganMs = performance.now()
        const { result, waitsMs } = await bystander.during(() => logIn(port, LOGINS))
        const allLoginsMs = performance.now() - beganMs
        for (const client of [...clients, ...result]) client.close()
        return { longestWaitOfOthersMs: waitsMs[waitsMs.length - 1], allLoginsMs }
      }
    )
  }
}

export const securityScenarios: Scenario[] = [amongAcls, crowdOfLogins]
