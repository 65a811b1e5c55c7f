// The stream of a replication slot. The socket is paused while the queue is full. Status messages continue meanwhile,
// so that the server keeps the connection of a task that is paused or waits for Kafka. Only positions that the worker
// has stored are confirmed to the slot.

import { RetriableError } from '@odradek/connect'
import type { World } from '@odradek/world'
import { type Database, quoteName, SqlError } from './database.ts'
import { decode, EPOCH_US, type Message } from './pgoutput.ts'
import { formatLsn } from './position.ts'

const QUEUE_BYTES_MAX = 1 << 20
const TICK_MS = 500
const SILENCE_MS_MAX = 300_000
const WANTS_REPLY_AT = 17
const UNDEFINED_OBJECT = '42704'

interface StreamOptions {
  readonly slot: string
  readonly publication: string
  readonly startLsn: bigint
  readonly hasMessages: boolean
  /** The last stored position, or 0. */
  storedLsn(): bigint
}

/** Before version 18, pgoutput fails at every attempt to decode a change from a time without the publication. */
function addRemedy(error: Error, { slot, publication }: StreamOptions): Error {
  if (!(error instanceof SqlError) || error.state !== UNDEFINED_OBJECT) return error
  return new SqlError(
    `${error.message}. The replication slot ${slot} cannot pass changes that were made while the publication ${publication} was dropped or renamed. For a new snapshot, run SELECT pg_drop_replication_slot('${slot}'), and restart the source with snapshot.mode=when_needed`,
    error.state
  )
}

export class ReplicationStream {
  readonly #world: World
  readonly #database: Database
  readonly #options: StreamOptions
  #queue: Message[] = []
  #queueBytes = 0
  #receivedLsn = 0n
  #silenceMs = 0
  #timer: { cancel(): void } | undefined
  #failure: Error | undefined
  #wake: () => void = () => undefined

  constructor(world: World, database: Database, options: StreamOptions) {
    this.#world = world
    this.#database = database
    this.#options = options
    const { slot, publication, startLsn, hasMessages } = options
    database.connection.on('replicationStart', () => this.#tick())
    database.connection.on('copyData', ({ chunk }) => {
      try {
        if (this.#failure === undefined) this.#onData(chunk)
      } catch (error) {
        this.#fail(error as Error)
      }
    })
    const names = quoteName(publication).replaceAll("'", "''")
    database
      .query(
        `START_REPLICATION SLOT ${quoteName(slot)} LOGICAL ${formatLsn(startLsn)} (proto_version '1', publication_names '${names}'${hasMessages ? ", messages 'true'" : ''})`
      )
      .then(
        () => this.#fail(new RetriableError('PostgreSQL ended the replication')),
        (error) => this.#fail(addRemedy(error, options))
      )
  }

  /** The messages that have arrived. Waits for at most one tick, and may return none. */
  async take({ waits }: { waits: boolean } = { waits: true }): Promise<Message[]> {
    if (waits && this.#queue.length === 0 && this.#failure === undefined)
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    const messages = this.#queue
    if (messages.length === 0 && this.#failure !== undefined) throw this.#failure
    this.#queue = []
    this.#queueBytes = 0
    this.#database.connection.stream.resume()
    return messages
  }

  close(): Promise<void> {
    this.#fail(new RetriableError('the replication is closed'))
    return this.#database.close()
  }

  #onData(chunk: Buffer): void {
    this.#silenceMs = 0
    const message = decode(chunk)
    if (message === undefined) return
    if (message.kind === 'keepalive') {
      this.#receivedLsn = message.lsn
      // A server that shuts down waits until the flushed position is its own. Without a flushed position it accepts the
      // received one.
      if (chunk[WANTS_REPLY_AT] === 1) this.#sendStatus(0n)
    }
    if (message.kind === 'keepalive' && this.#queue.at(-1)?.kind === 'keepalive') this.#queue.pop()
    else this.#queueBytes += chunk.length
    this.#queue.push(message)
    if (this.#queueBytes >= QUEUE_BYTES_MAX) this.#database.connection.stream.pause()
    this.#wake()
  }

  #tick(): void {
    if (this.#failure !== undefined) return
    this.#timer = this.#world.timers.schedule(TICK_MS, () => this.#tick())
    this.#sendStatus(this.#options.storedLsn())
    if (this.#queueBytes < QUEUE_BYTES_MAX) this.#silenceMs += TICK_MS
    if (this.#silenceMs > SILENCE_MS_MAX)
      this.#fail(new RetriableError(`PostgreSQL has not responded for ${SILENCE_MS_MAX} ms`))
    this.#wake()
  }

  #sendStatus(flushedLsn: bigint): void {
    const status = Buffer.alloc(34)
    status.write('r')
    status.writeBigUInt64BE(this.#receivedLsn, 1)
    status.writeBigUInt64BE(flushedLsn, 9)
    status.writeBigUInt64BE(flushedLsn, 17)
    status.writeBigInt64BE(BigInt(this.#world.clock.now()) * 1000n - EPOCH_US, 25)
    // Requests a reply from a server that has been silent.
    status[33] = this.#silenceMs > 0 ? 1 : 0
    this.#database.connection.sendCopyFromChunk(status)
  }

  #fail(error: Error): void {
    this.#failure ??= error
    this.#timer?.cancel()
    this.#wake()
  }
}
