// odradek topic replicas and odradek cluster replicas. The implementation loads lazily, so that `topic ls` starts
// quickly.
import { type Arguments, outputOption, type Verb } from './support/arguments.ts'
import type { CommandIo } from './support/io.ts'
import { wholeNumber } from './support/positions.ts'

export const moveOptions = {
  'dry-run': { help: 'show the planned reassignments and steps without applying them' },
  throttle: { value: 'BYTES', help: 'limit replication to this many bytes per second per broker (default: no limit)' },
  output: outputOption.output
}
const options = { 'min-isr': { value: 'COUNT', help: 'also set min.insync.replicas' }, ...moveOptions }

async function run(args: Arguments, io: CommandIo): Promise<number> {
  const topics = args.rest.length > 1 ? args.rest.slice(0, -1) : undefined
  const change = { topics, factor: wholeNumber(args.rest[args.rest.length - 1]), minIsr: args.number('min-isr', 1) }
  const { planReplicationFactor } = await import('@odradek/operations/tasks')
  const { planAndRunTask } = await import('./support/run-task.ts')
  return await planAndRunTask(args, io, (clients) => planReplicationFactor(clients, change))
}

export const topicReplicas: Verb = {
  spec: {
    usage: 'topic replicas NAME... COUNT',
    about: 'Changes the replication factor of topics.',
    options,
    least: 2,
    most: Number.POSITIVE_INFINITY
  },
  run
}

export const clusterReplicas: Verb = {
  spec: {
    usage: 'cluster replicas COUNT',
    about: 'Changes the replication factor of all topics, including internal topics, and the default for new topics.',
    options,
    least: 1,
    most: 1
  },
  run
}
