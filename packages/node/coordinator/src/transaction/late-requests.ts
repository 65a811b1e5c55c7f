// The fence against late requests of producers that keep their epoch, which do not use transaction version 2.
//
// A producer that gets no response gives its connection up, repeats the request on another one, and continues. If the
// network then delivers the first request, it would end or open a later transaction. The request does not say to which
// transaction it belongs, so the fence judges its connection. A rejected request changes nothing and gets a retriable
// error. Some clients do not retry, so a connection is rejected only if its client has closed or replaced it.
import { sleep } from '@odradek/world'
import type { CoordinatorWorld } from '../runtime/shard.ts'
import type { ProducerIdentity } from './transaction-metadata.ts'

/** The connection of a request. All times are monotonic. */
export interface ProducerConnection {
  readonly id: string
  readonly openedMs: number
  /** The time of the last response before the request arrived. The client may have sent it at any time since. */
  readonly quietSinceMs: number
  /** True once the client has closed its side. */
  readonly hasPeerClosed: boolean
}

/** The last EndTxn of a transactional id that this coordinator has accepted. */
export interface LastEnd extends ProducerIdentity {
  readonly atMs: number
  readonly connectionId: string
  readonly connectionOpenedMs: number
}

export interface EndHistory {
  readonly lastEnd: LastEnd | undefined
  /** Until this time, another coordinator may have ended transactions. */
  readonly loadedMs: number
}

export interface Arrival extends EndHistory {
  readonly producer: ProducerIdentity
  readonly connection: ProducerConnection
  /** True if the previous transaction request on this connection had the same transactional id. */
  readonly isProducersConnection: boolean
  readonly nowMs: number
}

/** With `waitMs`, the request is executed unless its client closes the connection within that time. */
export type Admission = 'execute' | 'reject' | { readonly waitMs: number }

/**
 * A pool opens a connection only while its others are busy. A client that opens one although another has been quiet
 * for this time has therefore replaced that one. The time covers a handshake with two lost packets, or a pause
 * of this process, and is shorter than the clients' default request timeouts.
 */
const REPLACED_AFTER_MS = 5_000
/** The close of a connection follows its last bytes within a round trip. */
const CLOSE_WAIT_MS_MAX = 100
/** The wait is a fraction of the connection's quiet time, so that it does not slow a busy pool down. */
const CLOSE_WAIT_FRACTION = 0.1

export function decideAdmission(arrival: Arrival): Admission {
  const { producer, connection, lastEnd, nowMs } = arrival
  if (!mayBeLate(arrival)) return 'execute'
  if (connection.hasPeerClosed) return 'reject'

  const isReplaced =
    arrival.isProducersConnection &&
    lastEnd !== undefined &&
    isSameEpoch(lastEnd, producer) &&
    lastEnd.connectionOpenedMs - connection.quietSinceMs >= REPLACED_AFTER_MS
  if (isReplaced) return 'reject'

  return { waitMs: Math.min(CLOSE_WAIT_MS_MAX, (nowMs - connection.quietSinceMs) * CLOSE_WAIT_FRACTION) }
}

/** True if a transaction of this epoch may have ended elsewhere since the client sent the request. */
function mayBeLate({ producer, connection, lastEnd, loadedMs }: Arrival): boolean {
  if (connection.quietSinceMs < loadedMs) return true
  if (lastEnd === undefined || !isSameEpoch(lastEnd, producer)) return false
  return lastEnd.connectionId !== connection.id && connection.quietSinceMs < lastEnd.atMs
}

function isSameEpoch(left: ProducerIdentity, right: ProducerIdentity): boolean {
  return left.producerId === right.producerId && left.producerEpoch === right.producerEpoch
}

export class LateRequestFence {
  /** The number of rejected requests. */
  rejections = 0
  readonly #world: CoordinatorWorld
  readonly #lastIds = new WeakMap<ProducerConnection, string>()

  constructor(world: CoordinatorWorld) {
    this.#world = world
  }

  /** Returns whether the request may be executed. */
  admit(
    connection: ProducerConnection,
    producer: ProducerIdentity & { readonly transactionalId: string },
    { lastEnd, loadedMs }: EndHistory
  ): boolean | Promise<boolean> {
    const isProducersConnection = this.#lastIds.get(connection) === producer.transactionalId
    if (!isProducersConnection) this.#lastIds.set(connection, producer.transactionalId)

    const nowMs = this.#world.clock.monotonicMs()
    const admission = decideAdmission({ producer, connection, isProducersConnection, lastEnd, loadedMs, nowMs })
    if (admission === 'execute') return true
    if (admission === 'reject') return this.#reject()
    return sleep(this.#world, admission.waitMs).then(() => !connection.hasPeerClosed || this.#reject())
  }

  #reject(): false {
    this.rejections++
    return false
  }
}
