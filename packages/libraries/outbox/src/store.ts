// The public object of `odradek/postgres`.

import { assert } from '@odradek/base'
import type {
  Admin,
  HandlerContext,
  MetricsSnapshot,
  ProducerInterceptor,
  ProducerOptions,
  ProducerRecord,
  RecordFor,
  Topic,
  TopicLike
} from '@odradek/client'
import { AFTER_CLOSE, findSupervision, invalidConfig, linked, requireNames } from '@odradek/client/internal'
import type { Kafka, Queue } from '@odradek/queue'
import type { Message } from '@odradek/queue/internal'
import type { Transaction } from './adapters.ts'
import { Backlog } from './backlog.ts'
import { guardPool, type PlainClient, type PoolClient } from './connection.ts'
import { type Database, isClientPool, type Pool } from './database.ts'
import { History } from './history.ts'
import { InboxReader, type OnceOptions } from './inbox.ts'
import { MessageWriter, type OutboxJob, type OutboxJobOptions } from './messages.ts'
import { CALL_TIMEOUT_MS } from './publisher.ts'
import {
  discardRefused,
  type ListRefusedOptions,
  listRefused,
  type RefusedMessage,
  type RefusedSelection,
  retryRefused
} from './refused.ts'
import { LOGGER, runRelay } from './relay.ts'
import { createSchemaSql } from './schema.ts'
import { Tables } from './tables.ts'

export interface PostgresStoreOptions {
  /** The PostgreSQL schema of the tables. Default: that of the pool's search_path, with 'odradek' instead of 'public' for new tables. */
  readonly schema?: string
  /** The settings of the relay's producer. Its serializers and its `maxRequestSize` apply when `send` is called. */
  readonly producer?: ProducerOptions
  /** Producer interceptors, such as `traceSends()`, that run when `send` is called. `add` uses those of the queue. */
  readonly interceptorClasses?: readonly ProducerInterceptor[]
  /** Whether to wake the relay with NOTIFY and LISTEN. It polls in any case. Default true. */
  readonly notify?: boolean
}

type Target = string | Pick<Topic<unknown, unknown, never, never>, 'name' | 'key' | 'value'>

export class PostgresStore<Client = PlainClient> {
  /** The SQL that creates the tables, for your migrations. */
  readonly schema: string
  readonly #kafka: Kafka
  /** It also lists the store's waits in `kafka.health()`, and is closed with `kafka`. */
  readonly #admin: Admin
  readonly #client: NonNullable<ReturnType<typeof findSupervision>>
  readonly #database: Database
  readonly #options: { readonly producer: ProducerOptions; readonly notify: boolean }
  readonly #writer: MessageWriter
  readonly #backlog: Backlog
  readonly #relays = new Set<Promise<void>>()

