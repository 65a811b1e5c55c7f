// Accounts for the memory that groups and transactional ids use on a node, and for each owner's quota. The owner of an
// id is the principal whose request created it. The log does not store owners, so a loaded group is assigned to the
// first principal that makes it grow. Until then it reduces every owner's quota, so that a restart does not let one
// principal take the memory of the others. All sizes are estimates.
//
// New ids are rejected earlier than the growth of existing ids, and a single owner is rejected earlier than the node as
// a whole. A client that invents ids therefore blocks neither running applications nor other principals. Requests that
// need no additional memory are never rejected.
import { type SnapshotRegistry, TimelineCell, TimelineMap } from '@odradek/base'
import type { CoordinatorWorld } from './shard.ts'

/** The quotas, as fractions of the node's limit. */
const NEW_IDS = { owner: 0.5, node: 0.85 }
const GROWTH = { owner: 0.75, node: 1 }
const WARNING_INTERVAL_MS = 10_000
const NO_OWNER = ''
const ID_BYTES = 1_000
/** An id is also copied into timer keys and into each listing. */
const ID_COPIES = 8

interface Account {
  readonly owner: string
  readonly bytes: number
  /** The sizes of the records that `setPart` has counted. */
  readonly parts: TimelineMap<string, number> | undefined
}

/** The memory accounts of one shard. They change in `replay`, and are rolled back together with the shard. */
export class ShardMemory {
  /** The owner of the ids that the next records create. */
  sender = NO_OWNER
  #claim: { readonly id: string; readonly owner: string } | undefined
  readonly #registry: SnapshotRegistry
  readonly #accounts: TimelineMap<string, Account>
  readonly #byOwner: TimelineMap<string, number>
  readonly #bytes: TimelineCell<number>

  constructor(registry: SnapshotRegistry) {
    this.#registry = registry
    this.#accounts = new TimelineMap(registry)
    this.#byOwner = new TimelineMap(registry)
    this.#bytes = new TimelineCell(registry, 0)
  }

  /** The bytes of one owner, or of all. */
  bytes(owner?: string): number {
    return owner === undefined ? this.#bytes.get() : (this.#byOwner.get(owner) ?? 0)
  }

  owners(): Iterable<string> {
    return this.#byOwner.keys()
  }

  has(id: string): boolean {
    return this.#accounts.has(id)
  }

  owner(id: string): string {
    const owner = this.#accounts.get(id)?.owner ?? this.sender
    return owner === NO_OWNER && this.#claim?.id === id ? this.#claim.owner : owner
  }

  /** If the id has no owner, the sender becomes its owner the next time that it grows. */
  claim(id: string): void {
    if (this.#accounts.get(id)?.owner === NO_OWNER) this.#claim = { id, owner: this.sender }
  }

  add(id: string, bytes: number): void {
    const account = this.#accounts.get(id) ?? this.#open(id)
    if (bytes === 0) return
    const owner = account.owner === NO_OWNER && bytes > 0 ? this.owner(id) : account.owner
    this.#accounts.set(id, { ...account, owner, bytes: account.bytes + bytes })
    if (owner !== account.owner) this.#count(account.owner, -account.bytes)
    this.#count(owner, owner === account.owner ? bytes : account.bytes + bytes)
  }

  /** Counts a record in place of the previous one with the same key; 0 for its tombstone. */
  setPart(id: string, key: string, bytes: number): void {
    const account = this.#accounts.get(id) ?? this.#open(id)
    const parts = account.parts ?? new TimelineMap<string, number>(this.#registry)
    if (account.parts === undefined) this.#accounts.set(id, { ...account, parts })
    this.add(id, bytes - (parts.get(key) ?? 0))
    if (bytes === 0) parts.delete(key)
    else parts.set(key, bytes)
  }

  remove(id: string): void {
    const account = this.#accounts.get(id)
    if (account === undefined) return
    this.#accounts.delete(id)
    this.#count(account.owner, -account.bytes)
  }

  #open(id: string): Account {
    const account = { owner: this.sender, bytes: ID_BYTES + ID_COPIES * id.length, parts: undefined }
    this.#accounts.set(id, account)
    this.#count(account.owner, account.bytes)
    return account
  }

  #count(owner: string, change: number): void {
    const bytes = this.bytes(owner) + change
    if (bytes === 0) this.#byOwner.delete(owner)
    else this.#byOwner.set(owner, bytes)
    this.#bytes.set(this.#bytes.get() + change)
  }
}

