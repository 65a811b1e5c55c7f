// The log directories of a stopped and of a killed node that ran program.ts, each with the state that clients saw.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { eventually, readTar, writeTree } from '@odradek/testkit'
import { nodeDisk } from '@odradek/world/node'
import { Kafka, startKafka } from 'odradek'
import { findOdradekCommand } from '../previous/checkout.ts'
import { fill, settings, stateOf } from '../program.ts'
import { ROOT } from '../releases.ts'
import { pack } from './archive.ts'
import { createScratchFolder, readJson, type StoredFormat, writeJson } from './format.ts'

const logger = { isEnabled: () => false, log() {} }

export const logDirectories: StoredFormat = {
  name: 'log-directories',
  title: 'they open with all records, offsets and settings, and accept more',

  async record(folder) {
    await recordDirectory(join(folder, 'stopped'), 'SIGTERM')
    await recordDirectory(join(folder, 'killed'), 'SIGKILL')
  },

  async verify(folder, t) {
    for (const name of ['stopped', 'killed']) await t.test(`a ${name} node`, () => verifyDirectory(join(folder, name)))
  }
}

async function recordDirectory(fixture: string, signal: NodeJS.Signals): Promise<void> {
  using data = createScratchFolder()
  // Frequent snapshots leave a part of the metadata in a snapshot, and the rest in the log after it.
  const config = { ...settings, 'metadata.log.max.record.bytes.between.snapshots': 1500 }
  const overrides = Object.entries(config).flatMap(([key, value]) => ['--override', `${key}=${value}`])
  const args = [findOdradekCommand(ROOT), 'start', '--data', data.path, '--port', '0']
  using node = spawn(process.execPath, [...args, ...overrides], { stdio: ['ignore', 'pipe', 'inherit'] })
  let output = ''
  node.stdout.on('data', (text) => (output += text))
  const [, brokers] = await eventually(() => /bootstrap server +(\S+)\s/.exec(output) ?? assert.fail(output))

  const kafka = new Kafka({ brokers, logger })
  await fill(kafka)
  writeJson(`${fixture}.json`, await stateOf(kafka))
  await kafka.close()

  node.kill(signal)
  await once(node, 'exit')
  writeFileSync(`${fixture}.tar.gz`, pack(data.path))
}

async function verifyDirectory(fixture: string): Promise<void> {
  using data = createScratchFolder()
  await writeTree(readTar(gunzipSync(readFileSync(`${fixture}.tar.gz`))), nodeDisk, data.path)
  await using broker = await startKafka({ dataDir: data.path, config: settings })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger })
  assert.deepEqual(await stateOf(kafka), readJson(`${fixture}.json`))

  // The first release had neither transactions nor groups of KIP-848, and its directories must serve them without being
  // formatted again.
  const producer = kafka.producer({ transactionalId: 'after-upgrade' })
  const { offset } = await producer.transaction((transaction) => transaction.send('prices', { key: 'tea', value: '2' }))
  assert.equal(offset, 3)
  await broker.stop()
  await broker.start()
  const consumer = kafka.consumer({
    groupId: 'after-upgrade',
    autoOffsetReset: 'earliest',
    isolationLevel: 'read_committed'
  })
  const values: unknown[] = []
  for await (const record of consumer.stream('prices')) {
    if (values.push(record.value?.toString()) === 4) break
    record.ack()
  }
  assert.deepEqual(values, ['1', '', undefined, '2'])
}
