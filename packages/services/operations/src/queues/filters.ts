// The filter `{ group, batch, id }` of the commands and the console.
import type { JobFilter } from '@odradek/queue'

/** Has only the properties that were given. An empty text stays, so that the queue rejects it and selects nothing. */
export function readJobFilter(read: (name: keyof JobFilter) => string | null | undefined): JobFilter {
  const entries = (['group', 'batch', 'id'] as const).map((name) => [name, read(name)])
  return Object.fromEntries(entries.filter(([, value]) => value != null))
}

export function isFiltered({ group, batch, id }: JobFilter): boolean {
  return (group ?? batch ?? id) !== undefined
}

/** For example ` of the batch "report" in the group "acme"`, with its leading space. Empty without a filter. */
export function describeFilter({ group, batch, id }: JobFilter): string {
  const scope = [
    batch !== undefined && `the batch ${JSON.stringify(batch)}`,
    group !== undefined && `the group ${JSON.stringify(group)}`
  ].filter(Boolean)
  return `${id === undefined ? '' : ` with the id ${JSON.stringify(id)}`}${scope.length === 0 ? '' : ` of ${scope.join(' in ')}`}`
}
