import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempDisposable, open, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'

const COPY_INPUT = `
  import { openStandardInput } from '${new URL('../../src/tool/standard-input.ts', import.meta.url)}'
  openStandardInput().pipe(process.stdout)`

test('a file of several blocks is read from where an earlier command stopped', async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'odradek-input-'))
  const path = join(directory.path, 'lines')
  const heading = 'number\n'
  const lines = Buffer.from(Array.from({ length: 350_000 }, (_, at) => `${at}\n`).join(''))
  await writeFile(path, [heading, lines])
  await using file = await open(path)
  await file.read(Buffer.alloc(heading.length))

  const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', COPY_INPUT], {
    stdio: [file.fd, 'pipe', 'inherit'],
    maxBuffer: 2 * lines.length
  })
  assert.ok(stdout.equals(lines))
})
