// odradek cluster events: a readable history of a cluster, from its metadata log.
import { resolve } from 'node:path'
import type { ReplayedBatch } from '@odradek/server/metadata-log'
import { type Arguments, outputOption, usageError, type Verb } from './support/arguments.ts'
import { adminSettings, createLogger, withKafka } from './support/connect.ts'
import type { CommandIo } from './support/io.ts'
import { outputForm, print } from './support/output.ts'
import { parseTime, warnTo } from './support/positions.ts'

export const events: Verb = {
  spec: {
    usage: 'cluster events',
    about:
      "Shows the cluster's event history, oldest first: changes to brokers, leaders, ISRs, reassignments, topics, settings and ACLs.",
    options: {
      since: { value: 'TIME', help: 'only events at or after this time, such as 2026-11-21T10:00:00Z' },
      warnings: { help: 'only failures, unavailable partitions and unclean elections' },
      dir: { value: 'LOG_DIR', help: 'read the metadata log in this log directory; the node may be stopped' },
      controller: {
        value: 'HOST:PORT',
        help: "the controller to read from (default: the quorum leader's advertised address)"
      },
      'controller-config': {
        value: 'FILE',
        help: "client properties for the controller, if its security settings differ from the brokers'"
      },
      output: outputOption.output
    }
  },
  async run(args, io) {
    const directory = args.text('dir')
    if (directory !== undefined && args.has('controller')) throw usageError('Give --dir or --controller, not both')
    const log = await import('@odradek/server/metadata-log')
    if (directory !== undefined) return await printEvents(log.replayDirectory(resolve(io.cwd, directory)), args, io)
    return await withKafka(args, io, async (kafka, given) => {
      const settings = await adminSettings(given)
      const quorum = await kafka.admin(settings).describeMetadataQuorum()
      const address = args.text('controller') ?? log.findLeaderAddress(quorum)
      if (address === undefined)
        throw usageError('The cluster does not report the addresses of its controllers: specify --controller or --dir')
      return await printEvents(
        log.replayAtController({
          quorum,
          address,
          settings: await controllerSettings(settings, args, io),
          logger: createLogger(io)
        }),
        args,
        io
      )
    })
  }
}

async function controllerSettings(forBrokers: Record<string, string>, args: Arguments, io: CommandIo) {
  const file = args.text('controller-config')
  if (file === undefined) {
    const { controllerSettingsOfAdmin } = await import('@odradek/server/secure')
    return controllerSettingsOfAdmin(forBrokers) ?? forBrokers
  }

  const { readProperties } = await import('@odradek/server/properties-file')
  const { 'bootstrap.servers': _, ...given } = Object.fromEntries(readProperties(resolve(io.cwd, file)))
  return await adminSettings(given)
}

type Batches = Iterable<ReplayedBatch> | AsyncIterable<ReplayedBatch>

async function* listEvents(batches: Batches) {
  for await (const { events } of batches) {
    if (events.length > 0) yield* events
  }
}

async function printEvents(batches: Batches, args: Arguments, io: CommandIo): Promise<number> {
  const form = outputForm(args, io)
  const since = args.text('since')
  const sinceMs = since === undefined ? Number.NEGATIVE_INFINITY : parseTime(since, '--since', warnTo(io))
  for await (const { timestampMs, ...event } of listEvents(batches)) {
    if (timestampMs < sinceMs || (args.has('warnings') && event.level !== 'WARN')) continue
    const time = new Date(timestampMs).toISOString()
    // User and group names may contain terminal control characters.
    const message = event.message.replace(/\p{Cc}/gu, (character) => JSON.stringify(character).slice(1, -1))
    if (form === 'table' || form === 'wide')
      io.out(`${time}  ${event.level}  ${form === 'wide' ? `${event.offset}  ` : ''}${message}\n`)
    else print({ rows: [{ time, ...event }], columns: [] }, form, io)
    if (io.signal.aborted || !(await io.drained())) break
  }
  return 0
}
