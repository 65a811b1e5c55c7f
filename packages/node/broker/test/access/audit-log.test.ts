import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import {
  AlterUserScramCredentialsRequest,
  AlterUserScramCredentialsResponse,
  CreateTopicsRequest,
  CreateTopicsResponse,
  DeleteTopicsRequest,
  DeleteTopicsResponse,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  ProduceRequest,
  SaslAuthenticateRequest,
  SaslAuthenticateResponse,
  SaslHandshakeRequest,
  SaslHandshakeResponse
} from '@odradek/protocol'
import { Identity } from '@odradek/security'
import type { Disk, World } from '@odradek/world'
import { createMemoryDisk, createNodeWorld } from '@odradek/world/node'
import { handleAdmitted } from '../../src/access/access.ts'
import { type AuditEvent, AuditLog } from '../../src/access/audit-log.ts'
import { brokerHandlers } from '../../src/node/handler-tables.ts'
import type { RequestContext } from '../../src/request/handler.ts'
import { RawClient } from '../support/raw-client.ts'
import { createRequestContext } from '../support/request-context.ts'
import { requestBodies } from '../support/requests.ts'
import { batchOf, createTopic, startBroker, type TestBroker } from '../support/test-broker.ts'

const path = '/data/audit.log'
const refusal: AuditEvent = {
  principal: 'User:alice',
  client: '10.0.0.9',
  listener: 'CLIENTS',
  request: 'Produce',
  operation: 'WRITE',
  resource: 'TOPIC:orders',
  outcome: 'DENIED'
}

type Line = Partial<AuditEvent> & { time?: string; repeats?: number; others?: number; lost?: number }

const withoutHash = (line: string): Line => JSON.parse(line, (key, value) => (key === 'previous' ? undefined : value))

async function textIn(disk: Disk, file = path): Promise<string> {
  return (await disk.readFile(file)).toString('latin1')
}

async function linesIn(disk: Disk, file = path): Promise<Line[]> {
  const lines = (await textIn(disk, file)).split('\n')
  assert.equal(lines.pop(), '')
  return lines.map(withoutHash)
}

async function setUp(disk: Disk = createMemoryDisk()): Promise<{ disk: Disk; log: AuditLog; world: World }> {
  await disk.mkdir('/data')
  const quiet = { log: () => undefined, isEnabled: () => false }
  const world = createNodeWorld({ disk, logger: quiet })
  const log = new AuditLog(world, path)
  await log.open()
  return { disk, log, world }
}

test('a name sent by a client stays one field of one line, whatever characters it has', async () => {
  const { disk, log } = await setUp()
  const resource = 'TOPIC:a"}\n{"principal":"User:admin"}\r\u0085\u2028\u2029\u001b[2J\u202e\ud800'
  log.logOnce({ ...refusal, resource })
  log.logOnce({ ...refusal, resource: 'x'.repeat(30_000) })
  await log.close()
  const text = await textIn(disk)
  assert.match(text, /^[ -~]+\n[ -~]+\n$/)
  const [first, second] = await linesIn(disk)
  assert.equal(first.resource, resource)
  assert.ok((second.resource as string).length < 1_100)
})

test('refusals in large numbers are counted: the same one repeated, and many different ones of a principal', async () => {
  const { disk, log } = await setUp()
  for (let index = 0; index < 10_000; index++) log.logOnce(refusal)
  for (let index = 0; index < 10_000; index++)
    log.logOnce({ ...refusal, principal: 'User:mallory', resource: `TOPIC:${index}` })
  log.logOnce({ ...refusal, principal: 'User:bob' })
  await log.close()
  const lines = await linesIn(disk)
  const of = (name: string) => lines.filter(({ principal }) => principal === name)
  assert.equal(of('User:alice').length, 2)
  assert.equal(of('User:alice')[1].repeats, 9_999)
  assert.equal(of('User:mallory').length, 101)
  assert.equal(of('User:mallory')[100].others, 9_900)
  assert.equal(of('User:bob').length, 1)
})

test('lines keep their order, and continue in a new file after the old one is moved away', async () => {
  const { disk, log, world } = await setUp()
  for (let index = 0; index < 500; index++) log.log({ ...refusal, resource: String(index) })
  while ((await linesIn(disk)).length < 500)
    await new Promise<void>((resolve) => void world.timers.schedule(1, resolve))
  await disk.rename(path, '/data/audit.1')
  log.log({ ...refusal, resource: 'later' })
  await log.close()
  const old = (await linesIn(disk, '/data/audit.1')).map(({ resource }) => resource)
  assert.deepEqual(
    old,
    Array.from({ length: 500 }, (_, index) => String(index))
  )
  assert.deepEqual(
    (await linesIn(disk)).map(({ resource }) => resource),
    ['later']
  )
})

