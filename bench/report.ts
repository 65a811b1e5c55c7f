// Formats the figures of a benchmark.
import { median } from './support.ts'

export const show = (value: number): string => (Number.isFinite(value) ? String(Number(value.toPrecision(3))) : '')

export function withSpread(values: readonly number[]): string {
  const spread = values.length < 2 ? '' : ` (${show(Math.min(...values))}–${show(Math.max(...values))})`
  return show(median(values)) + spread
}
