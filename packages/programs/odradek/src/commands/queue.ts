// odradek queue: ls, counts, jobs, priorities, groups, errors, schedules, cancel, retry, discard, pause, resume, limit, empty, delete.

import {
  countJobs,
  countQueues,
  countWorkers,
  deleteQueue,
  describeRule,
  emptyQueue,
  JOB_ORDERS,
  JOB_STATES,
  type JobRow,
  listErrorGroups,
  listQueueNames,
  listSchedules,
  readJobBreakdown,
  readJobs,
  type ScheduleRow,
  tryBacklog
} from '@odradek/operations/queues'
import { queueLayout } from '@odradek/queue/internal'
import { cancel, forFailedJobs } from './queues/actions.ts'
import { limit, pause, resume } from './queues/limits.ts'
import {
  countFailed,
  filterOptions,
  findPresent,
  listLimitColumns,
  readFilter,
  toCell,
  toIdText,
  toLimitCells,
  withQueues
} from './queues/shared.ts'
import { outputOption, parsePattern, runVerb, type Verb } from './support/arguments.ts'
import type { CommandIo } from './support/io.ts'
import { reportListGap } from './support/list-gap.ts'
import { outputForm, show } from './support/output.ts'
import { wholeNumber } from './support/positions.ts'

export const queue = (args: readonly string[], io: CommandIo): Promise<number> => runVerb('queue', verbs, args, io)

const SCHEDULE_FIELDS = ['id', 'cron', 'timeZone', 'everyMs', 'nextRunAt', 'value']

const ls: Verb = {
  spec: {
    usage: 'queue ls [PATTERN]',
    about: 'Lists job queues with their counts, and any pauses and limits; PATTERN is a regular expression.',
    options: outputOption,
    exitCodes: { 1: 'the command failed, or a queue could not be counted' },
    most: 1
  },
  run: withQueues(async (clients, args, io) => {
    const pattern = parsePattern(args.rest[0])
    const isTable = ['table', 'wide'].includes(outputForm(args, io))
    let isComplete = true

    await show(args, io, async () => {
      const names = (await listQueueNames(clients.admin)).filter((name) => pattern.test(name))
      if (names.length === 0) await reportListGap(clients.admin, 'topics', io)
      const queues = await countQueues(clients, names, io.signal)
      const uncounted = queues.filter(({ problem }) => problem !== undefined)
      for (const { name, problem } of uncounted) io.err(`${name}: ${problem}\n`)
      isComplete = uncounted.length === 0

      const rows = queues.map(({ name, ...counts }) => ({
        queue: name,
        ...counts,
        ...(isTable && toLimitCells(counts))
      }))
      const hasLimits = findPresent(queues, 'pause', 'concurrency', 'concurrencyPerGroup', 'rate').length > 0
      return {
        rows,
        columns: ['queue', 'waiting', 'active', 'delayed', 'failed', ...(hasLimits ? listLimitColumns(queues) : [])]
      }
    })
    return isComplete ? 0 : 1
  })
}

const counts: Verb = {
  spec: {
    usage: 'queue counts NAME',
    about: 'Counts the jobs of a queue, a group, a batch or an id, and the running workers of the queue.',
    options: { ...filterOptions, ...outputOption },
    least: 1,
    most: 1
  },
  run: withQueues((clients, args, io) =>
    show(args, io, async () => {
      const [queue] = args.rest
      const filter = readFilter(args)
      const found = await countJobs(clients, { queue, filter, signal: io.signal })
      const [workers] = await countWorkers(clients.admin, [queue])
      return { rows: [{ ...found, workers }], columns: ['waiting', 'active', 'delayed', 'failed', 'workers'] }
    })
  )
}

