// The decisions of the authorizer for requests with several resources, and the events that they give the audit log.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { REMOTE_LOG_METADATA_TOPIC } from '@odradek/base'
import { BrokerConfig } from '@odradek/config'
import { MetadataDelta, MetadataImage, type MetadataRecord, metadataRecord } from '@odradek/metadata'
import {
  AclOperation,
  AclPermissionType,
  ApiKey,
  apiKeys,
  ConfigResourceType,
  ErrorCode,
  PatternType,
  ResourceType
} from '@odradek/protocol'
import { CLUSTER_NAME, Identity } from '@odradek/security'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import {
  type Access,
  configsCode,
  describesTopics,
  filterAuthorized,
  filterGroupsByAssignedTopics,
  forEachItem,
  handleAdmitted,
  inOrder,
  needsCluster,
  unlessCluster
} from '../../src/access/access.ts'
import type { AuditEvent, AuditLog } from '../../src/access/audit-log.ts'
import { type Authorizer, authorizerFrom } from '../../src/access/authorizer.ts'
import { AuthorizerGate, authorizedClusterOperations, isClusterMember } from '../../src/access/gate.ts'
import { CLOSE_CONNECTION, NO_RESPONSE } from '../../src/request/handler.ts'
import { contextFor } from '../support/virtual-handlers.ts'

const { READ, WRITE, DESCRIBE, DELETE, ALTER, ALTER_CONFIGS, CLUSTER_ACTION } = AclOperation
const { TOPIC, GROUP, CLUSTER } = ResourceType
const {
  TOPIC_AUTHORIZATION_FAILED: NO_TOPIC,
  GROUP_AUTHORIZATION_FAILED: NO_GROUP,
  CLUSTER_AUTHORIZATION_FAILED: NO_CLUSTER
} = ErrorCode

const acl = (operation: number, resourceType: number, resourceName = CLUSTER_NAME) => ({
  id: `${operation}-${resourceType}-${resourceName}`,
  operation,
  resourceType,
  resourceName,
  patternType: PatternType.LITERAL,
  principal: 'User:ann',
  host: '*',
  permissionType: AclPermissionType.ALLOW
})
const allow = (...entry: Parameters<typeof acl>) => metadataRecord('AccessControlEntryRecord', 0, acl(...entry))

function change(base: MetadataImage, records: readonly MetadataRecord[]) {
  const delta = new MetadataDelta(base)
  for (const record of records) delta.replay(record)
  return [delta.apply({ offset: 1, epoch: 1, timestampMs: 1 }), delta] as const
}

function requestBy(name: string, fields: object = {}) {
  const identity = new Identity({ principal: { type: 'User', name }, host: '127.0.0.2', proof: 'PLAIN' })
  return contextFor(ApiKey.METADATA, 0, { identity, now: 0, ...fields })
}

function createNode(...records: MetadataRecord[]) {
  const world = new VirtualWorld()
  const events: string[] = []
  const text = ({ resource, outcome, detail = '' }: AuditEvent) => `${resource} ${outcome} ${detail}`.trim()
  const audit = partial<AuditLog>({
    log: (event: AuditEvent) => events.push(text(event)),
    logOnce: (event: AuditEvent) => events.push(`once ${text(event)}`),
    countOmitted: (principal: string) => events.push(`omitted ${principal}`)
  })
  const config = new BrokerConfig(
    new Map([['authorizer.class.name', 'org.apache.kafka.metadata.authorizer.StandardAuthorizer']])
  )
  const authorizer = authorizerFrom(config, world.logger, audit) as Authorizer
  const [image] = change(MetadataImage.EMPTY, records)
  authorizer.onImage(image)
  return { world, events, audit, authorizer, image, gate: new AuthorizerGate(authorizer, requestBy('ann')) }
}

