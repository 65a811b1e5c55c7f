// Third-party clients in transactions: commit, abort, fencing, offsets of groups, readers of committed records.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka } from '@odradek/client'
import { startBroker, temporaryDir } from '../support/brokers.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { runProcess } from '../support/java-tools.ts'
import {
  builtGo,
  compiledJava,
  pythonWithClients,
  quickJava,
  repositoryRoot,
  toolchain
} from '../support/toolchains.ts'

async function passes(program: string, args: readonly string[], broker: { output(): string }): Promise<void> {
  const result = await runProcess(program, [...args], { timeoutMs: 200_000 })
  assert.equal(result.exitCode, 0, `${result.stdout}\n${result.stderr}\n${broker.output().slice(-3000)}`)
  assert.match(result.stdout, /TRANSACTIONS OK/)
}

test("Apache's Java producer commits, aborts, is fenced, and copies exactly once in groups of both protocols", {
  timeout: 300_000
}, async (t) => {
  const classPath = toolchain(t, 'Java with Maven', () => compiledJava('Transactions'))
  if (classPath === undefined) return
  await using broker = await startBroker()
  await passes('java', ['-Xmx256m', ...quickJava(), '-cp', classPath, 'Transactions', broker.bootstrapServers], broker)
})

test('an application of Kafka Streams with exactly_once_v2 counts each record once, through a restart', {
  timeout: 300_000
}, async (t) => {
  const classPath = toolchain(t, 'Java with Maven', () => compiledJava('ExactlyOnceStreams'))
  if (classPath === undefined) return
  const stateDir = temporaryDir('streams')
  t.after(() => rmSync(stateDir, { recursive: true, force: true }))
  await using broker = await startBroker()
  await passes(
    'java',
    ['-Xmx256m', ...quickJava(), '-cp', classPath, 'ExactlyOnceStreams', broker.bootstrapServers, stateDir],
    broker
  )
})

test('librdkafka commits, aborts, is fenced, and copies exactly once', { timeout: 300_000 }, async (t) => {
  const python = toolchain(t, 'Python with venv', () => pythonWithClients())
  if (python === undefined) return
  await using broker = await startBroker()
  const script = join(repositoryRoot, 'test/support/python/confluent_transactions.py')
  await passes(python, [script, broker.bootstrapServers, '400'], broker)
})

test('franz-go commits, aborts, and copies exactly once while the coordinators of its transactions and its group are killed', {
  timeout: 300_000
}, async (t) => {
  const binary = toolchain(t, 'Go', () => builtGo('franztxn'))
  if (binary === undefined) return
  await using cluster = await ProcessCluster.start([{}, {}, {}], {
    'transaction.state.log.num.partitions': '1',
    'transaction.state.log.replication.factor': '3',
    'offsets.topic.num.partitions': '1',
    'broker.session.timeout.ms': '3000',
    'broker.heartbeat.interval.ms': '500'
  })
  const brokers = cluster.bootstrapServers.split(',')
  await using kafka = new Kafka({ brokers })
  const copier = spawn(binary, [...brokers, '3', '6000'])
  const exited = once(copier, 'close')
  let output = ''
  for (const stream of [copier.stdout, copier.stderr]) stream.on('data', (data: Buffer) => (output += data))
  const copied = async (count: number): Promise<void> => {
    while (Number(/copied (\d+)\n$/.exec(output)?.[1] ?? 0) < count && copier.exitCode === null) await sleep(5)
  }
  try {
    for (const [count, topic] of [
      [1_000, '__transaction_state'],
      [3_000, '__consumer_offsets']
    ] as const) {
      copier.stdin.write(`${count + 1_900}\n`)
      await copied(count)
      assert.equal(copier.exitCode, null, `${output}\n${cluster.output()}`)
      const victim =
        (await kafka.admin().describeTopics([topic])).get(topic)?.partitions[0].leader?.id ??
        assert.fail(`no leader: ${output}`)
      await cluster.kill(victim)
      await copied(count + 500)
      await cluster.startNode(victim)
    }
    copier.stdin.end()
    const [exitCode] = await exited
    assert.equal(exitCode, 0, `${output}\n${cluster.output()}`)
    assert.match(output, /TRANSACTIONS OK/)
  } finally {
    copier.kill('SIGKILL')
  }
})
