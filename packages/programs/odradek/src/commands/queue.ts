// odradek queue: ls, jobs, priorities, groups, errors, schedules, cancel, retry, discard, pause, resume, limit, empty, delete.

import {
  cancelJobs,
  controlQueue,
  countQueues,
  deleteQueue,
  describeCancelled,
  describeRate,
  describeRule,
  emptyQueue,
  type FailedJobsAction,
  JOB_ORDERS,
  JOB_STATES,
  type JobRow,
  listErrorGroups,
  listQueueNames,
  listSchedules,
  parseLimits,
  parsePauseMs,
  type QueueClients,
  readJobBreakdown,
  readJobs,
  resolveFailedJobs,
  type ScheduleRow,
  tryBacklog
} from '@odradek/operations/queues'
import type { QueueLimits } from '@odradek/queue'
import { queueLayout } from '@odradek/queue/internal'
import { type Arguments, outputOption, parsePattern, runVerb, usageError, type Verb } from './support/arguments.ts'
import { adminSettings, withKafka } from './support/connect.ts'
import type { CommandIo } from './support/io.ts'
import { reportListGap } from './support/list-gap.ts'
import { outputForm, show } from './support/output.ts'
import { wholeNumber } from './support/positions.ts'

export const queue = (args: readonly string[], io: CommandIo): Promise<number> => runVerb('queue', verbs, args, io)

const CELL_LENGTH_MAX = 60
const SCHEDULE_FIELDS = ['id', 'cron', 'timeZone', 'everyMs', 'nextRunAt', 'value']

/** Those of the fields that any row has. */
function findPresent<Row>(rows: readonly Row[], ...fields: (keyof Row & string)[]): string[] {
  return fields.filter((field) => rows.some((row) => row[field] != null))
}

function listLimitColumns(rows: readonly Partial<QueueLimits>[]): string[] {
  return ['pause', 'concurrency', ...findPresent(rows, 'concurrencyPerGroup'), 'rate', 'heldBy']
}

function withQueues(run: (clients: QueueClients, args: Arguments, io: CommandIo) => Promise<number>): Verb['run'] {
  return (args, io) =>
    withKafka(args, io, async (kafka, settings) => {
      const admin = kafka.admin(await adminSettings(settings))
      return await run({ admin, openQueue: (name) => kafka.queue(name) }, args, io)
    })
}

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
      group: { value: 'GROUP', help: 'only the jobs of this group' },
      batch: { value: 'BATCH', help: 'only the jobs of this batch; needs --group if the batch has one' },
      id: { value: 'ID', help: 'only the jobs with this id from add() or schedule(); without --group, in any group' },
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
    const filter = { group: args.text('group'), batch: args.text('batch'), id: args.text('id') }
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
          ...findPresent(found, 'customId', 'group', 'priority'),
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
    about: 'Counts the jobs of a queue by their group, for the 100 largest groups.',
    options: outputOption,
    least: 1,
    most: 1
  },
  run: withQueues((clients, args, io) => {
    const isTable = ['table', 'wide'].includes(outputForm(args, io))

    return show(args, io, async () => {
      const found = await readJobBreakdown(clients, { queue: args.rest[0], signal: io.signal })
      if (found.groupCount > found.groups.length) {
        io.err(`these are the ${found.groups.length} largest of ${found.groupCount} groups\n`)
      }
      const rows = found.groups.map((row) => ({ ...row, ...(isTable && { group: toIdText(row.group) }) }))
      return { rows, columns: ['group', 'waiting', 'active', 'delayed'] }
    })
  })
}

