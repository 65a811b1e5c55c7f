// Builds a cluster of three with release 0.12 or later, and upgrades it node by node to this checkout and back, under a
// client's load.
//
//   node test/release/rolling-upgrade.ts CHECKOUT_OF_THE_RELEASE [FIRST_PORT]

import assert from 'node:assert/strict'
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, globSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { VERSION } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { isTooOldToMix, OLDEST_MIXED_RELEASE } from '@odradek/protocol'
import { eventually } from '@odradek/testkit'
import { assertOnlyListedFiles } from '../cluster/unlisted-files.ts'
import { temporaryDir } from '../support/brokers.ts'
import { repositoryRoot } from '../support/toolchains.ts'

const IDS = [1, 2, 3]
const PARTITIONS = 6
const WAIT_MS = 120_000
const HOUR_MS = 3_600_000

assert.ok(process.argv[2], 'name the checkout of a release, after npm ci')
const release = resolve(process.argv[2])
const releaseVersion: string = JSON.parse(readFileSync(join(release, 'package.json'), 'utf8')).version
assert.ok(!isTooOldToMix(releaseVersion), `the release must be ${OLDEST_MIXED_RELEASE} or later`)
const firstPort = Number(process.argv[3] ?? 19_092)
const root = temporaryDir('rolling-upgrade')
const running = new Map<number, ChildProcess>()

const port = (id: number): number => firstPort + 20 * (id - 1)
const address = (id: number): string => `localhost:${port(id)}`
const program = (checkout: string): string => join(checkout, 'node_modules/odradek/bin/odradek.mjs')

async function odradek(checkout: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, [program(checkout), ...args, '-b', address(1)])).stdout
}

/** Only the first node has settings. The others inherit them. */
async function start(checkout: string, id: number, retentionHours = 720): Promise<void> {
  const settings = [
    'odradek.schema.registry.listener=off',
    'offsets.topic.num.partitions=3',
    ...(id === 1 ? [`log.retention.hours=${retentionHours}`, `log.cleaner.min.compaction.lag.ms=${HOUR_MS}`] : [])
  ]
  const args = [
    ...['start', '--host', 'localhost', '--voter', '--console', 'off'],
    ...['--port', String(port(id)), '--data', join(root, `data-${id}`)],
    ...settings.flatMap((setting) => ['--override', setting]),
    ...(id === 1 ? [] : ['--join', address(1)])
  ]
  const child = spawn(process.execPath, [program(checkout), ...args])
  running.set(id, child)

  let printed = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text) => {
      printed += text
      appendFileSync(join(root, `node-${id}.log`), text)
    })
  }
  await eventually(() => assert.match(printed, /bootstrap server {2}/), WAIT_MS)
}

async function restart(checkout: string, id: number, retentionHours?: number): Promise<void> {
  await odradek(checkout, 'node', 'may-stop', String(id), '--wait', '120')
  const child = running.get(id) ?? assert.fail()
  child.kill()
  assert.deepEqual(await once(child, 'exit'), [0, null])

  await start(checkout, id, retentionHours)
  console.log(`Node ${id} runs ${checkout}.`)
}

async function expectSetting(kafka: Kafka, name: string, value: number): Promise<void> {
  for (const id of IDS) {
    await eventually(async () => {
      const [{ entries }] = (await kafka.admin().describeConfigs([{ type: 'BROKER', name: String(id) }])).values()
      assert.equal(entries.get(name)?.value, String(value), `${name} of node ${id}`)
    }, WAIT_MS)
  }
}

async function expectVersions(upgraded: readonly number[]): Promise<void> {
  await eventually(async () => {
    const lines = (await odradek(repositoryRoot, 'node', 'ls', '-o', 'json')).trim().split('\n')
    assert.deepEqual(
      lines.map((line) => JSON.parse(line).version),
      IDS.map((id) => (upgraded.includes(id) ? VERSION : releaseVersion))
    )
  }, WAIT_MS)
}

/** A backup must not leave settings that old nodes hide: the next one takes those for secrets, or for lost metadata. */
async function backUp(): Promise<void> {
  const location = join(root, 'backups')
  await odradek(repositoryRoot, 'backup', location)

  const manifests = globSync(`${location}/backups/*.json`)
  assert.ok(manifests.length > 0)
  for (const file of manifests) assert.doesNotMatch(readFileSync(file, 'utf8'), /metadataSince|the setting odradek/)
}

/** A group reads what a producer writes. The result ends both, and compares every record. */
function startLoad(kafka: Kafka): () => Promise<number> {
  const producer = kafka.producer()
  const consumer = kafka.consumer({ groupId: 'load', autoOffsetReset: 'earliest' })
  const sent = Array.from({ length: PARTITIONS }, (): string[] => [])
  const received = sent.map(() => new Map<number, string>())
  let isWriting = true
  let isReading = true

  async function write(): Promise<void> {
    for (let round = 0; isWriting; round++) {
      const value = String(round)
      await Promise.all(sent.map((_, partition) => producer.send('orders', { partition, value })))
      for (const values of sent) values.push(value)
    }
  }

  async function read(): Promise<void> {
    consumer.subscribe(['orders'])
    while (isReading) {
      for (const { partition, offset, value } of await consumer.poll(200)) received[partition].set(offset, `${value}`)
    }
  }

  const [writing, reading] = [write(), read()]
  return async () => {
    isWriting = false
    await writing
    await eventually(() => assert.ok(received.every(({ size }) => size >= sent[0].length)), WAIT_MS)
    isReading = false
    await reading

    const values = received.map((byOffset) => [...byOffset.values()])
    assert.deepEqual(values, sent)
    return sent.flat().length
  }
}

process.on('exit', (code) => {
  for (const child of running.values()) child.kill('SIGKILL')
  if (code === 0) rmSync(root, { recursive: true, force: true, maxRetries: 5 })
  else console.error(`The logs are in ${root}.`)
})

for (const id of IDS) await start(release, id)
await odradek(release, 'cluster', 'replicas', '3', '--min-isr', '2')
await odradek(release, 'topic', 'create', 'orders', '-p', String(PARTITIONS))

const kafka = new Kafka({ brokers: IDS.map(address) })
const endLoad = startLoad(kafka)

await expectVersions([])
await odradek(repositoryRoot, 'cluster', 'may-upgrade', '--wait', '120')
await backUp()
await backUp()

// A joined node goes first, so that it reads its settings from the release.
const upgraded: number[] = []
for (const id of [2, 1, 3]) {
  await restart(repositoryRoot, id)
  upgraded.push(id)
  await expectVersions(upgraded)
  await backUp()
}
await expectSetting(kafka, 'log.retention.hours', 720)
await expectSetting(kafka, 'log.cleaner.min.compaction.lag.ms', HOUR_MS)

await restart(repositoryRoot, 1, 1440)
await expectSetting(kafka, 'log.retention.hours', 1440)
await eventually(() => odradek(repositoryRoot, 'doctor'), WAIT_MS)
for (const id of IDS)
  assertOnlyListedFiles(readdirSync(join(root, `data-${id}`), { recursive: true, encoding: 'utf8' }))

// The release must find the longer retention, which was set after the upgrade.
for (const id of [3, 1, 2]) await restart(release, id, 1440)
await expectSetting(kafka, 'log.retention.hours', 1440)
await eventually(() => odradek(release, 'doctor'), WAIT_MS)
await expectVersions([])

console.log(`All ${await endLoad()} acknowledged records were read, each once and in order.`)
await kafka.close()
process.exit(0)
