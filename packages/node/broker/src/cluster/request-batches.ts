// Batches the entries that many callers send to other brokers through one API. A broker handles a connection's requests
// sequentially, so each broker has one request in flight, and the next request carries all entries that were queued in
// the meantime. If the connection is idle, an entry is sent immediately.

const ENTRIES_MAX = 1000

export interface RequestBatchesOptions<Entry, Response> {
  /** Identifies an entry in the response, so a request contains each key at most once. */
  readonly key: (entry: Entry) => unknown
  readonly send: (nodeId: number, entries: Entry[]) => Promise<Response>
}

interface Waiting<Entry, Response> {
  readonly entry: Entry
  readonly resolve: (response: Response | undefined) => void
}

export class RequestBatches<Entry, Response> {
  /** The brokers that did not answer their last request. */
  readonly unanswered = new Set<number>()
  readonly #options: RequestBatchesOptions<Entry, Response>
  /** The queued entries by broker id. A broker has a queue only while a request to it is in flight. */
  readonly #queues = new Map<number, Waiting<Entry, Response>[]>()

  constructor(options: RequestBatchesOptions<Entry, Response>) {
    this.#options = options
  }

  /** Resolves to the response of the request with this entry; undefined when the connection failed. */
  send(nodeId: number, entry: Entry): Promise<Response | undefined> {
    return new Promise((resolve) => {
      const queue = this.#queues.get(nodeId)
      if (queue === undefined) void this.#drain(nodeId, [{ entry, resolve }])
      else queue.push({ entry, resolve })
    })
  }

  async #drain(nodeId: number, first: Waiting<Entry, Response>[]): Promise<void> {
    const { key, send } = this.#options
    for (let queue = first; queue.length > 0;) {
      const batch = new Map<unknown, Waiting<Entry, Response>>()
      const later: Waiting<Entry, Response>[] = []
      for (const waiting of queue) {
        if (batch.size >= ENTRIES_MAX || batch.has(key(waiting.entry))) later.push(waiting)
        else batch.set(key(waiting.entry), waiting)
      }
      queue = later
      this.#queues.set(nodeId, queue)
      const entries = Array.from(batch.values(), ({ entry }) => entry)
      const response = await send(nodeId, entries).catch(() => undefined)
      if (response === undefined) this.unanswered.add(nodeId)
      else this.unanswered.delete(nodeId)
      for (const { resolve } of batch.values()) resolve(response)
      // Fail the queued entries too, so that their callers look up the leader again instead of waiting for another
      // timeout.
      if (response === undefined) {
        for (const { resolve } of queue.splice(0)) resolve(undefined)
      }
    }
    this.#queues.delete(nodeId)
  }
}
