import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RetriableError } from '@odradek/connect'
import { partial } from '@odradek/testkit/partial'
import { complete, pass } from '@odradek/testkit/virtual-time'
import { Database, SqlError } from '../src/database.ts'
import { ReplicationStream } from '../src/replication.ts'
import { readSinkSettings } from '../src/sink/sink-settings.ts'
import { FakeServer, NO_RESPONSE, refusal } from './fake-driver.ts'

async function open(parameters: string, server = new FakeServer(), hosts = '127.0.0.1:1') {
  const { address } = readSinkSettings({ 'connection.url': `postgresql://${hosts}/d?user=u&${parameters}` })
  const world = { ...server.world, disk: { readFile: async (path: string) => `<${path}>` } }
  const database = await Database.open(partial({ ...server, world, address, signal: new AbortController().signal }))
  return { server, database, client: [...server.open][0] }
}

test("the server's certificate and name are checked as libpq does", async () => {
  for (const [parameters, checksCertificate, checksName] of [
    ['sslrootcert=ca', false, false],
    ['sslmode=require', false, false],
    ['sslmode=require&sslrootcert=ca', true, false],
    ['sslmode=verify-ca&sslrootcert=ca', true, false],
    ['sslmode=verify-full&sslrootcert=ca', true, true],
    ['ssl=true&sslrootcert=ca', true, true],
    ['ssl&sslrootcert=ca', true, true]
  ] as const) {
    const { ssl } = (await open(`${parameters}&sslkey=k`)).client.options
    const { rejectUnauthorized = true, checkServerIdentity, ca, key } = Object(ssl)
    assert.deepEqual(rejectUnauthorized, checksCertificate)
    assert.deepEqual(!checkServerIdentity, checksName)
    assert.deepEqual(ca, parameters.endsWith('=ca') ? '<ca>' : undefined)
    assert.equal(key, '<k>')
  }
})

test('an empty password is not left to the environment, and the loss of an idle connection throws nothing', async () => {
  const { client } = await open('sslmode=disable')
  assert.equal((client.options.password as () => string)(), '')
  assert.equal(client.options.ssl, false)
  client.emit('error', new Error('reset'))
})

test('a connection whose server does not confirm its end is destroyed after a second', async () => {
  const { server, database, client } = await open('')
  client.end = () => new Promise((resolve) => client.once('closed', resolve))
  await complete(server.world, database.close())
  assert.equal(server.world.clock.monotonicMs(), 1000)
})

test('a refusal by one of several hosts ends the attempts, but a broken handshake does not', async () => {
  const broken = new Error('There was an error establishing an SSL connection')
  for (const [second, type] of [
    [refusal('28P01'), SqlError],
    [broken, RetriableError]
  ] as const) {
    const server = new FakeServer()
    const failures = [undefined, refusal('57P01'), second]
    server.intercept = () => failures.shift()
    await assert.rejects(open('targetServerType=primary', server, '127.0.0.1:1,127.0.0.1:2'), type)
    assert.equal(server.open.size, 0)
  }
})

test('a stream asks a silent server for a response, and any message ends the silence', async () => {
  const { server, database, client } = await open('')
  server.intercept = () => NO_RESPONSE
  const options = { slot: 's', publication: "it's", startLsn: 1n, hasMessages: false, storedLsn: () => 3n }
  const stream = new ReplicationStream(server.world, database, options)
  const statuses: number[][] = []
  client.on('status', (status: Buffer) => statuses.push([8, 16, 24, 33].map((at) => status[at])))
  const keepAlive = (lsn: number, wantsReply: number, bytes = 18) => {
    const chunk = Object.assign(Buffer.alloc(bytes), { 0: 'k'.charCodeAt(0), 8: lsn, 17: wantsReply })
    client.connection.emit('copyData', { chunk })
  }
  client.connection.emit('replicationStart')
  await pass(server.world, 500)
  keepAlive(7, 0, 1 << 20)
  keepAlive(8, 1)
  assert.deepEqual(await stream.take(), [{ kind: 'keepalive', lsn: 8n }])
  await pass(server.world, 1000)
  // The positions are the received, the flushed and the applied one.
  assert.deepEqual(statuses, [
    [0, 3, 3, 0],
    [0, 3, 3, 1],
    [8, 0, 0, 0],
    [8, 3, 3, 0],
    [8, 3, 3, 1]
  ])
  assert.match(server.calls[1], /publication_names '"it''s"'/)
  await Promise.all([assert.rejects(stream.take(), /replication is closed/), stream.close()])
  client.connection.emit('replicationStart')
  assert.equal(server.world.pendingTimers, 0)
})

test('a keepalive replaces only a keepalive before it, and never a message of a transaction', async () => {
  const { server, database, client } = await open('')
  server.intercept = () => NO_RESPONSE
  const stream = new ReplicationStream(server.world, database, partial({ slot: 's', publication: 'p', startLsn: 1n }))
  for (const text of ['k', `${'w'.padEnd(25)}C`, 'k', 'k'])
    client.connection.emit('copyData', { chunk: Buffer.from(text.padEnd(60)) })
  assert.deepEqual(
    (await stream.take()).map(({ kind }) => kind),
    ['keepalive', 'commit', 'keepalive']
  )
})

test('settings are applied once in a transaction, even after a rollback to a savepoint', async (t) => {
  const { database, client } = await open('sslmode=disable')
  const query = t.mock.method(client, 'query')
  database.settings = { lock_timeout: '0' }
  for (const text of ['BEGIN', 'SAVEPOINT s', 'ROLLBACK TO s', 'SELECT 1']) await database.query(text)

  const [begin, ...rest] = query.mock.calls.map(({ arguments: [sent] }) => sent)
  assert.match(begin.text, /^BEGIN; .*lock_timeout/)
  assert.deepEqual(rest.at(-1), { text: 'SELECT 1', values: [], rowMode: 'array' })
})
