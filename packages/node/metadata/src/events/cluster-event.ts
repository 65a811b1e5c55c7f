import { samplePartitions } from '@odradek/base'

/**
 * A human-readable description of one controller decision, for the controller's log and for `odradek cluster events`.
 */
export interface ClusterEvent {
  /** A stable name for programs, such as `broker-fenced`. */
  readonly type: string
  /** WARN: records were lost or are unavailable, or a node has failed. */
  readonly level: 'INFO' | 'WARN'
  readonly message: string
}

export const info = (type: string, message: string): ClusterEvent => ({ type, level: 'INFO', message })
export const warning = (type: string, message: string): ClusterEvent => ({ type, level: 'WARN', message })

const NAMES_MAX = 10

const withRest = (shown: readonly string[], count: number): string =>
  shown.join(', ') + (count > shown.length ? ` and ${count - shown.length} more` : '')

/** The first names of a list of any length. */
export const abbreviateNames = (names: readonly string[]): string => withRest(names.slice(0, NAMES_MAX), names.length)

export const abbreviatePartitions = (names: readonly string[], namesMax = NAMES_MAX): string =>
  withRest(samplePartitions(names, namesMax), names.length)

export const without = <T>(list: readonly T[], others: readonly T[]): T[] => list.filter((one) => !others.includes(one))
