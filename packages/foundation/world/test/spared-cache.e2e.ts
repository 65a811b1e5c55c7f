// A read of the scrubber leaves the page cache as it was.
import assert from 'node:assert/strict'
import { closeSync, fsyncSync, mkdtempSync, openSync, readSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { loadLinuxCalls } from '../src/node/linux-calls.ts'
import { NodePageCache } from '../src/node/page-cache.ts'

const BYTES = 256 * 1024

test('a spared read drops the pages that it has brought in, and no others', (context) => {
  const calls = loadLinuxCalls()
  if (typeof calls === 'string') return context.skip(calls)
  const folder = mkdtempSync(join(tmpdir(), 'odradek-spared-'))
  const fd = openSync(join(folder, 'segment'), 'w+')
  context.after(() => {
    closeSync(fd)
    rmSync(folder, { recursive: true })
  })
  writeSync(fd, Buffer.alloc(4 * BYTES, 1))
  const cache = new NodePageCache(calls, fd)
  assert.equal(cache.spare(0, BYTES), undefined)
  fsyncSync(fd)
  calls.advise(fd, 0, 0, 'dontNeed')
  if (calls.isCached(fd, 0, BYTES)) return context.skip('this file system keeps its files in memory')
  const restore = cache.spare(0, BYTES)
  readSync(fd, Buffer.alloc(BYTES), 0, BYTES, 0)
  restore?.()
  assert.deepEqual([calls.isCached(fd, 0, BYTES), calls.isCached(fd, BYTES, BYTES)], [false, false])
})
