import assert from 'node:assert/strict'
import { test } from 'node:test'
import { programHelp } from '../src/tool/command-line.ts'
import { helpTable } from '../src/tool/options.ts'
import { withHelpOutline } from './support/help-outline.ts'

const outline = (args: string[], stdout: string) => withHelpOutline(args, { stdout, stderr: '' }).stdout
const description = 'A description that is long enough to be wrapped, and that mentions --another option. '.repeat(2)

test('the outline of a table keeps options, arguments, defaults and errors', () => {
  const table = helpTable([
    {
      name: 'id',
      argument: { type: 'String', name: 'the name of a very long argument' },
      isRequired: true,
      description
    },
    { name: 'wait', argument: { type: 'Long', default: '500' }, description }
  ])
  const options = '* --id <String: the name of a very long argument>\n--wait <Long> (default: 500)\n'
  assert.equal(outline(['--help'], `Does something.\n\nExample:\n  tool --id 1\n\n${table}`), options)
  assert.equal(outline(['--wait'], `Wrong option\n${table}`), `Wrong option\n${options}`)
})

test('the outline of a program keeps its usage, commands, options and defaults', () => {
  const help = programHelp({
    program: 'tool',
    description,
    example: 'tool --wait 1 run',
    options: [{ long: '--wait', help: `${description}(default: 500)` }],
    commands: [{ name: 'run', help: description, options: [] }]
  })
  assert.ok(help.endsWith('\nexample:\n  tool --wait 1 run\n'))
  assert.equal(
    outline(['-h'], help),
    'usage: tool [-h] [--wait WAIT] {run} ...\nrun\n-h, --help\n--wait WAIT (default: 500)\n'
  )
})
