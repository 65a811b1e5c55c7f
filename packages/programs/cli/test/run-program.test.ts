// packages/programs/odradek/test/commands/exec-like-env.e2e.ts compares the signals of real processes with those of `env`.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { runProgram } from '../bin/run-program.mjs'

const options = { skip: process.platform !== 'linux' }

test('a killed program is never a success, and only SIGINT is an interruption', options, async () => {
  for (const [script, code, isInterrupted] of [
    ['exit 0', 0, false],
    ['exit 130', 130, false],
    ['kill -INT $$', 130, true],
    ['kill -35 $$', 163, false]
  ] as const) {
    assert.deepEqual(await runProgram(['/bin/sh', '-c', script], { env: {} }), { code, isInterrupted }, script)
  }
})

test('an interruption gives exit code 130, unless SIGINT is to be propagated', options, () => {
  const end = (propagatesSigint: boolean) => {
    const script = `import { exitLike } from '${import.meta.resolve('../bin/run-program.mjs')}'
      exitLike({ code: 130, isInterrupted: true }, { propagatesSigint: ${propagatesSigint} })`
    const { status, signal } = spawnSync(process.execPath, ['--input-type=module', '-e', script])
    return status ?? signal
  }
  assert.deepEqual([end(false), end(true)], [130, 'SIGINT'])
})
