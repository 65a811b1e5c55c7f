// Apache Kafka needs the same permissions for each API as the table (packages/node/broker/test/support/access-cases.ts) has:
// the same requests of a user without permissions, and with just enough of them, against Apache Kafka and against
// Odradek.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { brokerHandlers } from '@odradek/broker'
import { Kafka } from '@odradek/client'
import {
  AclOperation,
  errorByCode,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  type MessageCodec,
  OffsetCommitRequest,
  OffsetCommitResponse,
  ResourceType
} from '@odradek/protocol'
import { plainMechanism } from '@odradek/security'
import { ClientConnection } from '@odradek/transport'
import { createNodeWorld } from '@odradek/world/node'
import { type AccessCase, brokerAccess, type Need } from '../../packages/node/broker/test/support/access-cases.ts'
import { requestBodies } from '../../packages/node/broker/test/support/requests.ts'
import { eventually } from '../client/eventually.ts'
import { type BrokerKind, freePort, startBroker } from '../support/brokers.ts'
import { kafkaClassPath, toolchain } from '../support/toolchains.ts'

const plainModule = 'org.apache.kafka.common.security.plain.PlainLoginModule'
const codes: Readonly<Record<number, string>> = {
  [ResourceType.TOPIC]: 'TOPIC_AUTHORIZATION_FAILED',
  [ResourceType.GROUP]: 'GROUP_AUTHORIZATION_FAILED',
  [ResourceType.CLUSTER]: 'CLUSTER_AUTHORIZATION_FAILED',
  [ResourceType.TRANSACTIONAL_ID]: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
  [ResourceType.USER]: 'DELEGATION_TOKEN_AUTHORIZATION_FAILED'
}
/** A broker of Apache Kafka applies a decision of the controller a little later. */
const PATIENCE_MS = 30_000
const judged = Object.entries(brokerAccess)
const patterns = {
  literal: () => ({}),
  prefixed: (name: string) => ({ resourceName: name.slice(0, 2), patternType: 'PREFIXED' as const }),
  wildcard: () => ({ resourceName: '*' })
}

const nameIn = (table: Readonly<Record<string, number>>, value: number): string =>
  Object.keys(table).find((name) => table[name] === value) ?? assert.fail(String(value))

function codesIn(value: unknown): string[] {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return []
  return Object.entries(value).flatMap(([key, item]) =>
    /errorCode$/i.test(key) ? [errorByCode(item as number).name] : codesIn(item)
  )
}

for (const kind of ['odradek', 'apache'] as const satisfies readonly BrokerKind[]) {
  test(`every API of ${kind} needs the permissions in the table`, { timeout: 280_000 }, async (t) => {
    if (kind === 'apache' && toolchain(t, 'Java and Apache Kafka', kafkaClassPath) === undefined) return
    const port = await freePort()
    await using broker = await startBroker({
      kind,
      listeners: { CLIENTS: { port, protocol: 'SASL_PLAINTEXT' } },
      overrides: {
        'listener.name.clients.sasl.enabled.mechanisms': 'PLAIN',
        'listener.name.clients.plain.sasl.jaas.config': `${plainModule} required user_alice="alice-secret";`,
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:ANONYMOUS'
      }
    })
    await using kafka = new Kafka({ brokers: broker.bootstrapServers })
    const admin = kafka.admin()
    await admin.createTopics(['topic'])
    const topicId = (await eventually(() => admin.describeTopics(['topic']), PATIENCE_MS)).get('topic')?.topicId ?? ''
    const world = createNodeWorld({ logLevel: 'OFF', onHalt: (reason) => assert.fail(reason) })
    const plain = await ClientConnection.connect({ world, host: 'localhost', port: broker.port })
    await commitOffset(plain)
    plain.close()
    let alice: ClientConnection | undefined
    const ask = async (name: string, { version, body }: AccessCase): Promise<object> => {
      const handler = [...brokerHandlers().values()].find(({ api }) => api.name === name) ?? assert.fail(name)
      if (alice === undefined || alice.isClosed)
        alice = await ClientConnection.connect({
          world,
          host: 'localhost',
          port,
          security: { sasl: plainMechanism('alice', 'alice-secret') }
        })
      const asked = version ?? handler.maxVersion
      const request = body ?? requestBodies({ topicId })[name](asked).good
      return (await alice.send(handler.request as MessageCodec<object>, handler.response, request, {
        version: asked
      })) as object
    }
    const wrong = await differences(admin, ask)
    alice?.close()
    assert.deepEqual(wrong, [])
  })
}

