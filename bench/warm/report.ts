// The table: for each figure the medians, their ratio, the target, and the floor of the machine.
import { show, withSpread } from '../report.ts'
import { median } from '../support.ts'
import type { Load } from './rows.ts'
import type { Pass, Sample } from './sample.ts'

export interface Line {
  readonly name: string
  readonly own: readonly number[]
  /** With this, the target is one for the ratio. */
  readonly other?: readonly number[]
  readonly floor?: readonly number[]
  readonly target?: readonly ['≥' | '≤', number]
}

export type Party = 'Apache Kafka' | 'Odradek' | 'floor' | 'two cores' | 'two floors'
type Figure = (samples: Sample[]) => number[]

export const rate: Figure = (samples) => samples.map(({ amount, seconds }) => amount / seconds)
export const cpu =
  (scale: number): Figure =>
  (samples) =>
    samples.map(({ amount, cpuSeconds }) => (scale * cpuSeconds) / amount)
const longestWait: Figure = (samples) => samples.flatMap(({ longestWaitMs }) => longestWaitMs ?? [])
/** Of all rounds together, because the p99 of one round would be little more than its slowest request. */
export const p99: Figure = (samples) => {
  const waitsMs = samples.flatMap((each) => each.waitsMs ?? []).sort((a, b) => a - b)
  return [waitsMs[Math.floor(0.99 * waitsMs.length)]]
}

export function linesOf(load: Load, rounds: ReadonlyMap<Party, readonly Pass[]>): Line[] {
  const columns = (name: string, figure: Figure, own: Party = 'Odradek', floor: Party = 'floor') => {
    const of = (party: Party) => figure((rounds.get(party) ?? []).flatMap((pass) => pass.get(name) ?? []))
    return { own: of(own), other: of('Apache Kafka'), floor: of(floor) }
  }
  if (load.kind === 'client')
    return [`produce, ${load.name}`, `consume, ${load.name}`].flatMap((name): Line[] => [
      { name: `${name}: CPU s/GB`, ...columns(name, cpu(1000)), target: ['≤', 0.7] },
      { name: `${name}: MB/s`, ...columns(name, rate), floor: undefined }
    ])
  const { name, cpuTarget = 0.5, rateTarget = 1.5, coresTarget = 1 } = load
  if (load.kind === 'bystander')
    return [
      { name: `${name}: another client's p99, ms`, ...columns(name, p99), target: ['≤', 1] },
      { name: `${name}: requests of 100 KB a second`, ...columns(name, rate) },
      { name: `${name}: their longest wait, ms`, ...columns(name, longestWait) }
    ]
  const ofTwo = (figure: Figure) => columns(name, figure, 'two cores', 'two floors')
  return [
    { name: `${name}: a second`, ...columns(name, rate), target: ['≥', rateTarget] },
    { name: `${name}: CPU µs each`, ...columns(name, cpu(1e6)), target: ['≤', cpuTarget] },
    { name: `${name}, \`--cores 2\`: a second`, ...ofTwo(rate), target: ['≥', coresTarget] },
    { name: `${name}, \`--cores 2\`: CPU µs each`, ...ofTwo(cpu(1e6)) }
  ]
}

export function table(lines: readonly Line[], otherName: string): string {
  const heads = ['figure', 'Odradek', otherName, 'ratio', 'target', 'floor']
  const rows = lines.map(({ name, own, other, floor, target }) => {
    const value = median(own) / median(other ?? [1])
    const isMet = target && (target[0] === '≥' ? value >= target[1] : value <= target[1])
    const verdict = target && `${target.join(' ')}${other ? '×' : ''}, ${isMet ? 'met' : '**missed**'}`
    return [
      name,
      withSpread(own),
      other && withSpread(other),
      other && `${value.toFixed(2)}×`,
      verdict,
      floor && show(median(floor))
    ]
  })
  return [heads, heads.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |\n`).join('')
}
