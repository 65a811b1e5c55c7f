// The table of the sweep, and its verdicts.
import { show } from '../report.ts'
import type { Figures, Row } from './row.ts'

const STALL_MS_MAX = 150
/** By the growth of a row. */
const RATIO_MAX = { 1: 2, 10: 15, 100: 150 }

/** A row's figures in one cluster, the reason why it failed, or nothing if it did not run. */
export type Outcome = Figures | Error | undefined

export interface Line extends Pick<Row, 'name' | 'growth' | 'isStartup'> {
  readonly small: Outcome
  readonly large: Outcome
}

const HEADS = [
  'work',
  'stall, ms',
  'GC, ms',
  'CPU, ms',
  '× small',
  "tool's CPU, ms",
  '× small',
  'heap, MB',
  "other's wait, ms",
  'missed'
]

const whole = (value: number | undefined): string => (value === undefined ? '' : String(Math.round(value)))

const describe = ({ message }: Error): string => `failed: ${message.split('\n')[0]}`

/** The figures of a row that has just ended. */
export function toProgress(outcome: Figures | Error): string {
  if (outcome instanceof Error) return `failed: ${outcome.message}`
  const known = Object.entries(outcome).filter(([, value]) => value > 0)
  return known.map(([name, value]) => `${name} ${whole(value)}`).join(', ')
}

function toCells({ name, growth, isStartup, small, large }: Line): string[] {
  const withoutFigures = (note: string) => [name, ...HEADS.slice(2).map(() => ''), note]
  if (large instanceof Error) return withoutFigures(describe(large))
  if (large === undefined) return withoutFigures('')

  const [ratio, toolRatio] = (['cpuMs', 'toolCpuMs'] as const).map(
    (each) => Number(large[each]) / Number(small instanceof Error ? undefined : small?.[each])
  )
  const missed = [
    ...(small instanceof Error ? [`the small cluster ${describe(small)}`] : []),
    ...(large.stallMs > STALL_MS_MAX && !isStartup ? ['stall'] : []),
    ...(ratio > RATIO_MAX[growth] || toolRatio > RATIO_MAX[growth] ? [`ratio of ${RATIO_MAX[growth]}`] : [])
  ]
  const wait = whole(large.waitMs)
  const node = [whole(large.stallMs), whole(large.collectionMs), whole(large.cpuMs), show(ratio)]
  return [name, ...node, whole(large.toolCpuMs), show(toolRatio), whole(large.heapMegabytes), wait, missed.join(', ')]
}

const format = (heads: readonly string[], rows: readonly string[][]): string =>
  [heads, heads.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n')

export const toTable = (lines: readonly Line[]): string => format(HEADS, lines.map(toCells))

/** For Apache Kafka, which has no meter. */
export function toWaitTable(lines: readonly Line[]): string {
  const rows = lines.map(({ name, large }) => [name, large instanceof Error ? describe(large) : whole(large?.waitMs)])
  return format(
    ['work', "other's wait, ms"],
    rows.filter(([, wait]) => wait !== '')
  )
}