test('the ACLs are those of the last image, even when its delta is missing or begins at another one', () => {
  for (const kind of ['each', 'last', 'none']) {
    const { authorizer, gate, image } = createNode(allow(READ, TOPIC, 'a'))
    const readable = () => [...'abc'].filter((name) => gate.shows(READ, TOPIC, name))
    assert.deepEqual(readable(), ['a'])
    const removal = metadataRecord('RemoveAccessControlEntryRecord', 0, { id: acl(READ, TOPIC, 'a').id })
    const between = change(image, [removal, allow(READ, TOPIC, 'b')])
    const [last, delta] = change(between[0], [allow(READ, TOPIC, 'c')])
    if (kind === 'each') authorizer.onImage(...between)
    authorizer.onImage(last, kind === 'none' ? undefined : delta)
    assert.deepEqual(readable(), ['b', 'c'], kind)
  }
})

test('only the refusals of named resources are audited, the first hundred of a request by name', () => {
  const { gate, events } = createNode(allow(READ, TOPIC, 'a'))
  assert.equal(gate.codeFor(READ, TOPIC, 'a'), 0)
  assert.equal(gate.shows(READ, TOPIC, 'b'), false)
  assert.deepEqual(events, [])
  for (let index = 1; index <= 101; index++) assert.equal(gate.codeFor(READ, GROUP, `g${index}`), NO_GROUP)
  assert.deepEqual(events.slice(99), ['once GROUP:g100 DENIED', 'omitted User:ann'])
  assert.equal(gate.codeFor(READ, GROUP, ''), NO_GROUP)
})

test("a principal's thousand refusals silence only its own lines, for ten seconds, and not the audit log", () => {
  const { authorizer, world, events } = createNode()
  const linesFor = (user: string, now: number) => {
    new AuthorizerGate(authorizer, requestBy(user, { now })).codeFor(READ, TOPIC, 'a')
    return world.lines.splice(0).length
  }
  for (let count = 0; count <= 1_000; count++) assert.equal(linesFor('ann', 50_000), 1)
  assert.equal(linesFor('ann', 59_999), 0)
  assert.equal(linesFor('bob', 59_999), 1)
  assert.equal(linesFor('ann', 60_000), 1)
  assert.equal(events.length, 1_004)
})

test('the permission of a broker lets it read and write the metadata of remote segments, and nothing more', () => {
  const node = createNode(allow(CLUSTER_ACTION, CLUSTER))
  const administrator = createNode(allow(ALTER, CLUSTER))
  const allowed = ({ gate }: typeof node, type: number, name = REMOTE_LOG_METADATA_TOPIC as string) =>
    [READ, WRITE, DESCRIBE, DELETE, ALTER, ALTER_CONFIGS].filter(
      (operation) => gate.codeFor(operation, type, name) === 0
    )
  assert.deepEqual(
    [allowed(node, TOPIC), allowed(node, GROUP), allowed(node, TOPIC, 'a'), allowed(administrator, TOPIC)],
    [[READ, WRITE, DESCRIBE], [], [], []]
  )
  const open = { authorizer: undefined }
  assert.deepEqual(
    [node, administrator, open].map((each) => isClusterMember(each, requestBy('ann'))),
    [true, false, true]
  )
  for (const each of [node, open]) assert.equal(isClusterMember(each, requestBy('ann', { isLoggingIn: true })), false)
  assert.deepEqual(
    [node, administrator].map((each) => authorizedClusterOperations(each, requestBy('ann'))),
    [0, (1 << ALTER) | (1 << DESCRIBE)]
  )
})

test('the settings of a topic, a group and a broker of one name need different permissions', () => {
  const types = [ConfigResourceType.TOPIC, ConfigResourceType.GROUP, ConfigResourceType.BROKER]
  for (const [index, record] of [
    allow(ALTER_CONFIGS, TOPIC, '1'),
    allow(ALTER_CONFIGS, GROUP, '1'),
    allow(ALTER_CONFIGS, CLUSTER)
  ].entries())
    assert.deepEqual(
      types.map((resourceType) => configsCode(ALTER_CONFIGS)({ resourceType, resourceName: '1' }, createNode(record))),
      ([NO_TOPIC, NO_GROUP, NO_CLUSTER] as number[]).with(index, 0)
    )
})

