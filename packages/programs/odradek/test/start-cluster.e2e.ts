// odradek start --brokers 3: a process each, one command, one Ctrl-C.
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { Kafka } from '@odradek/client'
import { freePort } from '@odradek/server/free-port'

const bin = join(import.meta.dirname, '../bin/odradek.mjs')
const folder = mkdtempSync(join(tmpdir(), 'odradek-cluster-'))
after(() => rmSync(folder, { recursive: true }))

async function started(...args: string[]) {
  const child = spawn(process.execPath, [bin, 'start', ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  child.stderr.pipe(process.stderr)
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      output += chunk
    })
  const address = /bootstrap server +(\S+)/
  while (!address.test(output) && child.exitCode === null) await setTimeout(20)
  return {
    bootstrapServers: address.exec(output)?.[1] ?? '',
    output: () => output,
    /** The process of this broker among those that the command has started. */
    processOf: (nodeId: number): number => {
      const children = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').trim().split(' ')
      return Number(
        children.find((id) => readFileSync(`/proc/${id}/cmdline`, 'utf8').includes(`"node.id":"${nodeId}"`))
      )
    },
    kill: async () => {
      child.kill('SIGKILL')
      await once(child, 'exit')
    },
    stop: async () => {
      child.kill('SIGINT')
      const [code] = await once(child, 'close')
      return code
    }
  }
}

describe('odradek start --brokers', () => {
  test('starts a cluster that restarts on its data at once, and leaves no process behind', async () => {
    const data = join(folder, 'three')
    const clusterIds = new Set<string>()
    for (let start = 0; start < 2; start++) {
      const cluster = await started('--brokers', '3', '--data', data, '--port', '0', '--log-level', 'INFO')
      assert.equal(cluster.bootstrapServers.split(',').length, 3)
      {
        await using kafka = new Kafka({ brokers: cluster.bootstrapServers })
        const { nodes, clusterId } = await kafka.admin().describeCluster()
        assert.deepEqual(nodes.map(({ id }) => id).sort(), [1, 2, 3])
        clusterIds.add(clusterId ?? '')
      }
      const consoles = cluster.output().match(/(?<=console:? +)http:\S+/gi) ?? []
      assert.equal(consoles.length, 1)
      assert.match(
        await (await fetch(String(consoles[0]))).text(),
        /Brokers<\/a><\/dt><dd>3<.*Records written per second: <strong>0</s
      )
      assert.equal(await cluster.stop(), 0)
      assert.equal(cluster.output().match(/shut down completed/g)?.length, 3)
    }
    assert.equal(clusterIds.size, 1)
    const refusal = (...args: string[]): string => {
      const { status, stderr } = spawnSync(process.execPath, [bin, 'start', '--data', data, ...args], {
        encoding: 'utf8',
        timeout: 120_000
      })
      assert.equal(status, 1)
      return stderr
    }
    assert.match(refusal('--brokers', '2'), /three holds a cluster of 3 brokers: start it with --brokers 3 or more/)
    assert.match(refusal(), /three holds a cluster: start it with --brokers N/)
  })

  test('gives each broker a port for metrics, restarts a killed one with its records, and reports when one stays down', {
    timeout: 120_000
  }, async () => {
    const port = await freePort('127.0.0.1', 9)
    const metrics = [6, 7, 8].map((index) => `127.0.0.1:${port + index}`)
    const options = ['--port', String(port), '--console', 'off', '--override', `odradek.metrics.listener=${metrics[0]}`]
    const cluster = await started('--brokers', '3', '--data', join(folder, 'killed'), ...options, '--log-level', 'INFO')
    const startedMs = performance.now()
    assert.equal(/\n +metrics +(\S+)/.exec(cluster.output())?.[1], metrics.join())
    for (const address of metrics)
      assert.match(await (await fetch(`http://${address}/metrics`)).text(), /^kafka_server/m)
    await using kafka = new Kafka({ brokers: cluster.bootstrapServers })
    const admin = kafka.admin()
    await admin.createTopics([{ name: 'kept', numPartitions: 3, replicationFactor: 3 }])
    const producer = kafka.producer()
    let sent = 0
    const send = () => producer.send({ topic: 'kept', key: String(sent), value: String(sent++) })
    const isInSync = async (): Promise<boolean> => {
      const { partitions } = (await admin.describeTopics(['kept'])).get('kept') ?? assert.fail('no topic')
      return partitions.every(({ isr }) => isr.length === 3)
    }
    // A broker that ends within 10 seconds of its start is left alone.
    while (performance.now() - startedMs < 10_500) await send()
    process.kill(cluster.processOf(2), 'SIGKILL')
    // The controller removes a killed broker from the ISR when it registers again, which has happened once it logs this
    // line.
    while (cluster.output().match(/\[broker 2\] .*Kafka Server started/g)?.length !== 2) await send()
    while (!(await isInSync())) await send()
    const offsets = await admin.listOffsets(
      [0, 1, 2].map((partition) => ({ topic: 'kept', partition, spec: 'latest' as const }))
    )
    assert.equal(
      [...offsets.values()].reduce((sum, { offset }) => sum + offset, 0),
      sent
    )
    await producer.close()
    process.kill(cluster.processOf(3), 'SIGKILL')
    while (!cluster.output().includes('Broker 3 has exited (SIGKILL) and is restarted')) await setTimeout(5)
    while (Number.isNaN(cluster.processOf(3))) await setTimeout(5)
    process.kill(cluster.processOf(3), 'SIGKILL')
    // On a busy machine the second signal may come after the restart.
    while (!/Broker 3 has exited .* stays down/.test(cluster.output())) await setTimeout(20)
    assert.match(cluster.output(), /Broker 2 is running again/)
    assert.equal(await cluster.stop(), 0)
  })

  test('restarts at once after kill -9, with its records and without a warning', { timeout: 120_000 }, async () => {
    const options = ['--brokers', '3', '--data', join(folder, 'orphans'), '--console', 'off']
    const port = String(await freePort('127.0.0.1', 9))
    for (const offset of [0, 1]) {
      const cluster = await started(...options, '--port', port)
      try {
        await using kafka = new Kafka({ brokers: cluster.bootstrapServers })
        assert.equal((await kafka.producer().send({ topic: 'kept', value: 'x' })).offset, offset)
      } finally {
        await (offset === 0 ? cluster.kill() : cluster.stop())
      }
      assert.doesNotMatch(cluster.output(), /WARN|ERROR/)
    }
  })

  test('exits with the message of a broker that cannot start', async () => {
    const child = spawnSync(
      process.execPath,
      [bin, 'start', '--brokers', '3', '--ephemeral', '--port', '0', '--override', 'num.partitions=x'],
      {
        encoding: 'utf8',
        timeout: 60_000
      }
    )
    assert.equal(child.status, 1)
    assert.match(child.stderr, /\[broker \d\] .*num\.partitions/)
  })
})
