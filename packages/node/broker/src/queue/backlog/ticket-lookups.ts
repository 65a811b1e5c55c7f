// Responds to lookups by ticket in the three topics of a queue, and to those of recent commands
// (docs/internals/queue.md). The size of a response does not depend on other jobs.
import {
  type BacklogQuery,
  type BacklogRecord,
  type BacklogReport,
  FAILED_JOBS_SUFFIX,
  iterateBatches,
  readResultKind,
  readTicketText
} from '@odradek/protocol'
import { endsWithin, type World } from '@odradek/world'
import type { Partition } from '../../replica/partition.ts'
import type { UnfinishedRange } from '../../share/shared-records.ts'
import type { CommandEffect } from '../delivery/command-effects.ts'
import { findDelivery } from '../delivery/deliveries.ts'
import { readHeld } from '../delivery/read-held.ts'
import { EMPTY_REPORT, isRunning } from './held-jobs.ts'
import type { LogView } from './log-view.ts'
import { isResultsTopic, TicketIndex, type TicketRecord } from './ticket-index.ts'
import { decode } from './unfinished-records.ts'

interface Lookup extends Pick<BacklogQuery, 'tickets' | 'fromOffset'>, Pick<LogView, 'pause'> {
  /** The records that the workers have not finished. Undefined while that is unknown. */
  readonly listUnfinished: () => readonly UnfinishedRange[] | undefined
}

type Location = Omit<TicketRecord, 'record'>

/** A new leader may need longer to index its log. Until then, clients use the lists. */
const INDEX_WAIT_MS = 2000
/** Any producer can write the header, and a string in the response has a limited length. */
const TICKET_LENGTH_MAX = 64
const ERROR_HEADERS = ['dlq.error.name', 'dlq.error.message']
const NO_RECORD = { timestamp: -1, deliverAt: -1, deliveryCount: 0, isAcquired: false, value: null, headers: [] }

export class TicketLookups {
  readonly #world: World
  readonly #indexes = new WeakMap<Partition, TicketIndex>()

  constructor(world: World) {
    this.#world = world
  }

