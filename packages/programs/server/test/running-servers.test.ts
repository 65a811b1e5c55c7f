import assert from 'node:assert/strict'
import fs from 'node:fs'
import { join, resolve } from 'node:path'
import { test } from 'node:test'
import { readPidFiles, requestStop, writePidFile } from '../src/pid-files.ts'
import { runningServers } from '../src/running-servers.ts'
import { fakeProcessEvents, shareMocks, temporaryFolder } from './fakes.ts'

test('only servers themselves are found, with the id that is in force, whichever files cannot be read', (t) => {
  const commands = [
    'node kafka-server-start.mjs a.properties',
    'node --flag odradek start --config=a.properties --override node.id=4',
    'node kafka-server-start missing.properties',
    'node odradek --port 1',
    'node zookeeper-server-start z',
    'node zookeeper-server-start -daemon z',
    'node kafka-server-start -daemon a.properties',
    'node kafka-server-start __node',
    'node odradek tail t',
    'sh kafka-server-start a.properties',
    undefined
  ]
  t.mock.property(process, 'platform', 'linux')
  t.mock.method(fs, 'existsSync', () => true)
  t.mock.method(fs, 'readlinkSync', () => '/own')
  t.mock.method(fs, 'readdirSync', () => Object.keys(commands))
  t.mock.method(fs, 'readFileSync', (path: string) => {
    const [, , pid, name] = path.split('/')
    if (path === resolve('/own/a.properties')) return Buffer.from('node.id=2\nprocess.roles=controller')
    if (commands[Number(pid)] === undefined) throw new Error('ENOENT')
    return name === 'cmdline'
      ? `${commands[Number(pid)]} `.replaceAll(' ', '\0')
      : 'KAFKA_NODE_ID=3'.repeat(Number(pid) % 2)
  })
  shareMocks(t)
  const found = (['kafka', 'zookeeper'] as const)
    .flatMap(runningServers)
    .map(({ pid, nodeId, roles }) => `${pid}:${nodeId}:${roles}`)
  assert.deepEqual(found, ['0:2:controller', '1:4:controller', '2:1:broker,controller', '3:3:broker,controller', '4::'])
})

test('a server ignores the request for an earlier process with its id, stops once, and keeps a note that is being written', (t) => {
  const [folder, events] = [temporaryFolder(t), fakeProcessEvents(t)]
  t.mock.timers.enable({ apis: ['setInterval'] })
  let stops = 0
  requestStop(folder, process.pid)
  writePidFile(folder, 'note', () => stops++)
  for (const expected of [0, 1, 1]) {
    t.mock.timers.tick(250)
    assert.equal(stops, expected)
    requestStop(folder, process.pid)
  }
  fs.writeFileSync(join(folder, `${process.pid}.json`), '')
  assert.deepEqual(readPidFiles(folder), [])
  assert.equal(fs.readdirSync(folder).length, 2)
  events.emit('exit')
  assert.deepEqual(fs.readdirSync(folder), [])
})
