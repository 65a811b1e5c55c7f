import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { FILE_IN_USE, isFileInUse, patientDisk } from '../src/patient-disk.ts'
import { systemError, turn } from './node/mocks.ts'

const IN_USE = systemError('EBUSY', 'open')

test('only the errors of a file that is open elsewhere are waited for', () => {
  const calls = ['rename', 'unlink', 'rmdir', 'open', 'stat', 'lstat', 'fsync']
  assert.deepEqual(
    ['EBUSY', 'EPERM', 'EACCES', 'ENOTEMPTY', 'EIO'].map((code) =>
      calls.filter((call) => isFileInUse(systemError(code, call)))
    ),
    [calls.slice(0, 6), calls.slice(0, 3), ['rename'], ['rmdir'], []]
  )
})

test('each operation on a name is repeated after an obstacle, even on an isolated disk, but not after another failure', async () => {
  for (const name of [
    'open',
    'readFile',
    'writeFileAtomic',
    'mkdir',
    'readdir',
    'stat',
    'exists',
    'rename',
    'unlink',
    'removeTree',
    'syncDir'
  ]) {
    const [world, errors] = [new VirtualWorld(), [IN_USE, systemError('EIO')]]
    let retries = 0
    const inner = { isolate: () => ({ [name]: () => Promise.reject(errors.shift()) }) }
    const disk =
      patientDisk(partial(inner), world, { ...FILE_IN_USE, beforeRetry: () => retries++ }).isolate?.([]) ?? {}
    await Promise.all([assert.rejects(Reflect.get(disk, name)('f'), /EIO/), turn().then(() => world.advance(50))])
    assert.equal(retries, 1)
    assert.deepEqual(world.lines, [])
  }
})

test('a replacement that waits is not overtaken, is logged once for each obstacle, and fails after a minute', async () => {
  const world = new VirtualWorld()
  const written: number[] = []
  const writeFileAtomic = async (_: string, [readyAtSeconds]: Buffer) => {
    if (world.clock.monotonicMs() < readyAtSeconds * 1000) throw IN_USE
    written.push(readyAtSeconds)
  }
  const disk = patientDisk(partial({ writeFileAtomic }), world, FILE_IN_USE)
  const outcomes = [59, 0, 120, 1].map((value) => disk.writeFileAtomic('f', Buffer.of(value)).catch(({ code }) => code))
  for (const ms of [59_000, 61_000]) await turn().then(() => world.advance(ms))
  assert.deepEqual(await Promise.all(outcomes), [undefined, undefined, 'EBUSY', undefined])
  assert.deepEqual(written, [59, 0, 1])
  assert.equal(world.lines.length, 2)
})

test('a replacement that waits holds up no other file, and is repeated with its options', async () => {
  const world = new VirtualWorld()
  const calls: unknown[] = []
  const writeFileAtomic = async (path: string, _: Buffer, options: object) => {
    if (calls.push([path, options]) === 1) throw IN_USE
  }
  const disk = patientDisk(partial({ writeFileAtomic }), world, FILE_IN_USE)
  for (const path of 'ab') void disk.writeFileAtomic(path, Buffer.of(), { isPrivate: true })
  await turn().then(() => world.advance(50))
  assert.deepEqual(
    calls,
    [...'aba'].map((path) => [path, { isPrivate: true }])
  )
})