test('each line has the hash of the line before it, over a restart and a move of the file', async () => {
  const { disk, log, world } = await setUp()
  for (const resource of ['a', 'b', 'c']) log.log({ ...refusal, resource })
  await log.close()
  const again = new AuditLog(world, path)
  await again.open()
  await disk.rename(path, `${path}.1`)
  again.log(refusal)
  await again.close()
  const lines = ((await textIn(disk, `${path}.1`)) + (await textIn(disk))).split(/(?<=\n)/)
  const hashes = lines.slice(0, 3).map((line) => createHash('sha256').update(line).digest('hex'))
  assert.deepEqual(
    lines.map((line) => JSON.parse(line).previous),
    ['', ...hashes]
  )
})

test('a line truncated by a crash stays alone on its line', async () => {
  const disk = createMemoryDisk()
  await disk.mkdir('/data')
  await disk.writeFileAtomic(path, Buffer.from('{"time":"20'))
  const { log } = await setUp(disk)
  log.log(refusal)
  await log.close()
  const [cut, whole] = (await textIn(disk)).split('\n')
  assert.equal(cut, '{"time":"20')
  assert.equal((JSON.parse(whole) as Line).resource, 'TOPIC:orders')
})

test('a stalled disk drops lines instead of using memory, and the file reports their number', async () => {
  const memory = createMemoryDisk()
  const gate = Promise.withResolvers<void>()
  let isHeld = false
  const open: Disk['open'] = async (file, mode) => {
    if (isHeld) await gate.promise
    return memory.open(file, mode)
  }
  const { log } = await setUp(
    new Proxy(memory, { get: (disk, key) => (key === 'open' ? open : Reflect.get(disk, key).bind(disk)) })
  )
  isHeld = true
  const told = 20_000
  for (let index = 0; index < told; index++) log.log({ ...refusal, resource: 'x'.repeat(900) })
  gate.resolve()
  await log.close()
  const lines = await linesIn(memory)
  const lost = lines.at(-1)?.lost ?? 0
  assert.ok((await textIn(memory)).length < 9 * 1024 * 1024)
  assert.equal(lines.length - 1 + lost, told)
})

// ---- in a broker

const contextOf = (apiKey: number, apiVersion: number, name: string): RequestContext =>
  createRequestContext({
    apiKey,
    apiVersion,
    listenerName: 'CLIENTS',
    identity: new Identity({ principal: { type: 'User', name }, host: '10.0.0.9', proof: 'PLAIN' })
  })

async function ask(
  broker: TestBroker,
  user: string,
  apiKey: number,
  version: number,
  request: unknown
): Promise<unknown> {
  const handler = brokerHandlers().get(apiKey)
  assert.ok(handler !== undefined)
  return handleAdmitted(handler, broker.server, request, contextOf(apiKey, version, user))
}

test('the lines in the guide match those that a broker writes', async () => {
  const guide = readFileSync(join(import.meta.dirname, '../../../../../docs/operate/secure/audit-log.md'), 'utf8')
  assert.match(guide, /^odradek\.audit\.log=/m)
  const expected = (/```json\n([\s\S]*?)\n```/.exec(guide)?.[1] ?? '')
    .split('\n')
    .map((line) => ({ ...withoutHash(line), time: '' }))
  const disk = createMemoryDisk()
  const overrides = {
    'odradek.audit.log': path,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS;User:admin'
  }
  await disk.mkdir('/data')
  const broker = await startBroker({ disk, overrides })
  try {
    await createTopic(await broker.connect(), 'orders')
    const topicData = [{ name: 'orders', partitionData: [{ index: 0, records: batchOf('a') }] }]
    await ask(broker, 'alice', 0, 12, ProduceRequest.create({ acks: 1, topicData }))
    const configs = [{ name: 'retention.ms', configOperation: 0, value: '3600000' }]
    const resources = [{ resourceType: 2, resourceName: 'orders', configs }]
    await ask(broker, 'admin', 44, 1, IncrementalAlterConfigsRequest.create({ resources }))
  } finally {
    await broker[Symbol.asyncDispose]()
  }
  const lines = (await linesIn(disk)).filter(({ principal }) => principal !== 'User:ANONYMOUS')
  assert.deepEqual(
    lines.map((line) => ({ ...line, time: '' })),
    expected
  )
  assert.ok(Math.abs(Date.parse(lines[0].time ?? '') - Date.now()) < 60_000)
})

