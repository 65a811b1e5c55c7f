// odradek start --brokers 3: a process each, one command, one Ctrl-C.
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { Kafka } from '@odradek/client'

const bin = join(import.meta.dirname, '../bin/odradek.mjs')
const folder = mkdtempSync(join(tmpdir(), 'odradek-cluster-'))
after(() => rmSync(folder, { recursive: true }))

async function started(...args: string[]) {
  const child = spawn(process.execPath, [bin, 'start', ...args], { stdio: ['ignore', 'pipe', 'inherit'] })
  let output = ''
  child.stdout.on('data', (chunk) => {
    output += chunk
  })
  const address = /bootstrap server +(\S+)/
  while (!address.test(output) && child.exitCode === null) await once(child.stdout, 'data')
  return {
    bootstrapServers: address.exec(output)?.[1] ?? '',
    output: () => output,
    /** The process of this broker among those that the command has started. */
    processOf: (nodeId: number): number => {
      const children = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').trim().split(' ')
      return Number(children.find((id) => readFileSync(`/proc/${id}/cmdline`, 'utf8').includes(`"node.id":"${nodeId}"`)))
    },
    stop: async () => {
      child.kill('SIGINT')
      const [code] = await once(child, 'exit')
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
      const consoles = cluster.output().match(/http:\S+/g) ?? []
      assert.equal(consoles.length, 1)
      assert.match(await (await fetch(String(consoles[0]))).text(), /Brokers<\/dt><dd>3<.*Records written a second: <strong>0</s)
      assert.equal(await cluster.stop(), 0)
      assert.equal(cluster.output().match(/shut down completed/g)?.length, 3)
    }
    assert.equal(clusterIds.size, 1)
    const refusal = (...args: string[]): string => {
      const { status, stderr } = spawnSync(process.execPath, [bin, 'start', '--data', data, ...args], { encoding: 'utf8', timeout: 30_000 })
      assert.equal(status, 1)
      return stderr
    }
    assert.match(refusal('--brokers', '2'), /three holds a cluster of 3 brokers: start it with --brokers 3 or more/)
    assert.match(refusal(), /three holds a cluster: start it with --brokers N/)
  })

  test('restarts a killed broker, which has its records and accepts new ones', { timeout: 120_000 }, async () => {
    const cluster = await started('--brokers', '3', '--data', join(folder, 'killed'), '--port', '0', '--log-level', 'INFO')
    const startedMs = performance.now()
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
    // The controller removes a killed broker from the ISR when it registers again, which has happened once it logs this line.
    while (cluster.output().match(/\[broker 2\] .*Kafka Server started/g)?.length !== 2) await send()
    while (!(await isInSync())) await send()
    const offsets = await admin.listOffsets([0, 1, 2].map((partition) => ({ topic: 'kept', partition, spec: 'latest' as const })))
    assert.equal(
      [...offsets.values()].reduce((sum, { offset }) => sum + offset, 0),
      sent
    )
    await producer.close()
    assert.equal(await cluster.stop(), 0)
  })

  test('ends with the message of a broker that cannot start', async () => {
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