const jobs: Verb = {
  spec: {
    usage: 'queue jobs NAME',
    about: 'Lists the waiting, delayed and failed jobs of a queue.',
    options: {
      state: {
        value: 'STATE',
        choices: JOB_STATES,
        help: 'only this state: waiting (including active jobs), delayed or failed'
      },
      ...filterOptions,
      limit: { short: 'n', value: 'N', help: 'the maximum number of jobs per state (default: 100)' },
      after: { value: 'TOKEN', help: 'the next page of waiting or delayed jobs; the previous page prints the token' },
      offset: { value: 'N', help: 'skips this many jobs; implies --state failed' },
      order: { value: 'ORDER', choices: JOB_ORDERS, help: 'oldest (default) or newest first; implies --state failed' },
      ...outputOption
    },
    least: 1,
    most: 1
  },
  run: withQueues((clients, args, io) => {
    const after = args.text('after')
    // A token begins with the state of its list.
    const continued = after === undefined ? undefined : after.startsWith('delayed') ? 'delayed' : 'waiting'
    const only =
      args.choice('state', JOB_STATES) ?? continued ?? (args.has('offset') || args.has('order') ? 'failed' : undefined)
    const filter = readFilter(args)
    const offset = wholeNumber(args.text('offset') ?? '0')
    const order = args.choice('order', JOB_ORDERS)
    const limit = wholeNumber(args.text('limit') ?? '100')
    const isTable = ['table', 'wide'].includes(outputForm(args, io))

    return show(args, io, async () => {
      const found: JobRow[] = []
      for (const state of only === undefined ? JOB_STATES : [only]) {
        const page = { limit, after, offset, order, signal: io.signal }
        const { rows, next } = await readJobs(clients, { queue: args.rest[0], state, ...filter, ...page })
        const hasMore = state === 'failed' ? rows.length === limit : next !== undefined
        const option = state === 'failed' ? `--offset ${offset + limit}` : `--after ${next}`
        if (hasMore) io.err(`there may be more than these ${limit} ${state} jobs: use ${option} for the next page\n`)
        found.push(...rows)
      }
      return {
        rows: isTable ? found.map(toTableRow) : found.map(toJsonRow),
        columns: [
          'id',
          ...findPresent(found, 'customId', 'group', 'batch', 'isLast', 'priority'),
          'state',
          'time',
          'key',
          'value',
          'error'
        ]
      }
    })
  })
}

const priorities: Verb = {
  spec: {
    usage: 'queue priorities NAME',
    about: 'Counts the waiting jobs of a queue by priority, highest first.',
    options: outputOption,
    least: 1,
    most: 1
  },
  run: withQueues((clients, args, io) =>
    show(args, io, async () => {
      const found = await readJobBreakdown(clients, { queue: args.rest[0], signal: io.signal })
      return { rows: found.priorities.map((row) => ({ ...row })), columns: ['priority', 'waiting'] }
    })
  )
}

const groups: Verb = {
  spec: {
    usage: 'queue groups NAME',
    about:
      'Counts the jobs of a queue by their group, for the 100 largest groups and those with a pause or a concurrency of their own.',
    options: outputOption,
    least: 1,
    most: 1
  },
  run: withQueues((clients, args, io) => {
    const isTable = ['table', 'wide'].includes(outputForm(args, io))

    return show(args, io, async () => {
      const { groups, groupCount } = await readJobBreakdown(clients, { queue: args.rest[0], signal: io.signal })
      const listedCount = groups.filter(({ waiting, active, delayed }) => waiting + active + delayed > 0).length
      if (groupCount > listedCount) io.err(`these are ${listedCount} of ${groupCount} groups with jobs\n`)

      const rows = groups.map((row) => ({
        ...row,
        ...(isTable && { group: toIdText(row.group), ...toLimitCells(row) })
      }))
      return {
        rows,
        columns: ['group', 'waiting', 'active', 'delayed', ...findPresent(groups, 'pause', 'concurrency')]
      }
    })
  })
}

const errors: Verb = {
  spec: {
    usage: 'queue errors NAME',
    about: 'Groups all failed jobs of a queue by their error, largest group first. # stands for an id or a number.',
    options: {
      ...filterOptions,
      limit: { short: 'n', value: 'N', help: 'the maximum number of groups (default: 100)' },
      ...outputOption
    },
    least: 1,
    most: 1
  },
  run: withQueues((clients, args, io) => {
    const limit = wholeNumber(args.text('limit') ?? '100')
    const isTable = ['table', 'wide'].includes(outputForm(args, io))

    return show(args, io, async () => {
      const { groups, otherCount } = await listErrorGroups(clients, {
        queue: args.rest[0],
        filter: readFilter(args),
        limit,
        signal: io.signal
      })
      if (otherCount > 0) io.err(`not listed: ${countFailed(otherCount)} with other errors\n`)

      const columns = ['id', 'count', 'lastFailedAt', 'error']
      if (!isTable) return { rows: groups.map((group) => ({ ...group })), columns }

      const rows = groups.flatMap(({ messages, ...group }) => [
        {
          ...group,
          firstFailedAt: new Date(group.firstFailedAt).toJSON(),
          lastFailedAt: new Date(group.lastFailedAt).toJSON()
        },
        ...(messages.length > 1 ? messages : []).map(({ count, error }) => ({ error: `  ${count} × ${error}` }))
      ])
      return { rows, columns }
    })
  })
}

