// odradek resnapshot: asks a PostgreSQL source for a new snapshot of one table.

import { type CommandArguments, type CommandHost, type CommandSpec, usageError } from '@odradek/base'
import { createNodeWorld } from '@odradek/world/node'
import { requestResnapshot } from '../resnapshot.ts'

const DEFAULT_URL = 'http://localhost:8083'

export const spec: CommandSpec = {
  usage: 'resnapshot TOPIC',
  about:
    'Takes a new snapshot of the PostgreSQL table behind a topic, while its changes keep streaming. Upsert sinks replace their rows when the snapshot is complete, and failed sinks of the topic are restarted. TOPIC can also be SCHEMA.TABLE.',
  least: 1,
  most: 1,
  options: {
    connect: {
      value: 'URL',
      help: `a Connect worker, as http[s]://[USER:PASSWORD@]HOST:PORT (default: ${DEFAULT_URL})`
    },
    connector: { value: 'NAME', help: 'the source connector, if several capture the table' },
    truncate: { help: 'send a truncate record before the rows, for readers that ignore generation headers' }
  },
  exitCodes: {
    0: 'the source has started the snapshot',
    2: 'the request is saved, but the source did not start the snapshot within a minute'
  }
}

export async function run(args: CommandArguments, io: CommandHost): Promise<number> {
  const url = URL.parse(args.text('connect') ?? DEFAULT_URL)
  if (url === null || !/^https?:$/.test(url.protocol))
    throw usageError(`--connect must be a URL such as ${DEFAULT_URL}`)

  const options = { url, target: args.rest[0], connector: args.text('connector'), truncates: args.has('truncate') }
  const { connector, table, isConfirmed, restarted, waitsFor, truncatesFor } = await requestResnapshot({
    ...options,
    world: createNodeWorld(),
    signal: io.signal
  })
  if (isConfirmed) io.out(`Connector ${connector} has started a snapshot of ${table}.\n`)
  else if (waitsFor !== undefined)
    io.out(`The snapshot of ${table} is waiting for ${waitsFor}. Once it has started, restart failed sinks.\n`)
  else
    io.out(
      `The snapshot of ${table} will start when connector ${connector} is running and has caught up. Check its status, and restart failed sinks afterwards.\n`
    )
  for (const sink of truncatesFor) io.out(`Requested a truncate record, so that ${sink} replaces its rows.\n`)
  for (const sink of restarted) io.out(`Restarted the failed tasks of ${sink}.\n`)
  return isConfirmed ? 0 : 2
}
