import assert from 'node:assert/strict'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Child, Supervisor } from '../src/services/supervisor.ts'

const folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-child-'))
after(() => folder.remove())
const program = join(folder.path, 'program.mjs')
writeFileSync(program, `process.on('message', (code) => process.stdout.write('last words', () => process.exit(code)))`)

test('the end of a child is reported after its last output', async () => {
  const child = new Child(program, { stdio: ['ignore', 'pipe', 'ignore', 'ipc'] })
  let output = ''
  child.output(1)?.on('data', (text) => (output += text))
  child.send(3)
  assert.equal(await child.ended, 'exit code 3')
  assert.equal(output, 'last words')
})

test('a child that cannot start fails with the reason, and closes the connections that it is given', async (t) => {
  const thrown = new Child(program, { args: ['\0'] })
  t.mock.property(process, 'execPath', join(folder.path, 'missing'))
  for (const [child, reason] of [
    [new Child(program), /ENOENT/],
    [thrown, /null bytes/]
  ] as const) {
    child.send('dropped')
    await child.kill()
    assert.match(await child.ended, reason)
  }
  const socket = new Socket()
  thrown.handOver(socket)
  assert.ok(socket.destroyed)
})

test('a lost child is reported and replaced, and the end of a released one leaves its successor alone', async (t) => {
  const lost: string[] = []
  const supervisor = new Supervisor({ start: () => new Child(program), onLost: (reason) => lost.push(reason) })
  t.after(() => supervisor.release()?.kill())
  const first = supervisor.ensureStarted()
  await first.kill()
  const second = supervisor.ensureStarted()
  assert.notEqual(second, first)
  assert.equal(supervisor.release(), second)
  const third = supervisor.ensureStarted()
  await second.kill('SIGTERM')
  assert.equal(supervisor.ensureStarted(), third)
  assert.deepEqual(lost, ['SIGKILL'])
})
