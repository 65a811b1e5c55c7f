// The broker and the client in a browser tab (examples/playground).
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { Browser, program } from '@odradek/testkit/browser'

const options = { skip: program === undefined && 'no Chromium is installed', timeout: 300_000 }

test(
  'the programs of the playground run in a browser tab, and a missing part of Node is reported',
  options,
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'odradek-playground-'))
    const page = join(folder, 'playground.html')
    execFileSync(process.execPath, [join(import.meta.dirname, '../../../../examples/playground/build.js'), page])
    const browser = await Browser.open(join(folder, 'profile'))
    t.after(async () => {
      await browser.close()
      rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
    })
    await browser.goTo(pathToFileURL(page).href)
    const outputOf = async (change: string) => {
      await browser.evaluate(`${change}; document.querySelector('#run').click()`)
      await browser.until("document.querySelector('output').textContent !== 'Running'")
      return await browser.evaluate("[...document.querySelectorAll('.output, .error')].map((line) => line.textContent)")
    }
    const example = (index: number) => `select.selectedIndex = ${index}; select.onchange()`
    assert.deepEqual(await outputOf(example(0)), ['0 tea', '1 thread', '2 spool'])
    assert.deepEqual(await outputOf(example(1)), ['2 committed'])
    assert.deepEqual(await outputOf(example(2)), [
      'written at offset 0',
      'the leader has stopped',
      'written at offset 1'
    ])
    const zipped = await outputOf(`${example(1)}; editor.value = editor.value.replace('lz4', 'gzip')`)
    assert.match(String(zipped), /gzipSync of node:zlib is not available in a browser tab/)
  }
)
