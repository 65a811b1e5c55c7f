import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'

const odradek = join(import.meta.dirname, '../../bin/odradek.mjs')
const registryStart = join(import.meta.dirname, '../../../cli/bin/schema-registry-start.mjs')

test('odradek schema works with the registry of odradek start and with one of its own', {
  timeout: 120_000
}, async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'odradek-schema-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  const start = (args: string[], ready: RegExp) =>
    new Promise<string[]>((resolve, reject) => {
      const child = spawn(process.execPath, args, { cwd, stdio: ['ignore', 'pipe', 'inherit'] })
      t.after(() => child.kill('SIGKILL'))
      let output = ''
      child.once('exit', () => reject(new Error(output)))
      child.stdout.on('data', (chunk) => {
        output += chunk
        const match = ready.exec(output)
        if (match !== null) resolve(match.slice(1))
      })
    })
  const run = (url: string, ...args: string[]) => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [odradek, 'schema', ...args, '--registry', url], {
      cwd
    })
    return `${status} ${stdout}${stderr}`.trim()
  }
  const [brokers, first] = await start(
    [odradek, 'start', '--ephemeral', '--port', '0'],
    /bootstrap server +(\S+).*schema registry +(\S+)\n/s
  )
  writeFileSync(
    join(cwd, 'r.properties'),
    `listeners=http://127.0.0.1:0\nkafkastore.bootstrap.servers=PLAINTEXT://${brokers}`
  )
  const [second] = await start([registryStart, 'r.properties'], /at (http\S+)\n/)
  for (const type of ['int', 'long']) writeFileSync(join(cwd, `${type}.avsc`), `"${type}"`)
  assert.equal(run(first, 'register', 's', 'int.avsc'), '0 1')
  assert.equal(run(second, 'register', 's', 'long.avsc'), '0 2')
  assert.match(run(first, 'check', 's', 'int.avsc'), /^1 incompatible\n.*TYPE_MISMATCH/)
  assert.equal(run(first, 'show', 's'), '0 "long"')
  assert.match(run(first, 'types', 's'), /^0 .*export type S = number/s)
  assert.match(run(second, 'list'), /"version": ?2/)
  const city = '{"type":"string","city":"München"}'
  writeFileSync(join(cwd, 'old.avsc'), city, 'latin1')
  writeFileSync(join(cwd, 'wide.avsc'), `\ufeff${city}`, 'utf16le')
  assert.match(run(first, 'register', 'c', 'old.avsc'), /^[12] .*not UTF-8, or UTF-16/)
  assert.equal(run(first, 'register', 'c', 'wide.avsc'), '0 3')
  assert.equal(run(first, 'show', 'c'), `0 ${city}`)
  const { stderr } = spawnSync(process.execPath, [odradek, 'schema', 'list', '--brokers', brokers])
  assert.match(String(stderr), /does not choose a schema registry/)
})
