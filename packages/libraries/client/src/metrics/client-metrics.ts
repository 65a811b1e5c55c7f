// The metrics of one client, under Kafka's names and groups. Hot paths only increment counters, and everything else is
// computed on demand.
import { invalidConfig } from '../options.ts'
import { Sensor, type SensorOptions } from './sensor.ts'

export interface ClientMetric {
  /** For example `record-send-total`. */
  readonly name: string
  /** For example `producer-metrics`. */
  readonly group: string
  /** The `client-id` tag, and `topic`, `partition` or `node-id` where they apply. */
  readonly tags: Readonly<Record<string, string>>
  /** NaN when there is no value. */
  readonly value: number
  /** True when the value only grows. */
  readonly isCounter: boolean
}

export interface ApplicationMetric {
  readonly name: string
  readonly group: string
  readonly tags?: Readonly<Record<string, string>>
  /** True when the value only grows. */
  readonly isCounter?: boolean
  read(): number
}

/** The metrics at one moment. */
export class MetricsSnapshot implements Iterable<ClientMetric> {
  readonly #metrics: readonly ClientMetric[]

  constructor(metrics: readonly ClientMetric[]) {
    this.#metrics = metrics
  }

  [Symbol.iterator](): Iterator<ClientMetric> {
    return this.#metrics[Symbol.iterator]()
  }

  /** The value of the first metric with this name and these tags (default: any); undefined when there is none. */
  get(name: string, tags: Readonly<Record<string, string>> = {}): number | undefined {
    const wanted = Object.entries(tags)
    return this.#metrics.find(
      (metric) => metric.name === name && wanted.every(([key, value]) => metric.tags[key] === value)
    )?.value
  }
}

interface Definition {
  readonly name: string
  readonly group: string
  readonly tags: Readonly<Record<string, string>>
  readonly isCounter: boolean
  readonly read: () => number
}

/** Lists a changing set of metrics, such as per-partition metrics. */
type Lister = () => Iterable<Omit<ClientMetric, 'isCounter'>>

export interface MetricsOptions {
  /** The prefix of the metric group names: producer, consumer or admin-client. */
  readonly kind: string
  readonly clientId: string
  readonly sensors?: SensorOptions
  /** Monotonic, ms. */
  readonly now: () => number
}

/** The limit for metrics that are created for each topic or node. */
const KEYED_MAX = 1_000

export class ClientMetrics {
  readonly kind: string
  readonly clientId: string
  readonly now: () => number
  readonly #sensorOptions: SensorOptions
  #definitions: Definition[] = []
  readonly #listers: Lister[] = []
  readonly #keyed = new Map<string, { readonly made: unknown; readonly definitions: readonly Definition[] }>()
  readonly #registered = new Map<string, ApplicationMetric>()

  constructor({ kind, clientId, sensors, now }: MetricsOptions) {
    this.kind = kind
    this.clientId = clientId
    this.now = now
    this.#sensorOptions = sensors ?? { samples: 2, windowMs: 30_000 }
  }

  sensor(options = this.#sensorOptions): Sensor {
    return new Sensor(options, this.now)
  }

  gauge(group: string, name: string, read: () => number, tags: Record<string, string> = {}): void {
    this.#add(group, name, tags, false, read)
  }

  counter(group: string, name: string, read: () => number, tags: Record<string, string> = {}): void {
    this.#add(group, name, tags, true, read)
  }

  /** `<stem>-rate` and `<stem>-total`, of the recorded values or of their number. */
  rateAndTotal(
    group: string,
    stem: string,
    sensor: Sensor,
    of: 'sum' | 'count',
    tags: Record<string, string> = {}
  ): void {
    this.gauge(group, `${stem}-rate`, () => (of === 'sum' ? sensor.rateOfSum() : sensor.rateOfCount()), tags)
    this.counter(group, `${stem}-total`, () => sensor[of], tags)
  }

  /** `<stem>-avg` and `<stem>-max`. */
  averageAndMax(group: string, stem: string, sensor: Sensor, tags: Record<string, string> = {}): void {
    this.gauge(group, `${stem}-avg`, () => sensor.average(), tags)
    this.gauge(group, `${stem}-max`, () => sensor.maximum(), tags)
  }

  /** Adds gauges that are listed on request. */
  list(lister: Lister): void {
    this.#listers.push(lister)
  }

  /**
   * Returns the cached result of `make` for the key, and creates it if needed. Returns undefined above KEYED_MAX keys.
   */
  keyed<T>(key: string, make: () => T): T | undefined {
    const known = this.#keyed.get(key)
    if (known !== undefined) return known.made as T
    if (this.#keyed.size >= KEYED_MAX) return undefined
    const others = this.#definitions
    this.#definitions = []
    try {
      const made = make()
      this.#keyed.set(key, { made, definitions: this.#definitions })
      return made
    } finally {
      this.#definitions = others
    }
  }

  /** Removes the key's value and its metrics. */
  forget(key: string): void {
    this.#keyed.delete(key)
  }

  snapshot(): MetricsSnapshot {
    const definitions = [...this.#definitions, ...[...this.#keyed.values()].flatMap((each) => each.definitions)]
    const metrics: ClientMetric[] = definitions.map(({ name, group, tags, isCounter, read }) => ({
      name,
      group,
      tags,
      isCounter,
      value: read()
    }))
    for (const lister of this.#listers) {
      for (const { tags, ...metric } of lister()) {
        metrics.push({ ...metric, tags: this.#tagged(tags), isCounter: false })
      }
    }
    return new MetricsSnapshot(metrics)
  }

  /**
   * Registers a metric of the application for subscriptions of the cluster (KIP-1076). It replaces one with the same
   * name and tags.
   */
  register(metric: ApplicationMetric): void {
    if (this.#registered.size >= KEYED_MAX)
      throw invalidConfig(`A client can register at most ${KEYED_MAX} application metrics`)
    this.#registered.set(metricKey(metric), metric)
  }

  unregister(metric: Pick<ApplicationMetric, 'name' | 'group' | 'tags'>): void {
    this.#registered.delete(metricKey(metric))
  }

  /** The client's own and the registered metrics. */
  telemetry(): ClientMetric[] {
    const registered = [...this.#registered.values()].map(({ name, group, tags = {}, isCounter = false, read }) => ({
      name,
      group,
      tags,
      isCounter,
      value: read()
    }))
    return [...this.snapshot(), ...registered]
  }

  #add(group: string, name: string, tags: Record<string, string>, isCounter: boolean, read: () => number): void {
    this.#definitions.push({ group, name, tags: this.#tagged(tags), isCounter, read })
  }

  #tagged(tags: Readonly<Record<string, string>>): Record<string, string> {
    return { 'client-id': this.clientId, ...tags }
  }
}

function metricKey({ group, name, tags = {} }: Pick<ApplicationMetric, 'name' | 'group' | 'tags'>): string {
  return `${group}:${name}:${JSON.stringify(tags)}`
}
