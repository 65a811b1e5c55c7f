import assert from 'node:assert/strict'
import { join } from 'node:path'
import { REMOVED_NAMES } from '../documented/breaks.ts'
import { keepDocumented } from '../documented/names.ts'
import { publicNames } from '../names.ts'
import { ROOT } from '../releases.ts'
import { readJson, type StoredFormat, writeJson } from './format.ts'

export const names: StoredFormat = {
  name: 'names',
  title: 'every documented export, method, type, command, option, route and setting still exists',

  async record(folder) {
    const entries = Object.entries(keepDocumented(await publicNames(), ROOT))
    writeJson(join(folder, 'names.json'), Object.fromEntries(entries.map(([owner, list]) => [owner, list.join(', ')])))
  },

  async verify(folder) {
    const current = await publicNames()
    const missing = Object.entries(readJson<Record<string, string>>(join(folder, 'names.json'))).flatMap(
      ([owner, list]) => list.split(', ').flatMap((name) => (current[owner]?.includes(name) ? [] : `${owner}: ${name}`))
    )
    assert.deepEqual(missing.sort(), Object.values(REMOVED_NAMES).flat().sort())
  }
}
