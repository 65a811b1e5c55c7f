// The text format of Prometheus (version 0.0.4): families of samples under one name.

import { shorten } from '@odradek/base'

export type Labels = Readonly<Record<string, string>>

export interface Sample {
  readonly labels?: Labels | undefined
  /** The last label. Adjacent samples that share their `labels` object have those labels formatted once. */
  readonly partition?: number
  readonly value: number
}

/** Takes the place of a sample to end the chunk, after much work that has produced few lines. */
export const END_OF_CHUNK: Sample = { value: 0 }

export interface Family {
  readonly name: string
  readonly type: 'gauge' | 'counter'
  readonly samples: Iterable<Sample>
}

export function gauge(name: string, value: number): Family {
  return { name, type: 'gauge', samples: [{ value }] }
}

export function counter(name: string, value: number): Family {
  return { name, type: 'counter', samples: [{ value }] }
}

/** A family with one label, and a sample for each of its values. */
export function labelled(
  name: string,
  type: Family['type'],
  label: string,
  values: Readonly<Record<string, number>>
): Family {
  return { name, type, samples: Object.entries(values).map(([key, value]) => ({ labels: { [label]: key }, value })) }
}

/** Lines per chunk; the event loop runs between two chunks. */
const LINES_PER_CHUNK = 2_000

/** The text in chunks, which may be empty, and without empty families. */
export function* formatFamilies(families: Iterable<Family>): Generator<string> {
  let chunk = ''
  let lines = 0
  for (const { name, type, samples } of families) {
    let isFirst = true
    const formatSeries = seriesFormatter(name)
    for (const sample of samples) {
      if (sample !== END_OF_CHUNK) {
        if (isFirst) chunk += `# TYPE ${name} ${type}\n`
        isFirst = false
        chunk += `${formatSeries(sample)} ${numberText(sample.value)}\n`
        if (++lines < LINES_PER_CHUNK) continue
      }
      lines = 0
      yield chunk
      chunk = ''
    }
  }
  if (chunk !== '') yield chunk
}

function seriesFormatter(name: string): (sample: Sample) => string {
  let shared: Labels | undefined
  let prefix = ''
  return ({ labels, partition }) => {
    if (partition === undefined) return labels === undefined ? name : `${name}${labelText(labels)}`
    if (labels !== shared || prefix === '') prefix = `${name}${labelText({ ...labels, partition: '' }).slice(0, -2)}`
    shared = labels
    return `${prefix}${partition}"}`
  }
}

const SPECIAL = /[\\"\n]/
const ALL_SPECIAL = new RegExp(SPECIAL, 'g')

function labelText(labels: Labels): string {
  let pairs = ''
  for (const name in labels) {
    const value = shorten(labels[name])
    pairs += `${pairs === '' ? '{' : ','}${name}="${SPECIAL.test(value) ? value.replace(ALL_SPECIAL, escaped) : value}"`
  }
  return pairs === '' ? '' : `${pairs}}`
}

function escaped(character: string): string {
  return character === '\n' ? '\\n' : `\\${character}`
}

function numberText(value: number): string {
  if (Number.isNaN(value)) return 'NaN'
  return Number.isFinite(value) ? String(value) : value > 0 ? '+Inf' : '-Inf'
}
