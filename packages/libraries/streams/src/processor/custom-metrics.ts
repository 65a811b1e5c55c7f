// Custom metrics that processors add, with the same groups, names and tags as in the Java library. The tasks of a
// thread share these metrics.
import { type ClientMetric, MetricsSnapshot, Sensor } from '@odradek/client/internal'
import { topologyInvalid } from '../errors.ts'

export type RecordingLevel = 'INFO' | 'DEBUG' | 'TRACE'

/**
 * `rate` is the sum of the values per second, and `countRate` is their count per second. `total` and `count` are
 * cumulative, and `value` is the latest value. The other statistics cover the recent sample windows
 * (`metrics.num.samples`, `metrics.sample.window.ms`).
 */
export type Statistic = 'avg' | 'max' | 'min' | 'rate' | 'countRate' | 'total' | 'count' | 'value'

export interface MetricName {
  readonly name: string
  readonly group: string
  readonly tags?: Readonly<Record<string, string>>
}

export interface StreamsSensor {
  /** Counts one operation. `latency` has a unit of the caller's choice. */
  record(latency?: number): void
}

export interface ExtensibleSensor extends StreamsSensor {
  /** Adds a metric of the recorded values. Adding it again has no effect. Throws if it belongs to another sensor. */
  add(metric: MetricName, statistic: Statistic): void
  /** False when `metrics.recording.level` is below the level of the sensor. */
  shouldRecord(): boolean
}

/** `tags` are alternating names and values. The default level is `INFO`. */
type SensorArguments = [scope: string, entity: string, operation: string, level?: RecordingLevel, ...tags: string[]]

/** The same arguments return the same sensor, which exists until it is removed or its thread stops. */
export interface StreamsMetrics {
  /**
   * Creates a sensor. Call its `add` method to attach metrics. Its values are also recorded by its `parents`. The tasks
   * of a thread share its sensors, at most 10,000.
   */
  addSensor(name: string, level?: RecordingLevel, ...parents: StreamsSensor[]): ExtensibleSensor
  /**
   * Adds `<operation>-rate` and `<operation>-total` to the group `stream-<scope>-metrics`, with the tag `<scope>-id` =
   * `entity`.
   */
  addRateTotalSensor(...args: SensorArguments): ExtensibleSensor
  /** Also adds `<operation>-latency-avg` and `<operation>-latency-max`. */
  addLatencyRateTotalSensor(...args: SensorArguments): ExtensibleSensor
  /** Also removes the sensors that have it as a parent. */
  removeSensor(sensor: StreamsSensor): void
  /** The metrics of the added sensors. */
  metrics(): MetricsSnapshot
}

export type MetricScope = Pick<ClientMetric, 'group' | 'tags'>

export function totalAndRateMetrics(scope: MetricScope, name: string, sensor: Sensor): ClientMetric[] {
  return [
    { ...scope, name: `${name}-total`, value: sensor.count, isCounter: true },
    { ...scope, name: `${name}-rate`, value: sensor.rateOfCount(), isCounter: false }
  ]
}

export function avgAndMaxMetrics(scope: MetricScope, name: string, sensor: Sensor): ClientMetric[] {
  return [
    { ...scope, name: `${name}-avg`, value: sensor.average(), isCounter: false },
    { ...scope, name: `${name}-max`, value: sensor.maximum(), isCounter: false }
  ]
}

export interface CustomMetricsOptions {
  readonly thread: () => string
  readonly level: RecordingLevel
  readonly sensor: () => Sensor
}

const levels: readonly RecordingLevel[] = ['INFO', 'DEBUG', 'TRACE']
const SENSORS_MAX = 10_000
const METRICS_MAX = 100_000

class CustomSensor implements ExtensibleSensor {
  readonly key: string
  readonly parents: readonly CustomSensor[]
  readonly #isRecorded: boolean
  readonly #values: Sensor
  /** Records the negated values, so that its maximum yields the minimum value. */
  readonly #negated: Sensor
  #last = 0
  readonly add: ExtensibleSensor['add']

  constructor(key: string, parents: readonly CustomSensor[], { level, options, add }: SensorInit) {
    this.key = key
    this.parents = parents
    this.#isRecorded = levels.indexOf(level) <= levels.indexOf(options.level)
    this.#values = options.sensor()
    this.#negated = options.sensor()
    this.add = add
  }

  readonly record = (value = 1): void => {
    if (!this.#isRecorded) return
    this.#values.record(value)
    this.#negated.record(-value)
    this.#last = value
    for (const parent of this.parents) parent.record(value)
  }

  shouldRecord(): boolean {
    return this.#isRecorded
  }

  ancestors(): CustomSensor[] {
    return this.parents.flatMap((parent) => [parent, ...parent.ancestors()])
  }

  read(): Record<Statistic, number> {
    const values = this.#values
    return {
      avg: values.average(),
      max: values.maximum(),
      min: -this.#negated.maximum(),
      rate: values.rateOfSum(),
      countRate: values.rateOfCount(),
      total: values.sum,
      count: values.count,
      value: this.#last
    }
  }
}

interface SensorInit {
  readonly level: RecordingLevel
  readonly options: CustomMetricsOptions
  readonly add: ExtensibleSensor['add']
}

export class CustomMetrics implements StreamsMetrics {
  readonly #options: CustomMetricsOptions
  readonly #sensors = new Map<string, CustomSensor>()
  readonly #metrics = new Map<string, MetricName & { readonly statistic: Statistic; readonly sensor: CustomSensor }>()

