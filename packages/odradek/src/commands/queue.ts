// odradek queue: ls, jobs, retry, discard.
import {
  countQueues,
  type FailedJobsAction,
  JOB_STATES,
  type JobRow,
  listJobs,
  listQueueNames,
  type QueueClients,
  resolveFailedJobs
} from '@odradek/operations/queues'
import { type Arguments, outputOption, parsePattern, runVerb, usageError, type Verb } from './support/arguments.ts'
import { adminSettings, withKafka } from './support/connect.ts'
import type { CommandIo } from './support/io.ts'
import { outputForm, show } from './support/output.ts'
import { wholeNumber } from './support/positions.ts'

export const queue = (args: readonly string[], io: CommandIo): Promise<number> => runVerb('queue', verbs, args, io)

const CELL_LENGTH_MAX = 60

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
    about: 'Lists job queues with their counts; PATTERN is a regular expression.',
    options: outputOption,
    most: 1
  },
  run: withQueues(async (clients, args, io) => {
    const pattern = parsePattern(args.rest[0])
    let isWhole = true

    await show(args, io, async () => {
      const names = (await listQueueNames(clients.admin)).filter((name) => pattern.test(name))
      const queues = await countQueues(clients, names, io.signal)
      const uncounted = queues.filter(({ problem }) => problem !== undefined)
      for (const { name, problem } of uncounted) io.err(`${name}: ${problem}\n`)
      isWhole = uncounted.length === 0

      const rows = queues.map(({ name, ...counts }) => ({ queue: name, ...counts }))
      return { rows, columns: ['queue', 'waiting', 'active', 'delayed', 'failed'] }
    })
    return isWhole ? 0 : 1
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
        help: 'only these: waiting (with the active ones), delayed or failed'
      },
      limit: { short: 'n', value: 'N', help: 'the most jobs of each state (default: 100)' },
      ...outputOption
    },
    least: 1,
    most: 1
  },
  run: withQueues((clients, args, io) => {
    const only = args.choice('state', JOB_STATES)
    const limit = wholeNumber(args.text('limit') ?? '100')
    const isTable = ['table', 'wide'].includes(outputForm(args, io))

    return show(args, io, async () => {
      const found: JobRow[] = []
      for (const state of only === undefined ? JOB_STATES : [only]) {
        const some = await listJobs(clients, { queue: args.rest[0], state, limit, signal: io.signal })
        if (some.length === limit) io.err(`there may be more than these ${limit} ${state} jobs: see --limit\n`)
        found.push(...some)
      }
      return {
        rows: isTable ? found.map(forPeople) : found.map(forPrograms),
        columns: ['id', 'state', 'time', 'key', 'value', 'error']
      }
    })
  })
}

function forPrograms({ value, ...job }: JobRow) {
  return { ...job, ...(value?.base64 === undefined ? { value: value?.text ?? null } : { valueBase64: value.base64 }) }
}

function forPeople({ time, key, value, error, ...job }: JobRow) {
  return {
    ...job,
    time: new Date(time).toJSON(),
    key: toCell(key),
    value: toCell(value?.text ?? value?.base64),
    error: toCell(error)
  }
}

/** One short line without control characters, which would command the terminal. */
function toCell(text: string | null | undefined): string | undefined {
  const line = text?.replace(/\p{Cc}+/gu, ' ')
  return line !== undefined && line.length > CELL_LENGTH_MAX ? `${line.slice(0, CELL_LENGTH_MAX)}…` : line
}

function forFailedJobs(
  action: FailedJobsAction['action'],
  texts: { usage: string; about: string; done: string }
): Verb {
  const { usage, about, done } = texts
  return {
    spec: { usage, about, options: { all: { help: 'all failed jobs' } }, least: 1, most: Number.POSITIVE_INFINITY },
    run: withQueues(async (clients, args, io) => {
      const [name, ...given] = args.rest
      const ids = [...new Set(given)]
      const hasIds = ids.length > 0
      if (hasIds === args.has('all')) throw usageError('give either the ids of failed jobs or --all')

      const count = await resolveFailedJobs(clients, { queue: name, action, ids: hasIds ? ids : 'all' })
      io.out(`${done} ${count} failed ${count === 1 ? 'job' : 'jobs'}\n`)
      if (count >= ids.length) return 0

      io.err(`${ids.length - count} of the ids named no failed job: see odradek queue jobs ${name} --state failed\n`)
      return 1
    })
  }
}

export const verbs: Readonly<Record<string, Verb>> = {
  ls,
  jobs,
  retry: forFailedJobs('retry', {
    usage: 'queue retry NAME [ID...]',
    about: 'Runs failed jobs again.',
    done: 'queued'
  }),
  discard: forFailedJobs('remove', {
    usage: 'queue discard NAME [ID...]',
    about: 'Deletes failed jobs.',
    done: 'discarded'
  })
}
