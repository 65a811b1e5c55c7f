import assert from 'node:assert/strict'
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { freePort } from '@odradek/testkit/ports'

const bin = join(import.meta.dirname, '../bin')
const folder = mkdtempSync(join(tmpdir(), 'odradek-start-'))
const properties = join(folder, 'server.properties')
const data = join(folder, 'data')
after(() => rmSync(folder, { recursive: true }))

// A node id that no broker of this machine has: kafka-server-stop sends signals for real.
const nodeId = 800_000_000 + process.pid

before(async () => {
  const [port, controllerPort] = [await freePort(), await freePort()]
  const lines = [
    'process.roles=broker,controller',
    `node.id=${nodeId}`,
    `controller.quorum.voters=${nodeId}@localhost:${controllerPort}`,
    `listeners=PLAINTEXT://localhost:${port},CONTROLLER://localhost:${controllerPort}`,
    'controller.listener.names=CONTROLLER',
    `log.dirs=${data}`
  ]
  writeFileSync(properties, lines.join('\n'))
  const { stderr } = run('kafka-server-start.mjs', properties)
  // the command that the refusal names
  const [, text] = /format the directory first, with kafka-storage (.*) -c FILE/.exec(stderr) ?? []
  assert.equal(text, 'format -t $(kafka-storage random-uuid)')
  assert.equal(run('kafka-storage.mjs', 'format', '-t', '4L6g3nShT-eMCtK--X86sw', '-c', properties).status, 0)
})

const run = (program: string, ...args: string[]) =>
  spawnSync(join(bin, program), args, {
    encoding: 'utf8',
    env: { ...process.env, LOG_DIR: join(folder, 'logs') },
    timeout: 60_000
  })

/** Starts a broker and waits until it serves clients. */
async function start(): Promise<{ child: ChildProcess; output(): string }> {
  const child = spawn(join(bin, 'kafka-server-start.mjs'), [properties], { stdio: ['ignore', 'pipe', 'inherit'] })
  let output = ''
  child.stdout.setEncoding('utf8')
  for await (const text of child.stdout.iterator({ destroyOnReturn: false })) {
    output += text
    if (output.includes('Kafka Server started')) break
  }
  child.stdout.on('data', (text: string) => {
    output += text
  })
  return { child, output: () => output }
}

for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) {
  test(`a node shuts down cleanly on ${signal}`, async () => {
    const { child, output } = await start()
    assert.equal(existsSync(join(data, '.kafka_cleanshutdown')), false)
    child.kill(signal)
    assert.deepEqual(await once(child, 'close'), [0, null])
    assert.match(output(), new RegExp(`Terminating process due to signal ${signal}`))
    assert.equal(existsSync(join(data, '.kafka_cleanshutdown')), true)
  })
}

test('a broker without reachable controllers stops at once on SIGTERM', { timeout: 60_000 }, async () => {
  const lonely = join(folder, 'lonely.properties')
  const lines = ['process.roles=broker', `node.id=${nodeId + 1}`, `listeners=PLAINTEXT://localhost:${await freePort()}`]
  // The first connection shows that the broker looks for its controller. After that nothing listens on the port.
  const port = await freePort()
  const controller = createServer().listen(port, 'localhost')
  lines.push(
    'controller.listener.names=CONTROLLER',
    `controller.quorum.voters=${nodeId}@localhost:${port}`,
    `log.dirs=${join(folder, 'lonely')}`
  )
  writeFileSync(lonely, lines.join('\n'))
  assert.equal(run('kafka-storage.mjs', 'format', '-t', '4L6g3nShT-eMCtK--X86sw', '-c', lonely).status, 0)
  const child = spawn(join(bin, 'kafka-server-start.mjs'), [lonely], { stdio: ['ignore', 'pipe', 'inherit'] })
  const [socket] = await once(controller, 'connection')
  controller.close()
  socket.destroy()
  const since = performance.now()
  child.kill('SIGTERM')
  assert.deepEqual(await once(child, 'close'), [0, null])
  assert.ok(performance.now() - since < 8_000)
})

test('a background node serves clients when the command exits, writes kafkaServer.out, and is found by kafka-server-stop', async () => {
  const { status, stderr } = run('kafka-server-start.mjs', '-daemon', properties)
  assert.deepEqual([status, stderr], [0, ''])
  const output = join(folder, 'logs/kafkaServer.out')
  assert.match(readFileSync(output, 'utf8'), /Kafka Server started/)
  assert.equal(run('kafka-server-stop.mjs', '--node-id', String(nodeId)).status, 0)
  while (!existsSync(join(data, '.kafka_cleanshutdown'))) await setTimeout(20)
})

test('a background node that does not start reports the reason, with exit code 1', () => {
  const { status, stderr } = run('kafka-server-start.mjs', '-daemon', properties, '--override', 'num.partitions=many')
  assert.equal(status, 1)
  assert.match(stderr, /^The node did not start\. The end of \S+kafkaServer\.out:\n[\s\S]*num\.partitions/)
})
