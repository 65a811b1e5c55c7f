import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'

/** Writes the same bytes to both streams of a process, and then a styled string. */
function write(isTerminal: boolean): string[] {
  const program = `
    const { processIo } = await import(${JSON.stringify(import.meta.resolve('../../src/tool/tool.ts'))})
    process.stdout.isTTY = process.stderr.isTTY = ${isTerminal}
    processIo.out(Buffer.from('a\\tb\\r\\n\\x1b[2J\\xff', 'latin1'))
    processIo.out('\\x1b[0m', { isStyled: true })
    processIo.err('\\x07')`
  const { stdout, stderr } = spawnSync(process.execPath, ['--no-warnings', '--input-type=module', '-e', program])
  return [stdout.toString(isTerminal ? 'utf8' : 'latin1'), stderr.toString()]
}

test('a terminal gets control characters as escapes, and a pipe gets every byte', () => {
  assert.deepEqual(write(true), ['a\tb\r\n\\u001b[2J\ufffd\x1b[0m', '\\u0007'])
  assert.deepEqual(write(false), ['a\tb\r\n\x1b[2J\xff\x1b[0m', '\x07'])
})
