// The package odradek, installed from its tarball into an empty project, and used there by ES modules, CommonJS,
// TypeScript and the oldest supported Node. publish-features.e2e.ts has the slower tests.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { VERSION } from '@odradek/base'
import { startBroker } from '../support/brokers.ts'
import { otherRuntimes, repositoryRoot, toolchain } from '../support/toolchains.ts'
import { installed, project, roundTrip, runIn } from './projects.ts'
import { compileTypedProgram, file, installTarball, packs, served, start } from './tarball.ts'

/** The interface of kafkajs, as an application in CommonJS has it. */
const shim = `
const { CompressionTypes } = require('odradek/kafkajs')
async function main() {
  const { Kafka } = (await import('odradek/kafkajs')).default
  const { startKafka } = await import('odradek')
  const broker = await startKafka({ topics: ['orders'] })
  const kafka = new Kafka({ brokers: [broker.bootstrapServers], logLevel: 1 })
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic: 'orders', compression: CompressionTypes.GZIP, messages: [{ value: 'three' }] })
  await producer.disconnect()
  const consumer = kafka.consumer({ groupId: 'published' })
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await new Promise((resolve) => {
    const eachMessage = async ({ message }) => {
      console.log(message.offset + ' ' + message.value)
      resolve()
    }
    consumer.run({ eachMessage })
  })
  await consumer.disconnect()
  await broker[Symbol.asyncDispose]()
}
main()
`

const withinTest = `
import { test } from 'node:test'
import { Kafka } from 'odradek'
import { useKafka } from 'odradek/node-test'
const kafka = useKafka({ topics: ['orders'] })
test('the topic is there', async () => {
  const client = new Kafka({ brokers: kafka().bootstrapServers })
  const topics = await client.admin().listTopics()
  await client.close()
  if (!topics.has('orders')) throw new Error('it is not')
})
`

describe('the package odradek', () => {
  let needed: string[] = []
  before(async () => {
    needed = await installTarball()
    writeFileSync(file('module.mjs'), `import { Kafka, startKafka, string, topic } from 'odradek'\n${roundTrip}`)
    writeFileSync(file('common.cjs'), `const { Kafka, startKafka, string, topic } = require('odradek')\n${roundTrip}`)
    writeFileSync(file('kafkajs.cjs'), shim)
    writeFileSync(file('useKafka.test.mjs'), withinTest)
  })

  test('is one tarball, without install scripts or compiled code', () => {
    assert.deepEqual(
      readdirSync(file('node_modules')).filter((name) => !name.startsWith('.')),
      ['odradek', ...needed].sort()
    )
  })

  test('installs without a warning about scripts, with its dependencies from the registry', async () => {
    await installed('with-scripts', [join(packs, `odradek-${VERSION}.tgz`)], ['--prefer-offline'])
  })

  test('installs without that warning from `npm pack` of a checkout, whose manifest stays unchanged', async () => {
    // This checkout has the real manifest and its script, but builds nothing.
    const checkout = join(project, 'checkout')
    mkdirSync(join(checkout, 'scripts/build'), { recursive: true })
    for (const name of ['package.json', 'scripts/prepare.mjs']) cpSync(join(repositoryRoot, name), join(checkout, name))
    writeFileSync(join(checkout, 'scripts/build/build.mjs'), 'export function buildInPlace() {}')
    writeFileSync(join(checkout, 'scripts/setup.mjs'), 'export const root = process.cwd(), linkSources = () => {}')

    execFileSync('npm', ['pack'], { cwd: checkout, stdio: 'pipe' })
    const [packed, original] = [checkout, repositoryRoot].map((at) => readFileSync(join(at, 'package.json'), 'utf8'))
    assert.equal(packed, original)
    await installed('packed', [join(checkout, `odradek-${VERSION}.tgz`)], ['--prefer-offline'])
  })

  for (const [what, name] of [
    ['an ES module', 'module.mjs'],
    ['CommonJS', 'common.cjs'],
    ['programs written for kafkajs', 'kafkajs.cjs']
  ])
    test(`serves ${what}`, async () => assert.equal(await runIn(process.execPath, [file(name)]), '0 three\n'))

  test('gives tests a broker', async () =>
    assert.match(await runIn(process.execPath, ['--test', file('useKafka.test.mjs')]), /pass 1\n/))

  test('has types that infer and that compile themselves, with the settings of `tsc --init`', async () => {
    await compileTypedProgram({ module: 'nodenext' })
  })

  test('has the license and the notice', () => {
    for (const name of ['LICENSE', 'NOTICE']) assert.ok(existsSync(file(`node_modules/odradek/${name}`)), name)
  })

  test('has every command', async () => {
    const { bin } = JSON.parse(readFileSync(file('node_modules/odradek/package.json'), 'utf8')) as {
      bin: Record<string, string>
    }
    for (const name of Object.keys(bin)) assert.ok(existsSync(file(`node_modules/.bin/${name}`)), name)
    await using broker = await startBroker({ kind: 'odradek' })
    const topics = (...args: string[]) =>
      runIn(process.execPath, [
        file('node_modules/.bin/kafka-topics'),
        '--bootstrap-server',
        broker.bootstrapServers,
        ...args
      ])
    await topics('--create', '--topic', 'made')
    assert.equal(await topics('--list'), 'made\n')
  })

  test('runs on the oldest supported Node', async (t) => {
    const runtimes = toolchain(t, 'Node, Bun and Deno from npm', otherRuntimes)
    if (runtimes === undefined) return
    for (const name of ['module.mjs', 'common.cjs'])
      assert.equal(await runIn(runtimes.oldestNode, [file(name)]), '0 three\n')
    assert.match(await runIn(runtimes.oldestNode, [file('node_modules/.bin/odradek'), '--version']), /^odradek /)
    await served(runtimes.oldestNode, start('--data', file('of-oldest')), file('cache-of-oldest'), async (_, console) =>
      assert.equal((await fetch(new URL('/api/topics', console))).status, 200)
    )
  })
})