describe('a request for three resources', () => {
  type Names = { names: string[] }
  const each = (type: number) =>
    forEachItem<unknown, Names, Names, 'names'>('names', (name, { gate }) => gate.codeFor(READ, type, name))
  const shown = (type: number) =>
    filterAuthorized<unknown, Names, Names, 'names'>('names', (name, gate) => gate.shows(READ, type, name))
  const node = createNode(
    allow(READ, TOPIC, 'a'),
    allow(READ, TOPIC, 'b'),
    allow(READ, GROUP, 'b'),
    allow(READ, GROUP, 'c'),
    allow(DESCRIBE, CLUSTER)
  )

  function send<R>(access: Access<unknown, Names, R>, respond = (request: Names): unknown => request) {
    const handler = {
      api: apiKeys.get(ApiKey.METADATA),
      access,
      handle: (_: unknown, request: Names) => respond(request),
      failure: ({ names }: Names, errorCode: number) => ({ errorCode, names: names.map((name) => name + errorCode) })
    }
    return handleAdmitted(handler as never, node, { names: [...'abc'] }, requestBy('ann'))
  }

  test('keeps the refusals and filters of all checks, whether its handler waits or not', async () => {
    const byCode = forEachItem<unknown, Names, Names, 'names'>('names', (name) => ({ a: 1, c: 2 })[name] ?? 0)
    for (const [access, names] of [
      [inOrder(each(TOPIC), needsCluster(DESCRIBE), each(GROUP)), ['b', `c${NO_TOPIC}`, `a${NO_GROUP}`]],
      [inOrder(shown(TOPIC), shown(GROUP)), ['b']],
      [inOrder(shown(TOPIC), each(GROUP)), ['b', `a${NO_GROUP}`]],
      [unlessCluster(DESCRIBE, each(TOPIC)), [...'abc']],
      [unlessCluster(ALTER, byCode), ['b', 'a1', 'c2']]
    ] as const)
      assert.deepEqual([send(access), await send(access, async (request) => request)], [{ names }, { names }])
  })

  test('stays refused as a whole, whatever a later check allows', () => {
    const access = inOrder(
      describesTopics<unknown, Names, Names>(({ names }) => names),
      each(GROUP)
    )
    assert.deepEqual(
      send(access, () => assert.fail()),
      { errorCode: NO_TOPIC, names: [...'abc'].map((name) => name + NO_TOPIC) }
    )
  })

  test('closes the connection if it has no response to carry a refusal', () => {
    for (const silence of [NO_RESPONSE, CLOSE_CONNECTION])
      assert.deepEqual(
        [shown(TOPIC), each(TOPIC)].map((access) => send(access, () => silence)),
        [silence, CLOSE_CONNECTION]
      )
  })

  test('hides each group in which any member has or will get a hidden topic', () => {
    const topics = (names: string) => ({ topicPartitions: [...names].map((topicName) => ({ topicName })) })
    const groups = [
      { assignment: topics('ab') },
      { assignment: topics('ac') },
      { assignment: topics('a'), targetAssignment: topics('ac') }
    ].map((member, index) => ({ groupId: `g${index}`, errorCode: 0, members: [{ assignment: topics('a') }, member] }))
    const response = send(filterGroupsByAssignedTopics(), () => ({ groups })) as { groups: typeof groups }
    assert.deepEqual(
      response.groups.map(({ groupId, errorCode, members }) => [groupId, errorCode, members.length]),
      [
        ['g0', 0, 2],
        ['g1', NO_TOPIC, 0],
        ['g2', NO_TOPIC, 0]
      ]
    )
  })
})

