// Decides which derived stores are filled, discarded or refused. Pure. Stores are identified by their changelogs.
//
// Invariant: a derived store agrees with the stores that feed it, or has a fill id that makes its tasks fill it.
import { isLossAccepted } from '../state/unlogged-data.ts'
import {
  type Feed,
  fillMarker,
  fingerprint,
  type StateDescription,
  type StoreDescription,
  type StoredDescription
} from './description.ts'
import { type Conflict, conflictId } from './problems.ts'

export interface Progress {
  /** Changelogs without records, and repartition topics without unprocessed records. */
  readonly empty: ReadonlySet<string>
  /** The topics, by their full names, in which the group has committed progress. */
  readonly consumed: ReadonlySet<string>
  /** The consumed topics whose progress was set by a tool, such as a reset with `--to-latest`. */
  readonly skipped?: ReadonlySet<string>
  /** For each consumed topic: its fill markers, and whether they match the committed offsets. */
  readonly markers?: ReadonlyMap<string, ReadonlyMap<string, boolean>>
}

interface Situation {
  readonly previous: StoredDescription | undefined
  readonly next: StateDescription
  readonly accepted: readonly string[]
  readonly partitions: ReadonlyMap<string, number>
  readonly progress: Progress | undefined
  /** The conflicts that lose state, and the topics that are given up because of conflicts. */
  readonly losses: readonly Conflict[]
  readonly dropped: ReadonlySet<string>
}

export interface DerivedPlan {
  readonly conflicts: readonly Conflict[]
  /** Further topics to delete. */
  readonly dropped: ReadonlySet<string>
  readonly fillIds: ReadonlyMap<string, string>
  /** The topics of new and returning stores, whose plan depends on the group's progress. */
  readonly added: readonly string[]
  /** New tables that start without the rows that a reset has skipped. */
  readonly incomplete: readonly StoreDescription[]
}

type Store = StoreDescription & Feed

const FILLABLE: readonly Feed['method'][] = ['compute', 'regroup', 'subscribe', 'unmatched', 'buffer']
/** These stores cannot be corrected in place. */
const REBUILT: readonly Feed['method'][] = ['regroup', 'subscribe']

export function planDerivedStores(situation: Situation): DerivedPlan {
  return new Planner(situation).plan()
}

class Planner {
  readonly #situation: Situation
  readonly #stores: readonly Store[]