export interface NodeMemoryOptions {
  readonly world: Pick<CoordinatorWorld, 'clock' | 'logger'>
  /** `groups` or `transactions`. */
  readonly subject: string
  /** Undefined: no limit. */
  readonly bytesMax: (() => number) | undefined
  readonly shards: () => readonly ShardMemory[]
  /** If true, idle ids expire to free memory, so ids without an owner need not reduce the quotas. */
  readonly expiresEarly?: boolean
}

/** The memory usage of all shards of a coordinator. */
export class NodeMemory {
  readonly #options: NodeMemoryOptions
  readonly #unlogged = new Map<string, number>()
  #unloggedBytes = 0
  #warnedAtMs = Number.NEGATIVE_INFINITY

  constructor(options: NodeMemoryOptions) {
    this.#options = options
  }

  /** Counts state that no record describes, such as the members of a classic group during a rebalance. */
  addUnlogged(owner: string, change: number): void {
    const bytes = (this.#unlogged.get(owner) ?? 0) + change
    if (bytes === 0) this.#unlogged.delete(owner)
    else this.#unlogged.set(owner, bytes)
    this.#unloggedBytes += change
  }

  ownerBytes(owner: string): number {
    return this.#options.shards().reduce((bytes, shard) => bytes + shard.bytes(owner), this.#unlogged.get(owner) ?? 0)
  }

  /**
   * Returns whether the id may be created or may grow. A rejection is logged, because the error code does not indicate
   * the cause.
   */
  hasRoom(shard: ShardMemory, id: string): boolean {
    const shortage = this.#shortage(shard, id)
    return shortage === undefined || this.#refuse(shortage.owner ?? 'all clients', shortage.bytes)
  }

  /**
   * The owner whose ids must expire to make room for this id: the id's own owner if that owner is over its quota,
   * otherwise the largest owner. Undefined while there is room.
   */
  ownerToShrink(shard: ShardMemory, id: string): string | undefined {
    const shortage = this.#shortage(shard, id)
    if (shortage === undefined || shortage.owner !== undefined) return shortage?.owner
    const totals = new Map<string, number>()
    for (const each of this.#options.shards()) {
      for (const owner of each.owners()) totals.set(owner, (totals.get(owner) ?? 0) + each.bytes(owner))
    }
    return [...totals].reduce((largest, total) => (total[1] > largest[1] ? total : largest), [NO_OWNER, 0])[0]
  }

  /** Describes the exceeded limit, if any. A result without `owner` means that the node as a whole is full. */
  #shortage(shard: ShardMemory, id: string): { owner?: string; bytes: number } | undefined {
    const bytesMax = this.#options.bytesMax?.()
    if (bytesMax === undefined) return undefined
    const shares = shard.has(id) ? GROWTH : NEW_IDS
    const owner = shard.owner(id)
    let unownedBytes = this.#unlogged.get(NO_OWNER) ?? 0
    let ownBytes = this.#unlogged.get(owner) ?? 0
    let allBytes = this.#unloggedBytes
    for (const each of this.#options.shards()) {
      ownBytes += each.bytes(owner)
      allBytes += each.bytes()
      unownedBytes += each.bytes(NO_OWNER)
    }
    const sharedBytes = this.#options.expiresEarly === true ? bytesMax : bytesMax - unownedBytes / shares.node
    const shareBytes = sharedBytes * shares.owner
    if (owner !== NO_OWNER && shareBytes > 0 && ownBytes >= shareBytes) return { owner, bytes: ownBytes }
    return allBytes < bytesMax * shares.node ? undefined : { bytes: allBytes }
  }

  #refuse(holder: string, bytes: number): false {
    const { world, subject } = this.#options
    const nowMs = world.clock.monotonicMs()
    if (nowMs - this.#warnedAtMs < WARNING_INTERVAL_MS) return false
    this.#warnedAtMs = nowMs
    const state = `The ${subject} of ${holder} take ${Math.round(bytes / 1024 ** 2)} MiB and may not grow`
    const advice = 'delete unused ones, or give the node a larger heap (--max-old-space-size)'
    world.logger.log('WARN', 'kafka.coordinator', `${state}: ${advice}`)
    return false
  }
}
