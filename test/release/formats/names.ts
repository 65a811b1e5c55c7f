import assert from 'node:assert/strict'
import { join } from 'node:path'
import { REMOVED_NAMES } from '../documented/breaks.ts'
import { keepDocumented } from '../documented/names.ts'
import { publicNames } from '../names.ts'
import { fixtureFolder, ROOT, releases } from '../releases.ts'
import { readJson, type StoredFormat, writeJson } from './format.ts'

const readNames = (folder: string) => readJson<Record<string, string>>(join(folder, 'names.json'))

export const names: StoredFormat = {
  name: 'names',
  title: 'every documented export, method, type, command, option, route and setting still exists',

  async record(folder) {
    const current = await publicNames()
    const documented = keepDocumented(current, ROOT)
    const previous = releases.findLast(({ formats }) => formats.includes('names'))
    const promised = previous === undefined ? {} : readNames(fixtureFolder(previous.commit))

    // A name stays promised when the manual no longer shows it.
    const entries = Object.entries(current).flatMap(([owner, all]) => {
      const kept = new Set(all).intersection(new Set(promised[owner]?.split(', ')))
      const list = [...new Set(documented[owner]).union(kept)]
      return list.length === 0 ? [] : [[owner, list.join(', ')]]
    })
    writeJson(join(folder, 'names.json'), Object.fromEntries(entries))
  },

  async verify(folder) {
    const current = await publicNames()
    const missing = Object.entries(readNames(folder)).flatMap(([owner, list]) =>
      list.split(', ').flatMap((name) => (current[owner]?.includes(name) ? [] : `${owner}: ${name}`))
    )
    assert.deepEqual(missing.sort(), Object.values(REMOVED_NAMES).flat().sort())
  }
}
