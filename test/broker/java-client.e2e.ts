import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startBroker } from '../support/brokers.ts'
import { runProcess } from '../support/java-tools.ts'
import { compiledJava, quickJava, toolchain } from '../support/toolchains.ts'

test("Apache's Java admin, idempotent producer and a rebalancing classic group work unmodified", {
  timeout: 300_000
}, async (t) => {
  const classPath = toolchain(t, 'Java with Maven', () => compiledJava('RoundTrip'))
  if (classPath === undefined) return
  await using broker = await startBroker()
  const result = await runProcess(
    'java',
    ['-Xmx512m', ...quickJava(), '-cp', classPath, 'RoundTrip', broker.bootstrapServers, '20000'],
    {
      timeoutMs: 200_000
    }
  )
  assert.equal(result.exitCode, 0, `${result.stdout}\n${result.stderr}\n${broker.output().slice(-3000)}`)
  assert.match(result.stdout, /ROUND TRIP OK 20000/)
})
