// odradek restore: restores topics or a whole cluster from a backup.
import { tmpdir } from 'node:os'
import { sep } from 'node:path'
import { type RestoreOptions, restore as restoreFrom } from '@odradek/backup'
import { counted, type ErrorReasons, hasReason } from '@odradek/base'
import { isSecret, withoutLogin } from '@odradek/operations'
import { type Arguments, type CommandSpec, outputOption, readArguments } from './support/arguments.ts'
import { withJob } from './support/backup-job.ts'
import type { CommandIo } from './support/io.ts'
import { outputForm, print } from './support/output.ts'
import { parseTime, warnTo } from './support/positions.ts'

export const spec: CommandSpec = {
  usage: 'restore LOCATION',
  about:
    'Restores topics with their offsets, schemas and committed offsets into a running cluster. It never overwrites.',
  least: 1,
  most: 1,
  exitCodes: {
    0: 'the restore is complete, or --partial accepted its gaps',
    1: 'the restore was refused, or did not finish'
  },
  options: {
    topic: { value: 'NAME', isMany: true, help: 'restore only this topic (default: all)' },
    as: { value: 'NAME', help: 'restore a single topic as a copy with this name' },
    'as-of': { value: 'TIME', help: 'restore the state at this time: ISO 8601, or ms since 1970' },
    'with-deleted': { help: 'include records that may have been deleted by that time' },
    'with-deleted-from': { value: 'NAME', isMany: true, help: 'include them only for this topic' },
    backup: { value: 'NUMBER', help: 'ignore later backups (default: the last one that has the topic)' },
    'replication-factor': { value: 'COUNT', help: 'override the saved replication factor' },
    'fewer-replicas': { help: 'give fewer replicas to the topics that do not fit, until nodes join' },
    config: { value: '[TOPIC:]KEY=VALUE', isMany: true, help: 'override a setting of one restored topic, or of all' },
    'with-settings': { help: 'add the saved settings, ACLs and quotas even if the cluster is in use' },
    'skip-acls': { help: 'do not restore ACLs' },
    'skip-existing': { help: 'skip the topics that already exist' },
    'skip-topic': { value: 'NAME', isMany: true, help: 'skip this topic' },
    'skip-group': { value: 'NAME', isMany: true, help: 'skip the committed offsets of this group' },
    partial: { help: 'accept an incomplete result, and list what is missing' },
    'dry-run': { help: 'check the backup and the cluster without writing' },
    output: outputOption.output
  }
}

export async function restore(argv: readonly string[], io: CommandIo): Promise<number> {
  const args = readArguments(spec, argv, io)
  if (args === undefined) return 0
  const form = outputForm(args, io)
  const asOf = args.text('as-of')
  const options = {
    topics: args.has('topic') ? args.texts('topic') : undefined,
    newName: args.text('as'),
    asOfMs: asOf === undefined ? undefined : parseTime(asOf, '--as-of', warnTo(io)),
    includesDeleted: args.has('with-deleted'),
    undeletedTopics: args.texts('with-deleted-from'),
    backup: args.number('backup', 1),
    replicationFactor: args.number('replication-factor', 1),
    allowsFewerReplicas: args.has('fewer-replicas'),
    configs: args.pairs('config'),
    includesSettings: args.has('with-settings'),
    skipsAcls: args.has('skip-acls'),
    skipsExisting: args.has('skip-existing'),
    skippedGroups: args.texts('skip-group'),
    skippedTopics: args.texts('skip-topic'),
    isPartial: args.has('partial'),
    isDryRun: args.has('dry-run'),
    spoolFolder: args.rest[0].startsWith('s3://') ? tmpdir().split(sep).join('/') : undefined
  }
  return await withJob(args, io, async (job) => {
    const { topics, added, gaps } = await restoreFrom(job, options)
    const rows = topics.map(({ timeMs, ...topic }) => ({ ...topic, time: new Date(timeMs).toISOString() }))
    print({ rows, columns: ['topic', 'partitions', 'offsets', 'backup', 'time', 'groups'] }, form, io)
    const others = added && [
      counted(added.settings, 'setting'),
      counted(added.acls, 'ACL'),
      counted(added.quotas, 'quota')
    ]
    const what = [counted(topics.length, 'topic'), ...(others ?? [])].join(', ')
    io.err(options.isDryRun ? `Would restore ${what}. Nothing was written.\n` : `Restored ${what}.\n`)
    if (gaps.length > 0) io.err(`The result is incomplete:\n${gaps.map((gap) => `  ${gap}\n`).join('')}`)
    return 0
  }).catch((error: unknown) => {
    if (!hasReason(error, 'RESTORE_BLOCKED')) throw error
    io.err(`${error.message}\n${suggestCommand(error.details, { argv, args, options })}`)
    return 1
  })
}

const quote = (words: readonly string[]): string =>
  words.map((word) => (/^[\w./-][\w.,:=/@+-]*$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`)).join(' ')

/** Suggests a command line that would let a blocked restore succeed. */
function suggestCommand(
  { findings, addedArguments, isResolved }: ErrorReasons['RESTORE_BLOCKED'],
  { argv, args, options }: { argv: readonly string[]; args: Arguments; options: RestoreOptions }
): string {
  if (addedArguments.length === 0) return ''
  const isRecreated = findings.some(({ code, cause }) => code === 'TOPIC_EXISTS' && cause === 'recreated')
  const proceed = isRecreated ? 'To proceed without replacing the new topic' : 'To proceed'
  const intro = isResolved ? proceed : 'After you fix the problems that no option resolves'
  // Do not echo secrets, because the output may end up in a log.
  const hasSecretSetting = Object.keys(args.pairs('set')).some((name) => isSecret(name) || /key$/i.test(name))
  if (hasSecretSetting || argv.some((word) => isSecret('', word) || withoutLogin(word) !== word)) {
    return `${intro}, repeat the command with: ${quote(addedArguments)}\n`
  }

  // A new backup would cover the requested time, whereas --partial would accept the gap.
  const gaps = findings.filter(({ isGap }) => isGap)
  const needsBackup =
    gaps.length > 0 && gaps.every(({ cause }) => cause === 'noBackup') && Number(options.asOfMs) < Date.now()
  const shared = ['topic', 'brokers', 'profile', 'command-config', 'set'].flatMap((name) =>
    [args.text(name) ?? args.texts(name)].flat().map((value) => `--${name}=${value}`)
  )
  const backup = needsBackup ? `odradek backup ${quote([...args.rest, ...shared])} && ` : ''
  const added = addedArguments.filter((word) => !needsBackup || word !== '--partial')
  const end = argv.includes('--') ? argv.indexOf('--') : argv.length
  return `${intro}, run:\n  ${backup}odradek restore ${quote(argv.toSpliced(end, 0, ...added))}\n`
}
