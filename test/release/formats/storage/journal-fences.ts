// A log directory after a power loss that has followed a truncation. Its journal still has the removed records, and a
// fence that cancels them.
import assert from 'node:assert/strict'
import { cpSync, rmSync, truncateSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import {
  append,
  batchOf,
  createLog,
  diskWorld,
  logConfig,
  openManager,
  values
} from '../../../../packages/node/storage/test/support.ts'
import { eventually } from '../../../client/eventually.ts'
import { archived } from '../archive.ts'

const config = logConfig({ durability: 'sync' })
const open = (folder: string) => openManager(diskWorld(), { logDirs: [resolve(folder)], config })

export const journalFences = archived({
  name: 'journal-fences',
  title: 'a fence in the journal keeps truncated records from returning',

  async record() {
    const manager = await open('running')
    const logs = [await createLog(manager, config, 'orders', 0), await createLog(manager, config, 'orders', 1)]
    for (const value of 'abcd') {
      for (const log of logs) append(log, batchOf([value]))
      await eventually(() => assert.ok(logs.every((log) => log.ackOffset === log.logEndOffset)))
      await Promise.all(logs.map((log) => log.completeActiveFiles()))
    }

    // The first log is truncated in its task. The second one loses the same bytes, but has no fence.
    await logs[0].runTask(async () => {
      cpSync('running', 'data', { recursive: true, filter: (path) => !basename(path).startsWith('.lock') })
      for (const { name, state } of logs) {
        truncateSync(`data/${name}/${basename(state.activeSegment.file.path)}`, 2 * batchOf(['a']).length)
      }
    })
    await manager.shutdown({ clean: false })
    rmSync('running', { recursive: true })
  },

  async verify() {
    const manager = await open('data')
    const logs = [0, 1].map((partition) => manager.get({ topic: 'orders', partition }) ?? assert.fail())
    const found = await Promise.all(logs.map((log) => values(log)))
    await manager.shutdown({ clean: true })
    assert.deepEqual(found, [[...'ab'], [...'abcd']])
  }
})
