// packages/odradek/test/commands/exec-like-env.e2e.ts compares the signals of real processes with those of `env`.
import assert from 'node:assert/strict'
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
