import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'
import { freePort } from '@odradek/testkit/ports'
import { createMemoryDisk, createNodeWorld } from '@odradek/world/node'
import { serviceSettingsFrom, ZooKeeperServer } from '../src/index.ts'
import { startService } from './support.ts'

const settingsOf = (texts: Record<string, string>) =>
  serviceSettingsFrom(new Map(Object.entries({ dataDir: '/data', ...texts })))

test('a demand for authentication or TLS is refused in each spelling, and accepted when it is off', () => {
  for (const name of [
    'sessionRequireClientSASLAuth',
    'enforce.auth.enabled',
    'sslQuorum',
    'quorum.auth.serverRequireSasl'
  ])
    for (const written of [name, `zookeeper.${name}`]) {
      assert.throws(() => settingsOf({ [written]: 'True ' }), /no TLS and no SASL/, written)
      assert.deepEqual(settingsOf({ [written]: 'false' }).warnings, [])
    }
})

test('a number outside its range and an unsupported ensemble are refused by name', () => {
  const wrong = {
    clientPort: '70000',
    'jute.maxbuffer': '0',
    'znode.container.checkIntervalMs': '0',
    minSessionTimeout: '-5',
    peerType: 'observer',
    'server.1': 'a:1:99999'
  }
  for (const [name, text] of Object.entries(wrong)) assert.throws(() => settingsOf({ [name]: text }), new RegExp(name))
  assert.throws(() => settingsOf({ dynamicConfigFile: 'f' }), /server\.N lines/)
})

test('values are read as in ZooKeeper, and an empty dataLogDir is not the root folder', () => {
  const read = settingsOf({ 'jute.maxbuffer': '0x400000', extendedTypesEnabled: 'TRUE', dataLogDir: '' })
  assert.equal(read.requestBytesMax, 4194304)
  assert.equal(read.hasExtendedTypes, true)
  assert.equal(read.dataLogDir, '/data')
})

test('settings without effect are logged without their values', async (t) => {
  const properties = { requireClientAuthScheme: 'sasl', skipACL: 'yes', ticktime: '1', 'admin.enableServer': 'false' }
  assert.deepEqual((await startService(t, { properties })).warnings, [
    'requireClientAuthScheme has no effect: this service has no TLS and no SASL, and accepts every client',
    'skipACL has no effect in this service',
    'ticktime has no effect in this service; did you mean tickTime?'
  ])
})

test('startup with another dataLogDir is refused while the data is in the earlier one', async (t) => {
  for (const [before, after] of [
    ['/data', '/log'],
    ['/log', '/data'],
    ['/log', '/other']
  ]) {
    const { server, disk } = await startService(t, { properties: { dataLogDir: before } })
    await server.stop()
    await assert.rejects(
      startService(t, { disk, properties: { dataLogDir: after } }),
      new RegExp(`is in ${before}/odradek`)
    )
    await startService(t, { disk, properties: { dataLogDir: before } })
  }
})

test('a single server line can name the client address', () => {
  const { host, port } = settingsOf({ 'server.1': 'zk:2888:3888:participant;[::1]:2182' })
  assert.equal(host, '::1')
  assert.equal(port, 2182)
})

test('a server of an ensemble binds the addresses of its own line, and survives a broken relay', async (t) => {
  const ports: number[] = []
  while (ports.length < 6) ports.push(await freePort())
  const line = (at: number) => `127.0.0.1:${ports[at]}:${ports[at + 1]};127.0.0.1:${ports[at + 2]}`
  const world = createNodeWorld({ disk: createMemoryDisk(), logger: { log: () => undefined, isEnabled: () => false } })
  await world.disk.mkdir('/data')
  await world.disk.writeFileAtomic('/data/myid', Buffer.from('2\r\n'))
  const listen = t.mock.method(world.network, 'listen')
  const server = await ZooKeeperServer.start({
    world,
    settings: settingsOf({ 'server.1': line(0), 'server.2': line(3) })
  })
  t.after(() => server.stop())
  assert.deepEqual(
    listen.mock.calls.map((call) => call.arguments[0]),
    ports.slice(3).map((port) => ({ host: '127.0.0.1', port }))
  )
  const socket = connect(ports[4], '127.0.0.1').resume()
  socket.write(Buffer.from([0, 0, 0, 4, 0, 0, 0, 9]))
  await once(socket, 'close').catch(({ code }) => assert.equal(code, 'ECONNRESET'))
})

test('the data of a standalone service does not enter an ensemble by accident', async (t) => {
  const { server, disk } = await startService(t)
  await server.stop()
  const properties = { 'server.1': '127.0.0.1:0:0', 'server.2': '127.0.0.1:0:0' }
  await assert.rejects(startService(t, { disk, properties }), /has the data of a standalone service/)
})

test('a misspelled demand for authentication is refused', () => {
  const settings = new Map(Object.entries({ dataDir: '/data', sessionRequireClientSaslAuth: 'true' }))
  assert.throws(() => serviceSettingsFrom(settings), /looks like sessionRequireClientSASLAuth/)
})
