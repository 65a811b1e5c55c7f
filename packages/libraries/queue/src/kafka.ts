// The `Kafka` class that applications get: that of the client, with `queue`.
import { Kafka as KafkaClient } from '@odradek/client'
import { CLOSE_SENDERS, OPEN_CLUSTER, WORLD } from '@odradek/client/internal'
import { queueLayout } from './layout.ts'
import type { QueueOptions } from './options.ts'
import { QueuePool } from './pool.ts'
import { Queue } from './queue.ts'
import type { ResultQueueOptions } from './results/options.ts'
import { ResultQueue } from './results/result-queue.ts'

type PlainQueueOptions<V, In> = QueueOptions<V, In> & { readonly results?: undefined }

export class Kafka extends KafkaClient {
  #queues: QueuePool | undefined

  /** Creates the client of a queue whose jobs have results, with `submit`, `status` and `result`. */
  queue<V = unknown, R = unknown, In = V, Out = R>(
    name: string,
    options: ResultQueueOptions<V, R, In, Out>
  ): ResultQueue<V, R, In, Out>
  /** Creates a job queue client, with `add` and `work`. All queues of this `Kafka` object share their connections. */
  queue<V = unknown, In = V>(name: string, options?: PlainQueueOptions<V, In>): Queue<V, In>
  queue<V, In>(
    name: string,
    options: QueueOptions<V, In> & Partial<ResultQueueOptions<V, unknown, In>> = {}
  ): Queue<V, In> {
    if (this.#queues === undefined || this.#queues.isClosed) {
      const openCluster = () => this[OPEN_CLUSTER]('queue')
      this.#queues = new QueuePool({ world: this[WORLD], clients: this, openCluster })
    }
    if (options?.results !== undefined)
      return new ResultQueue(queueLayout(name), this.#queues, options as ResultQueueOptions<V, unknown, In>)
    return new Queue(queueLayout(name), this.#queues, options)
  }

  /** Queues close before the producers, because an `add` may still be waiting for its queue's setup. */
  protected override async [CLOSE_SENDERS](timeoutMs: number): Promise<void> {
    await this.#queues?.close(timeoutMs)
  }
}
