// Streams programs that were right in a release compile and run unchanged: the examples of its guide, and helpers.ts.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

const folder = join(import.meta.dirname, 'fixtures/8ee7d4b/streams')
const programs = globSync('*.ts', { cwd: folder }).sort()

function run(...args: string[]): string {
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' })
  assert.equal(status, 0, stdout + stderr)
  return stdout
}

test('the Streams programs of 8ee7d4b compile', () => {
  const compiler = join(import.meta.dirname, '../../node_modules/typescript/bin/tsc')
  const checked = run(compiler, '-p', '.', '--checkers', '1', '--listFiles')
  assert.equal(programs.filter((name) => checked.includes(`8ee7d4b/streams/${name}`)).length, 9)
})

for (const name of programs) {
  const source = readFileSync(join(folder, name), 'utf8')
  // These need a broker on a fixed port.
  if (source.includes('localhost:9092')) continue
  test(`${name} of 8ee7d4b prints what its comments say`, () => {
    const expected = Array.from(source.matchAll(/^console\.log\(.*\) \/\/ (.*)$/gm), ([, line]) => line)
    assert.deepEqual(run(name).trimEnd().split('\n'), expected)
  })
}
