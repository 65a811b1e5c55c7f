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
import { planAndRunTask, withClients } from './support/run-task.ts'

export const node = (args: readonly string[], io: CommandIo): Promise<number> => runVerb('node', verbs, args, io)

const ONE = { least: 1, most: 1 }

function parseId(text: string): number {
  const id = wholeNumber(text)
  if (Number.isNaN(id)) throw usageError(`Expected a numeric node id, not ${text}: run odradek node ls to list the ids`)
  return id
}

const ls: Verb = {
  spec: {
    usage: 'node ls',
    about: 'Lists brokers and controllers, including those that are down.',
    options: { ...outputOption, brief: { help: 'omit the VERSION column from the table' } }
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
    about: 'Checks whether all partitions and the metadata quorum stay available if the node stops.',
    exitCodes: {
      0: 'the node can safely stop',
      2: 'stopping the node would make partitions or the quorum unavailable'
    },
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
    about: 'Moves partition leadership from a node to other replicas. No data is copied.',
    options: { 'dry-run': moveOptions['dry-run'], output: moveOptions.output },
    ...ONE
  },
  run: (args, io) => planAndRunTask(args, io, (clients) => planDemotion(clients, parseId(args.rest[0])))
}

const remove: Verb = {
  spec: {
    usage: 'node remove ID',
    about:
      'Decommissions a running or dead node: moves its replicas to other nodes, removes it from the quorum, and unregisters it.',
    options: moveOptions,
    ...ONE
  },
  run(args, io) {
    const [id, successor] = args.rest.map(parseId)
    return planAndRunTask(args, io, (clients) => planRemoval(clients, { id, successor }))
  }
}

const replace: Verb = {
  spec: {
    usage: 'node replace ID NEW_ID',
    about: 'Removes a node, and moves its replicas to another node that has already joined the cluster.',
    options: moveOptions,
    least: 2,
    most: 2
  },
  run: remove.run
}

export const verbs: Readonly<Record<string, Verb>> = { ls, 'may-stop': mayStop, demote, remove, replace, rejoin }
