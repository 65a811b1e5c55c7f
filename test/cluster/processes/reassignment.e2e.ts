// Partitions move to other brokers with kafka-reassign-partitions, Apache's and Odradek's: within the throttle, and
// back after a cancellation.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { type Admin, Kafka } from '@odradek/client'
import { TestCluster } from '../../../packages/node/broker/test/support/test-cluster.ts'
import { runCommand } from '../../../packages/programs/cli/test/support/transcripts.ts'
import { eventually } from '../../client/eventually.ts'
import { javaTools } from '../../support/java-tools.ts'
import { ToolRunner } from '../../support/tool-runner.ts'
import { compiledJava, toolchain } from '../../support/toolchains.ts'

const BYTES = 6_000_000
const RATE = 1_500_000

describe('kafka-reassign-partitions', { timeout: 280_000 }, () => {
  const cwd = mkdtempSync(join(tmpdir(), 'odradek-reassignment-'))
  after(() => rmSync(cwd, { recursive: true }))

  test('from this project moves throttled partitions', async () => {
    await moveAbout(async (bootstrap, args) => {
      const { exitCode, stdout } = await runCommand(
        { tool: 'kafka-reassign-partitions', args },
        { bootstrap, controller: 'no controller', cwd }
      )
      assert.equal(exitCode, 0, stdout)
      return stdout
    })
  })

  test('from Apache Kafka moves throttled partitions', async (t) => {
    if (toolchain(t, 'Java with Maven', () => compiledJava('ToolRunner')) === undefined) return
    await using java = new ToolRunner(cwd)
    await moveAbout(async (bootstrap, args) => {
      const { exitCode, stdout, stderr } = await java.run(
        javaTools.reassignPartitions,
        args.map((argument) => argument.replace('<BOOTSTRAP>', bootstrap))
      )
      assert.equal(exitCode, 0, stdout + stderr)
      return stdout
    })
  })

  async function moveAbout(run: (bootstrap: string, args: string[]) => Promise<string>): Promise<void> {
    await using cluster = await TestCluster.start(['controller', 'broker', 'broker', 'broker'])
    const port = cluster.nodes.get(2)?.server.listeners[0].port
    const bootstrap = `localhost:${port}`
    await using kafka = new Kafka({ brokers: bootstrap })
    const admin = kafka.admin()
    await admin.createTopics([{ name: 'heavy', replicasAssignments: { 0: [2] } }])
    const producer = kafka.producer()
    const value = randomBytes(60_000)
    await Promise.all(Array.from({ length: BYTES / value.length }, () => producer.send({ topic: 'heavy', value })))
    const tool = (action: string, ...rest: string[]) =>
      run(bootstrap, ['--bootstrap-server', '<BOOTSTRAP>', `--${action}`, ...rest])
    // The tool and the admin client ask any broker.
    const untilAllKnow = (replicas: number[]) =>
      eventually(() => {
        for (const { server } of cluster.nodes.values())
          assert.deepEqual(server.image.partition('heavy', 0)?.replicas, replicas)
      }, 60_000)
    const plan = (...replicas: number[]): string[] => {
      writeFileSync(
        join(cwd, 'plan.json'),
        JSON.stringify({ version: 1, partitions: [{ topic: 'heavy', partition: 0, replicas }] })
      )
      return ['--reassignment-json-file', join(cwd, 'plan.json')]
    }
    writeFileSync(join(cwd, 'topics.json'), JSON.stringify({ version: 1, topics: [{ topic: 'heavy' }] }))
    const generated = await tool(
      'generate',
      '--topics-to-move-json-file',
      join(cwd, 'topics.json'),
      '--broker-list',
      '3,4'
    )
    assert.match(
      generated,
      /Proposed partition reassignment configuration\n\{"version":1,"partitions":\[\{"topic":"heavy","partition":0,"replicas":\[[34]\]/
    )

    const slow = plan(3)
    assert.match(
      await tool('execute', ...slow, '--throttle', '1000'),
      /The inter-broker throttle limit was set to 1000 B\/s/
    )
    assert.match(await tool('verify', ...slow), /Reassignment of partition heavy-0 is still in progress\./)
    assert.match(await tool('cancel', ...slow), /Successfully cancelled partition reassignment for: heavy-0/)
    await untilAllKnow([2])
    assert.deepEqual(await replicasOf(admin), [2])

    const moved = plan(4)
    const sinceMs = performance.now()
    await tool('execute', ...moved, '--throttle', String(RATE))
    while ((await replicasOf(admin)).join() !== '4') await new Promise((resolve) => setTimeout(resolve, 50))
    const seconds = (performance.now() - sinceMs) / 1000
    // The throttle allows one window as a burst, and does not delay the last response.
    assert.ok(seconds > BYTES / RATE - 2, `${BYTES} bytes moved in ${seconds} s`)
    await untilAllKnow([4])
    const verified = await tool('verify', ...moved)
    assert.match(verified, /Reassignment of partition heavy-0 is completed\./)
    assert.match(verified, /Clearing topic-level throttles on topic heavy/)
    await eventually(() =>
      assert.equal(cluster.nodes.get(4)?.server.config.get('follower.replication.throttled.rate'), 2 ** 63)
    )
    assert.equal(
      (await admin.listOffsets([{ topic: 'heavy', partition: 0, spec: 'latest' }])).get('heavy-0')?.offset,
      BYTES / value.length
    )
  }
})

async function replicasOf(admin: Admin): Promise<number[]> {
  const { partitions } = (await admin.describeTopics(['heavy'])).get('heavy') ?? assert.fail('no topic')
  return partitions[0].replicas.map(({ id }) => id)
}
