import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

const deploy = join(import.meta.dirname, '../../deploy')
const analyze = (...args: string[]) => spawnSync('systemd-analyze', args, { encoding: 'utf8' })
const skip = !analyze('--help').stdout?.includes('--offline') && 'needs systemd 250'

test('systemd understands every setting of the unit, and rates its exposure at 2 of 10 or less', { skip }, () => {
  const { status, stdout, stderr } = analyze(
    'security',
    '--offline=true',
    '--threshold=20',
    join(deploy, 'odradek.service')
  )
  assert.equal(status, 0, stdout + stderr)
  assert.doesNotMatch(stderr, /odradek\.service:\d+/)
})

test('the compose files publish ports only on the loopback interface', () => {
  for (const file of ['compose.yaml', 'compose-cluster.yaml']) {
    const lists = readFileSync(join(deploy, file), 'utf8').match(/(?<=ports:).*/g) ?? []
    const hosts = lists.flatMap((list): string[] => JSON.parse(list)).map((port) => port.split(':')[0])
    assert.deepEqual(new Set(hosts), new Set(['127.0.0.1']), file)
  }
})
