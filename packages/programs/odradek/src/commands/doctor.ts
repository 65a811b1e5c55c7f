// odradek doctor: reports the problems of a cluster or a data directory, with advice.

import { randomUUID } from 'node:crypto'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { styleText } from 'node:util'
import { OdradekError } from '@odradek/base'
import { escapeControls } from '@odradek/cli/tool'
import type { Checkup, Finding } from '@odradek/operations/checkup'
import { type Arguments, type CommandSpec, readArguments } from './support/arguments.ts'
import { withKafka } from './support/connect.ts'
import type { CommandIo } from './support/io.ts'
import { type Form, print } from './support/output.ts'

/** `table` and `wide` are accepted because the other commands use those names for human-readable output. */
const FORMS = ['text', 'table', 'wide', 'json', 'yaml'] as const

export const spec: CommandSpec = {
  usage: 'doctor [DIR...]',
  about:
    'Diagnoses problems in a cluster, or in the data directories DIR, and suggests fixes. It changes nothing unless you use --scrub or --give-up.',
  exitCodes: { 0: 'no problems were found', 1: 'the check failed or is incomplete', 2: 'problems were found' },
  options: {
    scrub: { help: 'first make the brokers verify and repair all their logs, and wait until they finish' },
    'give-up': {
      value: 'RANGES',
      help: 'permanently skip damaged records that have no intact copy, such as orders-0:100-199'
    },
    connect: { value: 'URL', help: 'also check the connectors of this Connect worker' },
    ignore: {
      value: 'CHECK',
      isMany: true,
      help: 'omit the findings of a check, such as voters-two; with "incomplete", skipped checks do not cause exit code 1'
    },
    output: {
      short: 'o',
      value: 'FORM',
      choices: FORMS,
      help: 'text (also table, wide), json or yaml (default: text; json when piped)'
    }
  },
  most: Number.POSITIVE_INFINITY
}

const INCOMPLETE = 1
const PROBLEMS_FOUND = 2
const POLL_MS = 500