describe('the audit log', () => {
  const failed = { errorCode: ErrorCode.INVALID_REQUEST }
  const done = { errorCode: ErrorCode.NONE }

  /** The handler throws a `response` that is an error. */
  async function eventsFor(key: number, request: object, response: unknown): Promise<string[]> {
    const { audit, events } = createNode()
    const handler = {
      api: apiKeys.get(key),
      handle: () => (response instanceof Error ? Promise.reject(response) : response),
      failure: (_: unknown, errorCode: number) => ({ errorCode })
    }
    const handling = Promise.resolve(
      handleAdmitted(handler as never, { audit, authorizer: undefined }, request, requestBy('ann'))
    )
    if (response instanceof Error) await assert.rejects(handling, response)
    else assert.equal(await handling, response)
    return events
  }

  test('has the outcome of each topic and group of a request that fails in part', async () => {
    const items = [
      { name: 'a', groupId: 'a', ...done, partitions: [done] },
      { name: 'b', groupId: 'b', ...failed, partitions: [done, failed] }
    ]
    for (const [key, list, type] of [
      [ApiKey.CREATE_TOPICS, 'topics', 'TOPIC'],
      [ApiKey.DELETE_TOPICS, 'responses', 'TOPIC'],
      [ApiKey.CREATE_PARTITIONS, 'results', 'TOPIC'],
      [ApiKey.DELETE_RECORDS, 'topics', 'TOPIC'],
      [ApiKey.DELETE_GROUPS, 'results', 'GROUP']
    ] as const)
      assert.deepEqual(await eventsFor(key, {}, { [list]: items }), [`${type}:a DONE`, `${type}:b INVALID_REQUEST`])
  })

  test('matches the details of each setting, ACL, quota and user to its outcome', async () => {
    const resources = [
      [ConfigResourceType.TOPIC, 'a'],
      [ConfigResourceType.GROUP, 'a'],
      [ConfigResourceType.TOPIC, 'b']
    ].map(([resourceType, resourceName], index) => ({ resourceType, resourceName, configs: [{ name: `s${index}` }] }))
    const responses = [{ ...resources[2], ...failed }, resources[1]]
    assert.deepEqual(await eventsFor(ApiKey.ALTER_CONFIGS, { resources }, { responses }), [
      'TOPIC:b INVALID_REQUEST s2',
      'GROUP:a DONE s1'
    ])
    const creations = [acl(READ, TOPIC, 'a'), { ...acl(READ, GROUP, 'b'), resourcePatternType: PatternType.PREFIXED }]
    const rule = 'ALLOW READ for User:ann from *'
    assert.deepEqual(await eventsFor(ApiKey.CREATE_ACLS, { creations }, { results: [done, failed] }), [
      `TOPIC:a DONE ${rule}`,
      `GROUP:b INVALID_REQUEST ${rule}, by prefix`
    ])
    const filterResults = [failed, { matchingAcls: [creations[0], { ...creations[1], ...failed }] }]
    assert.deepEqual(await eventsFor(ApiKey.DELETE_ACLS, {}, { filterResults }), [
      'CLUSTER:kafka-cluster INVALID_REQUEST',
      `TOPIC:a DONE ${rule}`,
      `GROUP:b INVALID_REQUEST ${rule}`
    ])
    const entries = ['a', null].map((entityName) => ({
      entity: [{ entityType: 'user', entityName }],
      ops: [{ key: 'k', value: 1, remove: entityName === null }]
    }))
    assert.deepEqual(await eventsFor(ApiKey.ALTER_CLIENT_QUOTAS, { entries }, { entries: [done, failed] }), [
      'QUOTA:user=a DONE k=1',
      'QUOTA:user=<default> INVALID_REQUEST k removed'
    ])
    const results = [{ user: 'a', ...failed }, { user: 'c' }]
    assert.deepEqual(
      await eventsFor(ApiKey.ALTER_USER_SCRAM_CREDENTIALS, { deletions: [{ name: 'b' }, { name: 'c' }] }, { results }),
      ['USER:a INVALID_REQUEST password set', 'USER:c DONE password removed']
    )
  })

  test('has the commits of outsiders once a minute, and none of members', async () => {
    const commit = (memberId: string, generationIdOrMemberEpoch: number) =>
      eventsFor(
        ApiKey.OFFSET_COMMIT,
        { groupId: 'g', memberId, generationIdOrMemberEpoch },
        { topics: [{ partitions: [done, failed, done] }] }
      )
    assert.deepEqual(
      [await commit('', -1), await commit('m', -1), await commit('', 0)],
      [['once GROUP:g INVALID_REQUEST'], [], []]
    )
  })

  test('has an action whose handler throws', async () => {
    assert.deepEqual(await eventsFor(ApiKey.UNREGISTER_BROKER, {}, new Error('planned')), [
      'CLUSTER:kafka-cluster UNKNOWN_SERVER_ERROR'
    ])
  })
})
