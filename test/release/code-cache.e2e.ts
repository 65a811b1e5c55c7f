// The installed broker's code cache. A startup that takes over two seconds saves no cache (launch.mjs), so the runner
// starts nothing beside this file.
import assert from 'node:assert/strict'
import { chownSync, readdirSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { file, installTarball, served, start } from '../package/tarball.ts'

const caches = file('code-cache')

/** A startup that does not use the cache replaces its file. */
async function cacheAfterStartup() {
  await served(process.execPath, start('--ephemeral'), caches)
  const name = readdirSync(caches, { recursive: true, encoding: 'utf8' }).find((path) =>
    path.includes('odradek-broker-')
  )
  return name === undefined ? undefined : { path: join(caches, name), inode: statSync(join(caches, name)).ino }
}

async function startUntilReplaced(old?: { inode: number }) {
  for (let startups = 0; startups < 20; startups++) {
    const cache = await cacheAfterStartup()
    if (cache !== undefined && cache.inode !== old?.inode) return cache
  }
  assert.fail('no startup saved a new cache')
}

test('a broker reuses its code cache, unless the file is truncated or belongs to another user', async () => {
  await installTarball()
  const first = await startUntilReplaced()
  assert.deepEqual(await cacheAfterStartup(), first)

  truncateSync(first.path, 100_000)
  const renewed = await startUntilReplaced(first)

  if (process.geteuid?.() !== 0) return
  chownSync(first.path, 1, 1)
  await startUntilReplaced(renewed)
})
