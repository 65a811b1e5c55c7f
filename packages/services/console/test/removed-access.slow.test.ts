// Removing a user, a password or a token ends its access on every node, and the console refuses changes that would not.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { BrokerServer } from '@odradek/broker'
import { Kafka, type SaslOptions } from '@odradek/client'
import { firstCause } from '@odradek/operations'
import { createConsoleServer, listenForConsole, Visits } from '@odradek/server/console'
import { startKafka } from 'odradek'
import { pageRoutes } from '../src/pages/pages.ts'

const PLAIN =
  'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="pw" user_admin="pw"'
const JAAS = 'listener.name.plaintext.plain.sasl.jaas.config'
const cluster = await startKafka({
  brokers: 2,
  logLevel: 'OFF',
  config: {
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name': 'PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    [JAAS]: `${PLAIN} user_pat="pw";`,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin;User:ANONYMOUS;User:ops;User:reader;User:pat;User:owner;User:issuer',
    'delegation.token.secret.key': 'key',
    'connection.failed.authentication.delay.ms': 0
  }
})
const brokers = cluster.bootstrapServers
const servers = cluster.brokers.map((broker) => (broker as unknown as { server: BrokerServer }).server)
const silent = { isEnabled: () => false, log: () => {} }
const connect = (username: string, more: object = {}) =>
  new Kafka({
    brokers,
    logger: silent,
    sasl: { mechanism: 'SCRAM-SHA-512', username, password: 'pw', ...more } as SaslOptions
  })
const connectByToken = (id: string, hmac: Buffer) =>
  new Kafka({
    brokers,
    logger: silent,
    'security.protocol': 'SASL_PLAINTEXT',
    'sasl.mechanism': 'SCRAM-SHA-512',
    'sasl.jaas.config': `org.apache.kafka.common.security.scram.ScramLoginModule required username="${id}" password="${hmac.toString('base64')}" tokenauth="true";`
  })
const root = connect('admin', { mechanism: 'PLAIN' })
const admin = root.admin()
const visits = new Visits({ brokers, settings: { 'security.protocol': 'SASL_PLAINTEXT' }, hasLogin: true })
const server = await listenForConsole({ host: '127.0.0.1', port: 0 }, async () => createConsoleServer(visits))
after(async () => {
  await server.close()
  await root.close()
  await cluster.close()
})
await admin.createTopics([{ name: 'orders', replicasAssignments: { 0: [1], 1: [2] } }])

/** With `form`, sends a POST that confirms the current state. Returns the status and the body. */
async function visit(login: string, path: string, form?: Record<string, string>): Promise<string> {
  const headers = { authorization: `Basic ${btoa(login)}` }
  const post = form && { method: 'POST', body: new URLSearchParams(form) }
  const response = await fetch(server.url + path, { headers, redirect: 'manual', ...post })
  const token = response.headers.get('odradek-preview')
  if (token !== null && form?._shown === undefined) return await visit(login, path, { ...form, _shown: token })
  return `${response.status} ${await response.text()}`
}
const submit = (path: string, form: Record<string, string>) => visit('admin:pw', `/access/${path}`, form)

/** Waits until every broker has applied the changes that any broker has. */
async function propagate(): Promise<void> {
  const nodes = servers.map(({ metadata }) => metadata)
  const offset = Math.max(...nodes.map(({ image }) => image.provenance.offset))
  await Promise.all(nodes.map((node) => node.whenPublished(offset)))
}

async function setPassword(name: string, password = 'pw'): Promise<void> {
  const isKnown = (await admin.describeUserScramCredentials()).has(name)
  assert.match(await submit('users', { name, password, confirmed: isKnown ? 'true' : '' }), isKnown ? /^200/ : /^303/)
  await propagate()
}

/** Returns a function that asks each broker for an offset, on connections that stay open. */
async function openConnections(kafka: Kafka): Promise<() => Promise<string[]>> {
  const own = kafka.admin()
  const ask = (partition: number) =>
    own.listOffsets([{ topic: 'orders', partition, spec: 'latest' }], { timeoutMs: 5000 }).then(
      () => 'served',
      (error) => firstCause(error).code
    )
  const askAll = async () => {
    await propagate()
    return [await ask(0), await ask(1)]
  }
  assert.deepEqual(await askAll(), SERVED)
  return askAll
}
const SERVED = ['served', 'served']
const REFUSED = ['SASL_AUTHENTICATION_FAILED', 'SASL_AUTHENTICATION_FAILED']

