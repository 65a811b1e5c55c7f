/** A problem with advice. */
export interface Finding {
  /** A stable identifier for scripts. */
  readonly check: string
  /**
   * error: data is unavailable, or changes are rejected. warning: that may happen soon, or records are not consumed.
   */
  readonly severity: 'error' | 'warning'
  readonly what: string
  readonly advice: string
  /** Partitions, groups, brokers or folders, at most five. */
  readonly examples: readonly string[]
}

/** Something that needs attention but is not a fault of the cluster. It never affects the doctor's exit code. */
export type Notice = Omit<Finding, 'severity'>

export const EXAMPLES_MAX = 5

/** Returns one finding, or an empty array if there are no examples. */
export function createFinding(
  check: string,
  severity: Finding['severity'],
  examples: readonly string[],
  text: () => Pick<Finding, 'what' | 'advice'>
): Finding[] {
  return examples.length === 0 ? [] : [{ check, severity, ...text(), examples: examples.slice(0, EXAMPLES_MAX) }]
}

export const errorsFirst = (a: Finding, b: Finding): number =>
  Number(a.severity === 'warning') - Number(b.severity === 'warning')

export const counted = (count: number, one: string, many: string): string => `${count} ${count === 1 ? one : many}`
export const listed = (ids: Iterable<number>): string => [...new Set(ids)].sort((a, b) => a - b).join(', ')

/** Formats the examples for display. Machine-readable output has the plain node ids. */
export const namedExamples = ({ check, examples }: Finding): readonly string[] =>
  examples.map((one) =>
    check.startsWith('brokers-') ? `broker ${one}` : check.startsWith('voters-') ? `controller ${one}` : one
  )
