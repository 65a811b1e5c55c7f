// odradek backup: adds a backup to a location, lists its backups, or verifies them.
import { type BackupOptions, backUp, COORDINATOR_TOPICS, type Job, listProblems, verify } from '@odradek/backup'
import { counted, OdradekError } from '@odradek/base'
import { type CommandSpec, outputOption, readArguments, usageError } from './support/arguments.ts'
import { withArchive, withJob } from './support/backup-job.ts'
import type { CommandIo } from './support/io.ts'
import { type Form, outputForm, print } from './support/output.ts'

type Stored = Pick<Job, 'archive' | 'reporter'>

export const spec: CommandSpec = {
  usage: 'backup LOCATION',
  about:
    'Copies a running cluster to a folder or to s3://BUCKET/PREFIX. Each further run adds what is new.\nExit code 1 also when the backup is partial.',
  least: 1,
  most: 1,
  options: {
    topic: { value: 'NAME', isMany: true, help: 'only this topic, and the schemas (default: all topics)' },
    exclude: { value: 'NAME', isMany: true, help: 'not this topic; * stands for any characters' },
    keep: {
      value: 'N|AGE',
      isMany: true,
      help: 'then prune all but the last N backups, or those of an age such as 30d'
    },
    full: { help: 'copy everything again, and rely on no earlier backup' },
    'dry-run': { help: 'show what would be copied and pruned, write nothing' },
    list: { help: 'list the backups of the location; needs no cluster' },
    verify: { help: 'check every checksum of the location; needs no cluster' },
    output: outputOption.output
  }
}

const OPTIONS_OF_A_RUN = ['topic', 'exclude', 'keep', 'full', 'dry-run']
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
  const modes = [args.has('list'), args.has('verify'), OPTIONS_OF_A_RUN.some((name) => args.has(name))]
  if (modes.filter(Boolean).length > 1)
    throw usageError(`--list and --verify go neither with each other nor with --${OPTIONS_OF_A_RUN.join(', --')}`)

  if (args.has('list')) return await withArchive(args, io, (stored) => list(stored, form, io))
  if (args.has('verify')) return await withArchive(args, io, (stored) => check(stored, io))

  const options: BackupOptions = {
    topics: args.has('topic') ? args.texts('topic') : undefined,
    excluded: args.texts('exclude'),
    keep: args.has('keep') ? parseKeep(args.texts('keep')) : undefined,
    isFull: args.has('full'),
    isDryRun: args.has('dry-run')
  }
  return await withJob(args, io, (job) => run(job, options, form, io))
}

/** `m` is no unit: somebody who means months would lose all backups that are older than minutes. */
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
  if (pruned.length > 0)
    io.err(
      `${options.isDryRun ? 'Would prune' : 'Pruned'} ${counted(pruned.length, 'backup')}: ${pruned.join(', ')}.\n`
    )
  return problems.length === 0 ? 0 : 1
}

async function list({ archive, reporter }: Stored, form: Form, io: CommandIo): Promise<number> {
  const rows = []
  let exitCode = 0
  for (const listed of await archive.requireBackups(reporter.warn)) {
    const manifest = await archive.readManifest(listed).catch((error: unknown) => {
      if (!(error instanceof OdradekError) || error.code !== 'BACKUP_DAMAGED') throw error
      reporter.warn(error.message)
      exitCode = 1
    })
    if (manifest === undefined) continue

    const { number, timeMs, clusterId, topics, leftOut } = manifest
    const names = topics.map(({ name }) => name).filter((name) => !COORDINATOR_TOPICS.includes(name))
    const problems = listProblems(manifest)

    const leavesOut = leftOut?.topics.some(({ name }) => !COORDINATOR_TOPICS.includes(name))
    let state = leavesOut ? 'selection' : 'whole'
    if (leftOut === undefined) state = 'unknown'
    if (problems.length > 0) state = 'partial'

    const time = new Date(timeMs).toISOString()
    rows.push({
      backup: number,
      time,
      topics: names.length,
      state,
      held: listed.isHeld === true,
      lost: listed.isHeld ? await archive.readLostTopics(listed) : [],
      clusterId,
      names,
      leftOut: leftOut?.topics,
      problems
    })
  }

  const ofHolds = rows.some(({ held }) => held) ? ['held', 'lost'] : []
  print({ rows, columns: ['backup', 'time', 'topics', 'state', ...ofHolds] }, form, io)
  return exitCode
}

async function check(stored: Stored, io: CommandIo): Promise<number> {
  const { backups, bytes, problems } = await verify(stored)
  for (const problem of problems) io.out(`${problem}\n`)
  if (problems.length > 0) {
    io.err('Make a backup now: it copies again what the cluster still has.\n')
    return 1
  }
  io.out(`No damage in ${counted(backups, 'backup')} with ${sizeText(bytes)} of records.\n`)
  return 0
}
