// odradek queue pause, resume and limit, for a queue or one of its groups.
import { controlQueue, findGroupLimits, forGroup, parseLimits, parsePauseMs } from '@odradek/operations/queues'
import { outputOption, type Verb } from '../support/arguments.ts'
import { outputForm, show } from '../support/output.ts'
import { describePause, formatCommand, listLimitColumns, toLimitCells, withQueues } from './shared.ts'

const groupOption = { group: { value: 'GROUP', help: 'applies to this group, and not to the whole queue' } }

function describeTarget(queue: string, group: string | undefined): string {
  return group === undefined ? queue : `the group ${JSON.stringify(group)} of ${queue}`
}

export const pause: Verb = {
  spec: {
    usage: 'queue pause NAME',
    about: 'Stops handing out the jobs of a queue or a group. Running jobs finish, and jobs can still be added.',
    options: {
      for: { value: 'DURATION', help: 'ends the pause after this time, such as 30min or 2h' },
      ...groupOption
    },
    least: 1,
    most: 1
  },
  run: withQueues(async (clients, args, io) => {
    const [name] = args.rest
    const duration = args.text('for')
    const forMs = duration === undefined ? undefined : parsePauseMs(duration)
    const group = args.text('group')

    const limits = await controlQueue(clients, name, (queue) =>
      queue.pause({ ...(group !== undefined && { group }), forMs })
    )
    const { pause } = group === undefined ? limits : findGroupLimits(limits, group)
    const end = pause ? ` ${describePause(pause)}` : ', and the pause has already ended'
    io.out(`paused ${describeTarget(name, group)}${end}\n`)
    return 0
  })
}

export const resume: Verb = {
  spec: {
    usage: 'queue resume NAME',
    about: 'Ends the pause of a queue or a group, including one that a worker has requested.',
    options: groupOption,
    least: 1,
    most: 1
  },
  run: withQueues(async (clients, args, io) => {
    const [name] = args.rest
    const group = args.text('group')

    const { pause, groups = [] } = await controlQueue(clients, name, (queue) =>
      queue.resume(group === undefined ? {} : { group })
    )
    io.out(`resumed ${describeTarget(name, group)}\n`)
    if (group !== undefined && pause) io.err(`the whole queue is still paused: run ${formatCommand('resume', name)}\n`)
    if (group === undefined && groups.some((own) => own.pause)) {
      io.err(`some groups are still paused: see ${formatCommand('groups', name)}\n`)
    }
    return 0
  })
}

export const limit: Verb = {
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
      group: { value: 'GROUP', help: 'sets or shows the concurrency of this group, which replaces the one per group' },
      ...outputOption
    },
    least: 1,
    most: 1
  },
  run: withQueues(async (clients, args, io) => {
    const [name] = args.rest
    const isTable = ['table', 'wide'].includes(outputForm(args, io))
    const group = args.text('group')
    const changes = parseLimits({
      concurrency: args.text('concurrency'),
      concurrencyPerGroup: args.text('concurrency-per-group'),
      rate: args.text('rate')
    })
    if (Object.values(changes).some((change) => change !== undefined))
      await controlQueue(clients, name, (queue) => queue.setLimits(forGroup(changes, group)))

    return show(args, io, async () => {
      const limits = await controlQueue(clients, name)
      if (group !== undefined) {
        const own = { ...findGroupLimits(limits, group), concurrencyPerGroup: limits.concurrencyPerGroup }
        return {
          rows: [{ queue: name, ...own, ...(isTable && toLimitCells(own)) }],
          columns: ['queue', 'group', 'pause', 'concurrency', 'concurrencyPerGroup']
        }
      }
      return {
        rows: [{ queue: name, ...limits, ...(isTable && toLimitCells(limits)) }],
        columns: ['queue', ...listLimitColumns([limits])]
      }
    })
  })
}
