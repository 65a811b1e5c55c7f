// Every tool that reads the segments of a stopped node sees the records that only its journal has, and changes no file.

import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { cpSync, globSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { formatOffsetCheckpoint } from '@odradek/storage'
import { nodeDisk } from '@odradek/world/node'
import {
  append,
  appendMarker,
  batchOf,
  createLog,
  diskWorld,
  logConfig,
  openManager,
  temporaryFolder
} from '../../../packages/node/storage/test/support.ts'
import { main as dumpLog } from '../../../packages/programs/cli/src/commands/kafka-dump-log.ts'
import { memoryIo } from '../../../packages/programs/cli/test/support/memory-io.ts'
import { examineDirectories } from '../../../packages/programs/odradek/src/examine-directory.ts'
import { openSalvage } from '../../../packages/programs/odradek/src/salvage.ts'
import { eventually } from '../../client/eventually.ts'
import { repositoryRoot } from '../../support/toolchains.ts'

const SEGMENT = `orders-0/${'0'.repeat(20)}`
const COMMITTED = ['a', 'b', 'c', 'd', 'e', 'f', 'g']

const root = temporaryFolder()
after(() => root[Symbol.dispose]())

/** Copies the directory of a running node. Only the journal has synced the bytes after `syncedBytes`. */
async function writeAndCopy(): Promise<{ copy: string; syncedBytes: number }> {
  const [data, copy] = [`${root.path}/data`, `${root.path}/copy`]
  const config = logConfig({ durability: 'sync', indexIntervalBytes: 1 })
  const manager = await openManager(diskWorld(), { logDirs: [data], config })
  const logs = [await createLog(manager, config, 'orders', 0), await createLog(manager, config, 'orders', 1)]
  const producer = { producerId: 7, producerEpoch: 0 }
  const write = async (value: string, options = {}): Promise<void> => {
    for (const log of logs) append(log, batchOf([value], options))
    await eventually(() => assert.ok(logs.every((log) => log.ackOffset === log.logEndOffset)))
    await Promise.all(logs.map((log) => log.whenIdle()))
  }

  for (const value of ['a', 'b', 'c', 'truncated', 'truncated']) await write(value)
  await Promise.all(logs.map((log) => log.truncateTo(3)))
  // A truncation starts a drain, which must not remove a file during the copy.
  await logs[0].directory.journal.drain()
  for (const value of ['d', 'e']) await write(value)
  await write('aborted', { ...producer, baseSequence: 0, isTransactional: true })
  for (const log of logs) appendMarker(log, { ...producer, isAbort: true })
  for (const value of ['f', 'g']) await write(value)
  await logs[0].completeActiveFiles()

  const { syncedSize, size } = logs[0].state.activeSegment
  cpSync(data, copy, { recursive: true })
  await manager.shutdown({ clean: false })
  const ends = logs.map(({ topicPartition }) => ({ ...topicPartition, offset: 0 }))
  writeFileSync(`${copy}/recovery-point-offset-checkpoint`, formatOffsetCheckpoint(ends))
  writeFileSync(`${copy}/log-start-offset-checkpoint`, formatOffsetCheckpoint([]))
  assert.ok(syncedSize < size - 200, 'several batches are only in the journal')
  return { copy, syncedBytes: syncedSize }
}

const { copy, syncedBytes } = await writeAndCopy()

interface Tool {
  /** The source file that finds the segments. */
  readonly source: string
  /** Returns what the tool has read, and its complaints. */
  run(directory: string): Promise<{ found: unknown; complaints: string }>
  readonly expected: unknown
}

async function dump(file: string, ...options: string[]): Promise<{ output: string; complaints: string }> {
  const io = memoryIo()
  await dumpLog(['--files', file, ...options], io)
  return { output: io.stdout(), complaints: io.stderr() + (/Found .* invalid bytes/.exec(io.stdout()) ?? '') }
}

const dumpsIndex = (suffix: string): Tool => ({
  source: 'programs/cli/src/dump-log/dump-indexes.ts',
  async run(directory) {
    const { output, complaints } = await dump(`${directory}/${SEGMENT}${suffix}`)
    return { found: /offset: \d/.test(output), complaints }
  },
  expected: true
})

const TOOLS: Record<string, Tool> = {
  'odradek topic salvage': {
    source: 'programs/odradek/src/salvage.ts',
    async run(directory) {
      const { signal } = new AbortController()
      const log = await openSalvage({ disk: nodeDisk, folder: `${directory}/orders-0`, signal })
      const found = await Array.fromAsync(log.records(), ({ value }) => String(value))
      return { found, complaints: log.leftOut.join() }
    },
    expected: COMMITTED
  },
  'odradek doctor': {
    source: 'programs/odradek/src/examine-directory.ts',
    async run(directory) {
      const sizes: number[] = []
      const { findings } = await examineDirectories(nodeDisk, [directory], (bytes) => sizes.push(bytes))
      const errors = findings.filter(({ severity }) => severity === 'error')
      return { found: sizes[0], complaints: errors.map((finding) => JSON.stringify(finding)).join() }
    },
    expected: statSync(`${copy}/${SEGMENT}.log`).size
  },
  'kafka-dump-log of a segment': {
    source: 'programs/cli/src/commands/kafka-dump-log.ts',
    async run(directory) {
      const { output, complaints } = await dump(`${directory}/${SEGMENT}.log`, '--print-data-log')
      return { found: Array.from(output.matchAll(/payload: (\w+)/g), ([, value]) => value), complaints }
    },
    expected: COMMITTED.toSpliced(5, 0, 'aborted')
  },
  'kafka-dump-log of an offset index': dumpsIndex('.index'),
  'kafka-dump-log of a time index': dumpsIndex('.timeindex')
}

const fillWithZeros = (file: string, from: number, to?: number): void =>
  writeFileSync(file, readFileSync(file).fill(0, from, to))

const POWER_CUTS: Record<string, (segment: string) => void> = {
  'nothing is lost': () => undefined,
  'the unsynced bytes are lost': (segment) => truncateSync(segment, syncedBytes),
  'the file ends inside a batch': (segment) => truncateSync(segment, syncedBytes + 30),
  'the unsynced bytes are zeros': (segment) => fillWithZeros(segment, syncedBytes),
  'a batch in the middle is torn': (segment) => fillWithZeros(segment, syncedBytes + 30, syncedBytes + 60)
}

let copyCount = 0

function cutPower(cut = POWER_CUTS['the unsynced bytes are lost']): string {
  const directory = `${root.path}/${copyCount++}`
  cpSync(copy, directory, { recursive: true })
  cut(`${directory}/${SEGMENT}.log`)
  return directory
}

const readFiles = (directory: string): unknown =>
  globSync(`${directory}/**`)
    .filter((path) => statSync(path).isFile())
    .map((path) => [path, hash('sha1', readFileSync(path))])

for (const [name, { run, expected }] of Object.entries(TOOLS)) {
  test(`${name} sees the journal's records after a power cut`, async () => {
    for (const [form, cut] of Object.entries(POWER_CUTS)) {
      const directory = cutPower(cut)
      const before = readFiles(directory)
      assert.deepEqual(await run(directory), { found: expected, complaints: '' }, form)
      assert.deepEqual(readFiles(directory), before, form)
    }
  })

  test(`${name} reports records that the journal cannot restore`, async () => {
    const directory = cutPower()
    // As Apache Kafka does when it opens the log.
    for (const path of globSync(`${directory}/orders-0/*.deleted`)) rmSync(path)
    const before = readFiles(directory)
    assert.match((await run(directory)).complaints, /orders-0 has a gap/)
    assert.deepEqual(readFiles(directory), before)
  })
}

test('a partition directory that was copied without the journal is reported, with a remedy that works', async () => {
  const [data, elsewhere] = [cutPower(), cutPower()]
  for (const path of [...globSync(`${elsewhere}/*.journal`), `${elsewhere}/meta.properties`]) rmSync(path)
  const tools = [TOOLS['odradek topic salvage'], TOOLS['kafka-dump-log of a segment']]
  for (const { run } of tools) assert.match((await run(elsewhere)).complaints, /Put the \*\.journal files/)

  for (const name of globSync('*.journal', { cwd: data })) cpSync(`${data}/${name}`, `${elsewhere}/${name}`)
  for (const { run, expected } of tools) assert.deepEqual(await run(elsewhere), { found: expected, complaints: '' })
})

test('every source file outside storage that looks for segments is in the table, or reads no journaled log', () => {
  const others = [
    // The metadata log.
    'node/metadata/src/stored-metadata.ts',
    'programs/server/src/join/joined-files.ts',
    'programs/server/src/services/metadata-log.ts'
  ]
  const cwd = `${repositoryRoot}/packages`
  const readers = globSync('*/*/src/**/*.ts', { cwd })
    .map((path) => path.replaceAll('\\', '/'))
    .filter((path) => !path.startsWith('node/storage/'))
    .filter((path) => /'\.log'|\{20\}\)?\\\.log|\bLOG_SUFFIX\b/.test(readFileSync(`${cwd}/${path}`, 'utf8')))
  assert.deepEqual(new Set(readers), new Set([...Object.values(TOOLS).map(({ source }) => source), ...others]))
})
