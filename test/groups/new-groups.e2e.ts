import assert from 'node:assert/strict'
import { test } from 'node:test'
import { quickHeartbeats, startBroker } from '../support/brokers.ts'
import { runProcess } from '../support/java-tools.ts'
import { compiledJava, quickJava, toolchain } from '../support/toolchains.ts'

test("a live group of Apache's Java consumers changes to the protocol of KIP-848 and back, and no record is missed or read twice", {
  timeout: 400_000
}, async (t) => {
  const classPath = toolchain(t, 'Java with Maven', () => compiledJava('ConsumerGroups'))
  if (classPath === undefined) return
  await using broker = await startBroker({ overrides: quickHeartbeats })
  const result = await runProcess(
    'java',
    ['-Xmx512m', ...quickJava(), '-cp', classPath, 'ConsumerGroups', broker.bootstrapServers],
    {
      timeoutMs: 300_000
    }
  )
  assert.equal(result.exitCode, 0, `${result.stdout}\n${result.stderr}\n${broker.output().slice(-3000)}`)
  assert.match(result.stdout, /MIGRATION OK/)
})

test("Apache's Java share consumers share records, release some and reject others", { timeout: 400_000 }, async (t) => {
  const classPath = toolchain(t, 'Java with Maven', () => compiledJava('ShareConsumers'))
  if (classPath === undefined) return
  await using broker = await startBroker({ overrides: quickHeartbeats })
  const result = await runProcess(
    'java',
    ['-Xmx512m', ...quickJava(), '-cp', classPath, 'ShareConsumers', broker.bootstrapServers],
    {
      timeoutMs: 120_000
    }
  )
  assert.equal(result.exitCode, 0, `${result.stdout}\n${result.stderr}\n${broker.output().slice(-3000)}`)
  assert.match(result.stdout, /SHARING OK/)
})
