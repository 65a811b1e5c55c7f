// Charts of up to one day, rendered as SVG on the server so that the browser needs no script.
import type { Series } from '@odradek/operations'
import { type Html, html, timeAt } from './html.ts'
import { byteSize, number, withQuery } from './page-parts.ts'

const WIDTH = 288
const HEIGHT = 60
/** Charts of a recently started broker span less than a day, so that their first points are visible. */
const SPANS = [
  [15, '15 minutes'],
  [60, 'an hour'],
  [360, '6 hours']
] as const

const RANGES: Readonly<Record<string, readonly [number, string]>> = {
  '15m': SPANS[0],
  '1h': SPANS[1],
  '6h': SPANS[2],
  '24h': [1440, 'a day']
}

export const rangeLinks = (query: URLSearchParams): Html =>
  html`<nav class="ranges" aria-label="Range of the charts">${Object.keys(RANGES).map(
    (range) =>
      html`<a href="${withQuery(query, { range })}"${query.get('range') === range && html` aria-current="true"`}>${range}</a>`
  )}</nav>`

/** A page has no chart if there is no series. */
export function chart(
  title: string,
  series: Series | undefined,
  { query, isBytes = false }: { query: URLSearchParams; isBytes?: boolean }
): Html | undefined {
  if (series === undefined) return undefined
  const { values: day, missingBrokers, silentBrokers } = series
  const unknown =
    silentBrokers.length > 0 && html`<strong>unknown</strong> while broker ${silentBrokers.join(', ')} does not respond`
  const minutes = day.length - day.findIndex((value) => value !== null)
  const [length, ago] =
    Object.entries(RANGES).find(([name]) => name === query.get('range'))?.[1] ??
    SPANS.find(([span]) => span >= minutes) ??
    RANGES['24h']
  const shown = (value: number): string => (isBytes ? byteSize(value) : rounded(value))
  const values = day.slice(-length)
  const known = values.filter((value) => value !== null)
  if (known.length === 0)
    return html`<figure><figcaption>${title}: ${unknown || 'none so far. The console takes a sample every minute.'}</figcaption></figure>`
  const most = Math.max(...known)
  const last = known.at(-1) ?? 0
  const age = values.length - 1 - values.findLastIndex((value) => value !== null)
  const top = isBytes ? 2 ** Math.ceil(Math.log2(Math.max(1, most))) : roundedUp(most)
  const lines = chartLines(values, top)
  // The first point alone would be invisible.
  const line = lines.map(([first, ...rest]) => `M${first}h.5${rest.map((point) => `L${point}`).join('')}`)
  const area = lines.map((points) => `M${points[0][0]} ${HEIGHT}L${points.join('L')}V${HEIGHT}z`)
  const isWhole = missingBrokers.length === 0
  const newest = html`${!isWhole && age > 0 && 'at least '}<strong>${shown(last)}</strong> ${age < 2 ? 'now' : `${age} minutes ago`}`
  const shownValues = values.map((value) => (value === null ? '' : shown(value))).join(';')
  const topLabel = isBytes ? byteSize(top) : top >= 1e6 ? `${number(top / 1e6)}M` : top >= 1000 ? `${top / 1000}k` : top
  return html`<figure><figcaption>${title}: ${unknown || html`${newest}${isWhole && `, peak ${shown(most)}`}`}</figcaption>
<div class="plot" data-end="${series.endMs}" data-values="${shownValues}"><div class="scale"><span>${topLabel}</span><span>0</span></div>
<svg viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none" role="img" aria-label="${title} since ${ago} ago"><path class="area" d="${area}"/><path d="${line}"/></svg>
<div class="scale" data-clock>${[length - 1, (length - 1) / 2, 0].map((back) => html`<span>${timeAt(series.endMs - Math.round(back) * series.stepMs)}</span>`)}</div></div>
${!isWhole && html`<small>A part of this time is missing from broker ${missingBrokers.join(', ')}. The line may be too low there.</small>`}</figure>`
}

/** The top of the scale: 1, 2 or 5 times a power of ten. */
function roundedUp(most: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(1, most)))
  return power * ([1, 2, 5].find((step) => step * power >= most) ?? 10)
}

export const rounded = (value: number): string => number(value < 10 ? Math.round(value * 10) / 10 : Math.round(value))

/** Each point is the maximum of up to five minutes, so that short peaks stay visible. A gap breaks the line. */
function chartLines(values: readonly (number | null)[], top: number): (readonly [x: number, y: number])[][] {
  const size = Math.ceil(values.length / WIDTH)
  const lines: [number, number][][] = [[]]
  for (let at = 0; at < values.length; at += size) {
    const some = values.slice(at, at + size).filter((value) => value !== null)
    const x = Math.round((at / (values.length - size)) * (WIDTH - 1))
    if (some.length === 0) lines.push([])
    else lines.at(-1)?.push([x, Math.round(10 * HEIGHT * (1 - Math.max(...some) / top)) / 10])
  }
  return lines.filter((points) => points.length > 0)
}
