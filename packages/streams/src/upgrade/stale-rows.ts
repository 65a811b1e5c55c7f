// Warnings for the edits that are allowed, but leave the rows of earlier input missing or outdated. Pure.
import type { JoinDescription, StateDescription, StoreDescription } from './description.ts'
import { changelogStore } from './problems.ts'

interface Edit {
  readonly previous: StateDescription | undefined
  readonly next: StateDescription
  /** New tables that start without the rows before the committed offsets. */
  readonly incomplete: readonly StoreDescription[]
  /** The changelogs that this startup deletes. */
  readonly dropped: ReadonlySet<string>
}

const RESET = 'reset the application, which rebuilds all state from the retained input and repeats the output'

export function describeStaleRows(edit: Edit): string[] {
  const incomplete = edit.incomplete.map(
    ({ name, sources }) =>
      `The new store ${name} starts without the rows before the committed offsets of ${sources.join(', ')}. If it needs them, publish them again, or ${RESET}.`
  )
  return [...incomplete, ...describeChangedJoins(edit), ...describeRemovedSources(edit)]
}

function describeChangedJoins({ previous, next, dropped }: Edit): string[] {
  const group = (joins: readonly JoinDescription[] = []) => Map.groupBy(joins, ({ changelogs }) => String(changelogs))
  const earlier = group(previous?.joins)
  return [...group(next.joins)].flatMap(([id, after]) => {
    // The same tables can have several joins, and adding or removing one does not change the others.
    const before = earlier.get(id) ?? []
    const from = before.find(({ type }) => after.every((join) => join.type !== type))
    const to = after.find(({ type }) => before.every((join) => join.type !== type))
    if (from === undefined || to === undefined || to.changelogs.every((topic) => dropped.has(topic))) return []

    return `The join of ${to.changelogs.map(changelogStore).join(' and ')} has changed from ${from.type} to ${to.type}. Its existing results are not recomputed, so rows without a match stay wrong, and so do aggregations of them. To correct them, ${RESET}.`
  })
}

function describeRemovedSources({ previous, next, dropped }: Edit): string[] {
  return next.stores.flatMap(({ name, changelog, sources, restoredFrom }) => {
    const method = next.feeds?.[changelog]?.method
    const isTable = method === 'input' || method === 'stream'
    if (!isTable || restoredFrom !== undefined || dropped.has(changelog)) return []

    // A pattern may match the same topics as the previous sources.
    const before = previous?.stores.find((store) => store.changelog === changelog)?.sources ?? []
    const removed = before.filter((topic) => !sources.includes(topic))
    if (removed.length === 0 || [...before, ...sources].some((topic) => topic.startsWith('/'))) return []

    return `The store ${name} keeps its rows from ${removed.join(', ')}, which it no longer reads. If they should be removed, ${RESET}.`
  })
}
