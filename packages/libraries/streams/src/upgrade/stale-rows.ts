// The edits that can read the existing state, but leave the rows of earlier input missing or outdated. Accepting one
// deletes nothing. Pure.
import type { JoinDescription, StateDescription, StoreDescription } from './description.ts'
import { type Conflict, changelogStore } from './problems.ts'

interface Edit {
  readonly previous: StateDescription | undefined
  readonly next: StateDescription
  /** The changelogs that this startup deletes. */
  readonly dropped: ReadonlySet<string>
}

/** The warning for a table whose input the user has skipped with a reset. */
export function describeSkippedRows({ name, sources }: StoreDescription): string {
  return `The new store ${name} starts without the rows before the committed offsets of ${sources.join(', ')}. If it needs them, publish them again, or reset the application to the earliest offsets.`
}

export function findStaleRows(edit: Edit): Conflict[] {
  return [...findChangedJoins(edit), ...findRemovedSources(edit)]
}

function findChangedJoins({ previous, next, dropped }: Edit): Conflict[] {
  const group = (joins: readonly JoinDescription[] = []) => Map.groupBy(joins, ({ changelogs }) => String(changelogs))
  const earlier = group(previous?.joins)
  return [...group(next.joins)].flatMap(([id, after]): Conflict[] => {
    // The same tables can have several joins, and adding or removing one does not change the others.
    const before = earlier.get(id) ?? []
    const from = before.find(({ type }) => after.every((join) => join.type !== type))
    const to = after.find(({ type }) => before.every((join) => join.type !== type))
    if (from === undefined || to === undefined || to.changelogs.every((topic) => dropped.has(topic))) return []

    const stores = to.changelogs.map(changelogStore)
    return [{ kind: 'join-changed', topic: to.changelogs[0], stores, from: from.type, to: to.type }]
  })
}

function findRemovedSources({ previous, next, dropped }: Edit): Conflict[] {
  return next.stores.flatMap(({ name, changelog, sources, restoredFrom }): Conflict[] => {
    const method = next.feeds?.[changelog]?.method
    const isTable = method === 'input' || method === 'stream'
    if (!isTable || restoredFrom !== undefined || dropped.has(changelog)) return []

    // A pattern may match the same topics as the previous sources.
    const before = previous?.stores.find((store) => store.changelog === changelog)?.sources ?? []
    const removed = before.filter((topic) => !sources.includes(topic))
    if (removed.length === 0 || [...before, ...sources].some((topic) => topic.startsWith('/'))) return []

    return [{ kind: 'source-removed', topic: changelog, store: name, sources: removed }]
  })
}
