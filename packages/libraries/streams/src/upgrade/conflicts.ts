// Finds the differences between two topologies that affect state. compare.ts decides which of them matter in a cluster.
import type { StateDescription, StoreDescription, StoredDescription } from './description.ts'
import { type Conflict, changelogStore, type FormatChange } from './problems.ts'

/** A name without the operator number that a generated name contains. */
const nameFamily = (name: string): string => name.replace(/((?:KSTREAM|KTABLE|STATE-STORE)[A-Z-]*-)\d{10}/, '$1#')
const isGenerated = ({ name }: StoreDescription): boolean => nameFamily(name) !== name
/** True if the store's changelog is named after a generated store name, and so changes with it. */
const isNumbered = (store: StoreDescription): boolean =>
  isGenerated(store) && store.name === changelogStore(store.changelog)

type Match = (before: StoreDescription, after: StoreDescription) => boolean

const hasSameChangelog: Match = (a, b) => a.changelog === b.changelog
const hasSameInput: Match = (a, b) => a.kind === b.kind && String(a.sources) === String(b.sources)
const hasSameFlow: Match = (a, b) => hasSameInput(a, b) && String(a.sinks) === String(b.sinks)

/**
 * Pairs each previous store with its successor, strongest evidence first. An explicit name is an identity. A generated
 * name can pass to another operator, so the topics around the store take precedence. A pair with different changelogs
 * only selects the advice: state is never moved automatically.
 */
function pairStores({ stores, dormant = [] }: StoredDescription, next: StateDescription) {
  const shifted = pairShifted({ before: stores, after: next.stores })
  const rules: Match[] = [
    (a, b) => shifted.get(a) === b,
    (a, b) => hasSameChangelog(a, b) && (!isNumbered(b) || hasSameFlow(a, b)),
    (a, b) => isGenerated(a) && isGenerated(b) && hasSameFlow(a, b) && a.sinks.length > 0,
    (a, b) => hasSameChangelog(a, b) && hasSameInput(a, b),
    (a, b) => isGenerated(a) && isGenerated(b) && hasSameFlow(a, b),
    hasSameChangelog,
    (a, b) => stores.includes(a) && hasSameFlow(a, b),
    (a, b) => stores.includes(a) && hasSameInput(a, b)
  ]
  const pairs = new Map<StoreDescription, StoreDescription | undefined>()
  const unpaired = new Set(next.stores)
  for (const matches of rules) {
    for (const before of [...stores, ...dormant]) {
      const after = pairs.get(before) ?? [...unpaired].find((each) => matches(before, each))
      pairs.set(before, after)
      if (after !== undefined) unpaired.delete(after)
    }
  }
  return pairs
}

/** Renumbering preserves the order of stores with the same flow, even if one takes the number of another. */
function pairShifted({ before, after }: Record<'before' | 'after', readonly StoreDescription[]>) {
  const pairs = new Map<StoreDescription, StoreDescription>()
  for (const store of before.filter(isNumbered)) {
    const [from, to] = [before, after].map((all) => all.filter((each) => isNumbered(each) && hasSameFlow(each, store)))
    const hasLostName = from.some((a) => !after.some((b) => hasSameChangelog(a, b)))
    if (hasLostName && from.length === to.length) pairs.set(store, to[from.indexOf(store)])
  }
  return pairs
}

export function findConflicts(
  previous: StoredDescription,
  next: StateDescription,
  partitions: ReadonlyMap<string, number>
): Conflict[] {
  const conflicts = [...pairStores(previous, next)].flatMap(
    ([before, after]) => storeConflict({ before, after }, partitions.get(before.changelog)) ?? []
  )
  for (const before of previous.repartitions) {
    const after = next.repartitions.find(({ name }) => name === before.name)
    const changes = formatChanges({ before, after }, ['key', 'value'])
    if (after === undefined) conflicts.push({ kind: 'repartition-removed', topic: before.name })
    else if (changes.length > 0) conflicts.push({ kind: 'repartition-changed', topic: before.name, changes })
  }
  return conflicts
}

interface Pair<T> {
  readonly before: T
  readonly after: T | undefined
}

function storeConflict(
  { before, after }: Pair<StoreDescription>,
  partitions: number | undefined
): Conflict | undefined {
  const { changelog: topic, restoredFrom } = before
  // A store that is restored from its input topic has no state of its own to lose.
  if (after?.restoredFrom !== undefined) return undefined
  if (restoredFrom !== undefined)
    return after && { kind: 'changelog-replaced', topic: after.changelog, store: after.name, restoredFrom }

  if (after === undefined) return { kind: 'store-removed', topic, store: before.name }
  if (after.changelog !== topic) return renamed(topic, after)

  // Reading the same JSON input with json() instead of string(), or the reverse, does not change the stored bytes.
  const isSameText =
    before.value !== after.value &&
    [before, after].every(
      ({ value, inputValue }) => value === inputValue && (value === 'json()' || value === 'string()')
    )
  const properties: FormatChange['property'][] = ['kind', 'windows', 'key']
  if (!isSameText) properties.push('value', 'otherValue')
  const changes = formatChanges({ before, after }, properties)

  const canMoveKeys = (before.isRepartitioned || after.isRepartitioned) && (partitions !== 1 || changes.length > 0)
  if (canMoveKeys) changes.push(...formatChanges({ before, after }, ['partitionedBy']))
  return changes.length === 0 ? undefined : { kind: 'store-changed', topic, store: after.name, changes }
}

function renamed(topic: string, successor: StoreDescription): Conflict {
  return { kind: 'store-renamed', topic, store: successor.name, previousStore: changelogStore(topic) }
}

function formatChanges(
  { before, after }: Pair<Pick<StoreDescription, FormatChange['property']>>,
  properties: readonly FormatChange['property'][]
): FormatChange[] {
  return properties.flatMap((property) => {
    const [from, to] = [before[property], after?.[property]]
    return from === undefined || to === undefined || from === to ? [] : [{ property, from, to }]
  })
}

/**
 * Without a description, topic names are the only evidence: a topic that the topology needs is missing, and an unused
 * topic differs from it only in its generated number. An unchanged application is missing no topics, so it has no
 * conflicts.
 */
export function findRenumbered(next: StateDescription, existing: readonly string[]): Conflict[] {
  const conflicts: Conflict[] = []
  const families = Map.groupBy(existing.toSorted(), nameFamily)
  const logged = next.stores.filter(({ restoredFrom }) => restoredFrom === undefined)

  for (const [family, stores] of Map.groupBy(logged, ({ changelog }) => nameFamily(changelog))) {
    const topics = families.get(family) ?? []
    const missing = stores.filter(({ changelog }) => !topics.includes(changelog))
    if (missing.length === 0) continue

    // Renumbering preserves the order of operators, even if one takes the number of another.
    const unused = topics.filter((topic) => !stores.some(({ changelog }) => changelog === topic))
    const [from, to] = topics.length === stores.length ? [topics, stores] : [unused, missing]
    for (const [at, topic] of from.entries()) {
      const successor = to[Math.min(at, to.length - 1)]
      if (successor.changelog !== topic) conflicts.push(renamed(topic, successor))
    }
  }

  for (const [family, names] of Map.groupBy(
    next.repartitions.map(({ name }) => name),
    nameFamily
  )) {
    const topics = families.get(family) ?? []
    if (names.every((name) => topics.includes(name))) continue
    for (const topic of topics.filter((each) => !names.includes(each)))
      conflicts.push({ kind: 'repartition-removed', topic })
  }
  return conflicts
}
