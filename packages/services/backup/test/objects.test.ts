import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { createNodeWorld } from '@odradek/world/node'
import { openObjects } from '../src/archive/objects.ts'

test('new files are private, unless their location is shared with its group', {
  skip: process.platform === 'win32'
}, async (t) => {
  const parent = mkdtempSync(join(tmpdir(), 'odradek-objects-'))
  const umask = process.umask(0o022)
  t.after(() => {
    process.umask(umask)
    rmSync(parent, { recursive: true })
  })
  const rows: [name: string, folders: Record<string, number>, modes: string][] = [
    ['new', {}, '700 600'],
    ['empty', { '': 0o755 }, '700 600'],
    ['shared', { '': 0o750 }, '750 640'],
    ['release-0.4', { '': 0o755, backups: 0o755 }, '750 640'],
    ['release-0.5', { '': 0o750, backups: 0o700 }, '700 600']
  ]
  const world = createNodeWorld({ logLevel: 'OFF' })
  for (const [name, folders, expected] of rows) {
    const location = join(parent, name)
    for (const [folder, mode] of Object.entries(folders)) mkdirSync(join(location, folder), { mode })

    for (const run of ['first', 'second']) {
      const objects = openObjects(world, location, t.signal)
      await Promise.all([objects.put(`backups/${run}`), objects.put(`${run}/chunk`)])
      const modes = [run, `${run}/chunk`].map((path) => (statSync(join(location, path)).mode & 0o777).toString(8))
      assert.equal(modes.join(' '), expected, `${name}, ${run} run`)
    }
  }
})
