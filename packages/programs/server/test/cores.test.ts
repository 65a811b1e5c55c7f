import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { ErrorCode } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { createNodeWorld } from '@odradek/world/node'
import { CoreBroker } from '../src/cores/core-broker.ts'
import { unregister } from '../src/cores/drain.ts'
import { checkCoreFolders, formatCoreFolders, removeCoreFolders } from '../src/cores/folders.ts'
import { markedCores } from '../src/cores/markers.ts'
import { watchSaturation } from '../src/cores/saturation.ts'
import { checkCollisions, coreSettings, countCores } from '../src/cores/settings.ts'
import { formatNewDirectories } from '../src/format.ts'

const GIB = 2 ** 30
const node = (overrides: Record<string, string>) =>
  loadBrokerConfig({ properties: developmentProperties({ port: 9092, dataDir: '/data' }), overrides }).config

test('all cores are as many as the quota and the memory allow, and impossible numbers are refused', () => {
  const count = (text: string, cores: number, memoryBytes: number, id = '1') =>
    countCores(node({ 'odradek.cores': text, 'node.id': id }), { cores, memoryBytes })
  assert.deepEqual(
    [count('all', 8, 64 * GIB), count('all', 8, GIB), count('all', 8, GIB / 8), count('3', 1, GIB)],
    [8, 4, 1, 3]
  )
  assert.throws(() => count('16', 16, GIB), /do not fit into 1024 MiB/)
  assert.throws(() => count('129', 1, 999 * GIB), /at most 128/)
  assert.throws(() => count('2', 2, GIB, '9000'), /node.id, which must be at most 8999/)
  for (const text of ['0', '-1', '1.5', 'many']) assert.throws(() => count(text, 1, GIB), /must be all, or a number/)
})

test("the id, ports and files of a core follow from the node's", () => {
  const given = {
    'broker.id': '1',
    'advertised.listeners': 'PLAINTEXT://[fd00::1]:19092,CONTROLLER://a:9093',
    'controller.quorum.auto.join.enable': 'true',
    'log.dirs': '/a,/b',
    'cordoned.log.dirs': '/b',
    'metadata.log.dir': '/m',
    'odradek.audit.log': '/audit'
  }
  const core = node({
    ...given,
    ...Object.fromEntries(coreSettings(node(given), { core: 3, count: 4, isLeaving: false }))
  })
  assert.deepEqual(
    [...Object.keys(given), 'process.roles', 'listeners'].map((name) => core.textOf(name)),
    [
      '1001003',
      'PLAINTEXT://[fd00::1]:19112',
      'false',
      '/a-core-3,/b-core-3',
      '/b-core-3',
      '/m-core-3',
      '/audit-core-3',
      'broker',
      'PLAINTEXT://127.0.0.1:9112'
    ]
  )
  assert.equal(core.get('odradek.remote.cache.bytes'), GIB / 32)
})

test('ids and ports that collide are refused', () => {
  const check = (name: string, text: string) => () => checkCollisions(node({ [name]: text }), [2, 3])
  assert.throws(check('odradek.cores.port.step', '1'), /9093, which is already used by listener CONTROLLER/)
  assert.throws(check('odradek.metrics.listener', '0.0.0.0:9112'), /core 3 .* the metrics/)
  assert.throws(check('advertised.listeners', 'PLAINTEXT://a:65530'), /65540, which does not exist/)
  assert.throws(
    check('controller.quorum.voters', '1@a:9093,1001002@b:9093'),
    /1001002, which a controller already uses/
  )
})

test('a folder that is foreign or missing is refused, and one with stray logs is never removed', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'odradek-cores-'))
  t.after(() => rmSync(root, { recursive: true }))
  const [data, second, third] = ['data', 'data-core-2', 'data-core-3'].map((name) => join(root, name))
  const world = createNodeWorld({ logLevel: 'OFF' })
  const config = node({ 'log.dirs': data })
  const check = (core: number) => checkCoreFolders(world.disk, config, core)
  await formatNewDirectories(world, config)
  await formatCoreFolders(world, config, 2)
  await check(2)
  assert.deepEqual(markedCores(data), [2])
  renameSync(second, third)
  await assert.rejects(check(2), /mount or restore that folder/)
  await assert.rejects(check(3), /belongs to broker 1001002/)
  renameSync(third, second)
  mkdirSync(third)
  writeFileSync(join(third, 'notes'), '')
  await assert.rejects(check(3), /holds other files/)
  mkdirSync(join(second, `orders-0.${'a'.repeat(32)}-stray`))
  assert.deepEqual(await removeCoreFolders(world.disk, config, 2), [second])
  assert.ok(existsSync(second))
  rmSync(data, { recursive: true })
  await assert.rejects(check(2), /is not formatted/)
})