test('actions are logged with their result, validations are not logged, and no secret is', async () => {
  const disk = createMemoryDisk()
  await disk.mkdir('/data')
  const broker = await startBroker({ disk, overrides: { 'odradek.audit.log': path } })
  const secret = 'c2VjcmV0LW9mLWFsaWNl'
  try {
    const client = await broker.connect()
    const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: 1 }]
    await client.call(CreateTopicsRequest, CreateTopicsResponse, 7, { topics, validateOnly: true })
    await client.call(CreateTopicsRequest, CreateTopicsResponse, 7, { topics })
    await client.call(CreateTopicsRequest, CreateTopicsResponse, 7, { topics })
    const configs = [{ name: 'ssl.keystore.password', configOperation: 0, value: secret }]
    const resources = [{ resourceType: 4, resourceName: '1', configs }]
    await client.call(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, 1, { resources })
    const password = Buffer.from(secret.repeat(4)).subarray(0, 64)
    const upsertions = [{ name: 'alice', mechanism: 2, iterations: 4096, salt: password, saltedPassword: password }]
    await client.call(AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, 0, { upsertions })
    await client.call(DeleteTopicsRequest, DeleteTopicsResponse, 5, { topicNames: ['orders'], timeoutMs: 5_000 })
  } finally {
    await broker[Symbol.asyncDispose]()
  }
  const lines = await linesIn(disk)
  assert.deepEqual(
    lines
      .filter(({ request }) => request !== 'IncrementalAlterConfigs')
      .map(({ operation, resource, outcome }) => [operation, resource, outcome]),
    [
      ['CREATE', 'TOPIC:orders', 'DONE'],
      ['CREATE', 'TOPIC:orders', 'TOPIC_ALREADY_EXISTS'],
      ['ALTER', 'USER:alice', 'DONE'],
      ['DELETE', 'TOPIC:orders', 'DONE']
    ]
  )
  assert.equal(lines.find(({ request }) => request === 'IncrementalAlterConfigs')?.detail, 'ssl.keystore.password')
  assert.doesNotMatch(await textIn(disk), new RegExp(secret))
})

test('every request that changes something for others is logged', async () => {
  const disk = createMemoryDisk()
  await disk.mkdir('/data')
  const broker = await startBroker({ disk, overrides: { 'odradek.audit.log': path } })
  const bodies = requestBodies({ topicId: await createTopic(await broker.connect(), 'topic') })
  const changing =
    /^(Create|Delete|Alter|IncrementalAlter|Renew|Expire|OffsetDelete|ElectLeaders|UpdateFeatures|Unregister)/
  const names = Object.keys(bodies).filter(
    (name) => changing.test(name) && !/ShareGroupState|AlterPartition$/.test(name)
  )
  assert.ok(names.length >= 20)
  try {
    for (const name of names) {
      const handler = [...brokerHandlers().values()].find(({ api }) => api.name === name)
      if (handler === undefined) continue
      const version = handler.maxVersion
      const body = handler.request.create(bodies[name](version).bad)
      await ask(broker, 'admin', handler.api.key, version, body)
    }
  } finally {
    await broker[Symbol.asyncDispose]()
  }
  const told = new Set(
    (await linesIn(disk)).filter(({ principal }) => principal === 'User:admin').map(({ request }) => request)
  )
  assert.deepEqual(
    names.filter((name) => !told.has(name)),
    []
  )
})

test('a wrong password is logged without the password', async () => {
  const disk = createMemoryDisk()
  await disk.mkdir('/data')
  const module = 'org.apache.kafka.common.security.plain.PlainLoginModule'
  const overrides = {
    'odradek.audit.log': path,
    listeners: 'PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0,CLIENTS://127.0.0.1:0',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT',
    'listener.name.clients.sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.clients.plain.sasl.jaas.config': `${module} required user_alice="alice-secret";`
  }
  const broker = await startBroker({ disk, overrides })
  try {
    const client = await RawClient.connect(
      broker.server.listeners.find(({ name }) => name === 'CLIENTS')?.port as number
    )
    await client.call(SaslHandshakeRequest, SaslHandshakeResponse, 1, { mechanism: 'PLAIN' })
    const authBytes = Buffer.from('\0alice-secret\0my-other-secret')
    await client.call(SaslAuthenticateRequest, SaslAuthenticateResponse, 2, { authBytes })
    client.close()
  } finally {
    await broker[Symbol.asyncDispose]()
  }
  const [{ time: _, ...line }, ...others] = await linesIn(disk)
  assert.deepEqual(others, [])
  assert.deepEqual(line, {
    principal: 'User:ANONYMOUS',
    client: '127.0.0.1',
    listener: 'CLIENTS',
    request: 'SaslAuthenticate',
    operation: 'AUTHENTICATE',
    resource: 'CLUSTER:kafka-cluster',
    outcome: 'DENIED'
  })
})

test('an invalid path is reported when the node starts', async () => {
  await assert.rejects(startBroker({ overrides: { 'odradek.audit.log': '/nowhere/audit.log' } }), {
    code: 'AUDIT_LOG_UNWRITABLE'
  })
})
