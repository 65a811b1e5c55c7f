// odradek node: ls, may-stop, demote, remove, replace, rejoin.

import {
  findStopObstacles,
  nodeRoles,
  planDemotion,
  planRemoval,
  readMembership,
  readNodeVersion
} from '@odradek/operations/tasks'
import { rejoin } from './recover.ts'
import { moveOptions } from './replicas.ts'
import { outputOption, runVerb, usageError, type Verb } from './support/arguments.ts'
import type { CommandIo } from './support/io.ts'
import { show } from './support/output.ts'
import { wholeNumber } from './support/positions.ts'
import { carryOut, withClients } from './support/run-task.ts'

export const node = (args: readonly string[], io: CommandIo): Promise<number> => runVerb('node', verbs, args, io)

const ONE = { least: 1, most: 1 }

function parseId(text: string): number {
  const id = wholeNumber(text)
  if (Number.isNaN(id)) throw usageError(`A node is named by its id, not as ${text}: odradek node ls shows the ids`)
  return id
}

const ls: Verb = {
  spec: {
    usage: 'node ls',
    about: 'Brokers and controllers, also those that are down.',
    options: { ...outputOption, brief: { help: 'omits the column VERSION from the table' } }
  },
  run: (args, io) =>
    withClients(args, io, (clients) =>
      show(args, io, async () => {
        const { nodes } = await readMembership(clients)
        const rows = nodes.map(async (one) => ({
          node: one.id,
          address: one.address,
          roles: nodeRoles(one),
          state: one.isRunning ? 'running' : 'down',
          version: await readNodeVersion(clients, one)
        }))
        const columns = ['node', 'address', 'roles', 'state', ...(args.has('brief') ? [] : ['version'])]
        return { rows: await Promise.all(rows), columns }
      })
    )
}

const mayStop: Verb = {
  spec: {
    usage: 'node may-stop ID',
    about: 'Exits with 0 if partitions and the metadata quorum keep working without the node, and with 2 if not.',
    options: { wait: { value: 'SECONDS', help: 'wait this long for other nodes to catch up' } },
    ...ONE
  },
  run: (args, io) =>
    withClients(args, io, async (clients) => {
      const [id, waitMs] = [parseId(args.rest[0]), (args.number('wait') ?? 0) * 1000]
      const obstacles = await findStopObstacles(clients, { id, waitMs, signal: io.signal })
      io.out(`Node ${id} ${obstacles.length === 0 ? 'may' : 'should not'} stop now.\n`)
      for (const { what } of obstacles) io.out(`${what}\n`)
      return obstacles.length === 0 ? 0 : 2
    })
}

const demote: Verb = {
  spec: {
    usage: 'node demote ID',
    about: 'Lets other replicas lead the partitions of a node. Nothing is copied.',
    options: { 'dry-run': moveOptions['dry-run'], output: moveOptions.output },
    ...ONE
  },
  run: (args, io) => carryOut(args, io, (clients) => planDemotion(clients, parseId(args.rest[0])))
}

const remove: Verb = {
  spec: {
    usage: 'node remove ID',
    about: 'Moves the replicas of a running or dead node to the others, and removes its vote and registration.',
    options: moveOptions,
    ...ONE
  },
  run(args, io) {
    const [id, successor] = args.rest.map(parseId)
    return carryOut(args, io, (clients) => planRemoval(clients, { id, successor }))
  }
}

const replace: Verb = {
  spec: {
    usage: 'node replace ID NEW_ID',
    about: 'Removes a node, and gives its replicas to one that has joined.',
    options: moveOptions,
    least: 2,
    most: 2
  },
  run: remove.run
}

export const verbs: Readonly<Record<string, Verb>> = { ls, 'may-stop': mayStop, demote, remove, replace, rejoin }
