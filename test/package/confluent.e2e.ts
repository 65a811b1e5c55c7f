import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { quickHeartbeats, startBroker } from '../support/brokers.ts'
import { runProcess } from '../support/java-tools.ts'
import { confluentClientFolder, toolchain } from '../support/toolchains.ts'

const SCENARIOS = {
  produce: 'reads back keys, values, headers and timestamps with every codec',
  classic: 'shares partitions and resumes from committed offsets in a classic group',
  consumer: 'shares partitions and resumes from committed offsets with the consumer protocol',
  transactions: 'commits and aborts records together with offsets',
  admin: 'creates, describes, truncates and deletes a topic'
}

test('@confluentinc/kafka-javascript works unmodified', { timeout: 600_000 }, async (t) => {
  const folder = toolchain(t, 'g++ with micromamba', confluentClientFolder)
  if (folder === undefined) return
  await using broker = await startBroker({ overrides: { ...quickHeartbeats, 'group.initial.rebalance.delay.ms': '0' } })

  for (const [scenario, title] of Object.entries(SCENARIOS)) {
    await t.test(title, async () => {
      const args = [join(import.meta.dirname, 'confluent.cjs'), folder, broker.bootstrapServers, scenario]
      const { exitCode, stdout, stderr } = await runProcess(process.execPath, args, { timeoutMs: 60_000 })
      assert.equal(exitCode, 0, stdout + stderr)
      assert.match(stdout, /SCENARIO OK/)
    })
  }
})
