// node scripts/smoke.mjs [PACKAGE]: a first hour with a broker, on any system and by its commands alone. The broker is
// that of `npm start`, or that of the built package in the folder PACKAGE.
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { root } from './setup.mjs'

const [built] = process.argv.slice(2)
const folder = mkdtempSync(join(tmpdir(), 'odradek smoke '))
const logDirs = ['a', 'b'].map((name) => join(folder, name))
// No other broker of this machine has this id, so kafka-server-stop stops only this one.
const nodeId = 700_000_000 + process.pid
const port = await freePort()
const program = (name) => join(built ?? root, 'lib/bin', `${name}.mjs`)
let output = ''
let isRunning = false

async function freePort() {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address())
  await once(server.close(), 'close')
  return port
}

function run(name, args, input = '') {
  const ended = spawnSync(process.execPath, [program(name), ...args], { input, encoding: 'utf8', timeout: 60_000 })
  assert.equal(ended.status, 0, `${name} ${args.join(' ')}: ${ended.stdout}${ended.stderr}`)
  return ended.stdout
}

const odradek = (words, input) => run('odradek', [...words.split(' '), '-b', `127.0.0.1:${port}`], input)
const consume = (topic) => odradek(`consume ${topic} --from-beginning -e -f %v,`)
const hasFolder = (pattern) => logDirs.some((path) => readdirSync(path).some((name) => pattern.test(name)))

async function until(what, isDone) {
  for (const endMs = Date.now() + 300_000; !isDone(); await sleep(250))
    assert.ok(isRunning && Date.now() < endMs, `not true in time: ${what}`)
  console.log(`ok: ${what}`)
}

async function start() {
  const settings = [`node.id=${nodeId}`, `log.dirs=${logDirs}`, 'log.cleaner.backoff.ms=500']
  const args = ['--port', String(port), ...settings.flatMap((setting) => ['--override', setting])]
  // On Windows npm is a batch file, which only a shell runs.
  const child = built
    ? spawn(process.execPath, [program('odradek'), 'start', ...args])
    : spawn(`npm start -- "${args.join('" "')}"`, { cwd: root, shell: true })
  output = ''
  isRunning = true
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  child.on('close', () => (isRunning = false))
  await until('the broker starts', () => output.includes('Kafka Server started'))
}

async function stop() {
  run('kafka-server-stop', [`--node-id=${nodeId}`])
  await until('the broker stops', () => !isRunning)
  assert.ok(existsSync(join(logDirs[0], '.kafka_cleanshutdown')), 'the stop was not clean')
  assert.doesNotMatch(output, /ERROR|FATAL|Waiting for a file/)
}

try {
  await start()
  const topics = ['Orders', 'orders', 'ORDERS', 'aux.events']
  for (const topic of topics) odradek(`produce ${topic}`, `${topic}\n`)
  odradek('topic create prices -p 1 -c cleanup.policy=compact -c segment.ms=1 -c min.cleanable.dirty.ratio=0.01')
  for (const price of [1, 2, 3, 4]) {
    odradek('produce prices -K =', `tea=${price}\n`)
    if (price > 2) await until('a topic is compacted', () => consume('prices') === `${price - 1},${price},`)
  }
  const to = logDirs[Number(existsSync(join(logDirs[0], 'prices-0')))]
  const plan = join(folder, 'plan.json')
  const move = `{"topic":"prices","partition":0,"replicas":[${nodeId}],"log_dirs":${JSON.stringify([to])}}`
  writeFileSync(plan, `{"version":1,"partitions":[${move}]}`)
  run('kafka-reassign-partitions', [
    `--bootstrap-server=127.0.0.1:${port}`,
    '--execute',
    '--reassignment-json-file',
    plan
  ])
  await until('a partition moves', () => existsSync(join(to, 'prices-0')))
  odradek('topic delete prices')
  await until('a topic is deleted', () => !hasFolder(/^prices-0$/))
  await stop()
  await start()
  for (const topic of topics) assert.equal(consume(topic), `${topic},`)
  console.log('ok: each topic has its own records')
  await stop()
  rmSync(folder, { recursive: true })
} catch (error) {
  console.error(output, error)
  process.exitCode = 1
  if (isRunning) run('kafka-server-stop', [`--node-id=${nodeId}`])
}
