// A log directory moves between Apache Kafka and Odradek, both ways, after a clean stop and after kill -9.
import assert from 'node:assert/strict'
import { globSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import { untilApplied } from '../../support/applied.ts'
import {
  type BrokerKind,
  type BrokerProcess,
  freePort,
  shortBrokerSessions,
  startBroker,
  temporaryDir
} from '../../support/brokers.ts'
import { javaTools } from '../../support/java-tools.ts'
import { ToolRunner } from '../../support/tool-runner.ts'
import { kafka43ClassPath, kafkaClassPath, toolchain } from '../../support/toolchains.ts'

async function contents(broker: BrokerProcess, java: ToolRunner, topic: string): Promise<string[]> {
  const result = await java.run('LogCheck', [broker.bootstrapServers, topic])
  assert.equal(
    result.exitCode,
    0,
    `${result.stdout.slice(-1000)}\n${result.stderr.slice(-3000)}\n${broker.output().slice(-3000)}`
  )
  return result.stdout.trim().split('\n')
}

async function fill(broker: BrokerProcess, java: ToolRunner, round: string): Promise<void> {
  const bootstrap = ['--bootstrap-server', broker.bootstrapServers]
  await java.run(javaTools.topics, [
    ...bootstrap,
    '--create',
    '--if-not-exists',
    '--topic',
    'swap',
    '--partitions',
    '3',
    '--config',
    'segment.bytes=1048576'
  ])
  // If the first batch finds no log and a later one does, Apache Kafka refuses the first one forever.
  if (broker.kind === 'apache') await untilApplied(broker.port)
  for (const codec of ['none', 'lz4', 'zstd']) {
    const result = await java.run(javaTools.producerPerformance, [
      ...bootstrap,
      '--topic',
      'swap',
      '--num-records',
      '4000',
      '--record-size',
      '400',
      '--throughput',
      '-1',
      '--command-property',
      `compression.type=${codec}`,
      'acks=all',
      'batch.size=4000',
      `client.id=${round}`
    ])
    assert.equal(result.exitCode, 0, result.stdout + result.stderr)
  }
  const read = await java.run(javaTools.consoleConsumer, [
    ...bootstrap,
    '--topic',
    'swap',
    '--group',
    `swap-${round}`,
    '--from-beginning',
    '--max-messages',
    '100',
    '--timeout-ms',
    '30000'
  ])
  assert.equal(read.exitCode, 0, read.stderr)
}

export function testDiskSwap({ first, crash }: { first: BrokerKind; crash: boolean }): void {
  const second: BrokerKind = first === 'apache' ? 'odradek' : 'apache'
  test(`${second} opens the log directory that ${first} left after ${crash ? 'kill -9' : 'a clean stop'}, writes to it, and ${first} opens it again`, {
    timeout: 500_000
  }, async (t) => {
    // Kafka 4.3 must go on opening our directories, so each release has one case with clean stops and one with
    // kills.
    const isLatest = crash === (first === 'odradek')
    const classPath = toolchain(t, 'Java with Maven', isLatest ? kafkaClassPath : kafka43ClassPath)
    const format = isLatest ? [] : ['--release-version', '4.3']
    if (classPath === undefined) return
    const dataDir = temporaryDir('swap')
    await using java = new ToolRunner(dataDir, ['LogCheck'])
    const port = await freePort()
    const started = async (kind: BrokerKind) =>
      await startBroker({ kind, dataDir, port, classPath, format, overrides: shortBrokerSessions })
    const end = async (broker: BrokerProcess) => {
      if (crash) await broker.kill()
      else await broker.stop()
    }
    try {
      let expected: string[] = []
      for (const [round, kind] of [first, second, first].entries()) {
        await using broker = await started(kind)
        if (round > 0) {
          assert.deepEqual(await contents(broker, java, 'swap'), expected, `${kind} reads the existing records`)
          const groups = await java.run(javaTools.consumerGroups, [
            '--bootstrap-server',
            broker.bootstrapServers,
            '--list'
          ])
          assert.match(groups.stdout, new RegExp(`^swap-${round - 1}$`, 'm'))
        }
        await fill(broker, java, String(round))
        expected = await contents(broker, java, 'swap')
        assert.equal(expected.length, 12_000 * (round + 1) + 3)
        await end(broker)
        // Its absence tells Odradek that the gaps between segments may be those of another program.
        assert.equal(globSync(`${dataDir}/**/odradek-checked-directories.deleted`).length, Number(kind === 'odradek'))
      }
    } finally {
      rmSync(dataDir, { recursive: true, force: true })
    }
  })
}
