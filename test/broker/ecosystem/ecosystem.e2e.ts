// Other people's programs. Their toolchains are installed here, and each scenario then runs with its broker in
// namespaces that have only loopback, and that no process outlives.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { isolated, missingForIsolation } from '../../conformance/isolation.ts'
import { temporaryDir } from '../../support/brokers.ts'
import { runProcess } from '../../support/java-tools.ts'
import { builtGo, compiledJava, flinkClassPath, pythonWithClients, toolchain } from '../../support/toolchains.ts'

const options = { skip: missingForIsolation(), timeout: 600_000 }

async function runIsolated(t: TestContext, program: string, args: readonly string[]): Promise<void> {
  const command = ['env', '-u', 'NODE_TEST_CONTEXT', process.execPath, join(import.meta.dirname, program), ...args]
  const { exitCode, stdout, stderr } = await runProcess('unshare', isolated(temporaryDir('ecosystem'), command), {
    timeoutMs: 300_000
  })
  assert.equal(exitCode, 0, stdout + stderr)
  t.diagnostic(stdout.trim())
}

test('kafka-go and kafka-python 2.0 get only the due records of a topic with delayed delivery', options, async (t) => {
  const go = toolchain(t, 'Go', () => builtGo('kafkago'))
  const python = toolchain(t, 'Python with venv', () => pythonWithClients('kafka-python-2.0.txt'))
  if (go !== undefined && python !== undefined) await runIsolated(t, 'delayed-readers.ts', [go, python])
})

test(
  "Flink's exactly-once sink writes each record once, although its job is killed and restored",
  options,
  async (t) => {
    const classPath = toolchain(t, 'Java with Maven', () => compiledJava('FlinkCopy', flinkClassPath()))
    if (classPath !== undefined) await runIsolated(t, 'flink-restore.ts', [classPath])
  }
)
