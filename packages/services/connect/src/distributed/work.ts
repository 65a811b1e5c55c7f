// Connectors and their tasks, which are distributed over the workers of a cluster.

export interface Unit {
  readonly connector: string
  /** CONNECTOR for the connector itself. */
  readonly task: number
}

/** Used instead of a task number for the connector itself. */
export const CONNECTOR = -1

/** Connectors and tasks, by `unitKey`. */
export type Work = ReadonlyMap<string, Unit>

export const unitKey = ({ connector, task }: Unit): string => `${task}:${connector}`

export function toWork(units: Iterable<Unit>): Map<string, Unit> {
  return new Map([...units].map((unit) => [unitKey(unit), unit]))
}

export function without(work: Work, ...removed: readonly { has(key: string): boolean }[]): Map<string, Unit> {
  return new Map([...work].filter(([key]) => !removed.some((others) => others.has(key))))
}