const errors: Verb = {
  spec: {
    usage: 'queue errors NAME',
    about: 'Groups all failed jobs of a queue by their error, largest group first. # stands for an id or a number.',
    options: {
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
      const { groups, otherCount } = await listErrorGroups(clients, { queue: args.rest[0], limit, signal: io.signal })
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

const cancel: Verb = {
  spec: {
    usage: 'queue cancel NAME ID...',
    about:
      'Cancels the pending job, the waiting retries and the schedule of each id that add() or schedule() gave. A running job continues.',
    options: {
      group: { value: 'GROUP', help: 'the group with which the jobs were added' },
      'dry-run': { help: 'shows what would be cancelled, and changes nothing' }
    },
    exitCodes: { 1: 'the command failed, or an id has neither a pending job nor a schedule' },
    least: 2,
    most: Number.POSITIVE_INFINITY
  },
  run: withQueues(async (clients, args, io) => {
    const [name, ...given] = args.rest
    const isDryRun = args.has('dry-run')
    const results = await cancelJobs(clients, {
      queue: name,
      ids: [...new Set(given)],
      group: args.text('group'),
      isDryRun
    })

    for (const result of results) {
      const id = toIdText(result.id)
      const what = describeCancelled(result)
      if (what !== '') io.out(`${isDryRun ? 'would cancel' : 'cancelled'} ${what} of ${id}\n`)
      else
        io.err(`${id} has neither a pending job nor a schedule: see customId and group in odradek queue jobs ${name}\n`)
      if (result.isRunning) io.err(`a job of ${id} is running: it continues, and is retried if it fails\n`)
    }
    return results.every((result) => describeCancelled(result) !== '') ? 0 : 1
  })
}

const pause: Verb = {
  spec: {
    usage: 'queue pause NAME',
    about: 'Stops handing out the jobs of a queue. Running jobs finish, and jobs can still be added.',
    options: { for: { value: 'DURATION', help: 'ends the pause after this time, such as 30min or 2h' } },
    least: 1,
    most: 1
  },
  run: withQueues(async (clients, args, io) => {
    const [name] = args.rest
    const duration = args.text('for')
    const forMs = duration === undefined ? undefined : parsePauseMs(duration)

    const { pause } = await controlQueue(clients, name, (queue) => queue.pause({ forMs }))
    io.out(`paused ${name}${pause ? ` ${describePause(pause)}` : ', and the pause has already ended'}\n`)
    return 0
  })
}

const resume: Verb = {
  spec: {
    usage: 'queue resume NAME',
    about: 'Ends the pause of a queue, including one that a worker has requested.',
    options: {},
    least: 1,
    most: 1
  },
  run: withQueues(async (clients, args, io) => {
    await controlQueue(clients, args.rest[0], (queue) => queue.resume())
    io.out(`resumed ${args.rest[0]}\n`)
    return 0
  })
}

const limit: Verb = {
  spec: {
    usage: 'queue limit NAME',
    about: 'Sets or removes the given limits for all workers of a queue, and shows its pause and limits.',
    options: {
      concurrency: { value: 'N', help: 'the most jobs that run at once, or none' },
      'concurrency-per-group': { value: 'N', help: 'the most jobs of one group that run at once, or none' },
      rate: {
        value: 'JOBS/DURATION',
        help: 'the most jobs that start in that time, such as 100/min or 5/10s, or none'
      },
      ...outputOption
    },
    least: 1,
    most: 1
  },
  run: withQueues(async (clients, args, io) => {
    const [name] = args.rest
    const isTable = ['table', 'wide'].includes(outputForm(args, io))
    const changes = parseLimits({
      concurrency: args.text('concurrency'),
      concurrencyPerGroup: args.text('concurrency-per-group'),
      rate: args.text('rate')
    })
    if (Object.values(changes).some((change) => change !== undefined))
      await controlQueue(clients, name, (queue) => queue.setLimits(changes))

    return show(args, io, async () => {
      const limits = await controlQueue(clients, name)
      return {
        rows: [{ queue: name, ...limits, ...(isTable && toLimitCells(limits)) }],
        columns: ['queue', ...listLimitColumns([limits])]
      }
    })
  })
}

function describePause({ by, until }: NonNullable<QueueLimits['pause']>): string {
  return `until ${until === null ? 'resumed' : new Date(until).toJSON()}${by === 'worker' ? ', by a worker' : ''}`
}

function toLimitCells({ pause, rate }: Partial<QueueLimits>) {
  return { ...(pause && { pause: describePause(pause) }), ...(rate && { rate: describeRate(rate) }) }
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

/** An id is never truncated, because `cancel` needs all of it. Its control characters are escaped. */
function toIdText(id: string): string {
  return id.replace(/\p{Cc}/gu, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** One short line without control characters, which the terminal would interpret. */
function toCell(text: string | null | undefined): string | undefined {
  const line = text?.replace(/\p{Cc}+/gu, ' ')
  return line !== undefined && line.length > CELL_LENGTH_MAX ? `${line.slice(0, CELL_LENGTH_MAX)}…` : line
}

function countFailed(count: number): string {
  return `${count} failed ${count === 1 ? 'job' : 'jobs'}`
}

function forFailedJobs(
  action: FailedJobsAction['action'],
  { verb, about, done }: Record<'verb' | 'about' | 'done', string>
): Verb {
  return {
    spec: {
      usage: `queue ${verb} NAME [ID...]`,
      about,
      options: {
        all: { help: 'all failed jobs' },
        'error-group': { value: 'ID', help: 'the jobs of a group from queue errors, but none that failed later' },
        'dry-run': { help: 'counts the jobs, and changes nothing' }
      },
      exitCodes: { 1: 'the command failed, or an id does not match a failed job' },
      least: 1,
      most: Number.POSITIVE_INFINITY
    },
    run: withQueues(async (clients, args, io) => {
      const [name, ...given] = args.rest
      const ids = [...new Set(given)]
      const errorGroup = args.text('error-group')
      const isDryRun = args.has('dry-run')
      if ([ids.length > 0, args.has('all'), errorGroup !== undefined].filter(Boolean).length !== 1) {
        throw usageError('give either the ids of failed jobs or --all, or an --error-group')
      }

      const selection = errorGroup !== undefined ? { errorGroup } : args.has('all') ? 'all' : ids
      const count = await resolveFailedJobs(clients, { queue: name, action, selection, isDryRun })
      io.out(`${isDryRun ? `would ${verb}` : done} ${countFailed(count)}\n`)
      if (errorGroup !== undefined && count === 0) {
        io.err(`no failed job is in this group: see odradek queue errors ${name}\n`)
        return 1
      }
      if (count >= ids.length) return 0

      io.err(
        `${ids.length - count} of the ids did not match a failed job: see odradek queue jobs ${name} --state failed\n`
      )
      return 1
    })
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
