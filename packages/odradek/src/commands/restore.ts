// odradek restore: brings back topics or a whole cluster from a backup.
import { tmpdir } from 'node:os'
import { sep } from 'node:path'
import { restore as restoreFrom } from '@odradek/backup'
import { counted } from '@odradek/base'
import { type CommandSpec, outputOption, readArguments } from './support/arguments.ts'
import { withJob } from './support/backup-job.ts'
import type { CommandIo } from './support/io.ts'
import { outputForm, print } from './support/output.ts'
import { parseTime, warnTo } from './support/positions.ts'

export const spec: CommandSpec = {
  usage: 'restore LOCATION',
  about:
    "Brings back topics with their offsets and their groups' positions, into a running cluster. It never overwrites.",
  least: 1,
  most: 1,
  options: {
    topic: { value: 'NAME', isMany: true, help: 'only this topic (default: all)' },
    as: { value: 'NAME', help: 'another name for the one topic' },
    'as-of': { value: 'TIME', help: 'leave out what came later: ISO 8601, or ms since 1970' },
    'with-deleted': { help: 'also bring back records that may have been deleted by that time' },
    backup: { value: 'NUMBER', help: 'ignore later backups (default: the last one that has the topic)' },
    'replication-factor': { value: 'COUNT', help: 'replaces that of the backup' },
    config: { value: 'KEY=VALUE', isMany: true, help: 'replaces a setting of the restored topics' },
    'with-settings': { help: 'add the saved settings, ACLs and quotas to a cluster in use, as to a new one' },
    'skip-acls': { help: 'add no ACLs, as for a cluster without an authorizer' },
    'skip-existing': { help: 'leave out the topics that exist' },
    'skip-topic': { value: 'NAME', isMany: true, help: 'leave out this topic' },
    'skip-group': { value: 'NAME', isMany: true, help: 'leave out the positions of this group' },
    partial: { help: 'take what is intact of a damaged or incomplete backup, and list what is missing' },
    'dry-run': { help: 'check the backup and the cluster, write nothing' },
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
    backup: args.number('backup', 1),
    replicationFactor: args.number('replication-factor', 1),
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
  })
}