test("every broker closes a deleted user's connections, but not those of others or after a new password", async () => {
  for (const name of ['reader', 'ops']) await setPassword(name)
  await using reader = connect('reader')
  await using other = connect('ops')
  const [ask, askOther] = [await openConnections(reader), await openConnections(other)]

  await setPassword('reader', 'new')
  assert.deepEqual(await ask(), SERVED)
  await admin.alterUserScramCredentials([{ user: 'reader', mechanism: 'SCRAM-SHA-512' }])
  assert.deepEqual([await ask(), await askOther()], [REFUSED, SERVED])
})

test('a user that is removed from the PLAIN settings loses its connections', async () => {
  await using pat = connect('pat', { mechanism: 'PLAIN' })
  const ask = await openConnections(pat)
  for (const name of ['1', '2'])
    await admin.incrementalAlterConfigs([
      { type: 'BROKER', name, ops: [{ name: JAAS, op: 'SET', value: `${PLAIN};` }] }
    ])
  assert.deepEqual(await ask(), REFUSED)
})

test('the tokens that a deleted user owns or has requested end, with their connections', async () => {
  for (const name of ['owner', 'issuer']) await setPassword(name)
  await using issuer = connect('issuer')
  const tokens = [
    await admin.createDelegationToken({ owner: 'User:owner' }),
    await issuer.admin().createDelegationToken({ owner: 'User:admin' }),
    await admin.createDelegationToken()
  ]
  await propagate()
  await using clients = new AsyncDisposableStack()
  const asks = []
  for (const { tokenId, hmac } of tokens) asks.push(await openConnections(clients.use(connectByToken(tokenId, hmac))))

  for (const name of ['owner', 'issuer']) assert.match(await submit('users/remove', { name }), /^303/)
  assert.deepEqual(await Promise.all(asks.map((ask) => ask())), [REFUSED, REFUSED, SERVED])
})

const deletion = (name: string) => ({ deletions: [{ name, mechanism: 2 }], upsertions: [] })

test('a deletion closes connections even if the user is recreated at once', async () => {
  await setPassword('reader')
  await using reader = connect('reader')
  const ask = await openConnections(reader)

  const secret = { salt: Buffer.of(1), saltedPassword: Buffer.alloc(64) }
  const creation = { deletions: [], upsertions: [{ name: 'reader', mechanism: 2, iterations: 4096, ...secret }] }
  const { metadata } = servers.find((one) => one.metadata.isLeader) ?? assert.fail()
  await Promise.all([deletion('reader'), creation].map((one) => metadata.call('alterUserScramCredentials', one)))
  assert.deepEqual(await ask(), REFUSED)
})

test('a token request that the deletion of its user overtakes yields no token', async (t) => {
  await setPassword('issuer')
  await using issuer = connect('issuer')
  for (const { metadata } of servers) {
    const call = metadata.call.bind(metadata)
    t.mock.method(metadata, 'call', async (...args: Parameters<typeof call>) => {
      if (args[0] === 'createDelegationToken') await call('alterUserScramCredentials', deletion('issuer'))
      return await call(...args)
    })
  }

  await assert.rejects(issuer.admin().createDelegationToken(), { code: 'DELEGATION_TOKEN_REQUEST_NOT_ALLOWED' })
  await propagate()
  assert.deepEqual(await admin.describeDelegationToken({ owners: ['User:issuer'] }), [])
})

test('a change in the console never relies on a cached login', async () => {
  await setPassword('ops')
  assert.match(await visit('ops:pw', '/access'), /^200 .*<small>ops</s)
  assert.match(await visit('ops:pw', '/access/users/remove', { name: 'ops' }), /^409 .*as another user/s)
  await setPassword('ops', 'new')
  assert.match(await visit('ops:pw', '/access/users', { name: 'spare', password: 'pw' }), /^401/)
})

test('records are refused within a second of a password change', async () => {
  const send = async () => {
    const headers = { authorization: `Basic ${btoa('ops:before')}`, 'content-type': 'application/json' }
    const body = JSON.stringify({ value: 'a' })
    return (await fetch(`${server.url}/api/topics/orders/records`, { method: 'POST', headers, body })).status
  }
  await setPassword('ops', 'before')
  assert.equal(await send(), 201)
  await setPassword('ops', 'after')
  await setTimeout(1000)
  assert.equal(await send(), 401)
})

test('an outdated password on a page of records leads to a new login', async () => {
  await setPassword('ops', 'first')
  assert.match(await visit('ops:first', '/topics/orders'), /^200/)
  await root.producer().send('orders', { value: 'a' })
  await setPassword('ops', 'second')
  assert.match(await visit('ops:first', '/topics/orders/records'), /^401/)
  assert.match(await visit('ops:first', '/access'), /^401/)
})

test("a removed user's live stream ends", { timeout: 10_000 }, async () => {
  await setPassword('reader')
  const headers = { authorization: `Basic ${btoa('reader:pw')}` }
  const stream = await fetch(`${server.url}/api/topics/orders/live`, { headers })
  assert.equal(stream.status, 200)
  await submit('users/remove', { name: 'reader' })
  await propagate()
  await root.producer().send('orders', { value: 'after the removal' })
  assert.doesNotMatch(await stream.text().catch(() => ''), /after the removal/)
})

