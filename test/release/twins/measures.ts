// Decides which amounts of an outcome are worse with the new release.
import type { Outcome } from './scenario.ts'

interface Measure {
  /** The first word of the names in an outcome. */
  readonly word: string
  /** Whether the difference is more than two schedules of one release would cause. */
  exceeds(high: number, low: number): boolean
  /** A lower amount is a change too. */
  readonly mustBeEqual?: boolean
}

const margin = (factor: number, constant: number) => (high: number, low: number) => high > low * factor + constant
const isNewOrFrequent = (high: number, low: number) => (low === 0 ? high > 0 : high > low * 3 + 5)

/** The most serious comes first. */
const MEASURES: readonly Measure[] = [
  { word: 'missing', exceeds: margin(1, 0) },
  { word: 'wrong', exceeds: margin(1, 0) },
  { word: 'repeated', exceeds: margin(1.2, 2) },
  { word: 'error', exceeds: isNewOrFrequent },
  { word: 'result', exceeds: margin(1, 0), mustBeEqual: true },
  { word: 'offsets', exceeds: margin(1, 0), mustBeEqual: true },
  { word: 'lag', exceeds: margin(1, 0) },
  { word: 'retained', exceeds: margin(1.5, 30) },
  { word: 'rebuilds', exceeds: margin(1, 0) },
  { word: 'restored', exceeds: margin(1.5, 30) },
  { word: 'ms', exceeds: margin(1.5, 3000) },
  { word: 'bytes', exceeds: margin(1.5, 50_000) },
  { word: 'requests', exceeds: margin(1.5, 200) },
  { word: 'warning', exceeds: isNewOrFrequent },
  // Evidence for the entries of differences.ts.
  { word: 'observed', exceeds: () => false }
]

/** A release that delivers more records may show more of these. A record that is never delivered has no delay. */
const GROWS_WITH_DELIVERIES =
  /^(ms until the last records|ms of the longest delivery|result: (counts|windows|joins|pairs|rows)|restored records)/

/** The outcomes of the same scenario under several schedules. */
export interface Plays {
  readonly old: readonly Outcome[]
  readonly new: readonly Outcome[]
}

export interface Finding {
  readonly name: string
  readonly old: readonly number[]
  readonly new: readonly number[]
}

function findMeasure(name: string): Measure {
  const measure = MEASURES.find(({ word }) => word === name.split(/\W/)[0])
  if (measure === undefined) throw new Error(`No measure has the first word of "${name}"`)
  return measure
}

function deliversMore(plays: Plays): boolean {
  const countMissing = (outcome: Outcome) =>
    ['records of a', 'records of b', 'outputs'].reduce((sum, name) => sum + (outcome[`missing ${name}`] ?? 0), 0)
  return Math.max(...plays.new.map(countMissing)) < Math.min(...plays.old.map(countMissing))
}

/** Returns the amounts in which every new play is worse than every old one, the most serious first. */
export function findWorse(plays: Plays): Finding[] {
  const names = Object.keys({ ...plays.old[0], ...plays.new[0] })
  const rank = (name: string) => MEASURES.indexOf(findMeasure(name))

  // Workers continue during the inspection, whose length varies. The lag and the counts cover an unfinished backlog.
  const isInBacklog = (name: string) =>
    name.startsWith('missing history') &&
    [...plays.old, ...plays.new].every((outcome) => (outcome['lag in jobs'] ?? 0) >= (outcome[name] || 1))

  return names
    .filter((name) => !isInBacklog(name))
    .sort((left, right) => rank(left) - rank(right))
    .flatMap((name) => {
      const { exceeds, mustBeEqual } = findMeasure(name)
      const [old, current] = [plays.old, plays.new].map((outcomes) => outcomes.map((outcome) => outcome[name] ?? 0))
      const mayGrow = GROWS_WITH_DELIVERIES.test(name) && deliversMore(plays)
      const isHigher = !mayGrow && exceeds(Math.min(...current), Math.max(...old))
      const isLower = exceeds(Math.min(...old), Math.max(...current))
      return isHigher || (mustBeEqual && isLower) ? { name, old, new: current } : []
    })
}
