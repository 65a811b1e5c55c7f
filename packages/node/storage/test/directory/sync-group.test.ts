import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LogDirectory } from '../../src/directory/log-directory.ts'
import { StorageNode } from '../../src/directory/storage-node.ts'
import { memoryWorld } from '../support.ts'

test('thousands of logs are synced a few at a time, each once, and later requests in the next round', async () => {
  const group = new LogDirectory('/data', new StorageNode(memoryWorld())).syncs
  let atOnce = 0
  let most = 0
  const synced: number[] = []
  const logs = Array.from({ length: 3000 }, (_, index) => ({
    copyUnsynced: () => undefined,
    async syncWritten() {
      most = Math.max(most, ++atOnce)
      await new Promise(setImmediate)
      atOnce--
      synced.push(index)
      if (index === 0 && synced.length < 3000) group.request(logs[0])
    }
  }))
  for (const log of logs) group.request(log)
  while (synced.length < 3001) await new Promise(setImmediate)
  assert.ok(most > 1 && most <= 64, `${most} at once`)
  assert.equal(new Set(synced).size, 3000)
  assert.equal(synced.at(-1), 0)
})
