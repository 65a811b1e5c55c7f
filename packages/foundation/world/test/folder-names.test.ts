import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { NamedFolders } from '../src/folder-names.ts'
import { systemError, turn } from './node/mocks.ts'

test('only a name that a disk cannot have gets a substitute, and any other failure stays one', async () => {
  const folders = new NamedFolders(partial({ exists: async () => false }), '/d')
  for (const [name, code, expected] of [
    ['aux', 'EINVAL', '/d/+aux+1'],
    ['aux', 'ENOENT', '/d/+aux+1'],
    ['aux', 'EIO', 'EIO'],
    ['orders', 'ENOENT', 'ENOENT'],
    ['aux.'.padEnd(253, 'x'), 'EINVAL', 'ENAMETOOLONG']
  ]) {
    const rename = async (path: string) => (path.includes('+') ? undefined : Promise.reject(systemError(code)))
    assert.equal(await folders.moveIn(name, rename).catch(({ code }) => code), expected)
  }
})

test('folders of similar names that move in at once do not replace each other', async () => {
  const names: string[] = []
  const exists = async (path: string) => names.some((name) => `/${name.toLowerCase()}` === path.toLowerCase())
  const folders = new NamedFolders(partial({ exists, readdir: async () => names }), '')
  await Promise.all(
    ['ab', 'Ab', 'ab', 'AB'].map((name) =>
      folders.moveIn(name, (path) => turn().then(() => void names.push(path.slice(1))))
    )
  )
  assert.deepEqual(names, ['ab', '+Ab+1', 'ab', '+AB+2'])
})
