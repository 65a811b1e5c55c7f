import assert from 'node:assert/strict'
import { test } from 'node:test'
import { splitCommand } from '../../src/commands/testing/exec.ts'
import { runCommand } from '../support/run-command.ts'

test("exec's options end at -- or at the command", () => {
  for (const [line, own, command] of [
    ['--port 1 -- go test --port 2 -- x', '--port 1', 'go test --port 2 -- x'],
    ['--apply kafka pytest -h', '--apply kafka', 'pytest -h'],
    ['--brokers=3 pytest', '--brokers=3', 'pytest'],
    ['--propagate-sigint pytest -x', '--propagate-sigint', 'pytest -x'],
    ['--port -- pytest', '--port', 'pytest'],
    ['-- --odd', '', '--odd'],
    ['--help', '--help', '']
  ]) {
    const split = splitCommand(line.split(' '))
    assert.deepEqual([split.own.join(' '), split.command.join(' ')], [own, command])
  }
})

test('exec reports wrong arguments with its own exit code', async () => {
  for (const [line, message] of [
    ['exec', /Specify a command/],
    ['exec --prot 1 -- true', /did you mean --port/],
    ['exec --profile live -- true', /no option --profile/],
    ['exec --port 70000 -- true', /at most 65535/],
    ['exec --override x -- true', /KEY=VALUE/]
  ] as const) {
    const { code, text } = await runCommand(line.split(' '))
    assert.equal(code, 125)
    assert.match(text, message)
  }
})
