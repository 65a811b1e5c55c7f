// The families that the JMX exporter makes of a histogram: its quantiles and its count.
import type { Histogram } from '../instruments/histogram.ts'
import type { Family, Labels } from '../instruments/prometheus-text.ts'

export interface Summary {
  readonly labels?: Labels
  readonly count: number
  readonly values: readonly number[]
}

export const QUANTILES = [0.5, 0.75, 0.95, 0.98, 0.99, 0.999]
const QUANTILE_LABELS = ['0.50', '0.75', '0.95', '0.98', '0.99', '0.999']

/** `factor` is 1000 for amounts, and for durations in microseconds. */
export function summarize(histogram: Histogram, nowMs: number, factor = 1): Summary {
  const values = histogram.quantiles(QUANTILES, nowMs)
  return { count: histogram.count, values: factor === 1 ? values : values.map((value) => Math.round(value * factor)) }
}

/** Old exporters name the count `_count`, and current ones `_count_total`. */
export function* summaryFamilies(name: string, summaries: readonly Summary[]): Generator<Family> {
  const samples = summaries.flatMap(({ labels, values }) =>
    values.map((value, index) => ({ labels: { ...labels, quantile: QUANTILE_LABELS[index] }, value }))
  )
  yield { name, type: 'gauge', samples }
  const counts = summaries.map(({ labels, count }) => ({ labels, value: count }))
  for (const suffix of ['count', 'count_total']) yield { name: `${name}_${suffix}`, type: 'counter', samples: counts }
}
