// Formats the figures of a benchmark.

export const show = (value: number): string => (Number.isFinite(value) ? String(Number(value.toPrecision(3))) : '')
