// odradek queue cancel, retry and discard. A whole group or batch needs --all, so that an id which a script has left
// empty never selects one.
import { counted } from '@odradek/base'
import {
  cancelAllJobs,
  cancelJobs,
  describeCancelled,
  describeFilter,
  type FailedJobsAction,
  isFiltered,
  type QueueClients,
  resolveFailedJobs
} from '@odradek/operations/queues'
import { type Arguments, usageError, type Verb } from '../support/arguments.ts'
import type { CommandIo } from '../support/io.ts'
import { countFailed, filterOptions, formatCommand, readFilter, toIdText, withQueues } from './shared.ts'

export const cancel: Verb = {
  spec: {
    usage: 'queue cancel NAME [ID...]',
    about:
      'Cancels the pending job, the waiting retries and the schedule of each id that add() or schedule() gave. A running job continues. With --all, cancels the jobs of a group or a batch, and aborts the running ones.',
    options: {
      group: { value: 'GROUP', help: 'the group with which the jobs were added' },
      batch: { value: 'BATCH', help: 'the batch with which the jobs were added' },
      last: { help: 'the ids are those of last jobs of the batch' },
      all: { help: 'all waiting, delayed and running jobs of the group or the batch' },
      'dry-run': { help: 'shows what would be cancelled, and changes nothing' }
    },
    exitCodes: { 1: 'the command failed, or an id, group or batch has nothing to cancel' },
    least: 1,
    most: Number.POSITIVE_INFINITY
  },
  run: withQueues((clients, args, io) => {
    if (args.rest.length > 1 === args.has('all')) {
      throw usageError('give either the ids of jobs, or --all with --group or --batch')
    }
    if (args.has('all') && args.has('last')) throw usageError('--last applies to ids, and not to --all')
    return (args.has('all') ? cancelAll : cancelIds)(clients, args, io)
  })
}

async function cancelIds(clients: QueueClients, args: Arguments, io: CommandIo): Promise<number> {
  const [queue, ...given] = args.rest
  const isDryRun = args.has('dry-run')
  const scope = { ...readFilter(args), ...(args.has('last') && { isLast: true }) }
  const results = await cancelJobs(clients, { queue, ids: [...new Set(given)], ...scope, isDryRun })

  for (const result of results) {
    const id = toIdText(result.id)
    const what = describeCancelled(result)
    const lookup = formatCommand('jobs', queue, { id: result.id })
    if (what !== '') io.out(`${isDryRun ? 'would cancel' : 'cancelled'} ${what} of ${id}\n`)
    else io.err(`${id} has neither a pending job nor a schedule. To find its group and batch, run ${lookup}\n`)
    if (result.isRunning) io.err(`a job of ${id} has already started: it continues, and is retried if it fails\n`)
  }
  return results.every((result) => describeCancelled(result) !== '') ? 0 : 1
}

async function cancelAll(clients: QueueClients, args: Arguments, io: CommandIo): Promise<number> {
  const [queue] = args.rest
  const isDryRun = args.has('dry-run')
  const filter = readFilter(args)
  const { waiting, active, delayed } = await cancelAllJobs(clients, { queue, filter, isDryRun })

  const count = waiting + active + delayed
  const jobs = `${counted(count, 'job')}${describeFilter(filter)} (${waiting} waiting, ${active} active, ${delayed} delayed)`
  io.out(`${isDryRun ? 'would cancel' : 'cancelled'} ${jobs}\n`)
  if (count > 0) return 0

  const hint =
    filter.group === undefined ? 'a batch in a group also needs --group' : `see ${formatCommand('groups', queue)}`
  io.err(`no job matches: ${hint}\n`)
  return 1
}

export function forFailedJobs(
  action: FailedJobsAction['action'],
  { verb, about, done }: Record<'verb' | 'about' | 'done', string>
): Verb {
  return {
    spec: {
      usage: `queue ${verb} NAME [ID...]`,
      about,
      options: {
        all: { help: 'all failed jobs, or those that match --group, --batch, --id and --error' },
        ...filterOptions,
        error: { value: 'TEXT', help: 'only the jobs whose error contains this text, in any case' },
        'error-group': {
          value: 'ID',
          help: 'the jobs of a group from queue errors with the same filter, but none that failed later'
        },
        'dry-run': { help: 'counts the jobs, and changes nothing' }
      },
      exitCodes: { 1: 'the command failed, or an id, an error group or a filter matches no failed job' },
      least: 1,
      most: Number.POSITIVE_INFINITY
    },
    run: withQueues(async (clients, args, io) => {
      const [name, ...given] = args.rest
      const ids = [...new Set(given)]
      const errorGroup = args.text('error-group')
      const isDryRun = args.has('dry-run')
      const filter = readFilter(args)
      const errorText = args.text('error')
      if ([ids.length > 0, args.has('all'), errorGroup !== undefined].filter(Boolean).length !== 1) {
        throw usageError('give either the ids of failed jobs or --all, or an --error-group')
      }

      const selection = errorGroup !== undefined ? { errorGroup } : args.has('all') ? 'all' : ids
      const count = await resolveFailedJobs(clients, { queue: name, action, selection, filter, errorText, isDryRun })
      io.out(`${isDryRun ? `would ${verb}` : done} ${countFailed(count)}${toIdText(describeFilter(filter))}\n`)
      if (errorGroup !== undefined && count === 0) {
        io.err(`no failed job is in this group: see ${formatCommand('errors', name, filter)}\n`)
        return 1
      }
      if ((isFiltered(filter) || errorText !== undefined) && count === 0) {
        io.err(`no failed job matches: see ${formatCommand('jobs', name)} --state failed\n`)
        return 1
      }
      if (count >= ids.length) return 0

      io.err(
        `${ids.length - count} of the ids did not match a failed job: see ${formatCommand('jobs', name)} --state failed\n`
      )
      return 1
    })
  }
}
