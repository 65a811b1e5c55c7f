// Processors that compute windows with their own store and stream-time punctuators. They rely on what a single ordered
// partition gives them live: each record arrives at its own time, and each punctuation before any later record.
// They also report a record that overtakes another of its key and input partition.
import { json, string } from '@odradek/client'
import {
  type KeyValueStore,
  type KStream,
  keyValueStore,
  type Processor,
  type ProcessorContext,
  StreamRecord,
  type StreamsBuilder
} from '@odradek/streams'
import type { Event, Scenario, WindowQuery } from './scenario.ts'

type Entry = Pick<Event, 'id' | 'timestamp'>

const STORE = 'pending'
const LAST_IDS = 'last-ids'
const NEVER_MS = 1e14

abstract class Collector implements Processor<string, Event, string, string> {
  protected readonly sizeMs: number
  protected context!: ProcessorContext<string, string>
  protected store!: KeyValueStore<string, Entry[]>
  readonly #routes: Scenario['routes']

  constructor(sizeMs: number, routes: Scenario['routes']) {
    this.sizeMs = sizeMs
    this.#routes = routes
  }

  init(context: ProcessorContext<string, string>): void {
    this.context = context
    this.store = context.getStateStore(STORE)
  }

  process({ key, value, timestamp }: StreamRecord<string, Event>): void {
    const { id, isFuture, role } = value
    this.#checkOrder(key, value)
    if (role === 'straggler') return

    const time = this.context.currentStreamTimeMs()
    if (isFuture ? time >= timestamp : time !== timestamp) this.#forward(`record ${id} of ${timestamp}`, `at ${time}`)
    if (!isFuture) this.add(key, { id, timestamp })
  }

  protected add(key: string, entry: Entry): void {
    this.store.put(key, [...(this.store.get(key) ?? []), entry])
  }

  /** Emits the entries of a key from before `time`. */
  protected emit(key: string, time: number, window: (first: number, last: number) => string): void {
    const entries = this.store.get(key) ?? []
    const { due = [], kept } = Object.groupBy(entries, ({ timestamp }) => (timestamp < time ? 'due' : 'kept'))
    if (kept === undefined) this.store.delete(key)
    else this.store.put(key, kept)

    const ahead = entries.find(({ timestamp }) => timestamp > this.context.currentStreamTimeMs())
    if (ahead !== undefined) this.#forward(`record ${ahead.id}`, 'before its time')
    if (due.length === 0) return
    const ids = due.map(({ id }) => id).sort((a, b) => a - b)
    this.#forward(`${key} ${window(due[0].timestamp, due[due.length - 1].timestamp)}`, ids.join())
  }

  #checkOrder(key: string, { id, side, partition, via }: Event): void {
    const lastIds: KeyValueStore<string, number> = this.context.getStateStore(LAST_IDS)
    const path = `${key} ${side} ${partition} ${this.#routes[side].repartitions === 2 ? via : ''}`
    const lastId = lastIds.get(path) ?? -1
    if (id < lastId) this.#forward(`record ${id}`, `after record ${lastId}`)
    lastIds.put(path, id)
  }

  #forward(key: string, value: string): void {
    this.context.forward(new StreamRecord(key, value, Math.max(0, this.context.currentStreamTimeMs())))
  }
}

/** Reports and clears its state in each interval, which gives tumbling windows unless punctuations are merged. */
class Reports extends Collector {
  override init(context: ProcessorContext<string, string>): void {
    super.init(context)
    const start = (time: number): number => time - (time % this.sizeMs)
    context.schedule(this.sizeMs, 'STREAM_TIME', (time) => {
      for (const [key] of [...this.store.all()])
        this.emit(key, start(time), (first) => `${start(first)}-${start(first) + this.sizeMs}`)
    })
  }
}

/** Sets a timer for each record, which gives session windows unless a timer fires early. */
class Timeouts extends Collector {
  override init(context: ProcessorContext<string, string>): void {
    super.init(context)
    // Records are sorted from the first schedule on, and the store may be empty.
    context.schedule(NEVER_MS, 'STREAM_TIME', () => {})
    for (const [key, entries] of this.store.all()) this.#setTimer(key, entries[entries.length - 1])
  }

  protected override add(key: string, entry: Entry): void {
    this.#expire(key, entry.timestamp)
    super.add(key, entry)
    this.#setTimer(key, entry)
  }

  #setTimer(key: string, { timestamp }: Entry): void {
    const onTimeout = (time: number): void => {
      timer.cancel()
      this.#expire(key, time)
    }
    const timer = this.context.schedule(NEVER_MS, 'STREAM_TIME', onTimeout, { startMs: timestamp + this.sizeMs + 1 })
  }

  #expire(key: string, time: number): void {
    const last = this.store.get(key)?.at(-1)
    if (last !== undefined && time - last.timestamp > this.sizeMs) this.emit(key, time, (from, to) => `${from}-${to}`)
  }
}

export function computeWithPunctuators(
  builder: StreamsBuilder,
  events: KStream<string, Event>,
  { kind, sizeMs }: WindowQuery,
  routes: Scenario['routes']
): KStream<string, string | null> {
  builder.addStateStore(keyValueStore(STORE, { key: string(), value: json<Entry[]>() }))
  builder.addStateStore(keyValueStore(LAST_IDS, { key: string(), value: json<number>() }))
  const create = (): Collector => (kind === 'session' ? new Timeouts(sizeMs, routes) : new Reports(sizeMs, routes))
  const results = events.process(create, STORE, LAST_IDS)
  return results.mapValues<string | null>((_, value) => value)
}
