// The promises to users of earlier releases: their programs, scripts and settings keep working, and their log
// directories open whole. record.ts wrote the fixtures, in a checkout of each release.
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { Kafka } from '@odradek/client'
import { readTar, writeTree } from '@odradek/testkit'
import { nodeDisk } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { publicNames } from './names.ts'
import { fill, settings, stateOf } from './program.ts'

const fixtures = join(import.meta.dirname, 'fixtures')
const logger = { isEnabled: () => false, log() {} }

for (const version of readdirSync(fixtures))
  describe(`release ${version}`, () => {
    const read = (file: string) => readFileSync(join(fixtures, version, file))
    const readJson = (file: string) => JSON.parse(read(file).toString())

    test('every export, method, type, command, option, route and setting with an effect still exists', async () => {
      const today = await publicNames()
      const missing = Object.entries<string>(readJson('names.json')).flatMap(([owner, names]) =>
        names.split(', ').flatMap((name) => (today[owner]?.includes(name) ? [] : `${owner}: ${name}`))
      )
      assert.deepEqual(missing, [])
    })

    test('its program has the same result today', async () => {
      await using broker = await startKafka({ config: settings })
      await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger })
      await fill(kafka)
      assert.deepEqual(await stateOf(kafka), readJson('stopped.json'))
    })

    for (const name of ['stopped', 'killed'])
      test(`the log directory of a ${name} node opens with all records, offsets and settings, and accepts more`, async (t) => {
        const dataDir = mkdtempSync(join(tmpdir(), 'odradek-release-'))
        t.after(() => rmSync(dataDir, { recursive: true }))
        await writeTree(readTar(gunzipSync(read(`${name}.tar.gz`))), nodeDisk, dataDir)
        const expected = readJson(`${name}.json`)
        await using broker = await startKafka({ dataDir, config: settings })
        await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger })
        assert.deepEqual(await stateOf(kafka), expected)

        // The release had neither transactions nor groups of KIP-848, and its directories must serve them without being
        // formatted again.
        const producer = kafka.producer({ transactionalId: 'after-upgrade' })
        const { offset } = await producer.transaction((transaction) =>
          transaction.send('prices', { key: 'tea', value: '2' })
        )
        assert.equal(offset, 3)
        await broker.stop()
        await broker.start()
        const consumer = kafka.consumer({
          groupId: 'after-upgrade',
          autoOffsetReset: 'earliest',
          isolationLevel: 'read_committed'
        })
        const values: unknown[] = []
        for await (const { value } of consumer.stream('prices')) if (values.push(value?.toString()) === 4) break
        assert.deepEqual(values, ['1', '', undefined, '2'])
      })
  })