  constructor(options: CustomMetricsOptions) {
    this.#options = options
  }

  /** Creates metrics for tests, which record at every level and use the given clock. */
  static forTest(now: () => number): CustomMetrics {
    return new CustomMetrics({
      thread: () => 'test',
      level: 'TRACE',
      sensor: () => new Sensor({ samples: 2, windowMs: 30_000 }, now)
    })
  }

  addSensor(name: string, level: RecordingLevel = 'INFO', ...parents: StreamsSensor[]): ExtensibleSensor {
    return this.#sensor(JSON.stringify(name), level, parents)
  }

  addRateTotalSensor(...args: SensorArguments): ExtensibleSensor {
    return this.#ofOperation(args, { total: 'count', rate: 'countRate' })
  }

  addLatencyRateTotalSensor(...args: SensorArguments): ExtensibleSensor {
    return this.#ofOperation(args, { total: 'count', rate: 'countRate', 'latency-avg': 'avg', 'latency-max': 'max' })
  }

  removeSensor(removed: StreamsSensor): void {
    const isGone = (sensor: CustomSensor): boolean => sensor === removed || sensor.parents.some(isGone)
    for (const [key, sensor] of this.#sensors) {
      if (isGone(sensor)) this.#sensors.delete(key)
    }
    for (const [key, { sensor }] of this.#metrics) {
      if (isGone(sensor)) this.#metrics.delete(key)
    }
  }

  metrics(): MetricsSnapshot {
    return new MetricsSnapshot(
      [...this.#metrics.values()].map(({ name, group, tags, statistic, sensor }) => ({
        group,
        tags: { 'thread-id': this.#options.thread(), ...tags },
        name,
        value: sensor.read()[statistic],
        isCounter: statistic === 'count' || statistic === 'total'
      }))
    )
  }

  #ofOperation(
    [scope, entity, operation, level = 'INFO', ...pairs]: SensorArguments,
    wanted: Record<string, Statistic>
  ): CustomSensor {
    if (pairs.length % 2 !== 0) throw topologyInvalid(`The tag ${pairs.at(-1)} of the sensor ${operation} has no value`)
    const tags = { [`${scope}-id`]: entity }
    for (let at = 0; at < pairs.length; at += 2) tags[pairs[at]] = pairs[at + 1]
    const sensor = this.#sensor(JSON.stringify([scope, operation, sorted(tags)]), level, [])
    for (const [suffix, statistic] of Object.entries(wanted))
      sensor.add({ name: `${operation}-${suffix}`, group: `stream-${scope}-metrics`, tags }, statistic)
    return sensor
  }

  #sensor(key: string, level: RecordingLevel, parents: readonly StreamsSensor[]): CustomSensor {
    if (!levels.includes(level))
      throw topologyInvalid(`The sensor ${key} has the level ${level}: it must be ${levels.join(' or ')}`)
    const known = this.#sensors.get(key)
    if (known !== undefined) return known
    if (this.#sensors.size >= SENSORS_MAX)
      throw topologyInvalid(
        `A thread can have at most ${SENSORS_MAX} custom sensors: remove those that are no longer used`
      )
    if (!parents.every((parent) => parent instanceof CustomSensor))
      throw topologyInvalid(`A parent of the sensor ${key} is not a sensor: create it with addSensor()`)
    const add: ExtensibleSensor['add'] = (metric, statistic) => this.#addMetric(sensor, metric, statistic)
    const sensor: CustomSensor = new CustomSensor(key, parents, { level, options: this.#options, add })
    const ancestors = sensor.ancestors()
    if (new Set(ancestors).size < ancestors.length)
      throw topologyInvalid(`The sensor ${key} reaches a parent in two ways, which would count its values twice`)
    this.#sensors.set(key, sensor)
    return sensor
  }

  #addMetric(sensor: CustomSensor, { name, group, tags = {} }: MetricName, statistic: Statistic): void {
    const key = JSON.stringify([name, group, sorted(tags)])
    const owner = this.#metrics.get(key)?.sensor
    if (owner === sensor || this.#sensors.get(sensor.key) !== sensor) return
    if (owner !== undefined)
      throw topologyInvalid(`The metric ${name} of ${group} belongs to the sensor ${owner.key}: give it other tags`)
    const statistics = Object.keys(sensor.read())
    if (!statistics.includes(statistic))
      throw topologyInvalid(
        `The metric ${name} has the statistic ${statistic}: it must be one of ${statistics.join(', ')}`
      )
    if (this.#metrics.size >= METRICS_MAX)
      throw topologyInvalid(
        `A thread can have at most ${METRICS_MAX} custom metrics: remove sensors that are no longer used`
      )
    this.#metrics.set(key, { name, group, tags: { ...tags }, statistic, sensor })
  }
}

function sorted(tags: Readonly<Record<string, string>>): [string, string][] {
  return Object.entries(tags).sort(([a], [b]) => (a < b ? -1 : 1))
}
