// The commands of ZooKeeper, on a port and in a folder of the test.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { test } from 'node:test'
import { isZooKeeper, processes } from '@odradek/server/running-servers'
import { freePort } from '@odradek/testkit/ports'

const root = join(import.meta.dirname, '../../../../..')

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
