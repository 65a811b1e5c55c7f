// The commands of ZooKeeper, on a port and in a folder of the test.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { test } from 'node:test'
import { isZooKeeper, processes } from '@odradek/server/running-servers'
import { freePort } from '@odradek/testkit/ports'
import { withoutOldOptions } from '../src/zookeeper/old-options.ts'
import { pathProblem } from '../src/zookeeper/path-problem.ts'
import { memoryIo } from './support/memory-io.ts'

const root = join(import.meta.dirname, '../../../..')

test('a service starts in the background, and the shell writes and reads its znodes', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-zookeeper-'))
  const port = String(await freePort())
  const script = `printf 'dataDir=data\\nclientPort=${port}\\nadmin.enableServer=false\\n' > zookeeper.properties
    zookeeper-server-start -daemon zookeeper.properties
    zookeeper-shell localhost:${port} create /hello world
    zookeeper-shell localhost:${port} get /hello
    zookeeper-shell localhost:${port} ls /`
  const own = (): number[] =>
    processes().flatMap(({ pid, words, folder: cwd }) => (isZooKeeper(words) && cwd === folder ? [pid] : []))
  t.after(() => {
    for (const pid of own()) process.kill(pid, 'SIGKILL')
    rmSync(folder, { recursive: true, force: true })
  })
  const env = {
    ...process.env,
    LOG_DIR: folder,
    PATH: `${join(root, 'node_modules/.bin')}${delimiter}${process.env.PATH}`
  }
  const printed = execFileSync('sh', ['-e', '-c', script], { cwd: folder, env, encoding: 'utf8', timeout: 120_000 })
  assert.match(printed, /\nworld\n[\s\S]*\n\[hello, zookeeper\]\n$/)
  const [pid] = own()
  assert.ok(pid > 0, 'the service runs in the background')
})

test('a server process is distinguished from shells and launchers with its name in their arguments', () => {
  const file = '/app/bin/zookeeper-server-start.mjs'
  assert.equal(isZooKeeper(['/usr/bin/node', '--max-semi-space-size=2', file, 'zookeeper.properties']), true)
  assert.equal(isZooKeeper(['/usr/bin/node', file, '-daemon', 'zookeeper.properties']), false)
  assert.equal(isZooKeeper(['/bin/sh', '-c', `node ${file}`]), false)
  assert.equal(isZooKeeper(['/usr/bin/node', '/app/bin/kafka-server-start.mjs', 'server.properties']), false)
})

test('paths are refused in the words of ZooKeeper', () => {
  const problems = {
    '/': undefined,
    '/a/b.c/..d/ä': undefined,
    '': 'Path length must be > 0',
    a: 'Path must start with / character',
    '/a/': 'Path must not end with / character',
    '/a//b': 'Invalid path string "/a//b" caused by empty node name specified @3',
    '/a/./b': 'Invalid path string "/a/./b" caused by relative paths not allowed @3',
    '/a/..': 'Invalid path string "/a/.." caused by relative paths not allowed @4',
    '/a\u0001': 'Invalid path string "/a\u0001" caused by invalid character @2'
  }
  assert.deepEqual(Object.fromEntries(Object.keys(problems).map((path) => [path, pathProblem(path)])), problems)
})

test('options of Kafka 2 are replaced only where a command lacks them and has their successor', async () => {
  const replaced = (names: string, line: string): Promise<string> => {
    const specs = names.split(' ').map((name) => ({ name, description: '', argument: { type: 'String' as const } }))
    return withoutOldOptions(specs, line.split(' '), memoryIo()).then((argv) => argv.join(' '))
  }
  assert.equal(
    await replaced('bootstrap-server include', '--broker-list=a:1 --whitelist t.*'),
    '--bootstrap-server a:1 --include t.*'
  )
  assert.equal(
    await replaced('bootstrap-server', '--zookeeper unused --bootstrap-server a:1'),
    '--bootstrap-server a:1'
  )
  for (const [names, line] of [
    ['bootstrap-server broker-list', '--broker-list 1,2'],
    ['files', '--zookeeper unused'],
    ['bootstrap-server topic', '--topic --broker-list x'],
    ['bootstrap-server', '--zookeeper']
  ])
    assert.equal(await replaced(names, line), line)
})