  constructor(situation: Situation) {
    const { stores, feeds = {} } = situation.next
    this.#situation = situation
    this.#stores = stores.map((store) => ({
      ...store,
      ...(feeds[store.changelog] ?? { method: 'none', from: [], inputs: [] })
    }))
  }

  plan(): DerivedPlan {
    const { accepted, previous } = this.#situation
    const conflicts: Conflict[] = []
    const discarded = new Set<Store>()
    for (const store of this.#stores) {
      const conflict = this.#conflict(store)
      if (conflict !== undefined && !accepted.includes(conflictId(conflict))) conflicts.push(conflict)
      else if (this.#isDiscarded(store) || this.#needsRebuild(store) || (conflict && store.method === 'regroup'))
        discarded.add(store)
    }

    for (const store of discarded) {
      const dependants = this.#stores.filter(
        ({ from, method }) => from.includes(store.changelog) && method !== 'unmatched'
      )
      for (const each of [...dependants, ...this.#siblings(store)]) discarded.add(each)
    }

    const fillIds = new Map<string, string>()
    for (const store of this.#stores.filter(({ method }) => FILLABLE.includes(method))) {
      if (store.method === 'unmatched' && this.#roots(store).some((root) => discarded.has(root))) continue
      // Instances that start together derive the same id.
      const id =
        discarded.has(store) || this.#isBehind(store)
          ? fingerprint([previous, store.via ?? store.changelog])
          : (this.#live(store) ?? this.#dormant(store))?.fillId
      if (id !== undefined) fillIds.set(store.changelog, id)
    }

    // A replay includes the changes that are still in the repartition topic.
    const topics = [...discarded].flatMap(({ changelog, method, via }) =>
      method === 'regroup' && via ? [changelog, via] : changelog
    )
    const added = this.#stores.filter(
      (store) => store.method !== 'none' && (previous ? !this.#live(store) : this.#isNew(store))
    )
    return {
      conflicts,
      dropped: new Set(topics),
      fillIds,
      added: added.flatMap(({ changelog, via }) => (via ? [changelog, via] : changelog)),
      incomplete: this.#stores.filter((store) => !discarded.has(store) && this.#startsIncomplete(store))
    }
  }

  #live({ changelog }: Store): StoreDescription | undefined {
    return this.#situation.previous?.stores.find((each) => each.changelog === changelog)
  }

  #dormant({ changelog }: Store): StoreDescription | undefined {
    return this.#situation.previous?.dormant?.find((each) => each.changelog === changelog)
  }

  #isNew(store: Store): boolean {
    const { previous, partitions } = this.#situation
    if (store.restoredFrom !== undefined || this.#live(store) || this.#dormant(store)) return false
    // A rollback leaves an empty changelog undescribed. One with records was written by Java or an earlier release.
    return !partitions.has(store.changelog) || (previous !== undefined && !this.#hasRecords(store.changelog))
  }

  #hasRecords(topic: string | undefined): boolean {
    const { partitions, progress } = this.#situation
    return topic !== undefined && partitions.has(topic) && !progress?.empty.has(topic)
  }

  #isConsumed(topic: string): boolean {
    const { previous, progress } = this.#situation
    return progress?.consumed.has(topic) ?? previous?.stores.some(({ sources }) => sources.includes(topic)) ?? false
  }

  #lacksInput(store: Store): boolean {
    return this.#isNew(store) && store.sources.some((topic) => this.#isConsumed(topic))
  }

  /** A reset deletes the description, and the user chooses where the application resumes. */
  #followsReset({ sources }: Store): boolean {
    const { previous, progress } = this.#situation
    const consumed = sources.filter((topic) => this.#isConsumed(topic))
    return previous === undefined && consumed.length > 0 && consumed.every((topic) => progress?.skipped?.has(topic))
  }

  #startsIncomplete(store: Store): boolean {
    const isAllowed = ['input', 'transformer', 'stream'].includes(store.method) && this.#followsReset(store)
    return isAllowed && this.#lacksInput(store) && !isLossAccepted(store.name, this.#situation.accepted)
  }

  #roots({ from }: Store): Store[] {
    return this.#stores.filter((each) => from.includes(each.changelog) && each.from.length === 0)
  }

  /** The aggregations that read the same repartition topic. */
  #siblings(store: Store): Store[] {
    return store.method === 'regroup' ? this.#stores.filter((each) => each !== store && each.via === store.via) : []
  }

  /** True if the tables that feed the store may have rows that it has not seen. */
  #isBehind(store: Store): boolean {
    const roots = this.#roots(store)
    if (this.#isNew(store))
      return (
        store.sources.some((topic) => this.#isConsumed(topic)) ||
        roots.some((root) => this.#live(root) || this.#hasRecords(root.changelog))
      )

    const dormant = this.#dormant(store)
    if (dormant === undefined) return this.#hasOtherFeed(store)
    // An old instance that restarts during a rolling deployment makes a store dormant without processing anything.
    const { fillId } = dormant
    const markers = this.#situation.progress?.markers
    const matches =
      fillId === undefined
        ? []
        : store.inputs.flatMap((topic) => markers?.get(topic)?.get(fillMarker(fillId, topic)) ?? [])
    const isPending = fillId !== undefined && !this.#hasRecords(store.changelog) && !this.#hasRecords(store.via)
    const isMaintained = matches.length === 0 ? isPending : !matches.includes(false)
    return !isMaintained && roots.some((root) => !this.#dormant(root))
  }

  #hasOtherFeed(store: Store): boolean {
    const before = this.#live(store)
    if (before === undefined || store.method === 'buffer' || String(before.sources) === String(store.sources))
      return false
    const from = this.#situation.previous?.feeds?.[store.changelog]?.from
    if (from !== undefined) return String(from) !== String(store.from)
    // Release 0.6 recorded no feeds. The same tables would have had the same sources as the store.
    const sources = new Set(this.#roots(store).flatMap((root) => (this.#live(root) ?? root).sources))
    return String([...sources].sort()) !== String(before.sources)
  }

  #needsRebuild(store: Store): boolean {
    if (!REBUILT.includes(store.method) || !this.#isBehind(store)) return false
    if (!this.#isNew(store)) return true
    const isInUse = this.#situation.previous?.repartitions.some(({ name }) => name === store.via)
    return store.method === 'regroup' && (isInUse || this.#hasRecords(store.via))
  }

  /** True if the store loses its changelog, or takes the place of a store that does. */
  #isDiscarded(store: Store): boolean {
    const { dropped, losses, previous } = this.#situation
    if (dropped.has(store.changelog) || (store.via !== undefined && dropped.has(store.via))) return true
    return losses.some((loss) => {
      if (!dropped.has(loss.topic) || !this.#isNew(store)) return false
      if (loss.kind === 'store-renamed') return loss.store === store.name
      const removed = previous?.stores.find(({ changelog }) => changelog === loss.topic)
      const startsEmpty = store.method === 'none' || store.method === 'stream'
      return loss.kind === 'store-removed' && startsEmpty && String(removed?.sources) === String(store.sources)
    })
  }

  #conflict(store: Store): Conflict | undefined {
    const { losses, accepted } = this.#situation
    const { name, changelog, method, sources } = store
    const isReported = losses.some((loss) => loss.kind !== 'store-removed' && 'store' in loss && loss.store === name)
    if (isReported || isLossAccepted(name, accepted) || this.#startsIncomplete(store)) return undefined

    const conflict = { kind: 'store-incomplete', topic: changelog, store: name, sources } as const
    if (method === 'input' && this.#lacksInput(store)) return { ...conflict, cause: 'input-consumed' }
    if (method === 'stream' && this.#lacksInput(store) && !this.#isDiscarded(store))
      return { ...conflict, cause: 'stream-consumed' }
    if (this.#live(store) || !this.#isBehind(store)) return undefined
    if (method === 'transformer') return { ...conflict, cause: 'stateful-transformer' }
    const isShared = this.#siblings(store).some((each) => !this.#isNew(each) && !this.#dormant(each))
    return isShared ? { ...conflict, cause: 'shared-topic' } : undefined
  }
}