test('a PLAIN password cannot be changed in the console', async () => {
  assert.match(await submit('users', { name: 'admin', password: 'new', confirmed: 'true' }), /^409 .*certs rotate/s)
  assert.equal((await admin.describeUserScramCredentials()).has('admin'), false)
})

test('a new user has one credential, and takes over no password or permission without consent', async () => {
  const acl = { principal: 'bob', resourceName: 'orders' }
  await submit('acls', acl)
  await submit('acls', { ...acl, operation: 'WRITE', permission: 'DENY' })
  await propagate()
  assert.match(await submit('users', { name: 'bob', password: 'pw' }), /^409 .*already has ACLs/s)
  assert.match(await submit('users', { name: 'bob', password: 'pw', confirmed: 'true' }), /^200/)
  await propagate()
  const credentials = (await admin.describeUserScramCredentials()).get('bob')
  assert.deepEqual(credentials, [{ mechanism: 'SCRAM-SHA-512', iterations: 4096 }])
  assert.match(await submit('users', { name: 'bob', password: 'other' }), /^409 .*already has a password/s)

  await submit('users/remove', { name: 'bob' })
  await propagate()
  const left = await admin.describeAcls({ principal: 'User:bob' })
  assert.deepEqual(
    left.map(({ permission }) => permission),
    ['DENY']
  )
  assert.deepEqual(await admin.describeAcls({ principal: 'User:odradek-removed-user' }), [])
  assert.match(await submit('users', { name: 'bob', password: 'pw' }), /^303/)
  for (const name of ['User:gina', 'a:b', '*']) assert.match(await submit('users', { name, password: 'pw' }), /^400/)
})

test('a DENY that can match nobody is refused, and a stored one is not shown as effective', async () => {
  const deny = { principal: 'carol', permission: 'DENY', resourceName: 'orders' }
  const mistakes: Record<string, string>[] = [
    { host: 'localhost' },
    { resourceName: 'orders, payroll' },
    { resourceName: 'ord*' },
    { resourceType: 'GROUP', operation: 'WRITE' },
    ...['user:carol', 'User: carol', 'User:User:carol', 'carol, dan', 'car*'].map((principal) => ({ principal }))
  ]
  for (const mistake of mistakes) assert.match(await submit('acls', { ...deny, ...mistake }), /^400 .*deny nothing/s)
  for (const right of [{ host: '::1' }, { principal: 'CN=dan,O=shop' }, { principal: '*' }])
    assert.match(await submit('acls', { ...deny, resourceName: 'payroll', ...(right as object) }), /^303/)

  const acl = { principal: 'User:carol', resourceType: 'TOPIC', resourceName: 'orders', operation: 'READ' } as const
  await admin.createAcls([acl, { ...acl, permission: 'DENY', host: 'localhost' }])
  await propagate()
  const page = await visit('admin:pw', '/access/user?principal=carol')
  assert.match(page, /has no effect: a host must be an IP address/)
  assert.doesNotMatch(page, /overridden/)
})

test('quota and role forms refuse or question lists, and accept numbers as the console prints them', async () => {
  const quota = { entity: 'user=a', name: 'producer_byte_rate', value: '1,000' }
  for (const entity of ['user=a, user=b', 'user=User:bob'])
    assert.match(await submit('quotas', { ...quota, entity }), /^400/)
  await submit('quotas', quota)
  await propagate()
  assert.deepEqual((await admin.describeClientQuotas({ components: {} }))[0].quotas, { producer_byte_rate: 1000 })
  const role = { preset: 'producer', principal: 'erin, frank', TOPIC: 'orders' }
  assert.match(await submit('acls/preset', role), /not a list of users/)
})

test('a page that needs a permission on the cluster names it', async () => {
  await submit('users', { name: 'guest', password: 'pw' })
  await propagate()

  const pages = pageRoutes.filter(({ method, path }) => method === 'GET' && !path.includes('{'))
  const responses = await Promise.all(pages.map(({ path }) => visit('guest:pw', path)))
  // A page may also report a denial in place of one of its sections.
  const denials = responses.flatMap((response, at) =>
    (response.match(/(?<=>)[^<>]*(authorization failed|permissions? on the cluster)[^<]*/g) ?? []).map(
      (text) => `${pages[at].path}: ${text}`
    )
  )
  assert.ok(denials.some((text) => text.includes('the permission Describe on the cluster')))
  assert.deepEqual(
    denials.filter((text) => text.match(/permission/g)?.length !== 1),
    []
  )
})
