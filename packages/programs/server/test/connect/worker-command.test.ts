import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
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

for (const kind of ['File', 'Directory']) {
  const skip = process.platform === 'win32' && 'symbolic links need a privilege'
  test(`a provider follows symbolic links only within its allowed paths: ${kind}`, { skip }, (t) => {
    const root = mkdtempSync(join(tmpdir(), 'odradek-worker-'))
    t.after(() => rmSync(root, { recursive: true }))
    for (const [folder, value] of Object.entries({ 'secrets/..2027': 'mounted', 'secrets-private': 'private' })) {
      mkdirSync(join(root, folder), { recursive: true })
      writeFileSync(join(root, folder, 'db'), `key=${value}`)
    }
    // Kubernetes mounts a Secret with the first two links.
    const links = {
      'secrets/..data': '..2027',
      'secrets/db': '..data/db',
      alias: 'secrets',
      'secrets/file': '../secrets-private/db',
      'secrets/folder': '../secrets-private',
      'secrets/dangling': '../missing'
    }
    for (const [path, target] of Object.entries(links)) symlinkSync(target, join(root, path))

    const read = (path: string, allowed: readonly string[]) => {
      const resolve = createConfigResolver({
        'config.providers': 'p',
        'config.providers.p.class': `org.apache.kafka.common.config.provider.${kind}ConfigProvider`,
        'config.providers.p.param.allowed.paths': allowed.map((each) => join(root, each)).join()
      })
      const reference = kind === 'File' ? `${path}:key` : path.replace(/\/(?=\w+$)/, ':')
      return resolve({ text: `\${p:${root}/${reference}}` }).text
    }
    for (const folder of ['secrets', 'alias']) assert.match(read(`${folder}/db`, [folder]), /mounted/)
    if (kind === 'File') assert.match(read('secrets/db', ['secrets/db']), /mounted/)
    assert.throws(() => read('secrets/dangling', ['secrets']), /no (such )?file/)
    for (const path of ['secrets/file', 'secrets/folder/db']) {
      assert.throws(() => read(path, ['secrets']), /symbolic link leads to .*secrets-private.db\. /)
      assert.match(read(path, ['secrets', 'secrets-private']), /private/)
      assert.match(read(path, []), /private/)
    }
  })
}

test('a worker waits for its stop, including for one that has come during its startup', async () => {
  const stop = new AbortController()
  const waiting = aborted(stop.signal)
  await assertPending(waiting)
  stop.abort()
  await Promise.all([waiting, aborted(stop.signal)])
})
