// The commands of Connect and MirrorMaker end by themselves when their start fails, and at a signal while it hangs.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, type TestContext, test } from 'node:test'
import { freePort } from '../support/brokers.ts'
import { repositoryRoot } from '../support/toolchains.ts'

const cwd = mkdtempSync(join(tmpdir(), 'odradek-command-ends-'))
after(() => rmSync(cwd, { recursive: true }))

const CONVERTER = 'org.apache.kafka.connect.storage.StringConverter'

/** Starts a command with the file `settings`, whose broker accepts connections and never responds. */
async function start(t: TestContext, line: string) {
  const port = await freePort()
  const broker = createServer((socket) => socket.resume().on('error', () => {})).listen(port, '127.0.0.1')
  t.after(() => broker.close())

  const address = `127.0.0.1:${port}`
  const ofMirror = [
    'clusters=a,b',
    'a->b.enabled=true',
    `a.bootstrap.servers=${address}`,
    `b.bootstrap.servers=${address}`
  ]
  const ofWorker = [
    `bootstrap.servers=${address}`,
    'listeners=http://127.0.0.1:0',
    'group.id=workers',
    'offset.storage.file.filename=offsets',
    ...['key', 'value'].map((part) => `${part}.converter=${CONVERTER}`),
    ...['config', 'offset', 'status'].map((kind) => `${kind}.storage.topic=${kind}`)
  ]
  writeFileSync(join(cwd, 'settings'), (line.includes('mirror') ? ofMirror : ofWorker).join('\n'))

  const [name, ...args] = line.split(' ')
  const child = spawn(process.execPath, [join(repositoryRoot, `packages/programs/cli/bin/${name}.mjs`), ...args], {
    cwd
  })
  t.after(() => child.kill('SIGKILL'))
  const ended = Promise.all([once(child, 'exit'), text(child.stdout), text(child.stderr)])
  return { broker, child, ended: ended.then(([[code], out, err]) => ({ code, output: out + err })) }
}

for (const name of ['connect-distributed', 'connect-mirror-maker']) {
  test(`${name} stops at a signal while it waits for its broker`, async (t) => {
    const { broker, child, ended } = await start(t, `${name} settings`)
    await Promise.race([once(broker, 'connection'), ended])
    child.kill('SIGTERM')

    const { code, output } = await ended
    assert.equal(code, 0, output)
    assert.doesNotMatch(output, / started/)
  })
}

for (const [line, reason] of Object.entries({
  'connect-standalone settings unknown.json': /Unknown/,
  'connect-mirror-maker settings --clusters c': /no flow of settings leads to c/
})) {
  test(`${line} ends with its reason`, async (t) => {
    writeFileSync(join(cwd, 'unknown.json'), '{"name":"a","config":{"connector.class":"Unknown"}}')
    const { code, output } = await (await start(t, line)).ended

    assert.match(output, reason)
    assert.doesNotMatch(output, / started/)
    assert.equal(code, 1)
  })
}
