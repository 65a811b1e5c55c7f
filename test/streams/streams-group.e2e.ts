// An application of Kafka Streams 4.4 with group.protocol=streams (KIP-1071): the broker makes its internal topics and
// shares its tasks out over two instances. Tasks, counts and the group itself outlive a kill of the broker.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { runCommand } from '../../packages/programs/cli/test/support/transcripts.ts'
import { eventually } from '../client/eventually.ts'
import { freePort, startBroker, temporaryDir } from '../support/brokers.ts'
import { javaTool } from '../support/java-tools.ts'
import { compiledJava, quickJava, toolchain } from '../support/toolchains.ts'

/** A short interval instead of Kafka's default for large clusters. */
const overrides = {
  'group.streams.min.heartbeat.interval.ms': '500',
  'group.streams.heartbeat.interval.ms': '500',
  'group.streams.min.session.timeout.ms': '6000',
  'group.streams.session.timeout.ms': '10000',
  'group.streams.initial.rebalance.delay.ms': '500'
}

test('a Java application counts words in a streams group, shares its tasks, and survives a kill of the broker', {
  timeout: 300_000
}, async (t) => {
  const classPath = toolchain(t, 'Java with Maven', () => compiledJava('StreamsGroup'))
  if (classPath === undefined) return
  const dataDir = temporaryDir('streams-group')
  const port = await freePort()
  const start = () => startBroker({ kind: 'odradek', dataDir: join(dataDir, 'broker'), port, overrides })
  let broker = await start()
  const application = spawn('java', [
    '-Xmx256m',
    ...quickJava(),
    '-cp',
    classPath,
    'StreamsGroup',
    broker.bootstrapServers,
    dataDir
  ])
  const exited = once(application, 'close')
  let output = ''
  for (const stream of [application.stdout, application.stderr]) stream.on('data', (data: Buffer) => (output += data))
  const ready = async (what: string): Promise<void> => {
    while (!output.includes(`ready ${what}\n`)) {
      assert.equal(application.exitCode, null, `${output.slice(-8_000)}\n${broker.output().slice(-3_000)}`)
      await sleep(20)
    }
  }
  /** The application has its tasks before the coordinator knows that. */
  const untilStable = (): Promise<void> =>
    eventually(async () => {
      const args = ['--bootstrap-server', broker.bootstrapServers, '--describe', '--group', 'word-count', '--state']
      const around = { bootstrap: broker.bootstrapServers, controller: broker.bootstrapServers, cwd: dataDir }
      assert.match((await runCommand({ tool: 'kafka-streams-groups', args }, around)).stdout, /Stable/)
    }, 60_000)
  /** Through Apache's tool and through ours. */
  const describeGroup = async (...options: string[]): Promise<string> => {
    const args = ['--bootstrap-server', broker.bootstrapServers, '--describe', '--group', 'word-count', ...options]
    const theirs = await javaTool('streamsGroups', args)
    const around = { bootstrap: broker.bootstrapServers, controller: broker.bootstrapServers, cwd: dataDir }
    const ours = await runCommand({ tool: 'kafka-streams-groups', args }, around)
    assert.equal(
      theirs.exitCode,
      0,
      `${theirs.stderr.slice(-2_000)}\n${broker.exited} ${broker.output().slice(-8_000)}`
    )
    assert.equal(ours.stdout, theirs.stdout.replaceAll(broker.bootstrapServers, '<BOOTSTRAP>'))
    return ours.stdout
  }
  try {
    await ready('shared')
    await untilStable()
    assert.match(await describeGroup('--state'), /Stable/)
    assert.equal((await describeGroup('--members')).match(/^word-count /gm)?.length, 2)
    await broker.kill()
    broker = await start()
    application.stdin.write('\n')
    await ready('empty')
    assert.match(await describeGroup('--state', '--verbose'), /sticky +Empty/)
    application.stdin.write('\n')
    assert.deepEqual((await exited)[0], 0, output)
    assert.match(output, /STREAMS OK/)
  } finally {
    application.kill('SIGKILL')
    await broker[Symbol.asyncDispose]()
    rmSync(dataDir, { recursive: true, force: true })
  }
})
