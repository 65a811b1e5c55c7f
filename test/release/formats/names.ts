import assert from 'node:assert/strict'
import { join } from 'node:path'
import { publicNames } from '../names.ts'
import { readJson, type StoredFormat, writeJson } from './format.ts'

/** The settings of the network threads of 0.3, which have had no effect since 0.4. Add nothing here. */
const REMOVED_IN_0_4 = ['broker settings: num.network.threads', 'broker settings: odradek.network.threads.']

let currentNames: Record<string, string[]> | undefined

export const names: StoredFormat = {
  name: 'names',
  title: 'every export, method, type, command, option, route and setting with an effect still exists',

  async record(folder) {
    const entries = Object.entries(await publicNames()).map(([owner, list]) => [owner, [...new Set(list)].join(', ')])
    writeJson(join(folder, 'names.json'), Object.fromEntries(entries))
  },

  async verify(folder) {
    currentNames ??= await publicNames()
    const missing = Object.entries(readJson<Record<string, string>>(join(folder, 'names.json'))).flatMap(
      ([owner, list]) =>
        list.split(', ').flatMap((name) => (currentNames?.[owner]?.includes(name) ? [] : `${owner}: ${name}`))
    )
    const unexpected = missing.filter((name) => !REMOVED_IN_0_4.some((prefix) => name.startsWith(prefix)))
    assert.deepEqual(unexpected, [])
  }
}
