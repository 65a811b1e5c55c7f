// A data directory that its node changes during the examination, or whose disk fails.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { encodeBatch } from '@odradek/protocol'
import type { Disk } from '@odradek/world'
import { nodeDisk } from '@odradek/world/node'
import { examineDirectories } from '../src/examine-directory.ts'

type Files = Record<string, string | Buffer | undefined>

const meta = (letter: string) => `version=1\nnode.id=1\ncluster.id=${letter.repeat(21)}A\n`
const segment = (offset: number, log = 'a-0') => `1/${log}/${String(offset).padStart(20, '0')}.log`
const batch = (baseOffset: number) => encodeBatch({ baseOffset, records: [{ key: null, value: Buffer.from('v') }] })
const failing = (code: string) => () => Promise.reject(Object.assign(new Error(code), { code }))
const HEALTHY = { '1/meta.properties': meta('B'), '1/.lock': '', '1/.kafka_cleanshutdown': '', [segment(0)]: batch(0) }
const UNMARKED = { '1/.kafka_cleanshutdown': undefined }
const TORN = { [segment(0)]: batch(0).subarray(0, -1) }
const GAP = { [segment(5)]: batch(5) }

/** `later` is written when the first segment has been read. */
async function examine(files: Files, calls: Partial<Disk> = {}, later: Files = {}): Promise<string> {
  using root = mkdtempDisposableSync(join(tmpdir(), 'odradek-examine-'))
  const write = (some: Files) => {
    for (const [name, content] of Object.entries(some)) {
      if (content === undefined) continue
      mkdirSync(dirname(join(root.path, name)), { recursive: true })
      writeFileSync(join(root.path, name), content)
    }
  }
  write({ ...HEALTHY, ...files })
  let held = 0
  const disk: Disk = Object.assign(Object.create(nodeDisk), {
    space: async () => ({ totalBytes: 100, freeBytes: 50 }),
    async lock() {
      held++
      return { release: async () => held-- }
    },
    async open(path: string) {
      const file = await nodeDisk.open(path, 'read')
      const close = file.close.bind(file)
      held++
      return Object.assign(file, { close: () => close().then(() => held--) })
    },
    ...calls
  })
  const { findings, unknown } = await examineDirectories(disk, [root.path], () => write(later))
  assert.equal(held, 0)
  return [...findings.map(({ check }) => check), ...unknown.map(() => 'unknown')].join()
}

const CASES: [situation: string, findings: string, ...Parameters<typeof examine>][] = [
  ['a torn end after a clean stop', 'segments-damaged', TORN],
  ['a torn end after a kill', 'directory-not-stopped-cleanly', { ...TORN, ...UNMARKED }],
  ['a torn end of a running node', '', { ...TORN, ...UNMARKED }, { lock: failing('EBUSY') }],
  ["a torn end behind another user's lock", 'unknown', { ...TORN, ...UNMARKED }, { lock: failing('EACCES') }],
  ["a torn end behind another user's lock after a clean stop", 'segments-damaged', TORN, { lock: failing('EACCES') }],
  ['a batch that is completed meanwhile', '', TORN, {}, HEALTHY],
  ['a segment that is deleted meanwhile', '', TORN, { open: failing('ENOENT') }],
  [
    'a partition that is deleted meanwhile',
    '',
    TORN,
    { readdir: (path) => (path.endsWith('a-0') ? failing('ENOENT')() : nodeDisk.readdir(path)) }
  ],
  ['a missing segment of a running node', 'segments-damaged', { ...GAP, ...UNMARKED }, { lock: failing('EBUSY') }],
  ['a gap in a compacted log', '', { ...GAP, '1/cleaner-offset-checkpoint': '0\n1\na 0 5\n' }],
  ['a gap beside a broken checkpoint', 'segments-damaged', { ...GAP, '1/cleaner-offset-checkpoint': 'x' }],
  ['a controller', '', { ...UNMARKED, [segment(0)]: undefined, [segment(0, '__cluster_metadata-0')]: batch(0) }],
  ['a damaged stray partition', 'partitions-stray', { [segment(0, `b-0.${'0'.repeat(32)}-stray`)]: 'x' }],
  [
    'folders of two clusters',
    'directories-mixed,directory-not-stopped-cleanly',
    { ...UNMARKED, '2/meta.properties': meta('C') }
  ],
  ['a broken meta.properties', 'directory-unreadable', { '1/meta.properties': 'version=x' }],
  ['a full disk', 'disks-nearly-full', {}, { space: async () => ({ totalBytes: 100, freeBytes: 1 }) }]
]

for (const [situation, expected, ...given] of CASES)
  test(`the examination reports ${expected || 'nothing'} for ${situation}`, async () =>
    assert.equal(await examine(...given), expected))

test('a segment that cannot be opened is not called healthy', () =>
  assert.rejects(examine({}, { open: failing('EIO') }), { code: 'EIO' }))
