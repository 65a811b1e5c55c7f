// Finds the records with given tickets in a partition of a queue (docs/internals/queue.md).
//
// The index divides the log into blocks, and has a hash of each ticket in a block, so a lookup reads only the blocks
// with its tickets. It is a cache for one leader epoch: the first lookup builds it, and later ones extend it.
import {
  ErrorCode,
  iterateBatches,
  type KafkaRecord,
  type RecordBatch,
  readTicketText,
  resultsTopic,
  TICKET_HEADER,
  toRecordTicket
} from '@odradek/protocol'
import { readAnyTier } from '@odradek/storage'
import type { World } from '@odradek/world'
import type { Partition } from '../../replica/partition.ts'
import { decodeDelivery, isOpenList } from '../delivery/delivery-records.ts'
import type { LogView } from './log-view.ts'
import { decode } from './unfinished-records.ts'

export interface TicketRecord {
  readonly ticket: string
  /** For a held job, the offset of its control record. */
  readonly offset: number
  readonly isHeld: boolean
  /** The client's batch. `producerId` is -1 unless that is in a transaction. */
  readonly origin: { readonly originOffset: number; readonly producerId: number }
  /** Its buffers are valid only during the visit. */
  readonly record: KafkaRecord
}

interface Block {
  readonly firstOffset: number
  readonly endOffset: number
  readonly bytes: number
  /** Sorted. */
  readonly hashes: Uint32Array
}

interface Search {
  readonly tickets: readonly string[]
  readonly fromOffset: number
  readonly pause: LogView['pause']
}

const BLOCK_BYTES = 128 * 1024
const SEARCHED_AT_ONCE = 256
const HEADER_BYTES = Buffer.from(TICKET_HEADER)

export function isResultsTopic(topic: string): boolean {
  return topic.endsWith(resultsTopic(''))
}

export class TicketIndex {
  readonly leaderEpoch: number
  readonly #world: World
  readonly #partition: Partition
  #blocks: Block[] = []
  #endOffset = 0
  #extending: Promise<void> = Promise.resolve()

  constructor(world: World, partition: Partition) {
    this.#world = world
    this.#partition = partition
    this.leaderEpoch = partition.leaderEpoch
  }

  /** The records before this offset are indexed. */
  get endOffset(): number {
    return this.#endOffset
  }

  /** Continues without its caller, so that a long log is indexed even if each request gives up. */
  extend(endOffset: number): Promise<void> {
    this.#extending = this.#extending.catch(() => {}).then(() => this.#extend(endOffset))
    return this.#extending
  }