const schedules: Verb = {
  spec: {
    usage: 'queue schedules NAME',
    about: 'Lists the schedules of a queue, earliest next run first.',
    options: {
      limit: { short: 'n', value: 'N', help: 'the maximum number of schedules (default: 100)' },
      after: { value: 'ID', help: `lists by id, starting after this one; '' for the first page` },
      ...outputOption
    },
    least: 1,
    most: 1
  },
  run: withQueues((clients, args, io) => {
    const limit = wholeNumber(args.text('limit') ?? '100')
    const isTable = ['table', 'wide'].includes(outputForm(args, io))

    return show(args, io, async () => {
      const after = args.text('after')
      const found = await listSchedules(clients, { queue: args.rest[0], limit, after, signal: io.signal })
      const advice = after === undefined ? `increase --limit, or page with --after ''` : 'pass the last id to --after'
      if (found.length === limit) io.err(`there may be more than these ${limit} schedules: ${advice}\n`)
      if (!isTable) return { rows: found.map(toJsonRow), columns: SCHEDULE_FIELDS }

      const rows = found.map((schedule) => ({
        id: toIdText(schedule.id),
        schedule: toCell(describeRule(schedule)),
        nextRun: new Date(schedule.nextRunAt).toJSON(),
        value: toCell(schedule.value?.text)
      }))
      return { rows, columns: ['id', 'schedule', 'nextRun', 'value'] }
    })
  })
}

function toJsonRow({ value, ...job }: JobRow | ScheduleRow) {
  return { ...job, ...(value?.base64 === undefined ? { value: value?.text ?? null } : { valueBase64: value.base64 }) }
}

function toTableRow({ customId, group, time, key, value, error, cause, stack, ...job }: JobRow) {
  return {
    ...job,
    ...(customId !== undefined && { customId: toIdText(customId) }),
    ...(group !== undefined && { group: toIdText(group) }),
    time: new Date(time).toJSON(),
    key: toCell(key),
    value: toCell(value?.text ?? value?.base64),
    error: [toCell(error), toCell(cause)].filter(Boolean).join(', caused by ') || undefined
  }
}

function forWholeQueue(
  remove: typeof emptyQueue,
  { verb, about, done }: Record<'verb' | 'about' | 'done', string>,
  ownOptions: Verb['spec']['options'] = {}
): Verb {
  const options = { 'dry-run': { help: 'shows the jobs that would be deleted, and changes nothing' }, ...ownOptions }
  return {
    spec: { usage: `queue ${verb} NAME`, about, options, least: 1, most: 1 },
    run: withQueues(async (clients, args, io) => {
      const isDryRun = args.has('dry-run')
      const [{ name, waiting, active, delayed, failed, problem }] = await countQueues(clients, args.rest, io.signal)
      const backlog = problem === undefined ? await tryBacklog(clients.admin, queueLayout(name).topic, {}) : undefined
      const warn = (message: string) => io.err(`WARNING: ${message}.\n`)
      await remove(clients, { queue: name, isDryRun, withResults: args.has('results'), warn })

      const scheduleCount = backlog?.partitions[0].schedules
      const more = scheduleCount ? `, ${scheduleCount} ${scheduleCount === 1 ? 'schedule' : 'schedules'}` : ''
      const counts = ` (${waiting} waiting, ${active} active, ${delayed} delayed, ${failed} failed${more})`
      io.out(`${isDryRun ? `would ${verb}` : done} ${name}${problem === undefined ? counts : ''}\n`)
      return 0
    })
  }
}

export const verbs: Readonly<Record<string, Verb>> = {
  ls,
  counts,
  jobs,
  priorities,
  groups,
  errors,
  schedules,
  cancel,
  retry: forFailedJobs('retry', {
    verb: 'retry',
    about: 'Retries failed jobs.',
    done: 'queued'
  }),
  discard: forFailedJobs('remove', {
    verb: 'discard',
    about: 'Deletes failed jobs.',
    done: 'discarded'
  }),
  pause,
  resume,
  limit,
  empty: forWholeQueue(emptyQueue, {
    verb: 'empty',
    about: 'Deletes all waiting, delayed and failed jobs, and all schedules. Jobs that workers already hold still run.',
    done: 'emptied'
  }),
  delete: forWholeQueue(
    deleteQueue,
    {
      verb: 'delete',
      about: 'Deletes a queue with its jobs, topics and group. Stop its workers first.',
      done: 'deleted'
    },
    { results: { help: 'also deletes the topic NAME.jobs.results' } }
  )
}
