// Fetches from files on a real disk give the same responses with and without zero copy.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { FetchRequest, FetchResponse } from '@odradek/protocol'
import { createNodeWorld } from '@odradek/world/node'
import { batchOf, createTopic, produce, startBroker } from '../support/test-broker.ts'

const skip = (process.platform !== 'linux' || !process.getBuiltinModule('node:ffi')) && 'needs Linux and node:ffi'
const PARTITIONS = [0, 1, 2]

test('a fetch sends regions unless that is switched off, and its response is the same', { skip }, async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-zero-copy-'))
  const { disk: real } = createNodeWorld({ logLevel: 'OFF', zeroCopy: true })
  let regions = 0
  const open: typeof real.open = async (path, mode) => {
    const file = await real.open(path, mode)
    const cache = file.pageCache?.()
    assert.ok(cache)
    const lend = cache.lend.bind(cache)
    cache.lend = (position, length) => {
      regions++
      return lend(position, length)
    }
    return file
  }
  const start = (isNew: boolean, isOn: boolean) => {
    const overrides = { 'log.dirs': folder.path, 'odradek.zero.copy.enable': String(isOn) }
    return startBroker({ disk: { ...real, open }, isNew, overrides })
  }
  {
    await using broker = await start(true, true)
    const client = await broker.connect()
    await createTopic(client, 'cold', { partitions: PARTITIONS.length })
    for (const partition of PARTITIONS)
      for (let offset = 0; offset < 12; offset++)
        await produce(client, 'cold', batchOf(''.padEnd(50_000, `${partition}/${offset} `)), { partition })
  }
  const fetchAll = async (isOn: boolean) => {
    await using broker = await start(false, isOn)
    const client = await broker.connect()
    const responses = []
    for (const [fetchOffset, version] of [4, 7, 11, 12, 12].entries()) {
      const partitions = PARTITIONS.map((partition) => ({ partition, fetchOffset, partitionMaxBytes: 300_000 }))
      const request = { maxBytes: 700_000, isolationLevel: fetchOffset % 2, topics: [{ topic: 'cold', partitions }] }
      responses.push(await client.call(FetchRequest, FetchResponse, version, request))
    }
    return responses
  }

  const copied = await fetchAll(false)
  assert.equal(regions, 0)
  assert.ok(Number(copied[4].responses[0].partitions[1].records?.length) > 250_000)
  assert.deepEqual(await fetchAll(true), copied)
  assert.ok(regions >= 6, `${regions} regions`)
})
