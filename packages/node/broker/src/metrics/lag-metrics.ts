// The committed offsets and the lag of groups, with the names of kafka_exporter, in the detail that
// `odradek.metrics.group.detail` selects. A sum with an unknown part is left out, because a lower lag would look like
// progress.
import type { GroupCoordinator } from '@odradek/coordinator'
import { END_OF_CHUNK, type Family, type Sample } from '../instruments/prometheus-text.ts'
import type { CountedLags } from './delayed-lags.ts'

type Offsets = Pick<GroupCoordinator, 'committedOffsets'>
/** Returns NaN for an unknown value. */
type Reader = (topic: string, partition: number, offset: number) => number

/** `endOf` is undefined for a partition whose leader has not responded. */
export function* lagFamilies(
  groups: Offsets,
  endOf: (topic: string, partition: number) => number | undefined,
  detail: string,
  countedLags?: CountedLags
): Generator<Family> {
  const readers: Readonly<Record<string, Reader>> = {
    current_offset: (_, __, offset) => offset,
    // The committed offset can be beyond the end of a log that has lost records: the lag is then 0.
    lag: (topic, partition, offset) =>
      countedLags?.(topic, partition, offset) ?? Math.max(0, (endOf(topic, partition) ?? Number.NaN) - offset)
  }
  for (const [name, read] of Object.entries(readers)) {
    if (detail === 'partition')
      yield { name: `kafka_consumergroup_${name}`, type: 'gauge', samples: offsetSamples(groups, read) }
    yield { name: `kafka_consumergroup_${name}_sum`, type: 'gauge', samples: sumSamples(groups, read, detail) }
  }
}

function* offsetSamples(groups: Offsets, read: Reader): Generator<Sample> {
  let labels = { consumergroup: '', topic: '' }
  for (const committed of groups.committedOffsets()) {
    for (const { groupId, topic, partition, offset } of committed) {
      if (groupId !== labels.consumergroup || topic !== labels.topic) labels = { consumergroup: groupId, topic }
      const value = read(topic, partition, offset)
      if (!Number.isNaN(value)) yield { labels, partition, value }
    }
    if (committed.length > 0) yield END_OF_CHUNK
  }
}

/** The offsets of a group are adjacent, so its sums are complete when the next group begins. */
function* sumSamples(groups: Offsets, read: Reader, detail: string): Generator<Sample> {
  let current = new LagSums({ consumergroup: '' }, detail)
  for (const committed of groups.committedOffsets()) {
    for (const { groupId, topic, partition, offset } of committed) {
      if (groupId !== current.labels.consumergroup) {
        yield* current.samples()
        current = new LagSums({ consumergroup: groupId }, detail)
      }
      current.add(topic, read(topic, partition, offset))
    }
    if (committed.length > 0) yield END_OF_CHUNK
  }
  yield* current.samples()
}

/** The sums of one group: one for each topic, or a single one with the detail `group`. */
export class LagSums {
  readonly labels: Readonly<Record<string, string>>
  readonly #isByTopic: boolean
  readonly #sums = new Map<string, number>()

  constructor(labels: Readonly<Record<string, string>>, detail: string) {
    this.labels = labels
    this.#isByTopic = detail !== 'group'
  }

  add(topic: string, value: number): void {
    const key = this.#isByTopic ? topic : ''
    this.#sums.set(key, (this.#sums.get(key) ?? 0) + value)
  }

  *samples(): Generator<Sample> {
    for (const [topic, value] of this.#sums) {
      if (!Number.isNaN(value)) yield { labels: this.#isByTopic ? { ...this.labels, topic } : this.labels, value }
    }
  }
}