  /** Undefined if the client should retry. */
  async find(partition: Partition, lookup: Lookup): Promise<BacklogReport | undefined> {
    const { log, topic } = partition
    const { logStartOffset, highWatermark, logEndOffset } = log
    const ranges = lookup.listUnfinished()
    if (ranges === undefined) return undefined

    const startOffset = Math.min(ranges.at(0)?.firstOffset ?? highWatermark, highWatermark)
    const report = { ...EMPTY_REPORT, logStartOffset, startOffset }
    if (!lookup.tickets?.length) return report

    const index = this.#openIndex(partition)
    if (!(await endsWithin(this.#world, index.extend(logEndOffset), INDEX_WAIT_MS))) return report

    const search = { tickets: lookup.tickets, fromOffset: lookup.fromOffset ?? 0, pause: lookup.pause }
    const unfinishedRecords = isResultsTopic(topic)
      ? await findResults(index, search, highWatermark)
      : topic.endsWith(FAILED_JOBS_SUFFIX)
        ? await findErrors(index, search)
        : await findJobs(index, search, { partition, listUnfinished: lookup.listUnfinished })
    return unfinishedRecords && { ...report, unfinishedRecords, ticketsEnd: highWatermark }
  }

  #openIndex(partition: Partition): TicketIndex {
    const known = this.#indexes.get(partition)
    const isValid = known?.leaderEpoch === partition.leaderEpoch && known.endOffset <= partition.log.logEndOffset
    const index = isValid ? known : new TicketIndex(this.#world, partition)
    this.#indexes.set(partition, index)
    return index
  }
}

type Search = Parameters<TicketIndex['find']>[0]

/** The records that decide the state of one ticket: the first result, and the last record of each other kind. */
async function findResults(index: TicketIndex, search: Search, endOffset: number): Promise<BacklogRecord[]> {
  const byKind = new Map<string | undefined, BacklogRecord>()
  await index.find({ ...search, tickets: search.tickets.slice(0, 1) }, ({ ticket, offset, record }) => {
    const kind = readResultKind(record.headers)?.replace(/^completed-.*/, 'completed')
    if (offset >= endOffset || (kind === 'completed' && byKind.has(kind))) return

    const value = record.value && Buffer.from(record.value)
    byKind.set(kind, { ...toListed(ticket, offset), value, headers: copyHeaders(record.headers) })
  })
  return [...byKind.values()]
}

/** The error in the last dead letter of each ticket, without the job. */
async function findErrors(index: TicketIndex, search: Search): Promise<BacklogRecord[]> {
  const byTicket = new Map<string, BacklogRecord>()
  await index.find(search, ({ ticket, offset, record }) => {
    const headers = copyHeaders(record.headers.filter(({ key }) => ERROR_HEADERS.includes(key)))
    byTicket.set(ticket, { ...toListed(ticket, offset), headers })
  })
  return [...byTicket.values()]
}

/** The last offset at which each ticket's job is held or unfinished, and the state of its delivery. */
async function findJobs(
  index: TicketIndex,
  search: Search,
  { partition, listUnfinished }: Pick<Lookup, 'listUnfinished'> & { readonly partition: Partition }
): Promise<BacklogRecord[] | undefined> {
  const { log } = partition
  const searchedEnd = index.endOffset
  const locations: Location[] = []
  await index.find(search, ({ record: _, ...location }) => locations.push(location))

  const ranges = listUnfinished()
  const delivery = findDelivery(partition)
  if (ranges === undefined || (delivery !== undefined && delivery.jobs === undefined)) return undefined
  const open = locations.filter(({ offset, isHeld }) => (isHeld ? delivery?.isHeld(offset) : isRunning(offset, ranges)))

  // A job that was released, retried or moved during the search has its next record before this end.
  await index.extend(log.logEndOffset)
  await index.find({ ...search, fromOffset: searchedEnd }, ({ record: _, ...location }) => open.push(location))

  const byTicket = new Map<string, BacklogRecord>()
  for (const { ticket, offset, origin, isHeld } of open) {
    const { originOffset, producerId } = origin
    const aborted = producerId < 0 ? [] : await (log.remote ?? log).abortedTransactions(originOffset, originOffset + 1)
    if (aborted.some((txn) => txn.producerId === producerId)) continue

    const range = isHeld ? undefined : ranges.find((each) => each.firstOffset <= offset && offset <= each.lastOffset)
    const { isAcquired = false, deliveryCount = 0 } = range ?? {}
    byTicket.set(ticket, { ...toListed(ticket, offset), isAcquired, deliveryCount })
  }
  return [...byTicket.values()]
}

/** Undefined if the client should retry. */
export async function findCommandEffects(
  partition: Partition,
  commands: NonNullable<BacklogQuery['commands']>
): Promise<BacklogReport | undefined> {
  const { log } = partition
  const delivery = findDelivery(partition)
  const jobs = delivery?.jobs
  if (delivery !== undefined && jobs === undefined) return undefined

  // A new leader does not know the effect, but a job that is pending since before a `keep` is the one that it met.
  // That may be the command's own job, whose ticket the client already has.
  const found = commands.map(({ offset, id }): CommandEffect | undefined => {
    const { job } = jobs?.find(id) ?? {}
    return delivery?.effects.find(offset) ?? (job !== undefined && job.offset < offset ? { kept: job } : undefined)
  })

  await log.writer.whenWritten(log.logEndOffset)
  const kept = found.flatMap((effect) => effect?.kept ?? [])
  const tickets = await readHeld(log, kept, (batch) =>
    readTicketText(decode(partition, iterateBatches(batch)[0])[0].headers)
  )
  const commandEffects = found.map((effect) => ({
    removed: Number(effect?.hasRemoved ?? -1),
    keptTicket: tickets.get(effect?.kept?.offset ?? -1)?.slice(0, TICKET_LENGTH_MAX) ?? ''
  }))
  return { ...EMPTY_REPORT, commandEffects }
}

function toListed(ticket: string, offset: number): BacklogRecord {
  return { ...NO_RECORD, offset, key: Buffer.from(ticket) }
}

function copyHeaders(headers: BacklogRecord['headers']): BacklogRecord['headers'] {
  return headers.map(({ key, value }) => ({ key, value: value && Buffer.from(value) }))
}
