import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { aborted, createConfigResolver } from '../../src/connect/worker-command.ts'
import { assertPending } from '../fakes.ts'

test('CVE-2024-31141: a connector reads files of the worker only through the providers of the worker', () => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-worker-'))
  try {
    const file = join(folder, 'secrets.properties')
    writeFileSync(file, 'password=secret-of-the-worker\n')
    const providers = {
      'config.providers': 'file',
      'config.providers.file.class': 'org.apache.kafka.common.config.provider.FileConfigProvider'
    }
    const connector = { name: 'c', text: `\${file:${file}:password}` }
    assert.deepEqual(createConfigResolver({})({ ...connector, ...providers }), connector)
    assert.equal(createConfigResolver(providers)(connector).text, 'secret-of-the-worker')
    mkdirSync(join(folder, 'other'))
    const narrow = { ...providers, 'config.providers.file.param.allowed.paths': join(folder, 'other') }
    assert.throws(
      () => createConfigResolver(narrow)({ ...connector, 'config.providers.file.param.allowed.paths': folder }),
      /was not found/
    )
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})

test('a worker waits for its stop, including for one that has come during its startup', async () => {
  const stop = new AbortController()
  const waiting = aborted(stop.signal)
  await assertPending(waiting)
  stop.abort()
  await Promise.all([waiting, aborted(stop.signal)])
})