  /** Visits the indexed records in log order. */
  async find({ tickets, fromOffset, pause }: Search, visit: (found: TicketRecord) => void): Promise<void> {
    const wanted = new Set(tickets)
    const hashes = Uint32Array.from(wanted, hashTicket).sort()
    const firstOffset = Math.max(fromOffset, this.#partition.log.logStartOffset)

    for (const [at, block] of this.#blocks.filter(({ endOffset }) => endOffset > firstOffset).entries()) {
      if (at % SEARCHED_AT_ONCE === SEARCHED_AT_ONCE - 1) await pause()
      if (!intersects(block.hashes, hashes)) continue

      for (let offset = Math.max(block.firstOffset, firstOffset); offset < block.endOffset; await pause()) {
        const read = await this.#read(offset, block.endOffset, (found) => {
          if (found.offset >= firstOffset && wanted.has(found.ticket)) visit(found)
        })
        offset = read.endOffset
      }
    }
  }

  async #extend(endOffset: number): Promise<void> {
    const { log } = this.#partition
    const pause = this.#world.scheduler.slices('offset lookups')
    if (this.#blocks[0]?.endOffset <= log.logStartOffset) {
      this.#blocks = this.#blocks.filter((block) => block.endOffset > log.logStartOffset)
    }

    await log.writer.whenWritten(endOffset)
    for (;;) {
      const firstOffset = Math.max(this.#endOffset, log.logStartOffset)
      if (firstOffset >= endOffset) return
      if (this.#partition.checkLeader(this.leaderEpoch) !== ErrorCode.NONE) throw new Error('the leader has changed')

      const hashes = new Set<number>()
      const read = await this.#read(firstOffset, endOffset, ({ ticket }) => hashes.add(hashTicket(ticket)))
      this.#add({ firstOffset, ...read }, hashes)
      await pause()
    }
  }

  /** Frequent lookups index a few records each, which join the last block. */
  #add(range: Omit<Block, 'hashes'>, hashes: Set<number>): void {
    this.#endOffset = range.endOffset
    const last = this.#blocks.at(-1)
    const joins = last?.endOffset === range.firstOffset && last.bytes + range.bytes <= BLOCK_BYTES
    if (!joins && hashes.size === 0) return

    if (joins) this.#blocks.pop()
    for (const hash of joins ? last.hashes : []) hashes.add(hash)
    const joined = joins && { firstOffset: last.firstOffset, bytes: last.bytes + range.bytes }
    this.#blocks.push({ ...range, ...joined, hashes: Uint32Array.from(hashes).sort() })
  }

  /** Reads up to one block. */
  async #read(offset: number, endOffset: number, visit: (found: TicketRecord) => void) {
    const { log } = this.#partition
    const read = await readAnyTier(log, offset, { maxBytes: BLOCK_BYTES, endOffset, minOneBatch: true })
    try {
      if (read.errorCode !== ErrorCode.NONE)
        throw new Error(`the log of ${log.name} cannot be read at offset ${offset}`)
      for (const batch of read.buffers.flatMap((buffer) => iterateBatches(buffer))) this.#visitBatch(batch, visit)

      // Compaction can leave a log that ends with a gap.
      const bytes = read.buffers.reduce((sum, buffer) => sum + buffer.length, 0)
      return { endOffset: read.nextOffset > offset ? read.nextOffset : endOffset, bytes }
    } finally {
      read.release?.()
    }
  }

  #visitBatch(batch: RecordBatch, visit: (found: TicketRecord) => void): void {
    if (!batch.isControl) {
      const origin = { originOffset: batch.baseOffset, producerId: batch.isTransactional ? batch.producerId : -1 }
      for (const [ticket, record] of this.#listTickets(batch)) {
        visit({ ticket, offset: record.offset, isHeld: false, origin, record })
      }
      return
    }

    for (const held of isOpenList(batch) ? [] : decodeDelivery(batch)) {
      if (held.type !== 'held') continue
      for (const [ticket, record] of this.#listTickets(iterateBatches(held.records)[0])) {
        visit({ ticket, offset: held.group.offset, isHeld: true, origin: held.group, record })
      }
    }
  }

  #listTickets(batch: RecordBatch): [string, KafkaRecord][] {
    const hasResults = isResultsTopic(this.#partition.topic)
    const mayHaveTickets =
      hasResults || batch.isCompressed || batch.buffer.subarray(batch.position, batch.end).includes(HEADER_BYTES)

    return (mayHaveTickets ? decode(this.#partition, batch) : []).flatMap((record): [string, KafkaRecord][] => {
      const ticket = hasResults ? toRecordTicket(String(record.key), record.offset) : readTicketText(record.headers)
      return ticket === undefined ? [] : [[ticket, record]]
    })
  }
}

/** FNV-1a. A collision only costs the read of a block. */
function hashTicket(ticket: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < ticket.length; at++) hash = Math.imul(hash ^ ticket.charCodeAt(at), 0x01000193)
  return hash >>> 0
}

function intersects(a: Uint32Array, b: Uint32Array): boolean {
  if (a.length > b.length) return intersects(b, a)

  return a.some((hash) => {
    let low = 0
    for (let high = b.length; low < high;) {
      const middle = (low + high) >>> 1
      if (b[middle] < hash) low = middle + 1
      else high = middle
    }
    return b[low] === hash
  })
}
