import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, promises, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { openServerLog } from '../src/server-log.ts'
import { fakeProcessEvents, shareMocks, temporaryFolder, until } from './fakes.ts'

const root = mkdtempSync(join(tmpdir(), 'odradek-log-'))
after(() => rmSync(root, { recursive: true }))

test('server.log is for its owner, and takes at most twice its limit', { timeout: 60_000 }, async () => {
  const folder = join(root, 'logs')
  const write = openServerLog(folder, 10)
  const text = (name: string) => (readdirSync(folder).includes(name) ? readFileSync(join(folder, name), 'utf8') : '')
  for (const line of ['first line\n', 'second line\n', 'third line\n']) {
    write(line)
    // The file is away for a moment while it is renamed.
    while (
      !(
        await setImmediate()
          .then(() => text('server.log'))
          .catch(() => '')
      ).endsWith(line)
    );
  }
  assert.deepEqual(readdirSync(folder).map(text), ['third line\n', 'second line\n'])
  assert.equal(statSync(join(folder, 'server.log')).mode & 0o777, 0o600)
})

test('a folder that cannot be made does not stop the node', () => {
  writeFileSync(join(root, 'file'), '')
  assert.doesNotThrow(() => openServerLog(join(root, 'file', 'logs'))('line\n'))
})

test('a failed rotation does not end the log, and the lines that wait have a limit and are written at the exit', async (t) => {
  const [events, folder] = [fakeProcessEvents(t), join(root, 'stuck')]
  const size = () => statSync(join(folder, 'server.log')).size
  mkdirSync(join(folder, 'server.log.1'), { recursive: true })
  const write = openServerLog(folder, 0)
  for (const lines of ['x'.repeat(2 ** 20), 'dropped']) write(lines)
  events.emit('exit')
  assert.equal(size(), 2 ** 20)
  await until(() => size() === 2 ** 21)
})

test('the bytes of an earlier run count for the rotation, and a new file has its whole size', async (t) => {
  fakeProcessEvents(t)
  const folder = temporaryFolder(t)
  const calls: string[] = []
  writeFileSync(join(folder, 'server.log'), 'old')
  t.mock.method(promises, 'rename', () => setImmediate().then(() => calls.push('|')))
  t.mock.method(promises, 'appendFile', async (_: string, text: string) => assert.ok(calls.push(text) > 1, 'ENOSPC'))
  shareMocks(t)
  const write = openServerLog(folder, 4)
  for (const line of 'abäcd') {
    write(line)
    await until(() => calls.includes(line))
  }
  assert.equal(calls.join(''), 'a|bäc|d')
})
