import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { argumentsOfServer } from '@odradek/server/running-servers'

const bin = join(import.meta.dirname, '../bin')
const stop = join(bin, 'kafka-server-stop.mjs')
// A node id that no broker of this machine has: the command under test sends signals for real.
const nodeId = 900_000_000 + process.pid
const folder = mkdtempSync(join(tmpdir(), 'odradek-stop-'))
after(() => rmSync(folder, { recursive: true }))

test('the command reports that no server runs, and exits with 1', () => {
  const result = spawnSync(stop, [`--node-id=${nodeId}`], { encoding: 'utf8' })
  assert.deepEqual([result.status, result.stdout], [1, 'No kafka server to stop\n'])
})

test('invalid arguments print the usage', () => {
  const result = spawnSync(stop, ['--nonsense', 'x'], { encoding: 'utf8' })
  assert.equal(result.status, 1)
  assert.match(result.stderr, /^usage: kafka-server-stop/)
})

test('a server is stopped by its node id, and the executable runs in one process', async () => {
  const server = join(folder, 'kafka-server-start.mjs')
  writeFileSync(
    server,
    "setInterval(() => {}, 1000)\nprocess.once('SIGTERM', () => process.exit(9))\nconsole.log('up')\n"
  )
  writeFileSync(join(folder, 'server.properties'), `process.roles=broker\nnode.id=${nodeId}\n`)
  const child = spawn(process.execPath, [server, join(folder, 'server.properties')], {
    stdio: ['ignore', 'pipe', 'inherit']
  })
  await once(child.stdout, 'data')
  assert.equal(spawnSync(stop, ['--process-role', 'controller', '--node-id', String(nodeId)]).status, 1)
  assert.equal(spawnSync(stop, ['--process-role', 'broker', '--node-id', String(nodeId)]).status, 0)
  assert.deepEqual(await once(child, 'exit'), [9, null])
})

test('servers are found however they were started, and no other process is', () => {
  const node = ['/usr/bin/node', '--max-semi-space-size=2']
  const ways = [
    ['/x/node_modules/.bin/odradek'],
    ['odradek.mjs', '--port', '9'],
    ['odradek.mjs', '--override=a=b'],
    ['odradek.mjs', '--ephemeral'],
    ['odradek.mjs', 'start', '--help'],
    ['kafka-server-start.sh', 'file']
  ]
  for (const words of ways) assert.notEqual(argumentsOfServer([...node, ...words]), undefined, words.join(' '))
  const others = [
    ['odradek.mjs', '-b', 'localhost:1', 'consume', 'start'],
    ['odradek.mjs', 'topic', 'ls'],
    ['npx', 'odradek'],
    ['kafka-server-start.mjs', '-daemon', 'file'],
    []
  ]
  for (const words of others) assert.equal(argumentsOfServer([...node, ...words]), undefined, words.join(' '))
  assert.equal(argumentsOfServer(['sh', 'odradek.mjs']), undefined)
})

const hasProc = process.platform === 'linux'
test('a server is identified by its overrides, its environment and the file of --config too', {
  skip: !hasProc
}, async () => {
  const program = join(folder, 'odradek.mjs')
  writeFileSync(
    program,
    "setInterval(() => {}, 1000)\nprocess.once('SIGTERM', () => process.exit(9))\nconsole.log('up')\n"
  )
  writeFileSync(join(folder, 'own.properties'), `broker.id=${nodeId + 2}\n`)
  const ways = [
    { args: ['--port', '1', '--override', `node.id=${nodeId}`] },
    { args: [], env: { KAFKA_NODE_ID: String(nodeId + 1) } },
    { args: ['--config=own.properties'] }
  ]
  for (const [index, { args, env }] of ways.entries()) {
    const child = spawn(process.execPath, [program, ...args], {
      cwd: folder,
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'inherit']
    })
    await once(child.stdout, 'data')
    assert.equal(spawnSync(stop, ['--node-id', String(nodeId + index)]).status, 0)
    assert.deepEqual(await once(child, 'exit'), [9, null])
  }
})
