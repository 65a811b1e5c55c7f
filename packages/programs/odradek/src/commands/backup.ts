// odradek backup: adds a backup to a location, or lists, verifies, prunes or releases its backups.
import {
  type BackupOptions,
  backUp,
  type Job,
  loadCatalog,
  prune,
  release,
  summarizeBackup,
  verify
} from '@odradek/backup'
import { counted } from '@odradek/base'
import { type Arguments, type CommandSpec, outputOption, readArguments, usageError } from './support/arguments.ts'
import { withArchive, withJob } from './support/backup-job.ts'
import type { CommandIo } from './support/io.ts'
import { type Form, outputForm, print } from './support/output.ts'

type Stored = Pick<Job, 'archive' | 'reporter'>

export const spec: CommandSpec = {
  usage: 'backup LOCATION',
  about:
    'Backs up a running cluster to a folder or to s3://BUCKET/PREFIX. Later backups are incremental.\n' +
    '--list, --verify, --prune and --release need no cluster.',
  least: 1,
  most: 1,
  options: {
    topic: { value: 'NAME', isMany: true, help: 'back up only this topic and the schemas (default: all topics)' },
    exclude: { value: 'NAME', isMany: true, help: 'omit this topic; * matches any characters' },
    keep: {
      value: 'N|AGE',
      isMany: true,
      help: 'keep the last N backups, or those within an age such as 30d, and prune the rest'
    },
    full: { help: 'copy everything again instead of making an incremental backup' },
    'dry-run': { help: 'show what would be copied and pruned, without changing anything' },
    list: { help: 'list the backups' },
    verify: { help: 'verify every checksum' },
    prune: { help: 'apply --keep without making a backup; works on a full disk' },
    release: { value: 'NUMBER', isMany: true, help: 'allow --keep to prune this held backup' },
    output: outputOption.output
  },
  exitCodes: { 1: 'the command failed, the backup is partial, damage was found, or --prune was deferred' }
}

const BACKUP_OPTIONS = ['topic', 'exclude', 'keep', 'full', 'dry-run']
/** The options that select an action other than a backup, each with the backup options that it accepts. */
const MODES: Record<string, readonly string[]> = {
  list: [],
  verify: [],
  release: [],
  prune: ['keep', 'topic', 'dry-run']
}
const DAY_MS = 86_400_000
const UNIT_MS: Record<string, number> = {
  s: 1000,
  min: 60_000,
  h: 3_600_000,
  d: DAY_MS,
  w: 7 * DAY_MS,
  y: 366 * DAY_MS
}

const sizeText = (bytes: number): string =>
  bytes < 1e6 ? `${(bytes / 1e3).toFixed(1)} KB` : `${(bytes / 1e6).toFixed(1)} MB`

export async function backup(argv: readonly string[], io: CommandIo): Promise<number> {
  const args = readArguments(spec, argv, io)
  if (args === undefined) return 0
  const form = outputForm(args, io)
  checkMode(args)

  if (args.has('list')) return await withArchive(args, io, (stored) => list(stored, form, io))
  if (args.has('verify')) return await withArchive(args, io, (stored) => check(stored, io))
  if (args.has('release')) return await withArchive(args, io, (stored) => releaseAll(stored, args.texts('release'), io))

  const options: BackupOptions = {
    topics: args.has('topic') ? args.texts('topic') : undefined,
    excluded: args.texts('exclude'),
    keep: args.has('keep') ? parseKeep(args.texts('keep')) : undefined,
    isFull: args.has('full'),
    isDryRun: args.has('dry-run')
  }
  if (args.has('prune')) return await withArchive(args, io, (stored) => pruneOnly(stored, options, form, io))
  return await withJob(args, io, (job) => run(job, options, form, io))
}

function checkMode(args: Arguments): void {
  const [mode, ...others] = [...Object.keys(MODES), ...BACKUP_OPTIONS].filter((name) => args.has(name))
  const conflict = mode in MODES ? others.find((name) => !MODES[mode].includes(name)) : undefined
  if (conflict !== undefined) throw usageError(`--${mode} cannot be combined with --${conflict}`)
}

