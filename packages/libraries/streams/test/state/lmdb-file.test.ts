// Files of stores that were cut off, and healthy ones that end before their last page. A wrong verdict ends this
// process with SIGBUS.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { createNodeWorld } from '@odradek/world/node'
import { open } from 'lmdb'
import { isTruncated } from '../../src/state/disk/lmdb-file.ts'

const folder = mkdtempSync(join(tmpdir(), 'odradek-truncated-'))
after(() => rmSync(folder, { recursive: true, force: true }))
const { disk } = createNodeWorld({ logger: { isEnabled: () => false, log() {} }, onHalt: () => {} })

function opened(path: string) {
  const root = open({ path, noSubdir: true, maxDbs: 4 })
  return { root, db: root.openDB<Buffer, number>({ name: 's', encoding: 'binary' }) }
}

async function contentOf(path: string): Promise<string> {
  const { root, db } = opened(path)
  const content = [...db.getRange()].map(({ key, value }) => `${key}:${value.length}:${value.at(-1)}`).join()
  // A write also reads the list of free pages.
  root.transactionSync(() => db.putSync(-1, Buffer.alloc(1)))
  await root.close()
  return content
}

for (const valueBytes of [300, 9000])
  test(`a file with values of ${valueBytes} bytes is truncated only when it lacks a page that is in use`, async () => {
    mkdirSync(join(folder, String(valueBytes)))
    const path = join(folder, String(valueBytes), 'whole.mdb')
    const { root, db } = opened(path)
    const count = Math.ceil(60_000 / valueBytes)
    let isShort = false
    for (let round = 1; !isShort || round < 4; round++) {
      assert.ok(round < 50, 'no transaction has left the file shorter than its last page')
      root.transactionSync(() => {
        for (let key = 0; key < count * round; key++) db.putSync(key, Buffer.alloc(valueBytes, round))
        for (let key = count * round; key >= count; key--) db.removeSync(key)
      })
      assert.equal(await isTruncated(disk, path), false)
      const { lastPageNumber, pageSize } = root.getStats() as { lastPageNumber: number; pageSize: number }
      isShort = (await disk.stat(path)).size <= lastPageNumber * pageSize
    }
    await root.close()
    const whole = readFileSync(path)
    const expected = await contentOf(path)
    const verdicts: boolean[] = []
    for (const size of [
      0,
      1,
      167,
      168,
      4095,
      ...Array.from({ length: whole.length / 4096 }, (_, page) => (page + 1) * 4096)
    ]) {
      const cut = `${path}-${size}`
      writeFileSync(cut, whole.subarray(0, size))
      verdicts.push(await isTruncated(disk, cut))
      if (verdicts.at(-1) === false) assert.equal(await contentOf(cut), expected)
      rmSync(cut)
    }
    assert.ok(verdicts.indexOf(false) > 5 + 60_000 / 4096)
  })