test('a loop that stays saturated suggests the option once, and only alongside cores that it could use', (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const hints = (busy: readonly number[], { idle = 3, cores = 4 } = {}): number => {
    let [nowMs, busyMs, count] = [0, 0, 0]
    const end = watchSaturation(
      { log: (_level, _name, text) => (count += Number(text.includes('--cores all'))) },
      () => ({
        nowMs,
        loopBusyMs: busyMs,
        processMs: busyMs,
        machineIdleMs: nowMs * idle,
        cores
      })
    )
    for (const share of busy) {
      nowMs += 10_000
      busyMs += 10_000 * share
      t.mock.timers.tick(10_000)
    }
    end()
    return count
  }
  const always = Array(10).fill(0.95)
  assert.equal(hints(always), 1)
  assert.deepEqual([hints([1, 1, 1, 0.5, 1, 1]), hints(always, { idle: 0.2 }), hints(always, { cores: 1 })], [0, 0, 0])
})

test('a broker that keeps exiting is restarted with an increasing backoff, which a long uptime resets', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  let nowMs = 0
  let child = new EventEmitter()
  t.mock.method(performance, 'now', () => nowMs)
  t.mock.method(
    process.getBuiltinModule('node:child_process'),
    'fork',
    () => (child = Object.assign(new EventEmitter(), { stdio: [] }))
  )
  const delays: number[] = []
  const started = new CoreBroker({
    nodeId: 1,
    task: { properties: {}, overrides: [], isEphemeral: false, brokers: 2 },
    heapBytesMax: undefined,
    writeLog: undefined,
    logger: { isEnabled: () => true, log: (_level, _name, text) => delays.push(Number(/(\d+) ms/.exec(text)?.[1])) },
    onFailed: assert.fail
  }).start()
  child.emit('message', { type: 'started' })
  await started
  for (const livedMs of [...Array(8).fill(100), 60_000]) {
    nowMs += livedMs
    for (const event of ['exit', 'close']) child.emit(event, 1, null)
    await new Promise(setImmediate)
    t.mock.timers.tick(30_000)
  }
  assert.deepEqual(delays, [250, 500, 1000, 2000, 4000, 8000, 16_000, 30_000, 250])
})

test('the removal of a broker can be repeated after a crash, and other refusals are reported', async () => {
  const remainder = (errorCode: number) => {
    const server = {
      image: { topics: () => [], brokers: new Map() },
      whenMetadataApplied: async () => {},
      callController: async () => ({ errorCode, errorMessage: null })
    }
    return unregister(partial(server), [1001002])
  }
  assert.equal(await remainder(ErrorCode.BROKER_ID_NOT_REGISTERED), undefined)
  assert.match(String(await remainder(ErrorCode.NOT_CONTROLLER)), /refuses with NOT_CONTROLLER/)
})

test('two further cores may not share a port, and each finds a controller that has another port than its quorum', () => {
  const listeners = 'PLAINTEXT://:9092,CONTROLLER://:9000,SSL://:9112'
  const config = node({
    listeners,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL',
    'odradek.metrics.listener': 'a:1',
    'odradek.remote.cache.bytes': `${GIB}`
  })
  assert.throws(() => checkCollisions(config, [2, 4]), /9122, which is already used by listener SSL of core 2/)
  const settings = coreSettings(config, { core: 2, count: 2, isLeaving: false })
  assert.match(String(settings.get('controller.quorum.bootstrap.servers')), /^localhost:9000,.*:9093$/)
  assert.equal(settings.get('odradek.metrics.listener'), '127.0.0.1:0')
  assert.equal(settings.has('odradek.remote.cache.bytes'), false)
})