/** `m` is not a unit: read as minutes, it would delete the backups of a user who means months. */
function parseKeep(texts: readonly string[]): BackupOptions['keep'] {
  const keep: { count?: number; ageMs?: number } = {}
  for (const text of texts) {
    const [, amount, unit] = /^([1-9]\d*)(s|min|h|d|w|y)?$/.exec(text) ?? []
    if (amount === undefined)
      throw usageError(`--keep takes a number of backups, or an age in s, min, h, d, w or y such as 30d, not "${text}"`)

    const limit = unit === undefined ? 'count' : 'ageMs'
    if (limit in keep) throw usageError('--keep takes at most one number and one age')
    keep[limit] = Number(amount) * (unit === undefined ? 1 : UNIT_MS[unit])
  }
  return keep
}

async function run(job: Job, options: BackupOptions, form: Form, io: CommandIo): Promise<number> {
  const { number, topics, bytes, problems, pruned } = await backUp(job, options)
  print({ rows: topics.map((row) => ({ ...row })), columns: ['topic', 'partitions', 'newOffsets'] }, form, io)
  for (const problem of problems) io.err(`${problem}\n`)

  const state = problems.length === 0 ? 'finished' : 'partial'
  io.err(options.isDryRun ? 'Nothing was written.\n' : `Backup ${number} is ${state}: ${sizeText(bytes)} copied.\n`)
  if (pruned.length > 0) io.err(describePruned(pruned, options))
  return problems.length === 0 ? 0 : 1
}

function describePruned(pruned: readonly number[], { isDryRun }: BackupOptions): string {
  if (pruned.length === 0) return 'No backup was pruned.\n'
  return `${isDryRun ? 'Would prune' : 'Pruned'} ${counted(pruned.length, 'backup')}: ${pruned.join(', ')}.\n`
}

async function pruneOnly(stored: Stored, options: BackupOptions, form: Form, io: CommandIo): Promise<number> {
  const { keep } = options
  if (keep === undefined) throw usageError('--prune needs --keep, as in --prune --keep 30d')

  const { decisions, pruned, isDeferred } = await prune(stored, { ...options, keep })
  const rows = decisions.map(({ backup: { number, manifest }, ...decision }) => ({
    backup: number,
    time: new Date(manifest.timeMs).toISOString(),
    ...decision
  }))
  print({ rows, columns: ['backup', 'time', 'keep', 'reasons'] }, form, io)
  io.err(describePruned(pruned, options))
  return isDeferred ? 1 : 0
}

async function releaseAll(stored: Stored, numbers: readonly string[], io: CommandIo): Promise<number> {
  const invalid = numbers.find((text) => !/^\d+$/.test(text))
  if (invalid !== undefined) throw usageError(`--release takes the number of a backup, not "${invalid}"`)

  for (const number of numbers) {
    await release(stored, Number(number))
    io.err(`Released backup ${number}: --keep can now prune it. The next backup updates odradek doctor.\n`)
  }
  return 0
}

async function list({ archive, reporter }: Stored, form: Form, io: CommandIo): Promise<number> {
  await archive.requireBackups(reporter.warn)
  const { backups, damaged } = await loadCatalog(archive)
  for (const { problem } of damaged) reporter.warn(problem)

  const rows = backups.map(({ number, manifest, isHeld = false, lostTopics }) => {
    const { state, ...summary } = summarizeBackup(manifest)
    const time = new Date(manifest.timeMs).toISOString()
    const lost = isHeld ? lostTopics : []
    return { backup: number, time, topics: summary.names.length, state, held: isHeld, lost, ...summary }
  })
  const holdColumns = rows.some(({ held }) => held) ? ['held', 'lost'] : []
  print({ rows, columns: ['backup', 'time', 'topics', 'state', ...holdColumns] }, form, io)
  return damaged.length === 0 ? 0 : 1
}

async function check(stored: Stored, io: CommandIo): Promise<number> {
  const { backups, bytes, problems } = await verify(stored)
  for (const problem of problems) io.out(`${problem}\n`)
  if (problems.length > 0) {
    io.err('Make a backup now: it replaces the damaged data that the cluster still has.\n')
    return 1
  }
  io.out(`No damage in ${counted(backups, 'backup')} with ${sizeText(bytes)} of records.\n`)
  return 0
}
