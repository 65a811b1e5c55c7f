// The connection, the filter options and the table cells of the queue commands.
import { shellWord } from '@odradek/base'
import { describeRate, type QueueClients, readJobFilter } from '@odradek/operations/queues'
import type { JobFilter, QueueLimits } from '@odradek/queue'
import type { Arguments, Verb } from '../support/arguments.ts'
import { adminSettings, withKafka } from '../support/connect.ts'
import type { CommandIo } from '../support/io.ts'

const CELL_LENGTH_MAX = 60

export const filterOptions: Verb['spec']['options'] = {
  group: { value: 'GROUP', help: 'only the jobs of this group' },
  batch: { value: 'BATCH', help: 'only the jobs of this batch; needs --group if the batch has one' },
  id: { value: 'ID', help: 'only the jobs with this id from add() or schedule(); without --group, in any group' }
}

export function readFilter(args: Arguments): JobFilter {
  return readJobFilter((name) => args.text(name))
}

/** A command that a message suggests. With `=`, a value may start with a dash. */
export function formatCommand(verb: string, queue: string, filter: JobFilter = {}): string {
  const options = Object.entries(filter).map(([name, value]) => ` --${name}=${shellWord(value)}`)
  return toIdText(`odradek queue ${verb} ${shellWord(queue)}${options.join('')}`)
}

/** Those of the fields that any row has. */
export function findPresent<Row>(rows: readonly Row[], ...fields: (keyof Row & string)[]): string[] {
  return fields.filter((field) => rows.some((row) => row[field] != null))
}

export function listLimitColumns(rows: readonly Partial<QueueLimits>[]): string[] {
  return ['pause', 'concurrency', ...findPresent(rows, 'concurrencyPerGroup'), 'rate', 'heldBy']
}

export function withQueues(
  run: (clients: QueueClients, args: Arguments, io: CommandIo) => Promise<number>
): Verb['run'] {
  return (args, io) =>
    withKafka(args, io, async (kafka, settings) => {
      const admin = kafka.admin(await adminSettings(settings))
      return await run({ admin, openQueue: (name) => kafka.queue(name) }, args, io)
    })
}

export function describePause({ by, until }: NonNullable<QueueLimits['pause']>): string {
  return `until ${until === null ? 'resumed' : new Date(until).toJSON()}${by === 'worker' ? ', by a worker' : ''}`
}

export function toLimitCells({ pause, rate }: Partial<QueueLimits>) {
  return { ...(pause && { pause: describePause(pause) }), ...(rate && { rate: describeRate(rate) }) }
}

/** An id is never truncated, because `cancel` needs all of it. Its control characters are escaped. */
export function toIdText(id: string): string {
  return id.replace(/\p{Cc}/gu, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** One short line without control characters, which the terminal would interpret. */
export function toCell(text: string | null | undefined): string | undefined {
  const line = text?.replace(/\p{Cc}+/gu, ' ')
  return line !== undefined && line.length > CELL_LENGTH_MAX ? `${line.slice(0, CELL_LENGTH_MAX)}…` : line
}

export function countFailed(count: number): string {
  return `${count} failed ${count === 1 ? 'job' : 'jobs'}`
}