/** The cells of the table that the broker answers otherwise. */
async function differences(
  admin: ReturnType<Kafka['admin']>,
  ask: (name: string, entry: AccessCase) => Promise<object>
): Promise<string[]> {
  const wrong: string[] = []
  const holds = async (name: string, outcome: 'served' | 'refused', cell: string): Promise<void> => {
    const entry = brokerAccess[name]
    const isRight = (response: object): boolean => {
      if (entry.shows !== undefined)
        return entry.shows(response as Record<string, unknown[]>) === (outcome === 'served')
      if (outcome === 'refused') return codesIn(response).includes(codes[entry.ways[0][0].type])
      return !codesIn(response).some((code) => code.endsWith('AUTHORIZATION_FAILED'))
    }
    const until = performance.now() + PATIENCE_MS
    let response: object | string = ''
    do response = await ask(name, entry).catch((error: Error) => error.message)
    while (!(typeof response === 'object' && isRight(response)) && performance.now() < until)
    if (typeof response === 'string' || !isRight(response))
      wrong.push(`${name} ${cell}: ${typeof response === 'string' ? response : codesIn(response)}`)
  }
  const clear = () => admin.deleteAcls([{ principal: 'User:alice' }])
  for (const [name, { ways }] of judged) {
    if (ways[0].length > 0) await holds(name, 'refused', 'without rights')
    for (const way of ways) {
      const acls = way.map(bindingOf)
      if (acls.length > 0) await admin.createAcls(acls)
      await holds(
        name,
        'served',
        `with ${acls.map(({ operation, resourceType }) => `${operation} ${resourceType}`).join(', ')}`
      )
      if (acls.length > 0) await clear()
    }
  }
  // The entries of a pattern are created for all APIs at once, because each change takes Apache Kafka a while.
  const guarded = judged.filter(([, { ways }]) => ways[0].length > 0).map(([name]) => name)
  const needs = guarded.flatMap((name) => brokerAccess[name].ways.flat()).map(bindingOf)
  for (const [pattern, change] of Object.entries(patterns)) {
    const all = needs.map((acl) =>
      acl.resourceName === 'kafka-cluster' ? acl : { ...acl, ...change(acl.resourceName) }
    )
    const acls = [...new Map(all.map((acl) => [JSON.stringify(acl), acl])).values()]
    for (const permission of ['ALLOW', 'DENY'] as const) {
      await admin.createAcls(acls.map((acl) => ({ ...acl, permission })))
      // DeleteTopics reports a missing topic before a missing permission.
      if (permission === 'DENY') await admin.createTopics(['doomed'], { ifNotExists: true })
      for (const name of guarded)
        await holds(name, permission === 'ALLOW' ? 'served' : 'refused', `${pattern} ${permission}`)
    }
    await clear()
  }
  return wrong
}

function bindingOf({ operation, type, name }: Need) {
  return {
    resourceType: nameIn(ResourceType, type) as 'TOPIC',
    resourceName: name,
    principal: 'User:alice',
    operation: nameIn(AclOperation, operation) as 'READ'
  }
}

/** Commits an offset, so that the group appears in listings. */
async function commitOffset(connection: ClientConnection): Promise<void> {
  const topics = [{ name: 'topic', partitions: [{ partitionIndex: 0, committedOffset: 1 }] }]
  for (const until = performance.now() + 30_000; performance.now() < until;) {
    await connection.send(
      FindCoordinatorRequest,
      FindCoordinatorResponse,
      { keyType: 0, coordinatorKeys: ['group'] },
      { version: 4 }
    )
    const response = await connection.send(
      OffsetCommitRequest,
      OffsetCommitResponse,
      { groupId: 'group', topics },
      { version: 7 }
    )
    if (response.topics[0].partitions[0].errorCode === 0) return
  }
  assert.fail('the coordinator does not load')
}
