import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatHelp } from '../../src/commands/support/help.ts'
import { runCommand } from '../support/run-command.ts'

const command = { usage: 'demo', about: 'Does nothing.', options: { all: { short: 'a', help: 'everything' } } }

test('descriptions are aligned after the longest option, and wrap within their column', () => {
  const words = ['x'.repeat(50), 'y'.repeat(50)]
  const options = { ...command.options, 'replication-factor': { value: 'COUNT', help: words.join(' ') } }

  assert.deepEqual(
    formatHelp({ ...command, options })
      .split('\n')
      .slice(5, 8),
    [
      '  -a, --all                       everything',
      `      --replication-factor COUNT  ${words[0]}`,
      `                                  ${words[1]}`
    ]
  )
})

test("a command's exit codes replace and extend the defaults, in numeric order", () => {
  const help = formatHelp({ ...command, exitCodes: { 130: 'interrupted', 1: 'denied' } })
  assert.equal(help.split('Exit codes:\n')[1], '  0    success\n  1    denied\n  130  interrupted\n')
})

test('odradek completion --help prints its help and succeeds', async () => {
  const { code, text } = await runCommand(['completion', '--help'])
  assert.equal(code, 0)
  assert.match(text, /^usage: odradek completion.*Exit codes:/s)
})