export async function doctor(argv: readonly string[], io: CommandIo): Promise<number> {
  const args = readArguments(spec, argv, io)
  if (args === undefined) return 0
  const chosen = args.choice('output', FORMS) ?? (io.isOutputTerminal ? 'text' : 'json')
  const form = chosen === 'json' || chosen === 'yaml' ? chosen : 'text'
  if (args.rest.length > 0 && (args.has('scrub') || args.has('give-up')))
    throw new OdradekError('USAGE', '--scrub and --give-up need a running cluster, and take no DIR')
  if (!/^https?:\/\//i.test(args.text('connect') ?? 'http://'))
    throw new OdradekError('USAGE', '--connect must be an http or https URL')
  const all = args.rest.length === 0 ? await runClusterCheckup(args, io) : await examineFolders(args.rest, io)

  const ignored = parseIgnoredChecks(args.texts('ignore'))
  const isShown = ({ check }: Pick<Finding, 'check'>) => !ignored.has(check)
  const found = { ...all, findings: all.findings.filter(isShown), notices: all.notices?.filter(isShown) ?? [] }
  // Print the check names, because a mistyped name ignores nothing and the text output does not show them.
  if (ignored.size > 0 && found.findings.length > 0)
    io.err(`Not ignored: ${[...new Set(found.findings.map(({ check }) => check))].join(', ')}\n`)

  if (form === 'text') io.out(await formatCheckup(found, io), { isStyled: true })
  else print({ rows: found.findings.map((one) => ({ ...one })), columns: [] }, form satisfies Form, io)
  if (form !== 'text') {
    for (const notice of formatNotices(found)) io.err(notice)
    for (const { part, why } of found.unknown) io.err(`Not checked: ${part} (${why})\n`)
  }

  if (found.findings.length > 0) return PROBLEMS_FOUND
  if (ignored.has('incomplete')) return 0
  // For a directory, the only possible unknown is whether the last shutdown was clean, which is not a failure.
  return found.unknown.length > 0 && args.rest.length === 0 ? INCOMPLETE : 0
}

export function parseIgnoredChecks(values: readonly string[]): ReadonlySet<string> {
  const ignored = new Set(values.flatMap((names) => names.split(',')))
  // Releases up to 0.8 report both as brokers-away, so a script that ignores that check expects neither.
  if (ignored.has('brokers-away')) ignored.add('brokers-fenced')
  return ignored
}

async function runClusterCheckup(args: Arguments, io: CommandIo): Promise<Checkup> {
  const { clientsOf } = await import('@odradek/server/clients')
  const { describeLastBackup, examineCluster, giveUpRecords, scrubCluster, untilRejoined } = await import(
    '@odradek/operations/checkup'
  )
  let found: Checkup = { findings: [], unknown: [] }
  await withKafka(args, io, async (kafka, settings, brokers) => {
    const clients = { ...clientsOf(kafka, settings, io.world), connectUrl: args.text('connect') }
    const { admin } = clients
    await admin.describeCluster()
    const pause = () => sleep(POLL_MS)
    const givenUp = args.text('give-up')
    if (givenUp !== undefined) await giveUpRecords(admin, givenUp.split(','), pause)
    const { unchecked = [], repaired = [] } = args.has('scrub') ? await scrubCluster(admin, randomUUID(), pause) : {}
    for (const id of repaired)
      io.err(`Broker ${id} has repaired damaged records. See its log for details, and check its disk.\n`)
    await untilRejoined(clients, repaired, pause)
    found = await examineCluster(
      clients,
      brokers.split(',').map((address) => address.trim())
    )
    found = { ...found, unknown: [...unchecked, ...found.unknown] }

    // If the setting cannot be read, the checkup has already reported that.
    const lastBackup = await describeLastBackup(clients).catch(() => undefined)
    const isOverdue = found.findings.some(({ check }) => check === 'backup-overdue')
    if (lastBackup !== undefined && !isOverdue) io.err(`${lastBackup}.\n`)
    return 0
  })
  return found
}

async function examineFolders(folders: readonly string[], io: CommandIo): Promise<Checkup> {
  const { nodeDisk } = await import('@odradek/world/node')
  const { examineDirectories } = await import('../examine-directory.ts')
  const { sizeText } = await import('@odradek/operations/checkup')
  const STEP = 1024 ** 3
  let bytes = 0
  return await examineDirectories(
    nodeDisk,
    folders.map((folder) => resolve(io.cwd, folder)),
    (more) => {
      if (io.isErrorTerminal && Math.floor((bytes + more) / STEP) > Math.floor(bytes / STEP))
        io.err(`${sizeText(bytes + more)} read\n`)
      bytes += more
    }
  )
}

function formatNotices({ notices = [] }: Checkup): string[] {
  return notices.map(({ what, examples, advice }) => `${[`notice: ${what}.`, ...examples, advice].join('\n  ')}\n`)
}

async function formatCheckup(checkup: Checkup, io: CommandIo): Promise<string> {
  const { findings, unknown } = checkup
  const { namedExamples } = await import('@odradek/operations/checkup')
  const findingLines = (finding: Finding): string[] => namedExamples(finding).map((one) => `  ${one}\n`)
  const isColoured = io.isOutputTerminal && io.env.NO_COLOR === undefined
  const marked = (severity: 'error' | 'warning'): string =>
    isColoured ? styleText(severity === 'error' ? 'red' : 'yellow', severity, { validateStream: false }) : severity
  const shown = (text: string): string => (io.isOutputTerminal ? escapeControls(text) : text)
  const lines = findings.map(
    (one) => marked(one.severity) + shown(`: ${one.what}.\n${findingLines(one).join('')}  ${one.advice}\n`)
  )
  const unseen = unknown.map(({ part, why }) => `Not checked: ${part} (${why})\n`)
  const notices = formatNotices(checkup)
  // Monitors search for either line.
  const healthy = `No problems found.\n${notices.length === 0 ? '' : 'The cluster is healthy.\n'}`
  const verdict = unknown.length === 0 ? healthy : 'The check is incomplete.\n'
  return [findings.length === 0 ? verdict : lines.join('\n'), ...[...notices, ...unseen].map(shown)].join('')
}
