// Decides from the catalog whether the publication has covered a table without interruption between two polls.
// docs/internals/cdc.md lists the statements that interrupt it.

export interface Publishing {
  /**
   * One string for each reason why the table is published. It consists of the versions of all catalog rows that the
   * reason depends on, so a route that exists at two polls has existed throughout.
   */
  readonly routes: readonly string[]
  /** The publication's `publish` option. */
  readonly operations: readonly string[]
  /** Its other options, and its owner. */
  readonly options: string
  /** The transaction that last changed its options, name or owner. */
  readonly alteredBy: string
}

/** Offsets of earlier releases have no `Publishing`, and adopt the current one. */
interface Interval {
  readonly from: Publishing | undefined
  readonly to: Publishing | undefined
}

export function hasLeftPublication({ from, to }: Interval): boolean {
  if (from === undefined || to === undefined || `${from.routes}` === `${to.routes}`) return false
  return !to.routes.some((route) => from.routes.includes(route))
}

/** The operations that the publication omitted before. */
export const listRestoredOperations = ({ from, to }: Interval): string[] =>
  to?.operations.filter((operation) => from?.operations.includes(operation) === false) ?? []

/** Whether the publication has a new version that no visible change explains, as when an option was changed and restored. */
export function hasHiddenAlteration({ from, to }: Interval): boolean {
  if (from === undefined || to === undefined || hasLeftPublication({ from, to })) return false
  return from.alteredBy !== to.alteredBy && from.options === to.options && `${from.operations}` === `${to.operations}`
}
