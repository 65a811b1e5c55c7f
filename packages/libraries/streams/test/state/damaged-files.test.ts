// What an application finds in its folder may be empty or torn.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { createNodeWorld } from '@odradek/world/node'
import { readOptions } from '../../src/runtime/options.ts'
import { keyValueStore } from '../../src/state/create-store.ts'
import { DiskStorage, tryLock } from '../../src/state/disk/disk-storage.ts'
import { StateFolder } from '../../src/state/disk/state-folder.ts'

const stateDir = mkdtempSync(join(tmpdir(), 'odradek-damaged-'))
after(() => rmSync(stateDir, { recursive: true, force: true }))
const world = createNodeWorld({ logLevel: 'OFF' })

test('a store with an unreadable checkpoint starts empty, with all its maps', async () => {
  const store = keyValueStore('s')
  for (const [checkpoint, isKept] of [
    ['7', true],
    ['id 7 8', true],
    ['', false],
    ['7\0\0', false],
    ['id', false]
  ] as const) {
    const parts = ['by-time', undefined]
    const written = await DiskStorage.open(world, join(stateDir, 'checkpoints'))
    for (const part of parts) written.open(store, part).set('k', Buffer.from('v'))
    written.commit(new Map([['s', checkpoint]]))
    await written.close()
    const storage = await DiskStorage.open(world, join(stateDir, 'checkpoints'))
    const found = [...parts.map((part) => storage.open(store, part).size), storage.readCheckpoint('s')]
    await storage.close()
    assert.deepEqual(found, isKept ? [1, 1, checkpoint] : [0, 0, undefined])
  }
})

test('an empty or torn id of the process is replaced, and empty files of a task are an empty task', async () => {
  const { settings } = readOptions({ applicationId: 'app', stateDir })
  const fresh = 'AAAAAAAAAAAAAAAAAAAAAg'
  mkdirSync(join(stateDir, 'app/0_0'), { recursive: true })
  for (const content of ['', 'BBBBBBBBBB', '\0'.repeat(22)]) {
    for (const file of ['process-id', '0_0/stores.mdb', '0_0/stores.mdb-lock'])
      writeFileSync(join(stateDir, 'app', file), file === 'process-id' ? content : '')
    const folder = new StateFolder(world, settings)
    assert.equal(await folder.start(fresh), fresh)
    const storage = await folder.openTask('0_0', [])
    assert.equal(storage.open(keyValueStore('s'), undefined, true).size, 0)
    await storage.close()
    await folder.close()
  }
})

interface Plain {
  openDB(name: string, settings: object): Plain
  putSync(key: Buffer, value: Buffer): void
  close(): Promise<void>
}
const BINARY = { keyEncoding: 'binary', encoding: 'binary' }

for (const [name, damage, message] of [
  [
    'an entry in place of a database',
    (root) => ['formats', 'formats\0'].map((key) => root.putSync(Buffer.from(key), Buffer.of(1))),
    /cannot be opened/
  ],
  [
    'another layout',
    (root) => root.openDB('formats', BINARY).putSync(Buffer.of(0), Buffer.from('2')),
    /its layout is 2/
  ]
] as [string, (root: Plain) => unknown, RegExp][])
  test(`a file with ${name} is refused, and its folder is free afterwards`, async () => {
    const folder = mkdtempSync(join(stateDir, 'task'))
    const optionalPackage = 'lmdb'
    const root: Plain = (await import(optionalPackage)).open({ path: join(folder, 'stores.mdb'), ...BINARY })
    damage(root)
    await root.close()
    const opening = DiskStorage.open(world, folder)
    await assert.rejects(opening)
    await ((await tryLock(world, folder)) ?? assert.fail('the folder is locked')).release()
    await assert.rejects(opening, { code: 'STATE_STORE_FAILED', retriable: false, message })
  })

test('a damaged store leaves the entries and the checkpoint of another one in its file', async (t) => {
  const storage = await DiskStorage.open(world, join(stateDir, 'two'))
  t.after(() => storage.close())
  const open = () => ['s', 't'].map((name) => storage.open(keyValueStore(name), undefined))
  for (const map of open()) for (const key of ['', 'k']) map.set(key, Buffer.from('v'))
  storage.commit(new Map(Object.entries({ s: 'torn', t: '7' })))
  assert.deepEqual(
    open().map(({ size }) => size),
    [0, 2]
  )
  assert.equal(storage.storeOffset('t'), 7)
})