  /** Created by `postgresStore()`. */
  constructor(kafka: Kafka, pool: Pool, options: PostgresStoreOptions) {
    if (typeof kafka?.admin !== 'function' || typeof pool?.query !== 'function') {
      throw invalidConfig('postgresStore() takes a Kafka object and a Pool of pg')
    }
    if (!isClientPool(pool)) {
      throw invalidConfig(
        'postgresStore() takes a Pool of pg, not a single client, whose transactions the relay would commit'
      )
    }
    requireNames('postgresStore()', options, { schema: true, producer: true, interceptorClasses: true, notify: true })
    const { schema, producer = {}, interceptorClasses, notify = true } = options

    guardPool(pool)
    this.#kafka = kafka
    this.#admin = kafka.admin({ defaultApiTimeoutMs: CALL_TIMEOUT_MS, requestTimeoutMs: CALL_TIMEOUT_MS })
    const client = findSupervision(this.#admin)
    assert(client !== undefined, 'every client has a cluster')
    this.#client = client
    this.#database = { pool, world: client.world, tables: new Tables(pool, client.world, schema) }
    this.schema = createSchemaSql(schema)
    this.#backlog = new Backlog(this.#database)
    this.#options = { producer, notify }
    this.#writer = new MessageWriter(this.#database, { producer, interceptorClasses, notify })

    // A program ends its pool after `kafka.close()`, so the relay must have released its lease by then.
    kafka[AFTER_CLOSE](() => Promise.allSettled(this.#relays))
  }

  /** Adds a record to the transaction `tx`. The relay sends it once that has committed. Resolves to the message id. */
  send<T extends Target>(tx: Transaction, topic: T, record: RecordFor<T>): Promise<string> {
    return this.#writer.send(tx, topic as TopicLike<unknown, unknown>, record as ProducerRecord<unknown, unknown>)
  }

  /** Adds a job to the transaction `tx`. `delayMs` counts from this call. Resolves to the message id. */
  add<V, In>(
    tx: Transaction,
    queue: Queue<V, In>,
    value: NoInfer<In>,
    options: OutboxJobOptions = {}
  ): Promise<string> {
    return this.#writer.add(tx, queue, value, options)
  }

  /** Like `add` for each job, with one statement for up to 1,000 jobs. If one is invalid, none is added. */
  addMany<V, In>(tx: Transaction, queue: Queue<V, In>, jobs: Iterable<OutboxJob<NoInfer<In>>>): Promise<string[]> {
    return this.#writer.addMany(tx, queue, jobs)
  }

  /**
   * Wraps a handler for `run` or `work`, so that its writes through `tx` commit once for each message. The messages that
   * it has handled are stored under `name`. An outage of the database uses no attempt. For a duplicate, the handler is
   * not called, and the result is undefined, or an opaque copy of a job's stored result.
   */
  once<M extends Message, C extends HandlerContext, R, Tx = Client>(
    name: string,
    handler: (message: M, context: C & { readonly tx: NoInfer<Tx> }) => R | PromiseLike<R>,
    options: OnceOptions<Tx> = {}
  ): (message: M, context: C) => Promise<R> {
    const reader = new InboxReader(this.#database, name, handler as never, options)
    return (message, context) => reader.handle(message, context) as Promise<R>
  }

  /**
   * Sends committed messages to Kafka until the signal aborts or `kafka` is closed. Call it in every instance. It waits
   * out all failures, except that it rejects if the tables are missing or have another version at startup.
   */
  async relay(options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    requireNames('relay()', options, { signal: true })
    const { controller, unlink } = linked(options.signal, this.#client.closing)
    const failures = this.#client.work.waiter({
      kind: 'outbox relay',
      message: 'The relay of the outbox has failed, and is trying again',
      cause: 'dependency',
      warnAfterMs: 5000,
      loggerName: LOGGER
    })
    const history = new History(this.#database, this.#client.work, LOGGER)
    void history.watch(controller.signal)
    const host = {
      kafka: this.#kafka,
      admin: this.#admin,
      database: this.#database,
      failures,
      history,
      ...this.#options
    }
    void this.#backlog.watch(this.#client.work, controller.signal)
    const running = runRelay(host, controller.signal)
    this.#relays.add(running)
    try {
      await running
    } finally {
      this.#relays.delete(running)
      controller.abort()
      unlink()
      failures.end()
    }
  }

  /** The ages of the oldest unsent and parked messages, and the number of parked ones. NaN unless `relay` is running. */
  metrics(): MetricsSnapshot {
    return this.#backlog.metrics()
  }

  /** Lists the messages that Kafka has refused, oldest first. */
  listRefused(options: ListRefusedOptions = {}): Promise<RefusedMessage[]> {
    return listRefused(this.#database, options)
  }

  /** Sends refused messages again, followed by the later ones of their keys. Resolves to their number. */
  retryRefused(selection: RefusedSelection): Promise<number> {
    return retryRefused(this.#database, selection)
  }

  /** Deletes refused messages, which releases the later ones of their keys. Resolves to their number. */
  discardRefused(selection: RefusedSelection): Promise<number> {
    return discardRefused(this.#database, selection)
  }
}

/** Creates the outbox and inbox of the database behind `pool`. It connects to neither server until it is used. */
export function postgresStore<P extends Pool>(
  kafka: Kafka,
  pool: P,
  options: PostgresStoreOptions = {}
): PostgresStore<PoolClient<P>> {
  return new PostgresStore(kafka, pool, options)
}
