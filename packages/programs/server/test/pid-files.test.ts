import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { readPidFiles, requestStop } from '../src/pid-files.ts'

test('a server is found by its note and stops on request, and a killed one is forgotten', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek notes '))
  const script = `import { writePidFile } from '${import.meta.resolve('../src/pid-files.ts')}'
    writePidFile(process.argv[1], process.argv[2], () => process.exit(9))
    process.stdin.resume()
    console.log('up')`
  const servers = ['a', 'b'].map((note) => spawn(process.execPath, ['--input-type=module', '-e', script, folder, note]))
  t.after(() => {
    for (const server of servers) server.kill('SIGKILL')
    rmSync(folder, { recursive: true })
  })
  await Promise.all(servers.map(({ stdout }) => once(stdout, 'data')))
  assert.deepEqual(readPidFiles(folder).sort(), ['a', 'b'])
  requestStop(folder, Number(servers[0].pid))
  assert.deepEqual(await once(servers[0], 'exit'), [9, null])
  assert.deepEqual(readPidFiles(folder), ['b'])
  servers[1].kill('SIGKILL')
  await once(servers[1], 'exit')
  assert.deepEqual(readPidFiles(folder), [])
  assert.deepEqual(readdirSync(folder), [])
})
