// The file source under the real logrotate, on a real disk.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { test } from 'node:test'
import { createNodeWorld } from '@odradek/world/node'
import { Collector } from './collector.ts'

const logrotate = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin']
  .map((folder) => join(folder, 'logrotate'))
  .find(existsSync)
const skip = logrotate === undefined && process.env.CI !== 'true' && 'logrotate is not installed'

const CONFIGS = [
  ['create'],
  ['nocreate', 'compress'],
  ['create', 'compress', 'delaycompress'],
  ['create', 'compress', 'olddir old'],
  ['create', 'extension .log'],
  ['copytruncate'],
  ['copytruncate', 'compress'],
  ['copytruncate', 'compress', 'delaycompress', 'dateext', 'dateformat -202601DAY'],
  ['copy']
]

for (const directives of CONFIGS) {
  test(`each line arrives once with ${directives.join(', ')}`, { skip }, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'odradek-logrotate-'))
    t.after(() => rmSync(folder, { recursive: true }))
    mkdirSync(join(folder, 'old'))
    const path = join(folder, 'app.log')
    const written: string[] = []
    let descriptor = openSync(path, 'a')
    t.after(() => closeSync(descriptor))
    const write = (count: number): void => {
      const lines = Array.from({ length: count }, (_, index) => `line ${written.length + index}`)
      writeSync(descriptor, `${lines.join('\n')}\n`)
      written.push(...lines)
    }

    let day = 10
    const isCompressedAtOnce = directives.includes('compress') && !directives.includes('delaycompress')
    const rotate = (): void => {
      write(3)
      const config = `"${path}" {\nrotate 9\n${directives.join('\n').replace('DAY', String(day++))}\n}\n`
      writeFileSync(join(folder, 'config'), config, { mode: 0o600 })
      execFileSync(logrotate ?? 'logrotate', ['--force', '--state', join(folder, 'state'), join(folder, 'config')])
      // The program writes once more before it reopens its log.
      if (!isCompressedAtOnce) write(1)
      closeSync(descriptor)
      descriptor = openSync(path, 'a')
      write(day % 2 === 0 ? 2 : 300)
    }

    const collector = new Collector(createNodeWorld().disk, { file: join(folder, '*.log'), 'rotated.folder': 'old' })
    write(2)
    await collector.runThrough(rotate, rotate)
    assert.equal(collector.warnings.join(), '')
    for (const rotations of [1, 3]) {
      for (let count = 0; count < rotations; count++) rotate()
      await collector.runThrough()
    }
    assert.deepEqual(collector.lines, written)
    const canLoseLines = isCompressedAtOnce && !directives.includes('copytruncate')
    assert.deepEqual(
      collector.warnings.map((text) => text.includes('delaycompress')),
      canLoseLines ? [true, true] : []
    )
    assert.deepEqual([...new Set(collector.records.map(({ key }) => key))], [path])
  })
}
