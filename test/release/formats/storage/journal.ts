// A log directory after a power loss, whose last acknowledged records are only in its journal.
import assert from 'node:assert/strict'
import { cpSync, globSync, readFileSync, rmSync, statSync, truncateSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { decodeJournal, parseJournalName } from '../../../../packages/node/storage/src/directory/journal-format.ts'
import { archived } from '../archive.ts'
import { startNode } from '../test-node.ts'

const PARTITIONS = [0, 1, 2]
const VALUES = [...'abcdef']
const config = { 'odradek.durability': 'sync' }

export const journal = archived({
  name: 'journal',
  title: 'the journal restores the records that a power loss has removed from their segments',

  async record() {
    {
      await using node = await startNode({ dataDir: 'running', config })
      await node.admin.createTopics([{ name: 'orders', numPartitions: PARTITIONS.length }])
      for (const value of VALUES) {
        await Promise.all(PARTITIONS.map((partition) => node.producer.send('orders', { partition, value })))
      }
      cpSync('running', 'data', { recursive: true, filter: (path) => !basename(path).startsWith('.lock') })
    }
    rmSync('running', { recursive: true })

    let removedCount = 0
    for (const path of globSync('data/**/*.journal')) {
      const { entries } = decodeJournal(readFileSync(path), Number(parseJournalName(basename(path))))
      for (const { folder, position, records } of entries.toReversed()) {
        const [segment] = globSync(`${dirname(path)}/${folder}/*.log`)
        if (statSync(segment).size !== position + records.length) continue
        truncateSync(segment, position)
        removedCount++
      }
    }
    assert.ok(removedCount > 0)
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data', config })
    for (const partition of PARTITIONS) {
      assert.deepEqual(
        (await node.read('orders', partition)).map(({ value }) => String(value)),
        VALUES
      )
    }
  }
})
